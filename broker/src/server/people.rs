//! Connects the sign-in of people to its file, its issuer and its listener.

use std::net::SocketAddr;

use cmq_access::people::{Settings, SignIn};
use cmq_access::settings::{self, Source};
use cmq_metrics::AccessMetrics;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::failure::Failure;
use super::{console, listen};
use crate::config::Config;

/// The file of `--people` as it was at the start, and the port for it.
pub(super) struct People {
    sign_in: SignIn,
    source: Source<Settings>,
    addr: SocketAddr,
}

impl People {
    /// None: nobody signs in.
    pub(super) fn read(config: &Config) -> Result<Option<Self>, Failure> {
        let Some(path) = &config.people else { return Ok(None) };
        let (settings, source) = settings::read_people(path)?;
        let addr = config.people_addr.unwrap_or(crate::config::PEOPLE_ADDR_DEFAULT);
        Ok(Some(Self { sign_in: SignIn::new(settings), source, addr }))
    }

    pub(super) fn sign_in(&self) -> SignIn {
        self.sign_in.clone()
    }

    pub(super) fn listen(&self) -> Result<TcpListener, Failure> {
        let listener = listen("people", self.addr)?;
        if let Some(url) = console::local_url(&listener, false) {
            tracing::info!("sign-in: {url}/");
        }
        Ok(listener)
    }

    /// Follows the file and the issuer's keys until `stop` turns true.
    pub(super) async fn watch(self, metrics: AccessMetrics, stop: watch::Receiver<bool>) {
        let Self { sign_in, source, .. } = self;
        tokio::select! {
            () = source.watch(|settings| sign_in.set(settings), metrics.people.clone(), stop) => {}
            never = sign_in.fetch_keys(|is_up| metrics.show_issuer(is_up)) => match never {},
        }
    }
}
