# shellcheck shell=bash
# Lints every Python and shell script except those in unlinted.txt, and type-checks the Python that is not a test. `packages_lint`
# checks the npm package, and the examples for Java and Go.

step_scripts() {
    .ci/test
}

step_lint() {
    local python shell sources script
    mapfile -t python < <(scripts_to_lint py python3)
    mapfile -t shell < <(scripts_to_lint sh '(ba)?sh')
    mapfile -t sources < <(scripts_to_lint py python3 | grep -Ev '^e2e/.*/|/tests/')
    shellcheck "${shell[@]}"
    if ((${#python[@]})); then
        ruff check --no-cache "${python[@]}"
        ruff format --no-cache --check "${python[@]}"
    fi
    # One at a time, because mypy refuses two scripts of the same name.
    for script in "${sources[@]}"; do
        mypy --strict --scripts-are-modules --cache-dir target/mypy "$script"
    done
}

# The step `fixtures` adds the warnings of javac and `go vet`, which need the SDKs.
step_packages_lint() {
    need_node
    locked need_npm packages
    npm --prefix packages run --silent check
    # ESLint ignores files outside its folder.
    (cd packages && node_modules/.bin/eslint --max-warnings 0 --stdin --stdin-filename jobs.mjs) <e2e/cli/handlers/node/jobs.mjs
    if command -v gofmt >/dev/null; then
        ! gofmt -d examples 2>&1 | grep '' || fail "run: gofmt -w examples"
    else
        skip "the example for Go, because go is not installed"
    fi
}

# scripts_to_lint EXTENSION INTERPRETER: the files with that extension, and the executables with that interpreter.
scripts_to_lint() {
    local file
    git ls-files --cached --others --exclude-standard | grep -vxFf .ci/unlinted.txt | while read -r file; do
        if [[ -f $file && ($file == *.$1 || -x $file && $(head -n 1 "$file") =~ ^#!.*[/\ ]$2$) ]]; then
            echo "$file"
        fi
    done
}
