//! Everything that is wrong with a volume, apart from messages that cannot be read: `repair` looks for these.

use cmq_storage::offline::{Mend, SideFileState};

use super::volume::Volume;

/// What a gap in the log costs.
const GAP: &str = "Messages that were sent in missing batches are gone, and not all of them can be named. Deletes and changes of \
                   queues may be undone, of these batches and of the last second";

/// Something that is wrong, and what a repair does about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// Where, and what.
    pub what: String,
    /// What a repair does.
    pub remedy: String,
    /// The database has to be written anew, and something that was acknowledged is gone, or may be.
    pub is_lossy: bool,
}

/// Finds it.
pub fn of(volume: &Volume) -> Vec<Finding> {
    let survey = &volume.survey;
    let batch = survey.log_batch;
    let mut found = Vec::new();
    let mut add = |what, remedy: String, is_lossy| found.push(Finding { what, remedy, is_lossy });
    for damage in &survey.damaged_trees {
        let what = format!("{}: {}", damage.path.display(), damage.what);
        match damage.mend {
            Some(Mend::NewestList(_)) => {
                add(what, "the file \"current\" is written anew, nothing is lost".to_owned(), false)
            }
            _ => add(what, "the list before it is used, which may lack messages and queues".to_owned(), true),
        }
    }
    let rewritten = || {
        format!(
            "it is written anew for batch {batch}. It is no longer known whether later batches were durable"
        )
    };
    match survey.side_file {
        SideFileState::Number(number) if batch < number => {
            let what = format!("batches {} to {number} had been durable and are gone", batch + 1);
            add(what, format!("the broker goes on from batch {batch}. {GAP}"), true);
        }
        SideFileState::Number(_) => {}
        SideFileState::Missing => add("the file \"durable\" is missing".to_owned(), rewritten(), false),
        SideFileState::Unreadable => add("the file \"durable\" is damaged".to_owned(), rewritten(), false),
    }
    for damage in &survey.log_damage {
        let remedy = if damage.is_gap {
            format!("the rest of the log is kept. {GAP}")
        } else {
            "all other rows are written anew".to_owned()
        };
        add(format!("{}: {}", damage.path.display(), damage.what), remedy, damage.is_gap);
    }
    for damage in volume.damage_found.iter().chain(volume.groups.iter().flat_map(|group| &group.damage_found))
    {
        add(format!("{}: {}", damage.place, damage.detail), "what is left is written anew".to_owned(), true);
    }
    found
}
