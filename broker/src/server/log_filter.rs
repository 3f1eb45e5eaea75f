//! The filter in `CMQ_LOG`. A target is a module path, and the paths of release 0.1.0 still select the same lines.

use tracing_subscriber::EnvFilter;

/// Modules of 0.1.0 below `cmq_broker::`, and where their log lines come from now.
const MOVED: &[(&str, &str)] = &[
    ("access", "cmq_access"),
    ("api", "cmq_api"),
    ("api::http", "cmq_net::http"),
    ("backup", "cmq_recovery::backup"),
    ("manifests", "cmq_manifests"),
    ("peers", "cmq_peers"),
    ("push", "cmq_push"),
    ("repair", "cmq_recovery::repair"),
    ("replication", "cmq_replication"),
    ("replication::copy", "cmq_replication::backup"),
    ("replication::driver::damage", "cmq_replication::leadership::health"),
    ("replication::driver::pulses", "cmq_replication::leadership::health"),
    ("replication::group::clock", "cmq_replication::leadership::clock"),
    ("replication::group::fill", "cmq_replication::bodies::backfill"),
    ("replication::group::hashes", "cmq_replication::integrity::hashes"),
    ("replication::group::heirs", "cmq_replication::group::leadership"),
    ("replication::group::members", "cmq_replication::consensus::members"),
    ("replication::group::propose", "cmq_replication::requests::proposer"),
    ("replication::group::roles", "cmq_replication::consensus::members"),
    ("replication::group::room", "cmq_replication::leadership::capacity"),
    ("replication::group::snapshots", "cmq_replication::snapshot"),
    ("replication::pulse", "cmq_replication::leadership::pulse"),
    ("replication::tails", "cmq_replication::integrity::tails"),
    ("server::node", "cmq_service::node"),
    ("service", "cmq_service"),
    ("storage", "cmq_storage"),
    ("tls", "cmq_net::tls"),
];

/// Reads a list of directives. A malformed list means `info`.
pub(super) fn parse(text: &str) -> EnvFilter {
    let mut directives: Vec<(&str, &str)> =
        text.split(',').map(|one| one.split_at(one.find(['[', '=']).unwrap_or(one.len()))).collect();
    directives.retain(|(target, _)| target.starts_with("cmq_broker"));
    // Of two directives for one target the later one wins, so the more specific one goes last.
    directives.sort_by_key(|(target, _)| target.len());
    let translated: String = directives
        .iter()
        .flat_map(|(target, rest)| successors(target).map(move |target| format!("{target}{rest},")))
        .collect();
    // Without a default, any unknown word would be the name of a target, and silence all others.
    EnvFilter::try_new(format!("info,{translated}{text}")).unwrap_or_else(|_| EnvFilter::new("info"))
}

/// The present targets of the modules that `target` selected in 0.1.0.
fn successors(target: &str) -> impl Iterator<Item = String> {
    MOVED.iter().filter_map(move |(old, new)| {
        let old = format!("cmq_broker::{old}");
        let below = if old.starts_with(target) { "" } else { target.strip_prefix(&old)? };
        Some(format!("{new}{below}"))
    })
}

#[cfg(test)]
mod tests {
    use tracing::Level;
    use tracing_subscriber::filter::Targets;

    use super::*;

    #[test]
    fn old_and_new_targets_select_their_lines() {
        for (filter, target, is_debug) in [
            ("", "cmq_storage::mover", false),
            ("debug", "cmq_storage::mover", true),
            ("cmq_storage=debug", "cmq_storage::mover", true),
            ("warn,cmq_broker::storage=debug", "cmq_storage::mover", true),
            ("warn,cmq_broker::storage=debug", "cmq_peers", false),
            ("cmq_broker::storage::scrub=debug", "cmq_storage::scrub", true),
            ("cmq_broker::storage::scrub=debug", "cmq_storage::mover", false),
            ("cmq_broker=debug", "cmq_broker::server", true),
            ("cmq_broker", "cmq_net::tls::reload", true),
            ("cmq_broker::api=warn,cmq_broker=debug", "cmq_net::http", false),
            ("cmq_broker::replication::group=debug", "cmq_replication::bodies::backfill", true),
            ("cmq_broker=loud", "cmq_peers", false),
        ] {
            let targets: Targets = parse(filter).to_string().parse().unwrap();
            assert_eq!(targets.would_enable(target, &Level::DEBUG), is_debug, "{filter}: {target}");
        }
    }
}
