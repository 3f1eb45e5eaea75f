//! Calls every action of a broker through the unmodified Rust SDK, and causes its errors.
//!
//!     cargo run -- http://127.0.0.1:9324 [KEY SECRET | --limits]
//!
//! `--limits` is for a broker with `--purge-wait 60 --recreate-wait 60 --queue-rate 10`.

mod actions;
mod errors;

use std::sync::LazyLock;
use std::time::UNIX_EPOCH;

use aws_sdk_sqs::config::retry::RetryConfig;
use aws_sdk_sqs::config::{BehaviorVersion, Builder, Credentials, Region};
use aws_sdk_sqs::types::SendMessageBatchRequestEntry;
use aws_sdk_sqs::{Client, Config, Error};
use aws_smithy_http_client::tls::Provider;
use aws_smithy_http_client::tls::rustls_provider::CryptoMode;

type Result<T = (), E = Box<dyn std::error::Error>> = std::result::Result<T, E>;

/// How the names of all queues of this run begin.
static PREFIX: LazyLock<String> =
    LazyLock::new(|| format!("sdk-rust-{}-", UNIX_EPOCH.elapsed().unwrap().as_nanos()));

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (endpoint, key, is_limited) = match arguments.as_slice() {
        [endpoint] => (endpoint, None, false),
        [endpoint, flag] if flag == "--limits" => (endpoint, None, true),
        [endpoint, id, secret] => (endpoint, Some((id.as_str(), secret.as_str())), false),
        _ => return Err("give ENDPOINT [KEY SECRET | --limits]".into()),
    };
    let (id, secret) = key.unwrap_or(("any", "any"));
    let sqs = &Client::from_conf(signed(endpoint, id, secret).build());
    actions::queues(sqs).await?;
    actions::tags_and_permissions(sqs).await?;
    actions::one_message(sqs).await?;
    actions::batches(sqs).await?;
    actions::dead_letters(sqs).await?;
    errors::wrong_calls(sqs).await?;
    match key {
        Some(_) => errors::strangers(endpoint, id, secret).await,
        None => errors::foreign_page(sqs).await,
    }
    if is_limited {
        errors::limits(sqs).await?;
    }
    actions::delete_queues(sqs).await?;
    println!("the Rust SDK got every answer that it should");
    Ok(())
}

fn unsigned(endpoint: &str) -> Builder {
    let tls = Provider::Rustls(CryptoMode::Ring);
    Config::builder()
        .behavior_version(BehaviorVersion::latest())
        .endpoint_url(endpoint)
        .region(Region::new("us-east-1"))
        .retry_config(RetryConfig::disabled())
        .http_client(aws_smithy_http_client::Builder::new().tls_provider(tls).build_https())
}

fn signed(endpoint: &str, id: &str, secret: &str) -> Builder {
    unsigned(endpoint).credentials_provider(Credentials::new(id, secret, None, None, "arguments"))
}

/// Returns the URL of the queue.
async fn create(sqs: &Client, name: &str, attributes: &[(&str, &str)]) -> Result<String, Error> {
    let call = sqs.create_queue().queue_name(PREFIX.clone() + name);
    let call = attributes.iter().fold(call, |call, &(name, value)| call.attributes(name.into(), value));
    Ok(call.send().await?.queue_url.unwrap())
}

/// Empty if the queue does not have it.
async fn attribute(sqs: &Client, url: &str, name: &str) -> Result<String> {
    let got = sqs.get_queue_attributes().queue_url(url).attribute_names(name.into()).send().await?;
    Ok(got.attributes.and_then(|mut all| all.remove(&name.into())).unwrap_or_default())
}

/// Sends an entry for each character of `ids`.
async fn send_batch(sqs: &Client, url: &str, ids: &str, body: &str) -> Result<(), Error> {
    let entry = |id| SendMessageBatchRequestEntry::builder().id(id).message_body(body).build().unwrap();
    let entries = ids.chars().map(entry).collect();
    sqs.send_message_batch().queue_url(url).set_entries(Some(entries)).send().await?;
    Ok(())
}
