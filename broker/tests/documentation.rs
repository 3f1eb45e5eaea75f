//! `docs/reference/flags.md` is generated from the program's help.

use std::fmt::Write;
use std::path::Path;

use clap::{Arg, CommandFactory};
use cmq_broker::config::{self, Cli};

const COMMAND: &str = "CMQ_UPDATE=1 cargo test -p cmq-broker --test main documentation";

#[test]
fn flags_are_documented() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/flags.md");
    if std::env::var_os("CMQ_UPDATE").is_some() {
        std::fs::write(&path, page()).unwrap();
    }
    let written = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(written == page(), "docs/reference/flags.md is out of date: {COMMAND}");
}

#[test]
fn every_flag_has_an_environment_variable() {
    for flag in flags() {
        let wanted = format!("CMQ_{}", flag.get_id().as_str().to_uppercase());
        assert_eq!(flag.get_env().and_then(|name| name.to_str()), Some(wanted.as_str()), "{}", flag.get_id());
    }
}

fn flags() -> Vec<Arg> {
    let mut command = Cli::command();
    command.build();
    let own = |flag: &&Arg| !["help", "version"].contains(&flag.get_id().as_str());
    command.get_arguments().filter(own).cloned().collect()
}

fn page() -> String {
    let command = config::command();
    let mut page = format!(
        "<!-- Written by `{COMMAND}`. -->\n# Flags of cmq-broker\n\n\
         Each flag of a running broker also has an environment variable: `--data-dir` is `CMQ_DATA_DIR`. The flag wins.\n\
         [One broker](../running.md) shows how to start one. The tools at the end of this page run instead of a broker.\n"
    );
    let heading = |flag: &Arg| {
        let grouped = command.get_arguments().find(|it| it.get_id() == flag.get_id());
        grouped.and_then(Arg::get_help_heading).unwrap_or("Other")
    };
    let mut flags = flags();
    flags.sort_by_key(heading);
    for group in flags.chunk_by(|one, next| heading(one) == heading(next)) {
        page += &format!("\n## {}\n\n{}", heading(&group[0]), table(group.iter()));
    }
    for tool in command.get_subcommands() {
        let about = tool.get_long_about().or(tool.get_about()).expect("tools have a help line").to_string();
        let (name, flags) = (tool.get_name(), table(tool.get_arguments()));
        page += &format!("\n## cmq-broker {name}\n\n{}.\n\n{flags}", about.trim_end_matches('.'));
        page.extend(tool.get_after_help().map(|more| format!("\n```text\n{more}\n```\n")));
    }
    page
}

fn table<'a>(flags: impl Iterator<Item = &'a Arg>) -> String {
    let mut table = "| Flag | Default | What it does |\n|---|---|---|\n".to_owned();
    for flag in flags {
        let name = flag.get_long().map(|name| format!("--{name}")).unwrap_or_default();
        let values = flag.get_possible_values();
        let takes_value = flag.get_action().takes_values();
        let value = match flag.get_value_names() {
            _ if !takes_value => String::new(),
            Some(names) if values.is_empty() => names.join(" "),
            _ => values.iter().map(|value| value.get_name()).collect::<Vec<_>>().join("\\|"),
        };
        let defaults: Vec<_> =
            flag.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
        let default = if defaults.is_empty() || !takes_value {
            String::new()
        } else {
            format!("`{}`", defaults.join(" "))
        };
        let help = flag.get_help().expect("flags have a help line");
        writeln!(table, "| `{}` | {default} | {help}. |", format!("{name} {value}").trim())
            .expect("writing to a string cannot fail");
    }
    table
}
