//! Operations on the catalogue, asked of a node that does not lead it.

use cmq_engine::catalogue::{CatalogueRefusal, TrashCommand};

use super::*;

/// Three nodes whose trash has one purge of a queue; the catalogue's leader, and a follower.
fn with_a_purge() -> (Cluster, u64, [NodeId; 2]) {
    let (mut cluster, _) = Cluster::of_three();
    let leader = *cluster.nodes.iter().find(|(_, bench)| bench.driver.serves(GroupId::CATALOGUE)).unwrap().0;
    let follower = leader % 3 + 1;
    assert_eq!(cluster.operate(follower, TrashCommand::KeepFor { seconds: 60 }), Reply::Catalogue(Ok(None)));
    assert!(cluster.takes(CatalogueCommand::Purge { name: "q".into(), wait_ms: 0 }));
    let id = cluster.node(leader).driver.catalogue().unwrap().trash().next().unwrap().id;
    (cluster, id, [leader, follower])
}

impl Cluster {
    fn begin_operation(&mut self, node: NodeId, command: TrashCommand) {
        self.settle(node, Some(Input::Request(0, Request::Catalogue(command.into()))));
    }

    fn next_reply(&mut self) -> Reply {
        while self.replies.is_empty() {
            self.pass(TICK_MS);
        }
        self.replies.remove(0)
    }

    fn operate(&mut self, node: NodeId, command: TrashCommand) -> Reply {
        self.begin_operation(node, command);
        self.next_reply()
    }

    fn trash_entries(&self) -> Vec<usize> {
        self.nodes.values().map(|bench| bench.driver.catalogue().unwrap().trash().count()).collect()
    }
}

#[test]
fn an_operation_has_the_time_of_the_leader() {
    let (mut cluster, id, [_, follower]) = with_a_purge();
    cluster.node(follower).world.wall_ms += DAY_MS;
    let refused = Reply::Catalogue(Err(CatalogueRefusal::Changed));
    assert_eq!(cluster.operate(follower, TrashCommand::Expire { id }), refused);
    cluster.node(follower).world.wall_ms -= DAY_MS;
    cluster.pass(60_000);
    assert_eq!(
        cluster.operate(follower, TrashCommand::Expire { id }),
        Reply::Catalogue(Ok(Some(QueueId(0))))
    );
    assert_eq!(cluster.trash_entries(), [0; 3]);
}

#[test]
fn an_operation_outlasts_its_leader_and_a_restart() {
    let (mut cluster, id, [leader, follower]) = with_a_purge();
    cluster.nodes.remove(&leader);
    assert_eq!(cluster.operate(follower, TrashCommand::Erase { id }), Reply::Catalogue(Ok(Some(QueueId(0)))));
    cluster.restart(follower);
    cluster.pass(2_000);
    assert_eq!(cluster.trash_entries(), [0; 2]);
}

#[test]
fn an_operation_without_an_outcome_says_whether_it_may_still_happen() {
    let (mut cluster, id, [_, follower]) = with_a_purge();
    cluster.muted = Some(GroupId::CATALOGUE);
    assert_eq!(cluster.operate(follower, TrashCommand::Erase { id }), Reply::Unknown);
    assert_eq!(cluster.operate(follower, TrashCommand::Erase { id }), Reply::NoLeader);
    assert_eq!(cluster.trash_entries(), [1; 3]);
}
