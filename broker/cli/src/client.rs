//! A client of the admin API.

use std::fmt::{self, Display};

use anyhow::{Context, Result, anyhow, bail};
use bytes::Bytes;
use cmq_admin::people::{NAMESPACE_HEADER, Role};
use cmq_admin::{BrokerStatus, Cluster, CreatedBy, DeclaredBy, ErrorAnswer, ErrorDetail};
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{Method, Request, Uri};
use hyper::body::Incoming;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::watch;

use crate::kubernetes::{Namespace, Owner};
use crate::quorum;
use crate::retry::{self, Failure, Retry};
use crate::sign_in::SignIn;
use crate::transport::{Tls, Transport, read_to_end};

/// Codes with which a broker says that it did nothing, and that the call may be repeated.
const RETRYABLE: [&str; 3] = ["busy", "starting", "stopping"];
/// `refused` is a backlog quota or a full queue. After `unknown` messages may be stored, but a second run would send them again too.
const TRANSIENT: [&str; 5] = ["busy", "refused", "starting", "stopping", "unknown"];
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// Where a broker is, and how to authenticate.
pub(crate) struct Endpoint {
    pub(crate) url: Uri,
    /// The console key, or the latest token.
    pub(crate) key: Option<watch::Receiver<String>>,
    /// A person's token, in place of the key.
    pub(crate) sign_in: Option<SignIn>,
    pub(crate) tls: Tls,
    /// What errors call it.
    pub(crate) name: String,
    /// What to check if it is unreachable, or refuses the credentials.
    pub(crate) remedy: &'static str,
    /// None: names are those of the broker.
    pub(crate) namespace: Option<Namespace>,
}

pub(crate) struct Client {
    endpoint: Endpoint,
    transport: Transport,
    retry: Retry,
    patient_retry: Retry,
}

impl Client {
    pub(crate) fn new(endpoint: Endpoint) -> Result<Self> {
        Ok(Self {
            transport: Transport::new(&endpoint.url, &endpoint.tls)?,
            endpoint,
            retry: Retry::new(retry::BRIEF),
            patient_retry: Retry::new(retry::PATIENT),
        })
    }

    /// The console key, or the latest token.
    pub(crate) fn key(&self) -> Option<watch::Receiver<String>> {
        self.endpoint.key.clone()
    }

    /// The link that opens the console and logs in.
    pub(crate) fn console_url(&self) -> String {
        let login = self.endpoint.key.as_ref().map(|key| format!("#key={}", *key.borrow()));
        self.url(login.unwrap_or_default())
    }

    /// Waits until a new token has changed the link. False at once: the key is not renewed.
    pub(crate) async fn link_changes(&mut self) -> bool {
        let Some(key) = &mut self.endpoint.key else { return false };
        key.changed().await.is_ok()
    }

    pub(crate) fn namespace(&self) -> Option<&Namespace> {
        self.endpoint.namespace.as_ref()
    }

    /// Whether the user means what this owner has, when asking for a list.
    pub(crate) fn lists(&self, declared_by: Option<&DeclaredBy>, created_by: Option<&CreatedBy>) -> bool {
        self.namespace().is_none_or(|namespace| namespace.lists(Owner::of(declared_by, created_by).as_ref()))
    }

    /// Replaces the name that the user gave a queue with the broker's.
    pub(crate) async fn resolve_queue(&self, name: &mut String) -> Result<()> {
        if let Some(namespace) = self.namespace() {
            *name = namespace.queue(self, name).await?;
        }
        Ok(())
    }

    pub(crate) async fn broker(&self) -> Result<BrokerStatus> {
        self.get(&Path::new(["broker"])).await
    }

    /// Fails if a person lacks the role for a later step of `action`, so that a command does not stop halfway.
    pub(crate) async fn require_role(&self, needed: Role, action: &str) -> Result<()> {
        if self.endpoint.sign_in.is_some()
            && let Some(person) = self.broker().await?.person
            && person.role < needed
        {
            bail!(
                "{action} needs the role {needed}, and {} has {} here; nothing was changed",
                person.name,
                person.role
            );
        }
        Ok(())
    }

