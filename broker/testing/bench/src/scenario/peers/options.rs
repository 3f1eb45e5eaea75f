//! The flags of `bench peers`.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use cmq_harness::error::Error;

use super::Row;
use crate::contender::Load;
use crate::delays::Volume;

/// With longer delays, servers miss their own timeouts.
const DELAY_MS_MAX: f64 = 100.0;
/// With fewer, servers miss their own timeouts. With more, a sleep is too coarse for a token.
const IOPS: RangeInclusive<i64> = 10..=100_000;

/// What `bench peers` compares, and under which delays.
#[derive(Args)]
pub struct PeersOptions {
    /// Where to draw the rates of single servers, as SVG
    #[arg(long, value_name = "FILE", conflicts_with_all = ["loads", "servers"])]
    pub(super) chart: Option<PathBuf>,
    /// Time added to each sync of every server, as by a network volume
    #[arg(long, value_name = "MS", default_value = "0", value_parser = delay)]
    pub(super) sync_delay: Duration,
    /// Standard deviation of the added time, which is then log-normal with --sync-delay as its mean
    #[arg(long, value_name = "MS", default_value = "0", value_parser = delay)]
    pub(super) sync_scatter: Duration,
    /// Syncs a second that the volume of each server allows; brokers are told by CMQ_DISK_IOPS [default: no limit]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(IOPS))]
    pub(super) iops: Option<u32>,
    /// Round-trip time added between three servers, as between zones
    #[arg(long, value_name = "MS", default_value = "0", value_parser = delay)]
    pub(super) round_trip: Duration,
    /// Numbers of servers, separated by commas
    #[arg(long, value_enum, value_delimiter = ',', default_value = "1,3")]
    pub(super) servers: Vec<Servers>,
    /// Closed-loop loads, separated by commas
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Row::ALL)]
    pub(super) loads: Vec<Row>,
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
            sync_scatter: Duration::ZERO,
            iops: None,
            round_trip: Duration::ZERO,
            servers: vec![servers],
            loads: Load::ALL.map(Row::from).into(),
            arrivals: 0,
            only_brokers: false,
            only_plain: false,
        }
    }

    pub(super) fn volume(&self) -> Result<Volume, Error> {
        // With more, a few very long syncs make up the mean, and a round is too short to meet them.
        if self.sync_scatter > self.sync_delay {
            return Err(Error::Usage(
                "--sync-scatter must be at most --sync-delay, such as 0.24 with 0.7".into(),
            ));
        }
        Ok(Volume { delay: self.sync_delay, scatter: self.sync_scatter, iops: self.iops })
    }

    pub(super) fn round_trip(&self, servers: Servers) -> Duration {
        match servers {
            Servers::One => Duration::ZERO,
            Servers::Three => self.round_trip,
        }
    }

    /// The title of a comparison, which states its model.
    pub(super) fn title(&self, servers: Servers) -> Result<String, Error> {
        let mut phrases =
            vec![if servers == Servers::One { "One server" } else { "Three servers" }.to_owned()];
        phrases.extend(self.volume()?.phrases());
        let round_trip = self.round_trip(servers);
        phrases.extend((!round_trip.is_zero()).then(|| format!("{round_trip:?} more for each round trip")));
        Ok(phrases.join(", "))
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
    use clap::{Command, FromArgMatches};

    use super::*;

    fn parse(flags: &str) -> Result<PeersOptions, clap::Error> {
        let command = PeersOptions::augment_args(Command::new("peers").no_binary_name(true));
        PeersOptions::from_arg_matches(&command.try_get_matches_from(flags.split_whitespace())?)
    }

    #[test]
    fn the_title_states_the_model() {
        let title = |flags, servers| parse(flags).unwrap().title(servers).unwrap();
        assert_eq!(title("", Servers::Three), "Three servers");
        assert_eq!(
            title("--sync-delay 2 --round-trip 1", Servers::One),
            "One server, 2ms more for each sync"
        );
        assert_eq!(
            title("--sync-delay 0.7 --sync-scatter 0.24 --iops 3000 --round-trip 1", Servers::Three),
            "Three servers, 700µs ± 240µs (log-normal) more for each sync, \
             3000 IOPS for each server (one a sync, bursts of 50ms; only CMQ has a setting for it), 1ms more for each round trip"
        );
    }

    #[test]
    fn released_loads_keep_their_names_beside_the_two_cycles() {
        let loads = |flags| parse(flags).unwrap().loads;
        assert_eq!(loads("--loads send,cycle,batches,drain"), Load::ALL.map(Row::from));
        assert_eq!(loads("--loads cycle-unawaited,cycle-awaited"), [Row::CycleUnawaited, Row::CycleAwaited]);
    }

    #[test]
    fn a_volume_without_sense_is_refused() {
        assert!(parse("--iops 0").is_err());
        assert!(parse("--sync-scatter 0.24").unwrap().volume().is_err());
    }

    #[test]
    fn a_delay_is_a_bounded_number_of_milliseconds() {
        assert_eq!(delay("0.5"), Ok(Duration::from_micros(500)));
        for text in ["-1", "101", "NaN", "2ms", ""] {
            assert!(delay(text).is_err(), "{text}");
        }
    }
}
