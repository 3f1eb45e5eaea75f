# shellcheck shell=bash
# Checks the local links and anchors of every page, the pages that error messages, alerts and comments name, and the book's redirects.
# A statement in the manual can name its test in a comment, and that test must exist.

step_links() {
    local pages page name
    for page in docs/*.md docs/reference/*.md; do
        [[ $page == docs/SUMMARY.md ]] || grep -qF "](${page#docs/})" docs/SUMMARY.md || fail "add $page to docs/SUMMARY.md"
    done
    mapfile -t pages < <(git ls-files --cached --others --exclude-standard '*.md')
    {
        git grep --untracked -IhoP '(?<![\w-])(docs/[\w/-]+\.(md|json|svg)(#[\w-]+)?|(operator/README|CONTRIBUTING|ARCHITECTURE)\.md#[\w-]+)' -- ':!*.md'
        sed -nE 's|^"/docs/.*" = "(.*)\.html(#.*)?"$|docs/\1.md\2|p' .ci/release/book.toml
    } | sort -u | sed 's|.*|[&](/&)|' >"$SCRATCH/named-in-sources.md"
    check_links --root-dir "$PWD" "${pages[@]}" "$SCRATCH/named-in-sources.md"
    grep -ohP '<!-- test: \K\w+' "${pages[@]}" | while read -r name; do
        git grep --untracked -qF "fn $name(" -- '*.rs' || fail "the manual names the test $name, which does not exist"
    done
}

# The other pages of the reference need a compiler, so the step `test` checks them.
step_reference() {
    docs/generate --check
}

step_book() {
    .ci/release/book "$SCRATCH/manual"
    check_links --root-dir "$SCRATCH/manual" "$SCRATCH/manual/**/*.html"
}

check_links() {
    lychee --offline --include-fragments --no-progress "$@"
}