    pub(crate) async fn cluster(&self) -> Result<Cluster> {
        self.get(&Path::new(["cluster"])).await
    }

    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &Path) -> Result<T> {
        self.call(Method::GET, path).await
    }

    pub(crate) async fn post<T: DeserializeOwned>(&self, path: &Path, request: &impl Serialize) -> Result<T> {
        self.send(Method::POST, path, request).await
    }

    pub(crate) async fn put<T: DeserializeOwned>(&self, path: &Path, request: &impl Serialize) -> Result<T> {
        self.send(Method::PUT, path, request).await
    }

    /// A call with a request body.
    pub(crate) async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &Path,
        request: &impl Serialize,
    ) -> Result<T> {
        self.decode(self.stream(method, path, serde_json::to_vec(request)?.into()).await?).await
    }

    /// As [`Self::post`], for a caller that decides by itself what to retry.
    pub(crate) async fn post_once<T: DeserializeOwned>(
        &self,
        path: &Path,
        request: &impl Serialize,
    ) -> Result<T> {
        self.decode(self.attempt(&Method::POST, path, serde_json::to_vec(request)?.into()).await?).await
    }

    /// A call that is safe to repeat, and so is repeated even without a response, through a failover or a restart.
    pub(crate) async fn persist<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &Path,
        body: Vec<u8>,
    ) -> Result<T> {
        let body = Bytes::from(body);
        let attempt = async || self.decode(self.attempt(&method, path, body.clone()).await?).await;
        let classify = |error: anyhow::Error| match ApiError::code_of(&error) {
            Some("refused") => Failure::Permanent(error),
            _ => classify_repeatable(error),
        };
        self.patient_retry.run(async || attempt().await.map_err(classify)).await
    }

    /// A call without a request body.
    pub(crate) async fn call<T: DeserializeOwned>(&self, method: Method, path: &Path) -> Result<T> {
        self.decode(self.stream(method, path, Bytes::new()).await?).await
    }

    /// All pages of a list. `split` takes a page apart into its items and its cursor.
    pub(crate) async fn list<P: DeserializeOwned, T>(
        &self,
        path: Path,
        split: impl Fn(P) -> (Vec<T>, Option<String>),
    ) -> Result<Vec<T>> {
        let path = path.with("limit", cmq_admin::QUEUES_PAGE_MAX);
        let (mut items, mut cursor) = split(self.get(&path).await?);
        while let Some(next) = cursor {
            let page;
            (page, cursor) = split(self.get(&path.clone().with("cursor", next)).await?);
            items.extend(page);
        }
        Ok(items)
    }

    /// The body of a successful response. A call without a response is never repeated, because it may have taken effect.
    pub(crate) async fn stream(&self, method: Method, path: &Path, body: Bytes) -> Result<Incoming> {
        let classify = |error| {
            Failure::transient_if(
                ApiError::code_of(&error).is_some_and(|code| RETRYABLE.contains(&code)),
                error,
            )
        };
        let result =
            self.retry.run(async || self.attempt(&method, path, body.clone()).await.map_err(classify)).await;
        if let Err(error) = &result
            && matches!(ApiError::code_of(error), Some("busy" | "unknown"))
            && let Some(problem) = self.quorum_problem().await
        {
            return Err(anyhow!("{error}\n{problem}"));
        }
        result
    }

    /// One call. If a person's token has expired, the broker has done nothing, and the call is made again with a new one.
    async fn attempt(&self, method: &Method, path: &Path, body: Bytes) -> Result<Incoming> {
        let Some(sign_in) = &self.endpoint.sign_in else {
            let key = self.endpoint.key.as_ref().map(|key| key.borrow().clone());
            return self.exchange(method, path, body, key.as_deref()).await;
        };
        let token = sign_in.token().await;
        let result = self.exchange(method, path, body.clone(), Some(&token)).await;
        let refusal = result.as_ref().err().and_then(|error| error.downcast_ref::<ApiError>());
        let Some(ApiError(refusal)) = refusal.filter(|refusal| refusal.is_expiry()) else { return result };
        if let Err(cause) = sign_in.renew(&token).await {
            // As a refusal, the error is not retried.
            let message = format!("the token has expired, and {cause:#}");
            return Err(ApiError(ErrorDetail { message, ..refusal.clone() }).into());
        }
        self.exchange(method, path, body, Some(&sign_in.token().await)).await
    }

    async fn exchange(
        &self,
        method: &Method,
        path: &Path,
        body: Bytes,
        bearer: Option<&str>,
    ) -> Result<Incoming> {
        let Endpoint { name, remedy, .. } = &self.endpoint;
        let response = self.transport.send(self.request(method, path, body, bearer)?).await;
        let response = response.map_err(|cause| anyhow!("no response from {name}: {cause}\n{remedy}"))?;
        let status = response.status();
        if status.is_success() {
            return Ok(response.into_body());
        }
        let ErrorAnswer { mut error } = self.decode(response.into_body()).await.context(status)?;
        // A proxy in front of the broker may quote the request.
        if let Some(token) = bearer.filter(|_| self.endpoint.sign_in.is_some()) {
            error.message = error.message.replace(token, "(the token)");
        }
        Err(match error.code.as_str() {
            "key_missing" | "key_wrong" | "key_unavailable" | "token_refused" | "certificate_not_allowed" => {
                ApiError(ErrorDetail {
                    message: format!("{}\n{remedy}", error.message),
                    allowed: None,
                    ..error
                })
                .into()
            }
            "token_missing" => {
                let message = format!(
                    "{}\nPass --token-command, with a command that prints your ID token.",
                    error.message
                );
                ApiError(ErrorDetail { message, ..error }).into()
            }
            "unknown_call" | "method_not_allowed" => UnknownCall.into(),
            _ => match error.message.strip_prefix("unknown parameter ") {
                Some(name) => UnknownParameter(name.into()).into(),
                None => ApiError(error).into(),
            },
        })
    }

    /// A broker without a quorum only says that it is busy.
    async fn quorum_problem(&self) -> Option<String> {
        let response = self.attempt(&Method::GET, &Path::new(["cluster"]), Bytes::new()).await.ok()?;
        quorum::problem(&self.decode(response).await.ok()?)
    }

    fn request(
        &self,
        method: &Method,
        path: &Path,
        body: Bytes,
        bearer: Option<&str>,
    ) -> Result<Request<Bytes>> {
        let mut request = Request::builder()
            .method(method)
            .uri(self.url(&path.0))
            .header("x-requested-by", "cmq")
            .header(CONTENT_TYPE, "application/json");
        if let Some(bearer) = bearer {
            request = request.header(AUTHORIZATION, format!("Bearer {bearer}").into_bytes());
        }
        if let Some(namespace) = self.endpoint.sign_in.as_ref().and_then(|sign_in| sign_in.namespace.as_ref())
        {
            request = request.header(NAMESPACE_HEADER, namespace);
        }
        request.body(body).context("the console key or an argument cannot be sent over HTTP")
    }

    fn url(&self, rest: impl Display) -> String {
        format!("{}/{rest}", self.endpoint.url.to_string().trim_end_matches('/'))
    }

    async fn decode<T: DeserializeOwned>(&self, body: Incoming) -> Result<T> {
        serde_json::from_slice(&read_to_end(body).await?).with_context(|| {
            format!("{} does not respond like the admin API of CMQ (port 9326)", self.endpoint.name)
        })
    }
}

