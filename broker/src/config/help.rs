//! The layout of `--help` and `-h`.

use clap::{Arg, Command, CommandFactory};

use super::Cli;

/// Each heading with the prefixes of its flags. The first match wins.
const GROUPS: &[(&str, &[&str])] = &[
    ("Storage", &["data-dir", "ephemeral", "volume", "disk", "memory", "state-memory", "scrub", "shards"]),
    ("Network", &["client-addr", "peer-addr", "admin-addr", "public-url", "idle", "workers"]),
    ("TLS", &["client-tls", "peer-tls", "admin-tls"]),
    (
        "Access",
        &[
            "access",
            "allow-anonymous",
            "identity",
            "deny",
            "people",
            "audit",
            "account",
            "region",
            "clock-skew",
            "replay",
            "strict",
            "api3",
            "admin-bodies",
            "guard",
        ],
    ),
    ("Cluster", &["peers", "join", "cluster", "upgrade", "force-new-cluster"]),
    (
        "Queues",
        &["manifests", "api-queues", "naming", "queue", "quotas", "manage", "recreate", "purge", "clock"],
    ),
    ("Topics", &["topic", "api-topics", "push", "sns"]),
    ("Console", &["console", "name", "client-url"]),
    ("Monitoring", &["log", "metrics", "trace"]),
];

/// The flags that `-h` shows.
const COMMON: &[&str] =
    &["data-dir", "memory", "client-addr", "admin-addr", "peers", "manifests", "access-keys"];

const EXAMPLES: &str = "\
Examples:
  # Serve the queues of a file on this machine
  cmq-broker --manifests queues.yaml

  # Serve a network, with signed calls over TLS
  cmq-broker --client-addr 0.0.0.0:9324 --access-keys keys.yaml --client-tls certs/ --console-key console.key

  # Check what a Helm chart renders
  helm template ./shop | cmq-broker check -";

/// The command line of [`Cli`], with grouped flags, examples and a short `-h`.
pub fn command() -> Command {
    Cli::command()
        .mut_args(arrange)
        .after_help(format!("{EXAMPLES}\n\n--help lists all flags and their environment variables."))
        .after_long_help(EXAMPLES)
}

fn arrange(mut flag: Arg) -> Arg {
    let name = flag.get_long().unwrap_or_default().to_owned();
    if flag.get_help_heading().is_none() {
        let group = GROUPS.iter().find(|(_, prefixes)| prefixes.iter().any(|it| name.starts_with(it)));
        flag = flag.help_heading(group.map(|(heading, _)| *heading));
    }
    let help = flag.get_long_help().or(flag.get_help()).map(ToString::to_string).unwrap_or_default();
    let summary = help.split(['.', ':', ';']).next().unwrap_or_default().to_owned();
    // clap shows a variable in both forms of the help or in neither.
    let variable = flag.get_env().map(|name| format!("\n[env: {}]", name.display())).unwrap_or_default();
    flag.help(summary).long_help(help + &variable).hide_env(true).hide_short_help(!COMMON.contains(&&*name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_help_has_only_common_flags() {
        let help = command().render_help().to_string();
        assert!(help.split_whitespace().count() < 350, "{help}");
        assert!(help.contains("--data-dir") && !help.contains("--scrub-interval"), "{help}");
    }

    #[test]
    fn long_help_has_groups_variables_and_examples() {
        let help = command().render_long_help().to_string();
        for part in ["Cluster:\n      --peers", "[env: CMQ_SCRUB_INTERVAL]", "values: on, off", "Examples:"] {
            assert!(help.contains(part), "{part}\n{help}");
        }
    }

    #[test]
    fn examples_are_valid_command_lines() {
        for example in EXAMPLES.lines().filter_map(|line| line.get(line.find("cmq-broker")?..)) {
            command().try_get_matches_from(example.split(' ')).unwrap();
        }
    }
}
