//! The commands of the manual, run as they are printed.

use crate::command;
use crate::failure::{Failure, Result};

/// The shell commands that follow `<!-- ci: NAME -->` on a page.
pub(crate) fn block<'a>(page: &'a str, name: &str) -> Result<&'a str> {
    let rest = page.split_once(&format!("<!-- ci: {name} -->\n```sh\n")).map(|(_, rest)| rest);
    let block = rest.and_then(|rest| rest.split_once("```")).map(|(block, _)| block);
    block.ok_or_else(|| Failure::new(format!("the manual has no block {name}")))
}

/// Runs commands until the first one fails.
pub(crate) fn run(commands: &str) -> Result<()> {
    command::output("bash", &["-euc", commands]).map(drop)
}