/// Classifies the error of a call that may take effect twice, and so is repeated even without a response.
pub(crate) fn classify_repeatable(error: anyhow::Error) -> Failure {
    let may_pass = ApiError::code_of(&error).is_none_or(|code| TRANSIENT.contains(&code));
    Failure::transient_if(may_pass && !error.is::<UnknownCall>() && !error.is::<UnknownParameter>(), error)
}

/// Path and query of a call, with every value escaped.
#[derive(Clone)]
pub(crate) struct Path(String);

impl Path {
    pub(crate) fn new<'a>(segments: impl IntoIterator<Item = &'a str>) -> Self {
        let escape = |segment| utf8_percent_encode(segment, RESERVED).to_string();
        let segments = Vec::from_iter(segments.into_iter().map(escape));
        Self(format!("api/v1/{}", segments.join("/")))
    }

    pub(crate) fn with(self, name: &str, value: impl Display) -> Self {
        let separator = if self.0.contains('?') { '&' } else { '?' };
        Self(format!("{}{separator}{name}={}", self.0, utf8_percent_encode(&value.to_string(), RESERVED)))
    }

    pub(crate) fn with_optional(self, name: &str, value: Option<impl Display>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }
}

/// The broker does not have a call.
#[derive(Debug, thiserror::Error)]
#[error("the broker has no such call; check the names and the URL. If it is older than {}, use the cmq of the broker's release", env!("CARGO_PKG_VERSION"))]
pub(crate) struct UnknownCall;

/// The broker has refused a call because of a parameter, which has the name of its option.
#[derive(Debug, thiserror::Error)]
#[error("the broker is too old for --{0}; upgrade it to {version}", version = env!("CARGO_PKG_VERSION"))]
struct UnknownParameter(String);

/// A broker's refusal of a call, or of one message in it.
#[derive(Debug, thiserror::Error)]
pub(crate) struct ApiError(pub(crate) ErrorDetail);

impl ApiError {
    /// The broker's code, if `error` is a refusal.
    pub(crate) fn code_of(error: &anyhow::Error) -> Option<&str> {
        error.downcast_ref::<Self>().map(|refusal| refusal.0.code.as_str())
    }

    fn is_expiry(&self) -> bool {
        self.0.code == "token_refused" && self.0.message.contains("expired")
    }
}

impl Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0.allowed {
            Some(allowed) => write!(f, "{}; allowed: {allowed}", self.0.message),
            None => f.write_str(&self.0.message),
        }
    }
}
