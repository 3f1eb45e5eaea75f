//! The broker against the last release, in alternating rounds. Unlike a ratio to the floor, this one does not depend on the host.

use std::path::Path;

use cmq_harness::error::{Error, Result};
use cmq_harness::process::Program;

use super::pairs::{Kind, broker_round, load_backlog};
use super::{Bench, alternate, create_queue};
use crate::load::Round;
use crate::report::{Bound, Section, spread};
use crate::stats::Series;

/// The lowest acceptable rate, as a share of the release's.
const RATE_RATIO_MIN: f64 = 0.9;

/// Compares the four headline rates with those of the program `release`.
///
/// # Errors
/// A broker does not start, or a request fails.
pub async fn compare(bench: &Bench, release: &Path) -> Result<Section> {
    let how = format!(
        "Messages of 1 KiB a second, {} connections. {} alternating pairs; median (smallest – largest); a ratio is \
         taken within each pair.",
        bench.plan.connections, bench.pairs,
    );
    let mut section = Section::new("Against the last release", how, &["", "release", "broker", "ratio"]);
    let release = Program { path: release.to_owned(), ..bench.broker.clone() };
    for kind in [Kind::Send, Kind::Cycle, Kind::SendTens, Kind::Drain] {
        evaluate(&mut section, kind, &rounds(bench, &release, kind).await?);
    }
    Ok(section)
}

async fn rounds(bench: &Bench, release: &Program, kind: Kind) -> Result<Vec<(Round, Round)>> {
    let dir = tempfile::tempdir_in(&bench.dir).map_err(Error::io("cannot make a data directory"))?;
    let old = release.start(&dir.path().join("old"), &dir.path().join("old.log")).await?;
    let new = bench.broker.start(&dir.path().join("new"), &dir.path().join("new.log")).await?;
    for broker in [&old, &new] {
        create_queue(broker, kind.name()).await?;
        if kind == Kind::Drain {
            load_backlog(bench, broker).await?;
        }
    }
    alternate(
        bench.pairs,
        &[&old, &new],
        async || broker_round(bench, kind, &old).await,
        async || broker_round(bench, kind, &new).await,
    )
    .await
}

fn evaluate(section: &mut Section, kind: Kind, rounds: &[(Round, Round)]) {
    let old: Series = rounds.iter().map(|(old, _)| old.rate()).collect();
    let new: Series = rounds.iter().map(|(_, new)| new.rate()).collect();
    let ratio: Series = rounds.iter().map(|(old, new)| new.rate() / old.rate()).collect();
    section.row([kind.name().into(), spread(&old, 0), spread(&new, 0), spread(&ratio, 2)]);
    section.gate(kind.name(), ratio.median(), Bound::AtLeast(RATE_RATIO_MIN));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passes(pairs: [(u64, u64); 3]) -> bool {
        let round = |messages| Round {
            messages,
            seconds: 1.0,
            cpu_seconds: 0.0,
            generator_seconds: 0.0,
            written_bytes: 0,
        };
        let mut section = Section::default();
        evaluate(&mut section, Kind::Send, &pairs.map(|(old, new)| (round(old), round(new))));
        section.passes()
    }

    #[test]
    fn a_median_more_than_a_tenth_below_the_release_fails() {
        assert!(passes([(1000, 910), (100, 91), (1000, 500)]));
        assert!(!passes([(1000, 890), (100, 89), (1000, 2000)]));
    }
}
