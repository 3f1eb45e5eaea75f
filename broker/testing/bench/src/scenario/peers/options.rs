//! The flags of `bench peers`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};

use crate::contender::Load;

/// With longer delays, servers miss their own timeouts.
const DELAY_MS_MAX: f64 = 100.0;

/// What `bench peers` compares, and under which delays.
#[derive(Args)]
pub struct PeersOptions {
    /// Where to draw the rates of single servers, as SVG
    #[arg(long, value_name = "FILE", conflicts_with_all = ["loads", "servers"])]
    pub(super) chart: Option<PathBuf>,
    /// Time added to each sync of every server, as by a network volume
    #[arg(long, value_name = "MS", default_value = "0", value_parser = delay)]
    pub(super) sync_delay: Duration,
    /// Round-trip time added between three servers, as between zones
    #[arg(long, value_name = "MS", default_value = "0", value_parser = delay)]
    pub(super) round_trip: Duration,
    /// Numbers of servers, separated by commas
    #[arg(long, value_enum, value_delimiter = ',', default_value = "1,3")]
    pub(super) servers: Vec<Servers>,
    /// Closed-loop loads, separated by commas
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Load::ALL)]
    pub(super) loads: Vec<Load>,
    /// Sends a second at random times, for the time until a waiting consumer has them; 0 leaves that out
    #[arg(long, value_name = "RATE", default_value_t = 100)]
    pub(super) arrivals: u32,
    /// Leave out Redis and RabbitMQ
    #[arg(long)]
    pub(super) only_brokers: bool,
    /// Leave out the production path, and RabbitMQ with TLS
    #[arg(long)]
    pub(super) only_plain: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Servers {
    #[value(name = "1")]
    One = 1,
    #[value(name = "3")]
    Three = 3,
}

impl PeersOptions {
    /// The closed-loop loads for all contenders, without delays.
    pub(super) fn rates_of(servers: Servers) -> Self {
        Self {
            chart: None,
            sync_delay: Duration::ZERO,
            round_trip: Duration::ZERO,
            servers: vec![servers],
            loads: Load::ALL.into(),
            arrivals: 0,
            only_brokers: false,
            only_plain: false,
        }
    }
}

fn delay(text: &str) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(ms) if (0.0..=DELAY_MS_MAX).contains(&ms) => Ok(Duration::from_secs_f64(ms / 1e3)),
        _ => Err(format!("give milliseconds from 0 to {DELAY_MS_MAX}, such as 2 or 0.5")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delay_is_a_bounded_number_of_milliseconds() {
        assert_eq!(delay("0.5"), Ok(Duration::from_micros(500)));
        for text in ["-1", "101", "NaN", "2ms", ""] {
            assert!(delay(text).is_err(), "{text}");
        }
    }
}
