# What a single client could do to a broker and to its other clients.

step_attacks() {
    need_programs
    e2e/attacks/run --broker "$BROKER_PROGRAM"
}
