//! Results on standard output; notes, questions and progress on standard error. Control characters are escaped on both.

pub(crate) mod format;
pub(crate) mod message;

use std::fmt::Display;
use std::io::{ErrorKind, IsTerminal, Write, stderr, stdin, stdout};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use cmq_base::text::escape;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle, WeakProgressBar};
use jiff::Timestamp;
use parking_lot::Mutex;
use serde::Serialize;
use tabwriter::TabWriter;

/// The latest status line, which makes way for notes.
static PROGRESS: Mutex<Option<WeakProgressBar>> = Mutex::new(None);
static NOTES_HAVE_TIME: AtomicBool = AtomicBool::new(false);

/// How the user wants to be told and asked.
#[derive(Args)]
#[command(next_help_heading = "Output")]
pub(crate) struct Terminal {
    /// Print text for people, or one JSON object per line
    #[arg(short, long, global = true, value_name = "FORMAT", default_value = "text")]
    output: Output,
    /// Do not ask for confirmation
    #[arg(short, long, global = true)]
    yes: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Output {
    Text,
    Json,
}

/// The reader of standard output has gone, as `head` does.
#[derive(Debug, thiserror::Error)]
#[error("standard output is closed")]
pub(crate) struct OutputClosed;

impl Terminal {
    /// Prints one result: `value` as JSON, or `lines` as text.
    pub(crate) fn show(&self, value: &impl Serialize, lines: impl IntoIterator<Item: Display>) -> Result<()> {
        self.show_all(&[value], lines)
    }

    /// Prints a list: each of `values` as JSON, or `lines` as text.
    pub(crate) fn show_all(
        &self,
        values: &[impl Serialize],
        lines: impl IntoIterator<Item: Display>,
    ) -> Result<()> {
        let text: String = match self.output {
            Output::Text => lines.into_iter().map(|line| escape(line) + "\n").collect(),
            Output::Json => values.iter().map(json_line).collect::<Result<_>>()?,
        };
        write(text.as_bytes())
    }

    /// Whether the results go to a person's screen. Their text may then differ from what scripts parse.
    pub(crate) fn is_read_by_person(&self) -> bool {
        self.is_text() && stdout().is_terminal()
    }

    /// Whether notes go to a person's screen, also while a script takes the results.
    pub(crate) fn shows_notes_to_person(&self) -> bool {
        self.is_text() && stderr().is_terminal()
    }

    pub(crate) fn is_text(&self) -> bool {
        matches!(self.output, Output::Text)
    }

    /// Whether `--yes` has answered all questions.
    pub(crate) fn is_confirmed(&self) -> bool {
        self.yes
    }

    /// Whether a question reaches a person.
    pub(crate) fn asks(&self) -> bool {
        !self.yes && stdin().is_terminal() && stderr().is_terminal()
    }

    /// As [`Self::confirm`], for what scripts may do without `--yes`.
    pub(crate) fn confirm_or_warn(&self, consequence: impl Display) -> Result<()> {
        if self.asks() {
            return self.confirm(consequence);
        }
        note(format_args!("warning: {consequence}"));
        Ok(())
    }

    /// Fails unless the user agrees to `consequence`, now or by `--yes`.
    pub(crate) fn confirm(&self, consequence: impl Display) -> Result<()> {
        if self.yes {
            return Ok(());
        }
        ensure!(stdin().is_terminal(), "{consequence} Pass --yes to confirm.");
        write!(stderr(), "{} Continue? [y/N] ", escape(consequence))?;
        let mut answer = String::new();
        stdin().read_line(&mut answer)?;
        ensure!(
            matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"),
            "cancelled; nothing was changed"
        );
        Ok(())
    }
}

/// Writes to standard output without escaping.
pub(crate) fn write(bytes: &[u8]) -> Result<()> {
    match stdout().write_all(bytes).and_then(|()| stdout().flush()) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Err(OutputClosed.into()),
        result => result.context("cannot write the output"),
    }
}

/// Prints a line that is not part of the result.
pub(crate) fn note(line: impl Display) {
    let time = NOTES_HAVE_TIME.load(Ordering::Relaxed).then(|| format!("{:.3} ", Timestamp::now()));
    // A note is one write, so that other output to the same file cannot split it.
    let line = format!("{}{}\n", time.unwrap_or_default(), escape(line));
    let bar = PROGRESS.lock().as_ref().and_then(WeakProgressBar::upgrade);
    bar.unwrap_or_else(ProgressBar::hidden).suspend(|| _ = stderr().write_all(line.as_bytes()));
}

/// Begins each later note with its time, for a command whose notes are read as a log.
pub(crate) fn add_time_to_notes() {
    NOTES_HAVE_TIME.store(true, Ordering::Relaxed);
}

/// Prints an error with its causes.
pub(crate) fn report(error: &anyhow::Error) {
    for (index, line) in format!("{error:#}").lines().enumerate() {
        note(format_args!("{:7}{line}", if index == 0 { "error:" } else { "" }));
    }
}

/// The lines of a table with aligned columns.
pub(crate) fn table<const N: usize>(
    header: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> Vec<String> {
    let mut writer = TabWriter::new(Vec::new());
    for row in [header.map(String::from)].into_iter().chain(rows) {
        writeln!(writer, "{}", row.map(escape).join("\t")).expect("writing to memory cannot fail");
    }
    let aligned = writer.into_inner().expect("writing to memory cannot fail");
    String::from_utf8_lossy(&aligned).lines().map(|line| line.trim_end().to_owned()).collect()
}

/// A status line with an `indicatif` template. It shows only on a terminal, and is erased when dropped.
pub(crate) fn progress(template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(&format!("{{spinner}} {template}, {{elapsed}}"));
    let bar = ProgressBar::new(0).with_style(style.expect("the templates are constants"));
    bar.enable_steady_tick(Duration::from_millis(200));
    *PROGRESS.lock() = Some(bar.downgrade());
    bar.with_finish(ProgressFinish::AndClear)
}

/// JSON allows DEL, C1 controls and direction marks unescaped, but a terminal would obey them.
pub(crate) fn json_line(value: &impl Serialize) -> Result<String> {
    let mut line = String::new();
    for character in serde_json::to_string(value)?.chars() {
        match character {
            '\u{7f}'..='\u{9f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
                line += &format!("\\u{:04x}", u32::from(character));
            }
            _ => line.push(character),
        }
    }
    Ok(line + "\n")
}
