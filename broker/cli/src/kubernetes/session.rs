//! A client of the API server that logs in once, and again when its credentials expire, so that a console can stay open for days.

use std::sync::Arc;

use anyhow::Result;
use http::{Request, Response, StatusCode};
use jiff::{SignedDuration, Timestamp};
use kube::client::Body;
use kube::{Client, Config};
use tokio::sync::Mutex;
use tokio::task::block_in_place;
use tower::{BoxError, service_fn};

use super::credentials;
use super::kubeconfig::Source;

/// The wait after a login whose credentials never worked, so that a plugin does not ask the user at each call.
const RETRY_AFTER: SignedDuration = SignedDuration::from_secs(30);

struct Session {
    source: Source,
    config: Config,
    client: Client,
    expiry: Option<Timestamp>,
    /// The earliest time for a new login after a refusal. None: the API server has taken these credentials before.
    retry_at: Option<Timestamp>,
}

/// Logs in. It blocks while a credential plugin runs.
pub(super) fn start(mut source: Source, config: Config) -> Result<Client> {
    let namespace = config.default_namespace.clone();
    let (client, expiry) = log_in(config.clone(), &mut source)?;
    let retry_at = Some(Timestamp::now() + RETRY_AFTER);
    let session = Arc::new(Mutex::new(Session { source, config, client, expiry, retry_at }));
    Ok(Client::new(service_fn(move |request| send(session.clone(), request)), namespace))
}

fn log_in(mut config: Config, source: &mut Source) -> Result<(Client, Option<Timestamp>)> {
    let expiry = block_in_place(|| credentials::resolve(&mut config.auth_info, source))?;
    Ok((config.try_into()?, expiry))
}

async fn send(session: Arc<Mutex<Session>>, request: Request<Body>) -> Result<Response<Body>, BoxError> {
    let client = session.lock().await.client().map_err(|error| format!("{error:#}"))?;
    let response = client.send(request).await?;
    session.lock().await.observe(response.status());
    Ok(response)
}

impl Session {
    fn client(&mut self) -> Result<Client> {
        if self.expiry.is_some_and(|expiry| expiry <= Timestamp::now()) {
            // The user may have logged in again. A kubeconfig from a pipe cannot be read twice.
            if let Ok(Config { mut auth_info, cluster_url, .. }) = self.source.load()
                && cluster_url == self.config.cluster_url
            {
                auth_info.impersonate = self.config.auth_info.impersonate.take();
                self.config.auth_info = auth_info;
            }
            (self.client, self.expiry) = log_in(self.config.clone(), &mut self.source)?;
            self.retry_at = Some(Timestamp::now() + RETRY_AFTER);
        }
        Ok(self.client.clone())
    }

    fn observe(&mut self, status: StatusCode) {
        if status == StatusCode::UNAUTHORIZED {
            self.expiry = Some(self.retry_at.unwrap_or(Timestamp::MIN));
        } else {
            self.retry_at = None;
        }
    }
}
