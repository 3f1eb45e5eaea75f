//! Where the messages of an entry go: into the queue or subscription that has its name now, or else back with their own queue.

use cmq_admin::trash::{TrashKind, Undone};
use cmq_cluster::replica::TrashUsage;
use cmq_cluster::run_to_end;
use cmq_cluster::types::ServiceError;
use cmq_cluster::types::refusal::catalogue_error;
use cmq_engine::attributes::QueueKind;
use cmq_engine::catalogue::{CatalogueRefusal, Role, TrashCommand};
use tokio::sync::MutexGuard;

use super::TrashKeeper;
use crate::{Triage, TriageCore};

/// Why nothing was undone or erased.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UndoError {
    /// The caller sees no entry of this id.
    #[error("the trash has no entry {0}; it may have been undone or erased, or its time is over")]
    Missing(u64),
    /// The messages cannot go where they would. The text says what to do first.
    #[error("{0}")]
    Obstacle(String),
    /// The broker cannot take the call, or a quota or limit is reached.
    #[error(transparent)]
    Service(#[from] ServiceError),
}

impl Triage<'_> {
    /// Brings back the messages of an entry of the trash. A deleted queue exists again if its name, or `new_name`, is free. Otherwise the
    /// messages return in the background, behind those that the queue or subscription of that name has. Asking twice is asking once.
    ///
    /// `new_name` must be a valid name of a queue.
    ///
    /// # Errors
    /// The caller sees no such entry, the messages have nowhere to go, a team is at a quota, or the broker cannot take the call now.
    pub async fn undo(self, id: u64, new_name: Option<&str>) -> Result<Undone, UndoError> {
        let held = self.own_entry(id).await?;
        let (command, name) = match (new_name, held.subscription()) {
            (Some(name), _) => (self.restore_as(&held, name)?, name.to_owned()),
            (None, Some((topic, _))) => {
                let target =
                    self.core.subscription_for(&held).map_err(|it| UndoError::Obstacle(it.into()))?;
                let name = self.core.topics.index.alias_of(&target).unwrap_or_else(|| target.name.clone());
                (TrashCommand::Return { id, target: target.id }, format!("{topic}/{name}"))
            }
            (None, None) => self.way_back(&held)?,
        };
        let undone = Undone {
            name,
            messages: held.messages,
            restored: matches!(command, TrashCommand::Restore { .. }),
        };
        let team = held.tenant().filter(|_| self.caller.directory.scope().is_some()).map(str::to_owned);
        let core = self.core.clone();
        run_to_end(async move {
            let _alone = match team {
                Some(team) => Some(core.trash.admit_undo(&core, &team, Some(&held), undone.restored).await?),
                None => None,
            };
            let Undone { name, messages, restored, .. } = &undone;
            match core.cluster.apply_command(command.into()).await? {
                Ok(_) => tracing::info!(name, messages, restored, "purge or deletion undone"),
                Err(CatalogueRefusal::Missing) => return Err(UndoError::Missing(id)),
                Err(refusal) => {
                    let error = || {
                        catalogue_error(refusal.clone(), name.clone(), name.clone(), core.cluster.rules.waits)
                    };
                    return Err(
                        obstacle(&refusal, name, &held).map_or_else(|| error().into(), UndoError::Obstacle)
                    );
                }
            }
            Ok(undone)
        })
        .await?
    }

    fn restore_as(self, held: &TrashUsage, name: &str) -> Result<TrashCommand, UndoError> {
        if self.caller.directory.scope().is_some() {
            return Err(ServiceError::OutOfScope("choose the name of a restored queue").into());
        }
        let is_fifo = held.entry.queue.attributes.kind != QueueKind::Standard;
        if held.kind() != TrashKind::DeletedQueue {
            Err(UndoError::Obstacle("only a deleted queue can get a new name; undo this without one".into()))
        } else if is_fifo != name.ends_with(".fifo") {
            Err(UndoError::Obstacle("the name of a FIFO queue must end in .fifo, and no other may".into()))
        } else {
            Ok(TrashCommand::Restore { id: held.entry.id, name: name.into() })
        }
    }

    /// The command for the messages of a queue, and the name of the queue that gets them.
    fn way_back(self, held: &TrashUsage) -> Result<(TrashCommand, String), UndoError> {
        let (id, origin, all) = (held.entry.id, &held.entry.queue, &self.core.cluster.directory);
        match all.find_id(origin.id).or_else(|| all.find(&origin.name)) {
            // A queue of another tenant may have another name by now, which is none of the caller's business.
            Some(queue) if !held.entry.may_return_to(&queue) => {
                Err(UndoError::Obstacle(taken(&origin.name, held)))
            }
            Some(queue) => Ok((TrashCommand::Return { id, target: queue.id }, queue.name.to_string())),
            None if held.kind() == TrashKind::DeletedQueue => {
                Ok((TrashCommand::Restore { id, name: origin.name.clone() }, origin.name.to_string()))
            }
            None => Err(UndoError::Obstacle(format!(
                "queue {} was deleted after this purge; create it again first, or undo its deletion if the trash has that",
                origin.name
            ))),
        }
    }
}

impl TrashKeeper {
    /// Checks a team's quotas by what it stores at this moment, and keeps other undos waiting until the guard is dropped. The trash counts
    /// toward no quota, so a team could otherwise store any amount by turns of purges and undos. A step of a move has no `entry`.
    pub(crate) async fn admit_undo(
        &self,
        core: &TriageCore,
        team: &str,
        entry: Option<&TrashUsage>,
        adds_queue: bool,
    ) -> Result<MutexGuard<'_, ()>, ServiceError> {
        let alone = self.undoing.lock().await;
        if adds_queue {
            core.queues.quotas.admit_queue(team, core.cluster.directory.queues_charged_to(team))?;
        }
        if entry.is_none_or(|held| held.entry.returns_to.is_none()) {
            core.cluster.catch_up().await?;
            // Shards count what returns to a queue, but do not know where the copies of a subscription go.
            let copies = core
                .cluster
                .replica
                .trash(|it| it.returns_to.is_some() && it.queue.role != Role::Queue)
                .await?;
            let returning = copies.iter().filter(|it| it.tenant() == Some(team)).map(|it| it.bytes).sum();
            core.topics.check_present_backlog(team, returning).await?;
        }
        Ok(alone)
    }
}

fn obstacle(refusal: &CatalogueRefusal, name: &str, held: &TrashUsage) -> Option<String> {
    Some(match refusal {
        CatalogueRefusal::NameTaken => taken(name, held),
        CatalogueRefusal::RedriveTargetMissing => {
            format!("{name} is being deleted and takes no messages; declare it again first")
        }
        CatalogueRefusal::RedriveKind => format!(
            "the new queue {name} keeps its message groups on other shards; delete it, create it again with the deduplication scope of \
             the old one, and undo the id {}{}",
            held.entry.id,
            other_name(held)
        ),
        _ => return None,
    })
}

fn taken(name: &str, held: &TrashUsage) -> String {
    format!(
        "{name} is taken, and messages return only to their own namespace and creator; free the name first{}",
        other_name(held)
    )
}

fn other_name(held: &TrashUsage) -> &'static str {
    if held.kind() == TrashKind::DeletedQueue {
        ", or have an administrator restore the old queue under a new name"
    } else {
        ""
    }
}
