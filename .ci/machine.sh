# A broker on a real small volume, on damaged files, and under a clock that jumps.

step_machine() {
    local script
    need_packages faketime faketime
    need_programs
    for script in full_disk damage clock_jumps; do
        python "e2e/machine/$script.py" --broker "$BROKER_PROGRAM"
    done
    test_cli e2e/cli/test_room.py
}
