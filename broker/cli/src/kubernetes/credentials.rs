//! Credentials that expire: those of an exec plugin, and OIDC tokens in the kubeconfig.

use std::io::{IsTerminal, stdin};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use jiff::{SignedDuration, Timestamp};
use kube::config::{AuthInfo, ExecConfig, ExecInteractiveMode};
use serde::Deserialize;
use serde_json::{Value, json};

use super::kubeconfig::Source;

/// kubectl renews an OIDC token this long before it expires, and no earlier.
const OIDC_MARGIN: SignedDuration = SignedDuration::from_secs(10);

/// Replaces the plugin or the OIDC provider of a user by a token or certificate, and returns when that expires. It blocks.
pub(super) fn resolve(user: &mut AuthInfo, source: &mut Source) -> Result<Option<Timestamp>> {
    if user.auth_provider.as_ref().is_some_and(|provider| provider.name == "oidc") {
        let valid = oidc_token(user).filter(|(_, expiry)| Timestamp::now() < *expiry);
        let (token, expiry) = valid.map_or_else(|| renew_oidc_token(source), Ok)?;
        (user.auth_provider, user.token) = (None, Some(token.into()));
        return Ok(Some(expiry));
    }
    // kubectl takes an empty field as unset.
    let fields = json!(user);
    let has_secret = ["token", "tokenFile", "password", "client-key", "client-key-data"]
        .iter()
        .any(|field| fields[field].as_str().is_some_and(|value| !value.is_empty()));
    let Some(plugin) = user.exec.take().filter(|_| !has_secret) else { return Ok(None) };
    let issued = run(&plugin)?;
    user.token = issued.token.filter(|token| !token.is_empty()).map(Into::into);
    if let Some((certificate, key)) = issued.client_certificate_data.zip(issued.client_key_data)
        && !key.is_empty()
    {
        let encode = |pem: String| BASE64_STANDARD.encode(pem + "\n");
        user.client_certificate_data = Some(encode(certificate));
        user.client_key_data = Some(encode(key).into());
    }
    Ok(issued.expiration_timestamp)
}

/// The token in the kubeconfig, and when it is due for renewal.
fn oidc_token(user: &AuthInfo) -> Option<(String, Timestamp)> {
    let token = user.auth_provider.as_ref()?.config.get("id-token")?;
    let claims: Value =
        serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?).ok()?;
    let expiry = Timestamp::from_second(claims["exp"].as_f64()? as i64).ok()?;
    Some((token.clone(), expiry.checked_sub(OIDC_MARGIN).ok()?))
}

/// A refresh token often works only once. kubectl saves its successor in the kubeconfig; kube-rs would drop it, and so log the user out.
fn renew_oidc_token(source: &mut Source) -> Result<(String, Timestamp)> {
    let output = source.kubectl().args(["get", "--raw=/version", "--request-timeout=30s"]).output();
    let output = output.context("the OIDC token has expired; put kubectl on the PATH to renew it")?;
    let renewed = oidc_token(&source.load()?.auth_info);
    renewed.filter(|(_, expiry)| Timestamp::now() - OIDC_MARGIN < *expiry).with_context(|| {
        let cause = String::from_utf8_lossy(&output.stderr);
        format!("the OIDC token has expired, and kubectl did not renew it; log in again\n{}", cause.trim())
    })
}

#[derive(Deserialize)]
struct ExecCredential {
    status: Issued,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Issued {
    token: Option<String>,
    client_certificate_data: Option<String>,
    client_key_data: Option<String>,
    expiration_timestamp: Option<Timestamp>,
}

/// kube-rs would run the plugin three times for each client, and let it read the messages on standard input.
fn run(plugin: &ExecConfig) -> Result<Issued> {
    let program = plugin.command.as_ref().context("the user's exec has no command")?;
    let interactive = stdin().is_terminal() && plugin.interactive_mode != Some(ExecInteractiveMode::Never);
    ensure!(
        interactive || plugin.interactive_mode != Some(ExecInteractiveMode::Always),
        "the credential plugin {program} needs a terminal as standard input"
    );
    let mut request = json!({ "apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": { "interactive": interactive } });
    if let Some(cluster) = &plugin.cluster {
        request["spec"]["cluster"] = json!(cluster);
    }
    let hint = plugin.install_hint.as_deref().unwrap_or("install it").trim();
    let output = Command::new(program)
        .args(plugin.args.iter().flatten())
        .envs(plugin.env.iter().flatten().filter_map(|entry| entry.get("name").zip(entry.get("value"))))
        .env("KUBERNETES_EXEC_INFO", request.to_string())
        .stdin(if interactive { Stdio::inherit() } else { Stdio::null() })
        .stderr(Stdio::inherit())
        .output()
        .with_context(|| format!("cannot start the credential plugin {program} ({hint})"))?;
    ensure!(
        output.status.success(),
        "the credential plugin {program} ended with {}; log in again",
        output.status
    );
    // The parser's error would quote the token.
    let credential = serde_saphyr::from_slice::<ExecCredential>(&output.stdout).ok();
    Ok(credential
        .with_context(|| format!("the credential plugin {program} printed no ExecCredential"))?
        .status)
}
