//! `cmq can-i`. The broker decides, by the rules that it applies to clients.

use anyhow::{Result, bail};
use clap::Args;
use cmq_admin::access::{Decision, Right};

use super::Outcome;
use crate::client::Path;
use crate::target::Target;
use crate::terminal::Terminal;

#[derive(Args)]
pub(crate) struct CanI {
    /// One of view, send, receive and manage
    right: Right,
    /// The name of a queue, or topic/NAME
    resource: String,
    /// Check the rights of this ServiceAccount
    #[arg(short, long, value_name = "NAMESPACE/NAME")]
    identity: String,
}

impl CanI {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let (kind, name) = self.resource.split_once('/').unwrap_or(("queue", &self.resource));
        let mut name = name.to_owned();
        let client = match kind {
            "queue" => target.connect_to_queue(&mut name).await?,
            "topic" => target.connect_to_topic(&mut name).await?,
            _ => bail!("unknown kind `{kind}`; expected NAME, queue/NAME or topic/NAME"),
        };
        let path =
            Path::new(["can-i"]).with("identity", self.identity).with("right", self.right).with(kind, name);
        let decision: Decision = client.get(&path).await?;
        let answer = if decision.allowed { "yes" } else { "no" };
        terminal.show(&decision, [format!("{answer}: {}", decision.reason)])?;
        Ok(Outcome::success_if(decision.allowed))
    }
}
