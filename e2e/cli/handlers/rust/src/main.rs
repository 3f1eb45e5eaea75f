//! The handler of jobs.py, for the scenario of test_work_runtimes.py.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use aws_lambda_events::sqs::{SqsBatchResponse, SqsEvent};
use base64::prelude::{BASE64_STANDARD, Engine};
use lambda_runtime::{Error, LambdaEvent, service_fn, spawn_graceful_shutdown_handler};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    spawn_graceful_shutdown_handler(|| async { append("hooks", "SIGTERM").expect("the folder is writable") })
        .await;
    lambda_runtime::run(service_fn(handle)).await
}

async fn handle(event: LambdaEvent<SqsEvent>) -> Result<SqsBatchResponse, Error> {
    let mut response = SqsBatchResponse::default();
    for record in event.payload.records {
        let body = record.body.unwrap_or_default();
        let (name, action) = body.split_once(' ').unwrap_or((&body, ""));
        append("handled", name)?;
        match action {
            _ if record.attributes["ApproximateReceiveCount"] != "1" => {}
            "describe" => {
                let text = record.message_attributes["text"].string_value.as_ref().ok_or("no text")?;
                let bytes = record.message_attributes["bytes"].binary_value.as_ref().ok_or("no bytes")?;
                let (function, id) = (&event.context.env_config.function_name, &event.context.request_id);
                append("described", &format!("{text} {} {function} {id}", BASE64_STANDARD.encode(&bytes.0)))?;
            }
            "raise" => return Err("no good".into()),
            "report" => response.add_failure(record.message_id.unwrap_or_default()),
            "wait" => {
                while !Path::new("go").exists() {
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            }
            _ => {}
        }
    }
    Ok(response)
}

fn append(file: &str, line: &str) -> io::Result<()> {
    writeln!(File::options().create(true).append(true).open(file)?, "{line}")
}
