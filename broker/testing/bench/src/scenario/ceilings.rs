//! The largest workloads of a broker with 1 GiB: memory, time to restart, and the longest stall of another queue.

mod workload;

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use cmq_harness::error::{Error, Result};
use cmq_harness::http::{self, Connection};
use cmq_harness::process::Server;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::{Bench, create_queue};
use crate::report::{Bound, Section, grouped, megabytes};
use crate::sqs::{self, Form};
use workload::FIFO_RATE;
pub use workload::Workload;
pub(super) use workload::{call, stored};

/// What a broker chooses in a pod of 1 GiB. The manual clock lets minutes of deduplication window pass in seconds.
const FLAGS: [&str; 6] = ["--memory", "512MiB", "--state-memory", "256MiB", "--clock", "manual"];
const POD_BYTES: u64 = 1 << 30;
const RESTART_SECONDS_MAX: f64 = 5.0;
const STALL_MS_MAX: f64 = 250.0;
const OTHER_QUEUE: &str = "other";
const PROBE_PAUSE: Duration = Duration::from_millis(5);

/// Runs each workload on a broker of its own, at `percent` of its full size.
///
/// # Errors
/// A broker does not start, refuses a call, or has another number of messages after its restart.
pub async fn measure(bench: &Bench, workloads: &[Workload], percent: u64) -> Result<Section> {
    let how = format!(
        "Each workload at {percent} % of its size, by SQS, on a broker with the settings of a 1 GiB pod. A refused send ends the run. After \
         the load come a change of retention, a backup, SIGKILL and a restart. *Stall* is the slowest send to another queue, and *state* the \
         broker's own estimate. MB are 10⁶ bytes."
    );
    let columns = [
        "",
        "messages",
        "sent/s",
        "state, MB",
        "peak resident, MB",
        "resident after restart, MB",
        "restart, s",
        "stall in the load, ms",
        "stall afterwards, ms",
    ];
    let mut section = Section::new("Ceilings", how, &columns);
    for workload in workloads {
        measure_one(bench, *workload, workload.messages() * percent / 100, &mut section).await?;
    }
    Ok(section)
}

async fn measure_one(bench: &Bench, workload: Workload, messages: u64, section: &mut Section) -> Result<()> {
    let (name, title) = (format!("ceilings-{workload:?}"), workload.title());
    eprintln!("ceilings: {title}");
    let broker = bench.start_broker_with(&name, &FLAGS).await?;
    create_queue(&broker, OTHER_QUEUE).await?;
    let (rate, load_stall_ms) = with_probe(&broker, workload.load(bench, &broker, messages)).await?;
    let state_bytes = state_bytes(&broker).await?;
    let ((), later_stall_ms) = with_probe(&broker, maintain(&broker, workload.final_queue())).await?;
    let peak_bytes = broker.memory()?.peak_bytes;
    broker.kill();

    let killed = Instant::now();
    let broker = bench.start_broker_with(&name, &FLAGS).await?;
    let (restart_seconds, restarted) = (killed.elapsed().as_secs_f64(), broker.memory()?);
    let stored = stored(&broker, workload.final_queue()).await?;
    if stored != messages {
        return Err(broker.failure(&format!("has {stored} of {messages} messages after its restart")));
    }
    broker.stop().await?;
    std::fs::remove_dir_all(bench.dir.path().join(name)).map_err(Error::io("cannot remove the data"))?;

    let peak = megabytes(peak_bytes.max(restarted.peak_bytes));
    section.row([
        title.into(),
        grouped(messages as f64),
        grouped(rate),
        grouped(megabytes(state_bytes)),
        grouped(peak),
        grouped(megabytes(restarted.resident_bytes)),
        format!("{restart_seconds:.1}"),
        grouped(load_stall_ms),
        grouped(later_stall_ms),
    ]);
    section.gate(&format!("{title}: peak resident, MB"), peak, Bound::Below(megabytes(POD_BYTES)));
    section.gate(&format!("{title}: restart, s"), restart_seconds, Bound::AtMost(RESTART_SECONDS_MAX));
    section.gate(
        &format!("{title}: stall, ms"),
        load_stall_ms.max(later_stall_ms),
        Bound::AtMost(STALL_MS_MAX),
    );
    if workload == Workload::FifoRate {
        section.gate(&format!("{title}: sent/s"), rate, Bound::AtLeast(FIFO_RATE as f64));
    }
    Ok(())
}

/// Runs `work`, and returns its result with the milliseconds of the slowest send to another queue meanwhile.
async fn with_probe<T>(broker: &Server, work: impl Future<Output = Result<T>>) -> Result<(T, f64)> {
    let mut connection = Connection::open(broker.client).await?;
    let request = sqs::request(Form::Json, "SendMessage", OTHER_QUEUE, "MessageBody", &["probe"]);
    let is_done = std::cell::Cell::new(false);
    let probe = async {
        let mut slowest = Duration::ZERO;
        while !is_done.get() {
            let start = Instant::now();
            sqs::call(&mut connection, "SendMessage", &request).await?;
            slowest = slowest.max(start.elapsed());
            tokio::time::sleep(PROBE_PAUSE).await;
        }
        Ok(slowest.as_secs_f64() * 1e3)
    };
    tokio::try_join!(async { work.await.inspect(|_| is_done.set(true)) }, probe)
}

/// Does what has to look at the whole state of a queue.
async fn maintain(broker: &Server, queue: &str) -> Result<()> {
    let retention = format!(r#"{{"QueueUrl":"{queue}","Attributes":{{"MessageRetentionPeriod":"86400"}}}}"#);
    call(&mut Connection::open(broker.client).await?, "SetQueueAttributes", &retention).await?;
    post(admin_port(broker)?, "backup").await
}

pub(super) async fn state_bytes(broker: &Server) -> Result<u64> {
    let mut connection = Connection::open(admin_port(broker)?).await?;
    let page = String::from_utf8_lossy(connection.call(&http::get("/metrics")).await?);
    let bytes = page.lines().find_map(|line| line.strip_prefix("cmq_state_memory_bytes ")?.parse().ok());
    bytes.ok_or_else(|| broker.failure("has no metric cmq_state_memory_bytes"))
}

pub(super) fn admin_port(broker: &Server) -> Result<SocketAddr> {
    broker.admin.ok_or_else(|| broker.failure("has no admin port"))
}

/// Calls the admin API and discards the response, which may be too long for a [`Connection`].
pub(super) async fn post(admin: SocketAddr, path: &str) -> Result<()> {
    let request = format!(
        "POST /api/v1/{path} HTTP/1.1\r\nHost: localhost\r\nX-Requested-By: bench\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
    );
    let mut status = [0; 12];
    let exchange = async {
        let mut stream = TcpStream::connect(admin).await?;
        stream.write_all(request.as_bytes()).await?;
        stream.read_exact(&mut status).await?;
        tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
    };
    exchange.await.map_err(Error::io(format!("cannot call {path}")))?;
    if &status == b"HTTP/1.1 200" { Ok(()) } else { Err(Error::refused("an admin call", &status)) }
}
