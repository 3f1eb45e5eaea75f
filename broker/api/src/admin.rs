//! The admin port (probes, metrics, the admin API below `/api/v1/`), and the listeners of the console and of people.
//!
//! Start at `routes`, the table of all calls. `port` takes a request through `guard` to the handler of its route, and `openapi`
//! describes the same table.

mod access;
#[cfg(test)]
mod api_tests;
mod apply;
mod assets;
mod audit;
mod backup;
mod broker;
mod call;
mod clock;
mod console;
mod copies;
pub mod declare;
mod declare_topics;
pub(crate) mod error;
#[cfg(feature = "fuzzing")]
pub(super) mod fuzzing;
mod guard;
mod handover;
mod key;
mod members;
mod messages;
mod openapi;
mod operations;
mod person;
mod port;
mod problems;
mod query;
mod queues;
mod quotas;
mod readiness;
mod route;
mod routes;
mod schedules;
mod shares;
mod team;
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

use std::sync::Arc;

use cmq_access::people::SignIn;
use cmq_metrics::Metrics;
use cmq_net::http::limits::{Limits, READS_ADMIN_ANSWER_WITHIN};
use tokio::net::TcpListener;
use tokio::sync::watch;

use guard::Guard;
use port::Port;

pub use assets::Assets;
pub use console::{Console, ConsoleOptions, ConsolePort, Settings, VolumeState};
pub use key::ConsoleKey;
pub(crate) use key::bearer_token;
pub use readiness::{NotReady, Readiness};

/// Connections of the admin port.
///
/// Beyond it: the broker closes connections that make no progress, or else responds with status 503.
pub const CONNECTIONS_MAX: usize = 256;
/// Concurrent calls of the admin port.
///
/// Beyond it: the broker closes connections that make no progress, or else responds with status 503. `/livez` and `/readyz` do not count.
pub const CALLS_MAX: usize = 64;
/// Bytes of a request's body at most, unless the call carries messages or manifests.
///
/// Beyond it: the caller gets status 413.
pub const BODY_BYTES_MAX: usize = 4 << 10;
/// Bytes of answers of the admin API that clients have not read yet; the largest page has room in it.
///
/// Beyond it: the caller gets status 503.
pub const ANSWERS_BYTES_MAX: usize = 32 << 20;

/// Serves the admin port until `stop` turns true or its sender is gone. `ready` says whether clients may be sent here.
pub async fn serve(
    listener: TcpListener,
    metrics: &Metrics,
    console: Arc<Console>,
    ready: watch::Receiver<Readiness>,
    stop: watch::Receiver<bool>,
) {
    let tls = console.settings().admin_tls.clone();
    let port = Port::admin(metrics.clone(), console.clone(), ready);
    tokio::select! {
        () = cmq_net::http::serve(listener, port, limits(), metrics.admin_port.clone(), tls, stop) => {}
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
    serve_pages(listener, Port::console(guard, console, ready), metrics, stop).await;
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
    serve_pages(listener, Port::console(guard, console, ready), metrics, stop).await;
}

async fn serve_pages(listener: TcpListener, port: Port, metrics: &Metrics, stop: watch::Receiver<bool>) {
    let limits = Limits { connections: CONNECTIONS_MAX / 2, ..limits() };
    cmq_net::http::serve(listener, port, limits, metrics.admin_port.clone(), None, stop).await;
}

fn limits() -> Limits {
    Limits {
        connections: CONNECTIONS_MAX,
        calls: CALLS_MAX,
        // One large request beside all other calls.
        request_bytes: declare::BODY_BYTES_MAX + CALLS_MAX * BODY_BYTES_MAX,
        answer_bytes: ANSWERS_BYTES_MAX,
        write_timeout: READS_ADMIN_ANSWER_WITHIN,
        ..Limits::default()
    }
}
