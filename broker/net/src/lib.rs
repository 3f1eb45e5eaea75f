//! The broker's HTTP server and TLS: connections, their limits and their certificates.
//!
//! It never interprets a request; the protocols plug in as handlers. Start at [`http`].

pub mod http;
pub mod metrics;
pub mod tls;
