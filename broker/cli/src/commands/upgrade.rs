//! `cmq upgrade`.

use anyhow::Result;
use clap::Subcommand;
use http::Method;

use super::Outcome;
use crate::client::Path;
use crate::target::Target;
use crate::terminal::Terminal;

#[derive(Subcommand)]
pub(crate) enum Upgrade {
    /// Finish the upgrade now; afterwards you cannot roll back
    Finish,
}

impl Upgrade {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect().await?;
        let broker = client.broker().await?;
        let (name, mut engine) = (broker.name, broker.info.engine);
        if let Some(next) = engine.waits_for.as_ref().map(|wait| wait.version) {
            terminal.confirm(format!(
                "This begins engine version {next} on {name}. You cannot roll back afterwards."
            ))?;
            engine = client.call(Method::POST, &Path::new(["upgrade", "finish"])).await?;
        }
        terminal.show(&engine, [format!("{name} runs engine version {}.", engine.version)])?;
        Ok(Outcome::Success)
    }
}
