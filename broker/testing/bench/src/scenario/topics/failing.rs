//! State memory when a FIFO queue is at its limit, with a group for each message, and its consumer deletes none.

use cmq_harness::error::{Error, Result};
use cmq_harness::http::Connection;
use cmq_harness::process::Program;
use serde_json::json;

use super::{aims, alone, compared, create_target};
use crate::report::{Bound, Section};
use crate::scenario::Bench;
use crate::scenario::ceilings::{admin_port, call, post, state_bytes, stored};
use crate::sqs::{self, Form};

const QUEUE: &str = "failing.fifo";
const BUDGET_MIB: u64 = 16;
const PERCENT_MAX: f64 = 120.0;

pub(super) async fn measure(bench: &Bench, release: Option<&Program>, section: &mut Section) -> Result<()> {
    let what = "failing consumers, % of the state budget";
    let percent = peak_percent(bench, &bench.broker, "failing-new").await?;
    match release {
        Some(release) => {
            let pair = (percent, peak_percent(bench, release, "failing-old").await?);
            compared(section, format!("{what}; baseline: the last release"), &[pair], 0);
        }
        None => alone(section, what.into(), format!("{percent:.0}")),
    }
    section.gate(what, percent, Bound::AtMost(PERCENT_MAX));
    Ok(())
}

/// The consumer takes all that it can get before any visibility timeout ends, until it has failed on every group.
async fn peak_percent(bench: &Bench, program: &Program, name: &str) -> Result<f64> {
    let budget = format!("--state-memory={BUDGET_MIB}MiB");
    let broker = aims::start(bench, program, name, &[&budget, "--clock=manual"]).await?;
    create_target(&broker, QUEUE).await?;
    let mut connection = Connection::open(broker.client).await?;
    fill(&mut connection).await?;
    let receive = json!({ "QueueUrl": QUEUE, "MaxNumberOfMessages": 10, "VisibilityTimeout": 1 }).to_string();
    let (mut untried, mut peak) = (stored(&broker, QUEUE).await?, 0);
    while untried > 0 {
        let received =
            sqs::handles(Form::Json, call(&mut connection, "ReceiveMessage", &receive).await?).len();
        untried = untried.saturating_sub(received as u64);
        if received == 0 || untried == 0 {
            peak = peak.max(state_bytes(&broker).await?);
            post(admin_port(&broker)?, "clock?advance=2s").await?;
        }
    }
    Ok(100.0 * peak as f64 / (BUDGET_MIB << 20) as f64)
}

/// Sends until the budget refuses. Group names are as long as a UUID.
async fn fill(connection: &mut Connection) -> Result<()> {
    let mut entries = (0_u64..).map(|number| {
        let id = format!("{number:036}");
        json!({ "Id": id, "MessageBody": "x", "MessageGroupId": id, "MessageDeduplicationId": id })
    });
    loop {
        let batch = json!({ "QueueUrl": QUEUE, "Entries": Vec::from_iter(entries.by_ref().take(10)) });
        match call(connection, "SendMessageBatch", &batch.to_string()).await {
            Ok(_) => {}
            Err(Error::Http(answer) | Error::Refused { answer, .. }) if answer.contains("its share") => {
                return Ok(());
            }
            Err(error) => return Err(error),
        }
    }
}
