//! `cmq console`. It starts no browser, because the key in the link would show in the list of processes.

use anyhow::Result;
use clap::Args;
use serde_json::json;

use super::Outcome;
use crate::kubernetes::Subject;
use crate::target::Target;
use crate::terminal::{Terminal, note};

#[derive(Args)]
pub(crate) struct Console {
    /// Forward this local port [default: a free one]
    #[arg(long)]
    port: Option<u16>,
}

impl Console {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let mut client = target.connect_through(self.port.unwrap_or(0), Subject::Broker).await?;
        let broker = client.broker().await?.name;
        let show = |url: String| terminal.show(&json!({ "broker": broker, "url": url }), [&url]);
        show(client.console_url())?;
        if target.is_kubernetes() {
            note(format_args!(
                "Forwarding to {broker} until Ctrl-C. The link contains the key: do not share it."
            ));
            loop {
                tokio::select! {
                    interrupt = tokio::signal::ctrl_c() => break interrupt?,
                    true = client.link_changes() => note("The token in the link lasts an hour. This link has a new one:"),
                }
                show(client.console_url())?;
            }
        }
        Ok(Outcome::Success)
    }
}
