//! `docs/reference/cli.md` is generated from the program's help.

use std::path::Path;

use clap::{Arg, Command, CommandFactory};

use crate::Cli;

const COMMAND: &str = "CMQ_UPDATE=1 cargo test -p cmq-cli documented";

#[test]
fn commands_are_documented() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/cli.md");
    let mut cli = Cli::command();
    cli.build();
    let page = format!(
        "<!-- Written by `{COMMAND}`. -->\n# Commands of cmq\n\n\
         [On call](../on-call.md) shows which command answers which question. Every command takes the options of the first table.\n{}",
        section(&cli, "cmq")
    );
    if std::env::var_os("CMQ_UPDATE").is_some() {
        std::fs::write(&path, &page).unwrap();
    }
    let written = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(written == page, "docs/reference/cli.md is out of date: {COMMAND}");
}

/// The section of a command, followed by those of its subcommands.
fn section(command: &Command, name: &str) -> String {
    let about = command.get_about().expect("commands have a help line");
    let usage = command.clone().render_usage().to_string().replace("Usage: ", "");
    let mut text = format!("\n## {name}\n\n{about}.\n\n```text\n{usage}\n```\n");
    let is_own = |argument: &&Arg| name == "cmq" || !argument.is_global_set() && argument.get_id() != "help";
    let rows: String =
        command.get_arguments().filter(is_own).filter(|it| !it.is_hide_set()).map(row).collect();
    if !rows.is_empty() {
        text += &format!("\n| Argument | What it does |\n|---|---|\n{rows}");
    }
    text.extend(command.get_after_help().map(|more| format!("\n{more}\n")));
    let subcommands = command.get_subcommands().filter(|it| it.get_name() != "help");
    text.extend(subcommands.map(|it| section(it, &format!("{name} {}", it.get_name()))));
    text
}

fn row(argument: &Arg) -> String {
    let short = argument.get_short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
    let mut notes = Vec::from_iter(argument.get_help().map(ToString::to_string));
    if argument.get_action().takes_values() {
        let values = Vec::from_iter(argument.get_possible_values().iter().map(|it| it.get_name().to_owned()));
        notes.extend((!values.is_empty()).then(|| format!("[values: {}]", values.join(", "))));
        let defaults = argument.get_default_values().iter().filter(|value| !value.is_empty());
        notes.extend(defaults.map(|value| format!("[default: {}]", value.display())));
    }
    notes.extend(argument.get_env().map(|name| format!("[env: {}]", name.display())));
    format!("| `{short}{argument}` | {} |\n", notes.join(" ").replace('|', "\\|"))
}
