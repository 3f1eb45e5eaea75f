//! Temporary keys in exchange for a ServiceAccount's token, by `AssumeRoleWithWebIdentity` of STS.

use std::path::PathBuf;
use std::rc::Rc;

use anyhow::{Context, Error, Result};
use bytes::Bytes;
use cmq_base::sigv4::Signer;
use http::{Request, Uri};
use jiff::Timestamp;
use roxmltree::Document;
use tokio::sync::Mutex;

use super::Refusal;
use crate::input;
use crate::retry::Failure;
use crate::transport::{Tls, Transport, read_to_end};

pub(super) struct WebIdentity {
    endpoint: Uri,
    transport: Transport,
    token_file: PathBuf,
    role: String,
    region: String,
    service: &'static str,
    /// Locked during an exchange, so that concurrent calls share its key.
    key: Mutex<Option<TemporaryKey>>,
}

struct TemporaryKey {
    signer: Rc<Signer>,
    /// The middle of its lifetime.
    renew_at: Timestamp,
}

impl WebIdentity {
    pub(super) fn new(
        endpoint: Uri,
        tls: &Tls,
        token_file: PathBuf,
        role: String,
        region: String,
        service: &'static str,
    ) -> Result<Self> {
        let transport = Transport::new(&endpoint, tls)?;
        Ok(Self { endpoint, transport, token_file, role, region, service, key: Mutex::default() })
    }

    pub(super) async fn signer(&self) -> Result<Rc<Signer>, Failure> {
        let mut cached = self.key.lock().await;
        let key = match cached.take().filter(|key| Timestamp::now() < key.renew_at) {
            Some(key) => key,
            None => self.exchange().await?,
        };
        Ok(cached.insert(key).signer.clone())
    }

    pub(super) async fn forget_key(&self) {
        *self.key.lock().await = None;
    }

    async fn exchange(&self) -> Result<TemporaryKey, Failure> {
        let explain = |error: Error| error.context(format!("cannot exchange the token at {}", self.endpoint));
        let request = self.request().map_err(explain)?;
        let response = async {
            let (head, body) = self.transport.send(request).await?.into_parts();
            Ok((head.status, String::from_utf8(read_to_end(body).await?)?))
        };
        let (status, text) = response.await.map_err(|error| Failure::Transient(explain(error)))?;
        if status.is_success() {
            return Ok(self.decode(&text).map_err(explain)?);
        }
        let refusal = Refusal::of_response(status, &text);
        let is_transient =
            status.is_server_error() || refusal.is_throttling() || refusal.is_unknown_issuer_key();
        Err(Failure::transient_if(is_transient, explain(refusal.into())))
    }

    fn request(&self) -> Result<Request<Bytes>> {
        // The kubelet replaces the token before it expires.
        let token = input::text(&self.token_file)?;
        let form = form_urlencoded::Serializer::new(String::new())
            .extend_pairs([("Action", "AssumeRoleWithWebIdentity"), ("Version", "2011-06-15")])
            .extend_pairs([("RoleArn", self.role.as_str()), ("RoleSessionName", "cmq")])
            .append_pair("WebIdentityToken", token.trim())
            .finish();
        let request =
            Request::post(&self.endpoint).header("content-type", "application/x-www-form-urlencoded");
        Ok(request.body(form.into())?)
    }

    fn decode(&self, response: &str) -> Result<TemporaryKey> {
        let document = Document::parse(response)?;
        let field = |name: &str| {
            let text =
                document.descendants().find(|node| node.has_tag_name(name)).and_then(|node| node.text());
            text.map(String::from).with_context(|| format!("the response has no {name}"))
        };
        let signer = Signer {
            id: field("AccessKeyId")?,
            secret: field("SecretAccessKey")?,
            token: Some(field("SessionToken")?),
            region: self.region.clone(),
            service: self.service,
        };
        let now = Timestamp::now();
        let lifetime = field("Expiration")?.parse::<Timestamp>()?.duration_since(now);
        Ok(TemporaryKey { signer: Rc::new(signer), renew_at: now.checked_add(lifetime / 2)? })
    }
}
