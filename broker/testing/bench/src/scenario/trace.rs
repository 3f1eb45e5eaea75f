//! What a trace costs, and how long it takes to find a message. [`super::release`] shows the cost for queues without a trace.

use std::slice;
use std::time::Instant;

use cmq_harness::admin;
use cmq_harness::cmq::Client;
use cmq_harness::error::{Error, Result};
use cmq_harness::process::{Server, Usage};
use serde_json::{Value, json};

use super::pairs::ONE;
use super::{Bench, alternate, cluster, create_queue};
use crate::load::closed_loop;
use crate::report::{Bound, Section, megabytes, spread};
use crate::stats::Series;
use crate::work::{Batch, Cycle, Send};

const PLAIN: &str = "plain";
const TRACED: &str = "traced";
const TENS: Batch = Batch { messages: 10, ..ONE };
const RATIO_MIN: f64 = 0.9;
const SEARCHED_MESSAGES: u64 = 100_000;
const SEARCH_SECONDS_MAX: f64 = 2.0;

/// Compares cycles with and without a trace.
///
/// # Errors
/// A broker does not start, or a request fails.
pub async fn cost(bench: &Bench) -> Result<Section> {
    let how = format!(
        "Cycles of {} bytes a second; {} alternating pairs; median (smallest – largest).",
        ONE.bytes, bench.pairs
    );
    let mut section = Section::new("Message trace", how, &["", "without", "with", "ratio"]);
    let (plain, traced) = (bench.start_broker(PLAIN).await?, bench.start_broker(TRACED).await?);
    compare(bench, "one broker", slice::from_ref(&plain), slice::from_ref(&traced), &mut section).await?;
    let (without, with) =
        (megabytes(plain.memory()?.resident_bytes), megabytes(traced.memory()?.resident_bytes));
    section.row([
        "resident afterwards, MB".into(),
        format!("{without:.0}"),
        format!("{with:.0}"),
        "–".into(),
    ]);

    let latest = call(&traced, "GET", &format!("trace?queue={TRACED}&limit=1"), Value::Null).await?;
    let id =
        latest["events"][0]["id"].as_str().ok_or_else(|| Error::Server(format!("no trace: {latest}")))?;
    let started = Instant::now();
    call(&traced, "GET", &format!("trace?id={id}"), Value::Null).await?;
    let evicts = if latest["gaps"][0]["cause"] == "evicted" { "at" } else { "below" };
    let what = format!("one trace among {} events, {evicts} the memory limit, s", latest["omitted"]);
    section.gate(&what, started.elapsed().as_secs_f64(), Bound::Below(SEARCH_SECONDS_MAX));
    drop((plain, traced));

    let three = cluster::start(bench).await?;
    compare(bench, "three brokers", &three, &three, &mut section).await?;
    Ok(section)
}

async fn compare(
    bench: &Bench,
    shape: &str,
    plain: &[Server],
    traced: &[Server],
    section: &mut Section,
) -> Result<()> {
    create_queue(&plain[0], PLAIN).await?;
    create_queue(&traced[0], TRACED).await?;
    call(&traced[0], "PUT", &format!("queues/{TRACED}/trace"), json!({"trace": true})).await?;
    for batch in [ONE, TENS] {
        let rate = async |brokers: &[Server], queue| {
            let addresses = Vec::from_iter(brokers.iter().map(|broker| broker.client));
            let round = closed_loop(
                &addresses,
                bench.plan,
                |seed| Cycle::new(queue, batch, seed),
                || Ok(Usage::default()),
            );
            round.await.map(|round| round.rate())
        };
        let servers = [&plain[0], &traced[0]];
        let pairs = alternate(
            bench.pairs,
            &servers,
            async || rate(plain, PLAIN).await,
            async || rate(traced, TRACED).await,
        )
        .await?;
        let series = |figure: fn(&(f64, f64)) -> f64| pairs.iter().map(figure).collect::<Series>();
        let (what, ratio) = (format!("{shape}, {} a call", batch.messages), series(|pair| pair.1 / pair.0));
        section.gate(&what, ratio.median(), Bound::AtLeast(RATIO_MIN));
        section.row([
            what,
            spread(&series(|pair| pair.0), 0),
            spread(&series(|pair| pair.1), 0),
            spread(&ratio, 2),
        ]);
    }
    Ok(())
}

/// Finds the last message of a backlog without a trace, by its text and by its id.
///
/// # Errors
/// The broker does not start, a request fails, or the message is not found.
pub async fn search(bench: &Bench) -> Result<Section> {
    let how =
        format!("The last of {SEARCHED_MESSAGES} messages of {} bytes. Each call shows progress.", ONE.bytes);
    let mut section = Section::new("Search", how, &["", "calls", "seconds"]);
    let broker = bench.start_broker("search").await?;
    create_queue(&broker, PLAIN).await?;
    bench
        .load(&broker, SEARCHED_MESSAGES / TENS.messages as u64, |seed| Send::new(PLAIN, TENS, seed))
        .await?;
    let id = Client::new(broker.client)
        .call("SendMessage", PLAIN, [("msgBody", "Order-4711")])
        .await?
        .messages()
        .pop()
        .map(|sent| sent.msg_id)
        .unwrap_or_default();
    for (what, path, list) in [
        ("by text", format!("queues/{PLAIN}/messages?search=order-4711"), "messages"),
        ("by id", format!("trace?id={id}"), "locations"),
    ] {
        let (started, mut calls, mut found, mut next) = (Instant::now(), 0, 0, Some(path.clone()));
        while let Some(page) = next {
            let page = call(&broker, "GET", &page, Value::Null).await?;
            (calls, found) = (calls + 1, found + page[list].as_array().map_or(0, Vec::len));
            next = page["cursor"].as_str().map(|cursor| format!("{path}&cursor={cursor}"));
        }
        let seconds = started.elapsed().as_secs_f64();
        if found != 1 {
            return Err(Error::Server(format!("the search {what} found {found} messages, and not one")));
        }
        section.row([what.into(), calls.to_string(), format!("{seconds:.2}")]);
        section.gate(&format!("search {what}, s"), seconds, Bound::Below(SEARCH_SECONDS_MAX));
    }
    broker.stop().await?;
    Ok(section)
}

async fn call(broker: &Server, method: &str, path: &str, body: Value) -> Result<Value> {
    admin::call(&mut Client::new(broker.admin.expect("a broker has an admin port")), method, path, &body)
        .await
}
