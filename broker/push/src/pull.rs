//! Drains the sources of queues. Every broker runs one [`Drain`] for each, whose calls pass the guard as pushes do.

mod drain;
mod memory;
mod message;
mod remote;
mod round;

use std::collections::HashMap;
use std::sync::Arc;

use cmq_admin::moving::Source;
use cmq_engine::attributes::QueueId;
use cmq_queues::source::{Intake, Intakes, Step};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::Pusher;
use crate::connector::Connector;
use drain::Drain;
use memory::Pool;
use remote::Remote;

/// Says why this broker must not receive from any source now. It is asked before each receive, and must not wait.
pub type Hindrance = Arc<dyn Fn() -> Option<&'static str> + Send + Sync>;

impl Pusher {
    /// Drains all sources until `stop`, and then ends once the messages in hand are stored and deleted, or left to their sources.
    pub async fn pull(self, intakes: Intakes, hindrance: Hindrance, mut stop: watch::Receiver<bool>) {
        let (mut changes, pool, mut tasks) = (intakes.changes(), Pool::new(), JoinSet::new());
        // A drain ends when its sender is dropped.
        let mut running: HashMap<QueueId, (Source, watch::Sender<()>)> = HashMap::new();
        loop {
            let mut former = std::mem::take(&mut running);
            for (source, intake) in intakes.follow() {
                let queue = intake.queue();
                if let Some(same) = former.remove(&queue).filter(|(known, _)| *known == source) {
                    running.insert(queue, same);
                    continue;
                }
                let (keep, end) = watch::channel(());
                match self.remote(&source, &intake) {
                    Ok(remote) => {
                        let (share, hindrance) = (pool.share(), hindrance.clone());
                        tasks.spawn(Drain { remote, intake, share, hindrance, end }.run());
                    }
                    Err(reason) => intake.progress().failed(Step::Count, reason),
                }
                running.insert(queue, (source, keep));
            }
            drop(former);
            while tasks.try_join_next().is_some() {}
            tokio::select! {
                Ok(()) = changes.changed() => {}
                _ = stop.wait_for(|stop| *stop) => break,
            }
        }
        drop(running);
        while tasks.join_next().await.is_some() {}
    }

    fn remote(&self, source: &Source, intake: &Intake) -> Result<Remote, String> {
        let owner = source.agreed_namespace.as_deref().or(intake.namespace()).map(str::to_owned);
        Remote::new(source, Connector::new(self.guard.clone(), self.resolver.clone(), owner))
    }
}
