//! Whether a cycle waits for its delete. The protocols differ in that, and it is one commit of three.

use cmq_harness::error::Result;
use cmq_harness::process::Server;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::{Client, Load, Sample};
use crate::load::{Plan, flatten};

/// Deletes of one client that may queue behind the one under way; then its cycle waits. They are few, so that a round
/// cannot put off its work until after its window.
const QUEUED_DELETES_MAX: usize = 4;

/// Who waits for the delete of a cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deletes {
    /// The clients whose protocol has a response to it.
    ByProtocol,
    /// Nobody.
    Unawaited,
    /// Everybody, until it is durable.
    Awaited,
}

/// A client whose protocol responds to a delete, and lets any connection make it.
pub(super) trait Deleter: Client {
    /// What deletes the messages of one receive.
    type Receipt: 'static;

    /// Receives up to a batch, and gives the number of messages; `None` if there are none.
    async fn receive(&mut self) -> Result<Option<(u64, Self::Receipt)>>;

    /// Deletes them, and waits until that is durable.
    async fn delete(&mut self, receipt: Self::Receipt) -> Result<()>;
}

/// The [`Client::consume`] of a [`Deleter`].
pub(super) async fn consume(client: &mut impl Deleter) -> Result<u64> {
    let Some((messages, receipt)) = client.receive().await? else { return Ok(0) };
    client.delete(receipt).await.map(|()| messages)
}

/// As [`super::run`], with the clients that `connect` makes of their numbers. For unawaited deletes each gets a second
/// connection, and the round ends when all of them have succeeded.
pub(super) async fn run<C: Deleter>(
    connect: impl AsyncFn(usize) -> Result<C>,
    load: Load,
    deletes: Deletes,
    plan: Plan,
    servers: &[Server],
) -> Result<Sample> {
    let mut clients = Vec::new();
    for number in 0..plan.connections {
        clients.push(connect(number).await?);
    }
    if deletes != Deletes::Unawaited {
        return super::run(clients, load, plan, servers).await;
    }
    let (mut unawaiting, mut deleters) = (Vec::new(), JoinSet::new());
    for (number, client) in clients.into_iter().enumerate() {
        let mut second = connect(number).await?;
        let (receipts, mut queued) = mpsc::channel(QUEUED_DELETES_MAX);
        unawaiting.push(Unawaiting { client, receipts });
        deleters.spawn_local(async move {
            while let Some(receipt) = queued.recv().await {
                second.delete(receipt).await?;
            }
            Ok(())
        });
    }
    let deleted = async {
        while let Some(ended) = deleters.join_next().await {
            flatten(ended)?;
        }
        Ok(())
    };
    tokio::try_join!(super::run(unawaiting, load, plan, servers), deleted).map(|(sample, ())| sample)
}

struct Unawaiting<C: Deleter> {
    client: C,
    receipts: mpsc::Sender<C::Receipt>,
}

impl<C: Deleter> Client for Unawaiting<C> {
    async fn send(&mut self) -> Result<()> {
        self.client.send().await
    }

    async fn consume(&mut self) -> Result<u64> {
        let Some((messages, receipt)) = self.client.receive().await? else { return Ok(0) };
        // The task of the deletes is gone only after an error, with which it fails the round.
        let _gone = self.receipts.send(receipt).await;
        Ok(messages)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::rc::Rc;
    use std::time::Duration;

    use cmq_harness::error::Error;
    use tokio::task::{LocalSet, yield_now};

    use super::*;

    /// A server whose deletes are slower than its cycles.
    #[derive(Default)]
    struct Fake {
        refuses_deletes: bool,
        undeleted: Cell<usize>,
        most_undeleted: Cell<usize>,
    }

    impl Client for Rc<Fake> {
        async fn send(&mut self) -> Result<()> {
            yield_now().await;
            Ok(())
        }

        async fn consume(&mut self) -> Result<u64> {
            consume(self).await
        }
    }

    impl Deleter for Rc<Fake> {
        type Receipt = ();

        async fn receive(&mut self) -> Result<Option<(u64, ())>> {
            self.undeleted.update(|count| count + 1);
            self.most_undeleted.update(|most| most.max(self.undeleted.get()));
            Ok(Some((1, ())))
        }

        async fn delete(&mut self, (): ()) -> Result<()> {
            for _ in 0..100 {
                yield_now().await;
            }
            if self.refuses_deletes {
                return Err(Error::refused("DeleteMessage", b"no"));
            }
            self.undeleted.update(|count| count - 1);
            Ok(())
        }
    }

    async fn round(server: &Rc<Fake>, deletes: Deletes) -> Result<Sample> {
        let time = Duration::from_millis(5);
        let plan = Plan { connections: 1, warm_up: time, window: time };
        LocalSet::new().run_until(run(async |_| Ok(server.clone()), Load::Cycle, deletes, plan, &[])).await
    }

    /// The most undeleted messages of a round. On a busy machine, one may end before its first cycle.
    async fn most_undeleted(deletes: Deletes, at_least: usize) -> usize {
        let server = Rc::new(Fake::default());
        for _ in 0..1000 {
            round(&server, deletes).await.unwrap();
            assert_eq!(server.undeleted.get(), 0);
            if server.most_undeleted.get() >= at_least {
                break;
            }
        }
        server.most_undeleted.get()
    }

    #[tokio::test]
    async fn unawaited_deletes_are_bounded_and_all_done() {
        assert_eq!(most_undeleted(Deletes::Awaited, 1).await, 1);
        // One more is under way, and one waits for room.
        let bound = QUEUED_DELETES_MAX + 2;
        assert_eq!(most_undeleted(Deletes::Unawaited, bound).await, bound);
    }

    #[tokio::test]
    async fn an_unawaited_delete_that_is_refused_fails_the_round() {
        let server = Rc::new(Fake { refuses_deletes: true, ..Fake::default() });
        loop {
            match round(&server, Deletes::Unawaited).await {
                Ok(_) => assert_eq!(server.undeleted.get(), 0),
                Err(error) => return assert!(error.to_string().contains("DeleteMessage"), "{error}"),
            }
        }
    }
}
