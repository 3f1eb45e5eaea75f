# A broker on a real small volume, on damaged files, and under a clock that jumps. What a machine cannot do is left out.

step_machine() {
    TRIED=0
    if ! command -v faketime >/dev/null && command -v apt-get >/dev/null; then install_packages faketime; fi
    need_broker
    try_on_machine "full disk" e2e/machine/full_disk.py
    try_on_machine "damaged files" e2e/machine/damage.py
    try_on_machine "clock jumps" e2e/machine/clock_jumps.py
    ((TRIED)) || OUTCOME="skipped"
    test_cli e2e/cli/test_room.py
}

# try_on_machine WHAT SCRIPT: the script exits with 3 where the machine cannot do it.
try_on_machine() {
    local code=0
    python3 "$2" --broker "$BROKER_PROGRAM" || code=$?
    case $code in
        0) TRIED=$((TRIED + 1)) ;;
        3) leave_out "$1" ;;
        *) fail "$1: exit code $code" ;;
    esac
}
