//! The functions of 0.2.0.

use std::path::Path;

use cmq_harness::error::Result;

use super::{Bench, PeersOptions, Servers, rates_and_ratios};
use crate::report::Section;

/// Compares single servers, and draws their rates to `chart`.
///
/// # Errors
/// Redis or RabbitMQ is not installed, a server does not start, or a request fails.
pub async fn single_servers(bench: &Bench, chart: Option<&Path>) -> Result<[Section; 2]> {
    let options = PeersOptions { chart: chart.map(Into::into), ..PeersOptions::rates_of(Servers::One) };
    rates_and_ratios(bench, &options).await
}

/// Compares three brokers with three nodes of RabbitMQ.
///
/// # Errors
/// As [`single_servers`].
pub async fn clusters(bench: &Bench) -> Result<[Section; 2]> {
    rates_and_ratios(bench, &PeersOptions::rates_of(Servers::Three)).await
}
