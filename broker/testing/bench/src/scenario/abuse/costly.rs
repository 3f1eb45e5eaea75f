//! The costliest calls, against a broker in the smallest pod: a quiet queue hardly notices them, and the pod's memory is enough.

use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use cmq_harness::error::{Error, Result};
use cmq_harness::http::Connection;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::STAGE;
use super::inputs::{self, Input};
use crate::report::{Bound, Section, grouped, megabytes};
use crate::scenario::Bench;
use crate::scenario::bystander::{self, Bystander};

/// The memory limit of the smallest pod that the manual suggests, and how a broker runs in it.
const POD_BYTES: u64 = 256 << 20;
const POD_FLAGS: [&str; 3] = ["--memory=128MiB", "--state-memory=64MiB", "--workers=1"];
const CONNECTIONS: usize = 8;
/// The pause between two calls of a connection. Without it, this would measure how fast loopback copies refused requests.
const PAUSE: Duration = Duration::from_millis(500);
/// How long the first call may take.
const PATIENCE: Duration = Duration::from_secs(120);
/// By how much the p99 of the quiet queue may rise.
const P99_RISE_MS_MAX: f64 = 50.0;

/// Measures each input on a broker of its own.
///
/// # Errors
/// A broker does not start or ends, a call of the quiet queue fails, or an input does not get the response that it should.
pub async fn measure_costly(bench: &Bench) -> Result<Section> {
    let how = format!(
        "A new broker with {} for each call, which {CONNECTIONS} connections repeat for {} s, or until one has its response. A \
         quiet queue makes {} cycles a second meanwhile.",
        POD_FLAGS.join(" "),
        STAGE.as_secs(),
        bystander::RATE
    );
    let columns = ["call", "responses", "peak, MB", "p99 of the quiet queue, ms", "its usual p99, ms"];
    let mut section = Section::new("The costliest calls", how, &columns);
    for (number, input) in inputs::ALL.iter().enumerate() {
        let input = Rc::new(input());
        let broker = bench.start_broker_with(&format!("costly-{number}"), &POD_FLAGS).await?;
        input.prepare(broker.client).await?;
        let bystander = Bystander::on(&broker).await?;
        let usual = bystander.usual().await?;
        let address = broker.admin.filter(|_| input.is_admin).unwrap_or(broker.client);
        let (responses, p99) = bystander.beside(repeat(address, &input)).await?;
        let (name, peak) = (input.name, megabytes(broker.memory()?.peak_bytes));
        eprintln!("abuse: {name}: {peak:.0} MB, p99 {p99:.1} ms");
        section.row([
            name.into(),
            responses?.to_string(),
            grouped(peak),
            format!("{p99:.1}"),
            format!("{usual:.1}"),
        ]);
        section.gate(&format!("peak beside {name}, MB"), peak, Bound::Below(megabytes(POD_BYTES)));
        section.gate(&format!("rise of p99 beside {name}, ms"), p99 - usual, Bound::AtMost(P99_RISE_MS_MAX));
        broker.kill();
    }
    Ok(section)
}

/// Returns how many calls got the response that they should.
async fn repeat(address: SocketAddr, input: &Rc<Input>) -> Result<u64> {
    let (start, responses) = (Instant::now(), Rc::new(Cell::new(0)));
    let mut clients = JoinSet::new();
    for _ in 0..CONNECTIONS {
        clients.spawn_local(client(address, input.clone(), responses.clone()));
    }
    while start.elapsed() < STAGE || responses.get() == 0 {
        if start.elapsed() > PATIENCE {
            return Err(Error::Timeout { what: input.name.into(), limit: PATIENCE });
        }
        if let Some(ended) = clients.try_join_next() {
            ended.expect("a client does not panic")?;
        }
        sleep(PAUSE).await;
    }
    Ok(responses.get())
}

async fn client(address: SocketAddr, input: Rc<Input>, responses: Rc<Cell<u64>>) -> Result<()> {
    loop {
        // A broker that refuses a call may close its connection before it has read all of it.
        match Connection::open(address).await?.exchange(&input.request).await {
            Ok(response) if response.status == input.status => responses.update(|count| count + 1),
            Ok(response) if !matches!(response.status, 429 | 503) => {
                return Err(Error::refused(input.name, response.body));
            }
            _ => {}
        }
        sleep(PAUSE).await;
    }
}
