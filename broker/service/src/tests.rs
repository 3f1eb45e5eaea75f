//! The tests that start a node, with a module for each layer. Tests of pure code are beside that code.

mod cluster {
    mod members;
    mod memory;
    mod upgrade;
}
mod dispatch;
mod monitor {
    mod autoscaling;
    mod figures;
    mod problems;
    mod topic_traffic;
    mod trace;
    mod users;
}
mod queues {
    mod changes;
    mod epochs;
    mod receives;
    mod schedules;
    mod sends;
}
mod topics;
mod triage {
    mod revocation;
    mod trash;
}
