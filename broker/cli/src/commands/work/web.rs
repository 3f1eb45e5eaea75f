//! `--http`: posts each message to a web application, with the headers of Elastic Beanstalk's worker daemon.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Error, Result, ensure};
use bytes::Bytes;
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, StatusCode, Uri};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use jiff::Timestamp;
use tokio::time::{Instant, sleep, timeout};

use super::handler::{Handler, Verdict};
use crate::aws::sqs::Message;
use crate::terminal::note;
use crate::transport::{Tls, Transport, parse_url};

const PROBE_INTERVAL: Duration = Duration::from_millis(250);
/// How long a response shows that the application is ready. A probe before each message would double the requests.
const RESPONSE_AGE_MAX: Duration = Duration::from_secs(2);
/// A slower probe is worth a note.
const PROBE_PATIENCE: Duration = Duration::from_secs(2);
/// Many servers refuse a request with more than 8 KiB of headers. Attributes that would exceed this are left out.
const ATTRIBUTE_BYTES_MAX: usize = 6 << 10;
/// Some libraries accept jobs only from an agent that begins like the daemon's.
const USER_AGENT: &str = concat!("aws-sqsd/1.1 cmq/", env!("CARGO_PKG_VERSION"));
const PROBE_USER_AGENT: &str = concat!("cmq/", env!("CARGO_PKG_VERSION"));
/// Like redirects, these statuses often speak of the application or of the URL, and not of one message.
const UNHEALTHY: [StatusCode; 8] = [
    StatusCode::UNAUTHORIZED,
    StatusCode::FORBIDDEN,
    StatusCode::NOT_FOUND,
    StatusCode::METHOD_NOT_ALLOWED,
    StatusCode::TOO_MANY_REQUESTS,
    StatusCode::BAD_GATEWAY,
    StatusCode::SERVICE_UNAVAILABLE,
    StatusCode::GATEWAY_TIMEOUT,
];

#[derive(Clone)]
pub(super) struct WebApplication {
    url: Uri,
    queue_name: String,
    transport: Rc<Transport>,
    /// The time of the latest response to any worker, unless a request has broken off since.
    responded_at: Rc<Cell<Option<Instant>>>,
}

pub(super) fn parse_handler_url(text: &str) -> Result<Uri> {
    let url = parse_url(text)?;
    ensure!(
        !url.path().starts_with("/2015-03-31/"),
        "Lambda's interface emulator responds with 200 to a failure, which would delete the message; use --lambda"
    );
    Ok(url)
}

impl WebApplication {
    pub(super) fn new(url: Uri, queue_name: &str) -> Result<Self> {
        let transport = Rc::new(Transport::new(&url, &Tls::System)?);
        Ok(Self { url, queue_name: queue_name.to_owned(), transport, responded_at: Rc::default() })
    }

    /// Waits for a response, because some servers open their port before they load the application. `OPTIONS *` asks about the server as
    /// a whole, and so matches no route of a job. Any status will do, except those by which a proxy says that its backend is down.
    async fn probe(&self) -> Result<()> {
        let mut url = self.url.clone().into_parts();
        url.path_and_query = Some(PathAndQuery::from_static("*"));
        let request = Request::options(Uri::from_parts(url)?).header("user-agent", PROBE_USER_AGENT);
        let status = self.transport.send(request.body(Bytes::new())?).await?.status();
        ensure!(!matches!(status.as_u16(), 502..=504), "status {status}");
        self.responded_at.set(Some(Instant::now()));
        Ok(())
    }

    fn request(&self, request_id: &str, message: &Message) -> Request<Bytes> {
        let mut request = Request::new(Bytes::from(message.body.clone()));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.url.clone();
        *request.headers_mut() = self.headers(request_id, message);
        request
    }

    /// Leaves out what is no valid header, because the message would fail each time.
    fn headers(&self, request_id: &str, message: &Message) -> HeaderMap {
        let mut headers = HeaderMap::new();
        let mut add = |name: &str, value: &str| {
            if let (Ok(name), Ok(value)) =
                (HeaderName::try_from(name), HeaderValue::from_bytes(value.as_bytes()))
            {
                headers.insert(name, value);
            }
        };
        add("content-type", "application/json");
        add("user-agent", USER_AGENT);
        add("x-request-id", request_id);
        add("x-aws-sqsd-msgid", &message.message_id);
        add("x-aws-sqsd-queue", &self.queue_name);
        add("x-aws-sqsd-receive-count", &message.receive_count().to_string());
        if let Some(time) = first_received_at(message) {
            add("x-aws-sqsd-first-received-at", &time.to_string());
        }
        let mut room = ATTRIBUTE_BYTES_MAX;
        for (name, attribute) in message.message_attributes.iter().filter(|(_, it)| !it.is_binary()) {
            let name = format!("x-aws-sqsd-attr-{name}");
            if let Some(left) = room.checked_sub(name.len() + attribute.value().len()) {
                add(&name, attribute.value());
                room = left;
            }
        }
        headers
    }
}

impl Handler for WebApplication {
    async fn ready(&mut self) -> Result<()> {
        if self.responded_at.get().is_some_and(|time| time.elapsed() < RESPONSE_AGE_MAX) {
            return Ok(());
        }
        match timeout(PROBE_PATIENCE, self.probe()).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => note(format_args!("Waiting for {} to respond to OPTIONS *: {error}", self.url)),
            Err(_) => note(format_args!("Waiting for {} to respond to OPTIONS *", self.url)),
        }
        while self.probe().await.is_err() {
            sleep(PROBE_INTERVAL).await;
        }
        Ok(())
    }

    async fn handle(&mut self, request_id: &str, batch: &[Message], _: Duration) -> Verdict {
        let [message] = batch else {
            return Verdict::Unhealthy("a receive of one message got several".into());
        };
        let broke_off = |error: Error| {
            self.responded_at.set(None);
            Verdict::Unhealthy(format!("no whole response: {}", error.root_cause()))
        };
        let (head, body) = match self.transport.send_without_timeout(self.request(request_id, message)).await
        {
            Ok(response) => response.into_parts(),
            Err(error) if error.is_connect() => {
                note(format_args!("Cannot connect to {}: {}", self.url, Error::new(error).root_cause()));
                self.responded_at.set(None);
                return Verdict::NotDelivered;
            }
            Err(error) => return broke_off(error.into()),
        };
        // An application that streams its response may crash after the status.
        if let Err(error) = discard(body).await {
            return broke_off(error.into());
        }
        self.responded_at.set(Some(Instant::now()));
        let reason = || format!("the handler responded with {}", head.status);
        match head.status {
            status if status.is_success() => Verdict::Handled { failed_ids: Vec::new() },
            status if status.is_redirection() || UNHEALTHY.contains(&status) => Verdict::Unhealthy(reason()),
            _ => Verdict::Failed(reason()),
        }
    }

    fn abort(&mut self) {
        self.responded_at.set(None);
    }
}

fn first_received_at(message: &Message) -> Option<Timestamp> {
    let milliseconds: i64 = message.attributes.get("ApproximateFirstReceiveTimestamp")?.parse().ok()?;
    Timestamp::from_second(milliseconds / 1_000).ok()
}

async fn discard(mut body: Incoming) -> hyper::Result<()> {
    while body.frame().await.transpose()?.is_some() {}
    Ok(())
}
