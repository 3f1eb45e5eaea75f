//! The admin port (probes, metrics, the admin API below `/api/v1/`), and the listeners of the console and of people.
//!
//! `frame` takes a request to its handler, and knows none of them. Each other module has the handlers of one subject, and returns their
//! routes.

mod access;
#[cfg(test)]
mod api_tests;
mod apply;
mod backup;
mod broker;
mod clock;
mod copies;
pub mod declare;
mod declare_grants;
mod declare_topics;
pub(crate) mod frame;
#[cfg(feature = "fuzzing")]
pub(super) mod fuzzing;
mod handover;
mod members;
mod messages;
mod openapi;
mod operations;
mod places;
mod problems;
mod queues;
mod quotas;
mod schedules;
#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tls_tests;
mod topics;
mod trace;
mod traffic;
mod trash;
mod triage;
mod upgrade;
mod users;

use std::sync::{Arc, LazyLock};

use cmq_access::people::SignIn;
use cmq_metrics::Metrics;
use cmq_net::http::limits::{Limits, READS_ADMIN_ANSWER_WITHIN};
use tokio::net::TcpListener;
use tokio::sync::watch;

use frame::{BODY_BYTES_MAX, Guard, Port, Route};

pub(crate) use frame::bearer_token;
pub use frame::{
    Assets, Console, ConsoleKey, ConsoleOptions, ConsolePort, NotReady, Readiness, Settings, VolumeState,
};

/// Connections of the admin port.
///
/// Beyond it: the broker closes connections that make no progress, or else responds with status 503.
pub const CONNECTIONS_MAX: usize = 256;
/// Concurrent calls of the admin port.
///
/// Beyond it: the broker closes connections that make no progress, or else responds with status 503. `/livez` and `/readyz` do not count.
pub const CALLS_MAX: usize = 64;
/// Bytes of answers of the admin API that clients have not read yet; the largest page has room in it. Those of teams and
/// people count against the memory for admin calls instead.
///
/// Beyond it: the caller gets status 503.
pub const ANSWERS_BYTES_MAX: usize = 32 << 20;

/// All calls. Routing, authorization, the checks of parameters and the OpenAPI document come from this table.
static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(|| {
    let subjects = [
        queues::routes(),
        queues::manage::routes(),
        quotas::routes(),
        operations::routes(),
        trash::routes(),
        schedules::routes(),
        messages::routes(),
        places::routes(),
        traffic::routes(),
        triage::routes(),
        trace::routes(),
        users::routes(),
        topics::routes(),
        topics::manage::routes(),
        topics::archive::routes(),
        topics::replay::routes(),
        topics::sample::routes(),
        copies::routes(),
        access::routes(),
        apply::routes(),
        declare::routes(),
        declare_topics::routes(),
        declare_grants::routes(),
        handover::routes(),
        broker::routes(),
        problems::routes(),
        members::routes(),
        upgrade::routes(),
        backup::routes(),
        clock::routes(),
        openapi::routes(),
    ];
    subjects.into_iter().flatten().collect()
});

/// Serves the admin port until `stop` turns true or its sender is gone. `ready` says whether clients may be sent here.
pub async fn serve(
    listener: TcpListener,
    metrics: &Metrics,
    console: Arc<Console>,
    ready: watch::Receiver<Readiness>,
    stop: watch::Receiver<bool>,
) {
    let tls = console.settings().admin_tls.clone();
    let port = Port::admin(&ROUTES, metrics.clone(), console.clone(), ready);
    tokio::select! {
        () = cmq_net::http::serve(listener, port, limits(&console), metrics.admin_port.clone(), tls, stop) => {}
        never = console.record_history() => match never {},
    }
}

/// Serves the console and the admin API in plain HTTP to those who have `key`. The metrics count it as part of the admin port.
pub async fn serve_console(
    listener: TcpListener,
    key: ConsoleKey,
    metrics: &Metrics,
    console: Arc<Console>,
    ready: watch::Receiver<Readiness>,
    stop: watch::Receiver<bool>,
) {
    let guard = Guard::of_console(key, console.options().is_read_only);
    serve_pages(listener, guard, metrics, console, ready, stop).await;
}

/// As [`serve_console`], for people with an ID token. It takes no other credential, so that its address can be public.
pub async fn serve_people(
    listener: TcpListener,
    sign_in: SignIn,
    metrics: &Metrics,
    console: Arc<Console>,
    ready: watch::Receiver<Readiness>,
    stop: watch::Receiver<bool>,
) {
    let guard = Guard::of_people(sign_in, console.options().is_read_only);
    serve_pages(listener, guard, metrics, console, ready, stop).await;
}

async fn serve_pages(
    listener: TcpListener,
    guard: Guard,
    metrics: &Metrics,
    console: Arc<Console>,
    ready: watch::Receiver<Readiness>,
    stop: watch::Receiver<bool>,
) {
    let limits = Limits { connections: CONNECTIONS_MAX / 2, ..limits(&console) };
    let port = Port::console(&ROUTES, guard, console, ready);
    cmq_net::http::serve(listener, port, limits, metrics.admin_port.clone(), None, stop).await;
}

fn limits(console: &Console) -> Limits {
    Limits {
        connections: CONNECTIONS_MAX,
        calls: CALLS_MAX,
        // The budget decides which large bodies are read.
        request_bytes: console.budget_bytes() + CALLS_MAX * BODY_BYTES_MAX,
        answer_bytes: ANSWERS_BYTES_MAX,
        write_timeout: READS_ADMIN_ANSWER_WITHIN,
        ..Limits::default()
    }
}
