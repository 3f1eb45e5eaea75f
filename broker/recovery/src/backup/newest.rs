//! Which backup of a folder is restored when nobody names one.

use std::collections::BTreeMap;

use super::place::Listing;
use super::{descent, name};

/// Why somebody has to name the backup.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Undecided {
    #[error("this folder has no backup")]
    Empty,
    #[error("{0} is dated in the future, so others may be newer; name the backup to restore")]
    Ahead(String),
    /// The status of a Broker shows only the end of this, so the largest backups and the remedy come last.
    #[error(
        "choose one of\n{}Each is the newest of an unrelated cluster. Add a name to --from, or set restore.name",
        .0.iter().map(line).collect::<String>()
    )]
    Unrelated(Vec<(String, Option<u64>)>),
}

fn line((name, bytes): &(String, Option<u64>)) -> String {
    bytes.map_or_else(|| format!("  {name}\n"), |bytes| format!("  {name} ({bytes} bytes)\n"))
}

/// The newest backup of the cluster that has succeeded all others. Time alone cannot decide between clusters: the latest may be a broker
/// that lost its data and ran empty, or somebody else's.
pub(super) fn choose(backups: &Listing) -> Result<&str, Undecided> {
    // Later names replace earlier ones.
    let newest = BTreeMap::from_iter(backups.keys().filter_map(|name| Some((name::cluster(name)?, name))));
    let has_successor = |cluster: u128, name: &str| {
        let made_ms = name::made(name).map_or(i128::MAX, |made| made.unix_timestamp_nanos() / 1_000_000);
        newest.keys().any(|other| descent::succeeds(*other, cluster, made_ms))
    };
    let last = newest.iter().filter(|(cluster, name)| !has_successor(**cluster, name));
    match Vec::from_iter(last.map(|(_, name)| *name))[..] {
        [] => Err(Undecided::Empty),
        [name] if name::is_ahead(name) => Err(Undecided::Ahead(name.clone())),
        [name] => Ok(name),
        ref names => {
            let mut choices = Vec::from_iter(names.iter().map(|name| ((*name).clone(), backups[*name])));
            choices.sort_by_key(|(name, bytes)| (*bytes, name.clone()));
            Err(Undecided::Unrelated(choices))
        }
    }
}

#[cfg(test)]
mod tests {
    use cmq_replication::backup::format::Beginning;

    use super::*;

    const FIRST: u128 = 0x5f0e_91c2_7ab3_44d8_9c01_e6b7_23fa_8d15;
    const EMPTIED: u128 = 0xc417_0b9e_d25a_63f1_08ac_7e34_b9d0_516f;

    fn backup(cluster_id: u128, made_ms: u64) -> Beginning {
        Beginning { written_by: "1".into(), made_ms, cluster_id, shards: 1, clock_ms: None }
    }

    fn restored(parent: u128, made_ms: u64, now_ms: u64) -> u128 {
        descent::child_of(&backup(parent, made_ms), now_ms, fastrand::u128(..))
    }

    /// The positions of the backup that is taken, or of those that are offered.
    fn chosen(backups: &[(u128, u64)]) -> Vec<usize> {
        let names = backups.iter().map(|(cluster, made_ms)| name::of(&backup(*cluster, *made_ms), [].iter()));
        let names = Vec::from_iter(names);
        let position = |name: &str| names.iter().position(|other| other == name).unwrap();
        match choose(&names.iter().map(|name| (name.clone(), None)).collect()) {
            Ok(name) => vec![position(name)],
            Err(Undecided::Unrelated(choices)) => choices.iter().map(|(name, _)| position(name)).collect(),
            Err(other) => panic!("{other}"),
        }
    }

    #[test]
    fn a_chain_of_restores_is_followed_to_its_end() {
        let second = restored(FIRST, 10, 25);
        let third = restored(second, 30, 35);
        assert_eq!(chosen(&[(FIRST, 10), (FIRST, 20), (second, 30), (third, 40), (third, 50)]), [4]);
    }

    #[test]
    fn a_restore_whose_clock_is_behind_still_succeeds_its_parent() {
        assert_eq!(chosen(&[(FIRST, 20), (restored(FIRST, 20, 5), 6)]), [1]);
    }

    #[test]
    fn an_unrelated_cluster_is_offered_beside_the_end_of_a_chain() {
        assert_eq!(chosen(&[(FIRST, 10), (FIRST, 20), (EMPTIED, 30)]), [1, 2]);
        assert_eq!(chosen(&[(FIRST, 10), (EMPTIED, 20), (restored(FIRST, 10, 25), 30)]), [1, 2]);
    }

    #[test]
    fn clusters_that_went_their_own_ways_are_both_offered() {
        let (drill, another) = (restored(FIRST, 10, 15), restored(FIRST, 10, 15));
        assert_eq!(chosen(&[(FIRST, 10), (FIRST, 20), (drill, 21)]), [1, 2]);
        assert_eq!(chosen(&[(FIRST, 10), (drill, 20), (FIRST, 21)]), [1, 2]);
        assert_eq!(chosen(&[(FIRST, 10), (drill, 20), (another, 21)]), [1, 2]);
    }
}
