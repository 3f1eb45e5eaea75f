# shellcheck shell=bash
# What every step has: a scratch directory, locks, ways to fail and to skip, and the blocks of the manual.

SCRATCH="$(mktemp -d)"
# Downloads, earlier releases and locks, which all checkouts share.
CACHE="${XDG_CACHE_HOME:-$HOME/.cache}/cmq"
HELD=""
mkdir -p "$CACHE"
# shellcheck disable=SC2046 # Each job is a word.
trap 'kill -9 $(jobs -p) 2>/dev/null || true; rm -rf "$SCRATCH"' EXIT
# With a trap, the shell waits for a subshell that still takes down what it has set up.
trap 'exit 1' TERM

# hold NAME: waits until no other script holds what the machine has only once, and keeps it until this one ends. The lock belongs to a
# process of its own, so that no server inherits it.
hold() {
    [[ $HELD != *" $1 "* ]] || return 0
    echo "--- waiting for the lock on the $1"
    read -r < <(flock "$CACHE/$1.lock" sh -c "echo && exec tail --pid=$$ --sleep-interval=0.1 --follow /dev/null >/dev/null")
    HELD+=" $1 "
}

# locked FUNCTION ARGUMENTS...: calls it while no other script does.
locked() {
    (flock 9 && "$@") 9>"$CACHE/$1.lock"
}

# skip REASON: notes what this machine cannot do. The step goes on, and `.ci/run` decides whether it has passed.
skip() {
    echo "$*" >>"${SKIPPED:-/dev/stderr}"
}

fail() {
    echo "$*" >&2
    exit 1
}

readme_block() {
    doc_block README.md "$1"
}

tutorial_block() {
    doc_block docs/tutorial.md "$1"
}

# doc_block FILE NAME: the shell block that stands under the mark NAME, as it is printed.
doc_block() {
    awk -v mark="<!-- ci: $2 -->" '
        $0 == mark { wanted = 1; next }
        wanted && /^```/ { if (inside) { found = 1; exit } inside = 1; next }
        inside { print }
        END { if (!found) { print FILENAME " has no block " mark > "/dev/stderr"; exit 1 } }
    ' "$1"
}
