//! The calls to one source. The team chooses its address, so an error repeats nothing of a response but a code.

use std::time::Duration;

use cmq_admin::moving::Source;
use cmq_aws::sqs::{self, Counts, Message, Outcomes, Receive};
use cmq_aws::{Endpoint, Error, Limits, Refusal, region_in};
use cmq_base::sigv4::Signer;
use hyper_rustls::HttpsConnector;

use super::memory::{RESPONSE_BYTES_MAX, Reservation, Share};
use crate::connector::Connector;
use crate::guard::Blocked;
use crate::{client, url};

/// For how long the source hides what is received. After a crash, the FIFO groups of a batch wait so long.
pub(super) const LEASE: Duration = Duration::from_secs(60);
/// The longest poll that SQS allows.
pub(super) const LONG_POLL: Duration = Duration::from_secs(20);
const RECEIVE: Limits = Limits { response_bytes: RESPONSE_BYTES_MAX, time: Duration::from_secs(35) };
const OTHER: Limits = Limits { response_bytes: 32 << 10, time: Duration::from_secs(10) };
/// Brokers take a signature for any region.
const ANY_REGION: &str = "us-east-1";
const CODE_CHARS_MAX: usize = 64;

pub(super) struct Remote {
    url: String,
    signer: Signer,
    receives: Endpoint<HttpsConnector<Connector>>,
    others: Endpoint<HttpsConnector<Connector>>,
}

impl Remote {
    pub(super) fn new(source: &Source, connector: Connector) -> Result<Self, String> {
        let key = source.key.as_ref().ok_or(
            "the source has no key, because its Secret is missing or the queue is from a backup; declare the queue again, with its Secret",
        )?;
        let address = url::parse(&source.url)?;
        let server = sqs::server_of(&address).ok_or("the URL of the source names no queue")?;
        let host = url::host(&address);
        let http = client::pool((connector, client::tls_for(source.ca.as_deref())?).into());
        Ok(Self {
            url: source.url.clone(),
            signer: Signer {
                id: key.id.clone(),
                secret: key.secret.0.clone(),
                token: key.session_token.as_ref().map(|token| token.0.clone()),
                region: source.region.as_deref().or(region_in(&host)).unwrap_or(ANY_REGION).into(),
                service: "sqs",
            },
            receives: Endpoint::new(http.clone(), server.clone(), RECEIVE),
            others: Endpoint::new(http, server, OTHER),
        })
    }

    pub(super) async fn count(&self) -> Result<Counts, Error> {
        self.others.call(&self.signer, &sqs::counts(&self.url)).await
    }

    /// Leases up to `max` messages for [`LEASE`].
    pub(super) async fn receive(
        &self,
        max: u16,
        wait: Duration,
        share: &Share,
    ) -> Result<(Vec<Message>, Option<Reservation>), Error> {
        let (wait_seconds, visibility_timeout) = (wait.as_secs() as u32, LEASE.as_secs() as u32);
        let call =
            sqs::receive(&self.url, Receive { max, wait_seconds, visibility_timeout, attempt_id: None });
        let (messages, memory) =
            self.receives.call_admitted(&self.signer, &call, |bytes| share.reserve(bytes)).await?;
        if messages.len() > usize::from(max) {
            return Err(Error::Unexpected("more messages than were asked for".into()));
        }
        Ok((messages, memory))
    }

    pub(super) async fn delete(&self, handles: &[&str]) -> Result<Outcomes, Error> {
        self.others.call(&self.signer, &sqs::delete(&self.url, handles)).await
    }

    /// Lets the leases end so long from now, and returns whether that has worked for all.
    pub(super) async fn hide(&self, handles: &[&str], time: Duration) -> bool {
        let call = sqs::change_visibility(&self.url, handles, time.as_secs() as u32);
        self.others.call(&self.signer, &call).await.is_ok_and(|outcomes| outcomes.iter().all(Result::is_ok))
    }
}

/// Why a call has failed, for the status. `action` is the right of SQS that it needs.
pub(super) fn explain(action: &str, error: &Error) -> String {
    match error {
        Error::Refused(refusal) => explain_refusal(action, refusal),
        Error::Unexpected(_) => format!("the response to {action} is not that of SQS"),
        Error::Transport(cause) if is_other_namespace(&**cause) => {
            "the source is a Service of another namespace; use source.queueRef, and drainTo on that Queue"
                .into()
        }
        Error::Transport(_) => format!("the source cannot be reached: {error}"),
        other => format!("{action} has failed: {other}"),
    }
}

fn explain_refusal(action: &str, refusal: &Refusal) -> String {
    let what = if refusal.is_expired_key() {
        "the key of the source has expired".into()
    } else if refusal.is_invalid_key() {
        "the source does not accept the key".into()
    } else if refusal.is_denial() {
        format!("the key lacks the right sqs:{action}")
    } else if refusal.is_not_found() {
        "the source does not exist, or the key may not see it".into()
    } else {
        format!("the source refuses {action}")
    };
    let code = refusal.code();
    let is_code =
        code.len() <= CODE_CHARS_MAX && code.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'.');
    match refusal.status() {
        Some(status) if !is_code || code == "HTTP" => format!("{what} (status {})", status.as_u16()),
        _ if is_code => format!("{what} ({code})"),
        _ => what,
    }
}

fn is_other_namespace(mut error: &(dyn std::error::Error + 'static)) -> bool {
    while let Some(source) = error.source() {
        error = source;
    }
    matches!(error.downcast_ref::<Blocked>(), Some(Blocked::Namespace(_)))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use cmq_admin::moving::SourceKey;
    use cmq_admin::topics::Secret;
    use hyper::StatusCode;

    use super::*;
    use crate::PushOptions;
    use crate::guard::Guard;
    use crate::resolver::Resolver;

    fn remote(source: &Source) -> Result<Remote, String> {
        let guard = Arc::new(Guard::new(PushOptions::from_flags(""), false));
        Remote::new(source, Connector::new(guard, Resolver::new(|_| unreachable!()), None))
    }

    #[tokio::test]
    async fn a_forbidden_address_gets_no_connection() {
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        server.set_nonblocking(true).unwrap();
        let url = format!("http://{}/000000000000/orders", server.local_addr().unwrap());
        let without_key = Source { url, ..Source::default() };
        assert!(remote(&without_key).is_err_and(|reason| reason.contains("has no key")));

        let source = Source { key: Some(SourceKey::of_drain(Secret("made-up".into()))), ..without_key };
        let error = remote(&source).unwrap().count().await.unwrap_err();
        assert!(explain("GetQueueAttributes", &error).contains("the broker's own machine"));
        assert!(server.accept().is_err());
    }

    #[test]
    fn no_text_of_a_response_is_repeated() {
        for body in
            [r#"{"__type": "Teapot", "message": "private"}"#, r#"{"__type": "a private text"}"#, "private"]
        {
            let error = Error::Refused(Refusal::of_response(StatusCode::BAD_REQUEST, body));
            assert!(!explain("ReceiveMessage", &error).contains("private"), "{body}");
        }
        assert!(!explain("ReceiveMessage", &Error::Unexpected("private".into())).contains("private"));
    }
}
