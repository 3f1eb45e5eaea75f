//! The Rust program of sdk_test.py.

use std::{env, io};

use aws_config::BehaviorVersion;
use aws_sdk_sqs::error::DisplayErrorContext;
use aws_sdk_sqs::{Client, Error};
use aws_smithy_http_client::Builder;
use aws_smithy_http_client::tls::Provider;
use aws_smithy_http_client::tls::rustls_provider::CryptoMode;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let https = Builder::new().tls_provider(Provider::Rustls(CryptoMode::Ring)).build_https();
    let sqs = Client::new(&aws_config::defaults(BehaviorVersion::latest()).http_client(https).load().await);
    let url = env::var("QUEUE_URL")?;
    for _ in io::stdin().lines() {
        match send_and_receive(&sqs, &url).await {
            Ok(()) => println!("received"),
            Err(error) => println!("{}", DisplayErrorContext(error)),
        }
    }
    Ok(())
}

async fn send_and_receive(sqs: &Client, url: &str) -> Result<(), Error> {
    sqs.send_message().queue_url(url).message_body("rust").send().await?;
    sqs.receive_message().queue_url(url).send().await?;
    Ok(())
}
