//! The operator against a cluster in memory: [`api`] is the API server, [`world`] what else lives in a cluster, [`broker`] the
//! processes in the pods. [`scenarios`] says what happens to it, and [`sweep`] what goes wrong meanwhile.

mod api;
mod applied;
mod broker;
mod counts;
mod declared;
mod end;
mod eviction;
mod faults;
mod kstatus;
mod lease;
mod operator;
mod quota;
mod recovery;
mod revert;
mod scale;
mod scenario;
mod scenarios;
mod scope;
mod slow;
mod statuses;
mod sweep;
mod truth;
mod uninstall;
mod volume_cap;
mod world;

/// Faster than that of the system, which the operator has, and so [`scale`] must have in a release.
#[cfg(debug_assertions)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Shows what the operator logs, where `RUST_LOG` asks for it.
fn log() {
    let filter = tracing_subscriber::EnvFilter::from_default_env();
    let _ = tracing_subscriber::fmt().with_env_filter(filter).with_test_writer().try_init();
}

/// Whether the sweep is to take no short cut.
fn sweeps_all() -> bool {
    std::env::var("CMQ_SWEEP").is_ok_and(|part| part == "all")
}
