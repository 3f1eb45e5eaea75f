# Runs steps, each a function `step_NAME`, and says how long each took.

CURRENT=""
# How the current step went: "ok", "in part" or "skipped".
OUTCOME=""
MAY_SKIP=yes
KEEP_GOING=""
FAILED=()
SCRATCH="$(mktemp -d)"
# Processes that a step leaves running if it fails.
LEFT_RUNNING=()
# A command that takes down what a step has set up, for when it fails.
TAKE_DOWN=()
# The process group of `work_ahead`, and the functions that it calls.
AHEAD=""
CALLED_AHEAD=()

# run_steps ALL... -- [WANTED...]: a function `after_NAME`, if there is one, is called when that step has ended.
run_steps() {
    local all=() name code
    while [[ $1 != -- ]]; do
        all+=("$1")
        shift
    done
    shift
    for name in "$@"; do
        [[ " ${all[*]} " == *" $name "* ]] || { echo "no step $name; see .ci/run --list" >&2; exit 2; }
    done
    trap finish EXIT
    : >"$SCRATCH/summary"
    for name in "${all[@]}"; do
        if (($#)) && [[ " $* " != *" $name "* ]]; then continue; fi
        echo "::: $name"
        # In a condition, the step would run without `set -e`.
        set +e
        run_step "$name"
        code=$?
        set -e
        if ((code)); then
            FAILED+=("$name")
            [[ -n $KEEP_GOING ]] || break
        fi
        if declare -F "after_$name" >/dev/null; then "after_$name"; fi
    done
    ((${#FAILED[@]} == 0)) || exit 1
}

# A step has a shell of its own, so that neither its variables nor its failure reach the next one.
run_step() (
    set -e
    CURRENT=$1
    OUTCOME="ok"
    SECONDS=0
    HAS_RETURNED=""
    echo "$BASHPID" >"$SCRATCH/step"
    trap end_step EXIT
    if [[ " ${CALLED_AHEAD[*]} " == *" step_$1 "* ]]; then collect "step_$1"; else "step_$1"; fi
    HAS_RETURNED=yes
)

end_step() {
    local code=$? process
    for process in "${LEFT_RUNNING[@]}"; do
        kill -9 -- "$process" 2>/dev/null || true
    done
    ((${#TAKE_DOWN[@]} == 0)) || "${TAKE_DOWN[@]}" || true
    # After a signal, the exit code is still that of the last command.
    [[ -n $HAS_RETURNED ]] || { OUTCOME="FAILED"; ((code)) || code=1; }
    printf '%-14s %-8s%5d s\n' "$CURRENT" "$OUTCOME" "$SECONDS" >>"$SCRATCH/summary"
    rm "$SCRATCH/step"
    exit "$code"
}

# Makes a run go on after a failed step, and fail at its end.
keep_going() {
    KEEP_GOING=yes
}

# work_ahead FUNCTION...: calls them one after the other in the background, with the CPU time that nothing else wants. A step among them
# is not called again: in its turn, its output is shown and its exit code decides. Such a step cannot `leave_out` or `skip`. Other functions
# only fill caches.
work_ahead() {
    local work
    CALLED_AHEAD=("$@")
    set -m
    (
        renice -n 19 -p "$BASHPID"
        set +e
        for work in "$@"; do
            (set -e; "$work") &>"$SCRATCH/$work.log"
            echo $? >"$SCRATCH/$work.code"
        done
    ) </dev/null &>/dev/null &
    AHEAD=$!
    set +m
}

# collect FUNCTION: waits until `work_ahead` has called it, and does as if it had been called here.
collect() {
    while [[ ! -s $SCRATCH/$1.code ]] && kill -0 "$AHEAD" 2>/dev/null; do sleep 0.2; done
    [[ -s $SCRATCH/$1.code ]] || fail "the work in the background ended before $1 did"
    cat "$SCRATCH/$1.log"
    return "$(<"$SCRATCH/$1.code")"
}

# What a step leaves out on this machine, and why.
leave_out() {
    OUTCOME="in part"
    printf '%-14s NOT tried: %s\n' "$CURRENT" "$*" >>"$SCRATCH/summary"
}

# A step that can do nothing on this machine says why, and returns.
skip() {
    leave_out "$*"
    OUTCOME="skipped"
}

# Makes a run with a skipped step fail, after the other steps have run.
forbid_skips() {
    MAY_SKIP=""
}

finish() {
    local code=$? step
    # A run that is stopped by a signal lets its step take down what it has set up.
    if step="$(cat "$SCRATCH/step" 2>/dev/null)"; then
        kill "$step" 2>/dev/null || true
        while [[ -e $SCRATCH/step ]] && kill -0 "$step" 2>/dev/null; do sleep 0.1; done
    fi
    # Once the background work has ended, its number may be that of another program.
    if [[ -n $AHEAD ]] && grep -qx "$AHEAD" <<<"$(jobs -rp)"; then kill -9 -- "-$AHEAD" 2>/dev/null || true; fi
    echo ":::"
    cat "$SCRATCH/summary"
    ((${#FAILED[@]} == 0)) || echo "FAILED: ${FAILED[*]}"
    if [[ -z $MAY_SKIP ]] && grep -qE '^\w+ +skipped ' "$SCRATCH/summary"; then
        echo "FAILED: this run may skip no step"
        ((code)) || code=1
    fi
    rm -rf "$SCRATCH"
    echo "$((SECONDS / 60)) min $((SECONDS % 60)) s on $(nproc) cores"
    exit "$code"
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
