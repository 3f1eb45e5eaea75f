//! A temporary key in exchange for the token of a binding, by `AssumeRoleWithWebIdentity` at its broker.
//!
//! `aws-config` cannot do this: it reads the endpoint only without a prefix, and falls back on Amazon's, which must not see the token.

use std::path::Path;
use std::time::SystemTime;

use anyhow::{Context, Error, Result};
use aws_credential_types::Credentials;
use bytes::Bytes;
use http::{Request, Uri};
use jiff::Timestamp;
use roxmltree::Document;

use super::{Options, Refusal};
use crate::input;
use crate::retry::Failure;
use crate::transport::{Transport, parse_url, read_to_end};

pub(super) const ENDPOINT: &str = "AWS_ENDPOINT_URL_STS";

pub(super) async fn exchange(options: &Options, token_file: &Path) -> Result<Credentials, Failure> {
    let endpoint = options.variable(ENDPOINT);
    let endpoint =
        endpoint.with_context(|| format!("a token is exchanged only at {ENDPOINT}, which is not set"))?;
    let endpoint = parse_url(&endpoint).with_context(|| format!("invalid {ENDPOINT}"))?;
    let explain = |error: Error| error.context(format!("cannot exchange the token at {endpoint}"));
    let transport = Transport::new(&endpoint, &options.tls())?;
    let request = request(&endpoint, options, token_file).map_err(explain)?;
    let response = async {
        let (head, body) = transport.send(request).await?.into_parts();
        anyhow::Ok((head.status, String::from_utf8(read_to_end(body).await?)?))
    };
    let (status, text) = response.await.map_err(|error| Failure::Transient(explain(error)))?;
    if status.is_success() {
        return Ok(decode(&text).map_err(explain)?);
    }
    let refusal = Refusal::of_response(status, &text);
    let is_transient = refusal.is_transient() || refusal.is_unknown_issuer_key();
    Err(Failure::transient_if(is_transient, explain(refusal.into())))
}

fn request(endpoint: &Uri, options: &Options, token_file: &Path) -> Result<Request<Bytes>> {
    let role = options.variable("AWS_ROLE_ARN").context("AWS_ROLE_ARN is not set")?;
    // The kubelet replaces the token before it expires.
    let token = input::text(token_file)?;
    let form = form_urlencoded::Serializer::new(String::new())
        .extend_pairs([("Action", "AssumeRoleWithWebIdentity"), ("Version", "2011-06-15")])
        .extend_pairs([("RoleArn", role.as_str()), ("RoleSessionName", "cmq")])
        .append_pair("WebIdentityToken", token.trim())
        .finish();
    let request = Request::post(endpoint).header("content-type", "application/x-www-form-urlencoded");
    Ok(request.body(form.into())?)
}

fn decode(response: &str) -> Result<Credentials> {
    let document = Document::parse(response)?;
    let field = |name: &str| {
        let text = document.descendants().find(|node| node.has_tag_name(name)).and_then(|node| node.text());
        text.map(String::from).with_context(|| format!("the response has no {name}"))
    };
    let (id, secret, token) = (field("AccessKeyId")?, field("SecretAccessKey")?, field("SessionToken")?);
    let end = SystemTime::from(field("Expiration")?.parse::<Timestamp>()?);
    Ok(Credentials::new(id, secret, Some(token), Some(end), "cmq"))
}
