//! The commands and operations of the catalogue.

use super::file::cases;
use super::{Cases, attributes, check, version, within};
use crate::attributes::{AttributesPatch, DeadLetterChange, DeadLetterRule, DeduplicationScope, QueueId};
use crate::catalogue::{
    CatalogueCommand, DeletionPolicy, DeliveryFailure, Growth, Health, LabelChange, Labels, Member, Owner,
    PutMode, Realm, Settings, TopicCommand, TopicPut, TrashCommand, User,
};
use crate::shard::RedriveProgress;

const CLUSTER: u128 = 0x2021_2223_2425_2627_2829_2a2b_2c2d_2e2f;
const VOLUME: u128 = 0x3031_3233_3435_3637_3839_3a3b_3c3d_3e3f;

fn name() -> Box<str> {
    "orders".into()
}

fn owner(realm: Realm, deletion: DeletionPolicy) -> Owner {
    Owner { object: realm.object("shop", "object"), deletion }
}

fn labels() -> Labels {
    [("tag:team".into(), "blue".into()), ("Policy".into(), "{}".into())].into_iter().collect()
}

fn members() -> Vec<Member> {
    vec![
        Member { slot: 3, volume: VOLUME, address: "one:9325".into(), zone: "east".into() },
        Member { slot: 4, volume: VOLUME + 1, address: "two:9325".into(), zone: "west".into() },
    ]
}

pub(super) fn patch(
    patch: AttributesPatch,
    labels: Vec<LabelChange>,
    revision: Option<u64>,
) -> CatalogueCommand {
    CatalogueCommand::Patch { name: name(), patch, labels, sources_max: 301, revision }
}

pub(super) fn if_owned(note: Option<&str>) -> CatalogueCommand {
    CatalogueCommand::IfOwned {
        owners: vec![(name(), "shop".into()), ("target".into(), "depot".into())],
        note: note.map(Into::into),
        command: Box::new(CatalogueCommand::StopRedrive { name: name(), number: 302 }),
    }
}

fn commands() -> Cases<CatalogueCommand> {
    use CatalogueCommand as C;
    use PutMode::{Create, Declare, Update};
    let handle_key = std::array::from_fn(|at| 0x40 + at as u8);
    let growth = Growth { shards: 401, voters: vec![402, 403], learners: vec![404] };
    let declarer = || owner(Realm::Cluster, DeletionPolicy::DeleteIfEmpty);
    let put = |mode, dead_letter_queue: Option<&str>, owner| C::Put {
        name: name(),
        mode,
        attributes: attributes(),
        labels: labels(),
        dead_letter_queue: dead_letter_queue.map(Into::into),
        sources_max: 405,
        owner,
        recreate_wait_ms: 406,
    };
    let relabel = vec![("set".into(), Some("text".into())), ("removed".into(), None)];
    let redrive = |target: Option<&str>, rate, ended| C::Redrive {
        name: name(),
        target: target.map(Into::into),
        rate,
        shards: 407,
        ended,
    };
    let ended =
        RedriveProgress { number: 408, total: 409, moved: 410, kept: 411, is_running: true, shards: 412 };
    cases! {
        by std::convert::identity, besides C::Topic(_) | C::Trash(_) | C::KeepDeadCopies(_) | C::EndDeadCopies(_) | C::NoteUsers(_),
        "found": C::Found { .. } => C::Found { cluster_id: CLUSTER, handle_key, members: members() },
        "set-members": C::SetMembers { .. } => C::SetMembers { members: members() },
        "replace-volume": C::ReplaceVolume { .. } => C::ReplaceVolume { node: 413, volume: VOLUME },
        "set-replication-factor": C::SetReplicationFactor(_) => C::SetReplicationFactor(5),
        "grow": C::Grow(_) => C::Grow(growth),
        "put.create": C::Put { mode: Create, .. } => put(Create, None, None),
        "put.update": C::Put { mode: Update, .. } => put(Update, Some("dead"), None),
        "put.declare": C::Put { mode: Declare, .. } => put(Declare, Some("dead"), Some(declarer())),
        "patch.empty": C::Patch { .. } => patch(AttributesPatch::default(), Vec::new(), None),
        "patch.revision": C::Patch { .. } => patch(changes(), relabel, Some(414)),
        "delete": C::Delete { .. } => C::Delete { name: name(), unbinds: true },
        "purge": C::Purge { .. } => C::Purge { name: name(), wait_ms: 415 },
        "rewind": C::Rewind { .. } => C::Rewind { name: name(), start_ms: 1_700_000_000_416 },
        "redrive": C::Redrive { .. } => redrive(None, None, None),
        "redrive.target": C::Redrive { .. } => redrive(Some("target"), Some(417), None),
        "redrive.ended": C::Redrive { .. } => redrive(Some("target"), Some(417), Some(ended)),
        "stop-redrive": C::StopRedrive { .. } => C::StopRedrive { name: name(), number: 418 },
        "withdraw": C::Withdraw { .. } => withdraw(declarer()),
        "delete-closed": C::DeleteClosed { .. } => C::DeleteClosed { name: name(), revision: 419 },
        "raise": C::Raise(_) => C::Raise(version()),
        "if-owned": C::IfOwned { .. } => if_owned(None),
    }
}

fn withdraw(owner: Owner) -> CatalogueCommand {
    CatalogueCommand::Withdraw { name: name(), owner, revision: 501 }
}

fn owners() -> Cases<Owner> {
    use DeletionPolicy::{Delete, DeleteIfEmpty, Retain};
    let realms = cases! {
        "withdraw.manifests": Realm::Manifests => Realm::Manifests,
        "withdraw.cluster": Realm::Cluster => Realm::Cluster,
    };
    let policies = cases! {
        by std::convert::identity, besides Delete,
        "withdraw.retain": Retain => Retain,
        "withdraw.delete-if-empty": DeleteIfEmpty => DeleteIfEmpty,
    };
    [within(realms, |realm| owner(realm, Delete)), within(policies, |it| owner(Realm::Manifests, it))]
        .concat()
}

fn changes() -> AttributesPatch {
    AttributesPatch {
        content_based_deduplication: Some(true),
        deduplication_scope: None,
        delay_seconds: Some(601),
        visibility_timeout_seconds: Some(602),
        retention_seconds: Some(60_003),
        rewind_seconds: Some(604),
        polling_wait_seconds: Some(25),
        max_message_bytes: Some(6_006),
        max_messages: Some(6_000_007),
        dead_letter: DeadLetterChange::Keep,
    }
}

fn patches() -> Cases<AttributesPatch> {
    use DeadLetterChange::{Bind, Keep, Unbind};
    use DeadLetterRule::{MaxReceiveCount, MaxTimeToLiveSeconds};
    use DeduplicationScope::{MessageGroup, Queue};
    let bind = |rule| Bind { queue: "dead".into(), rule };
    let dead_letters = cases! {
        "patch.keep": Keep => Keep,
        "patch.unbind": Unbind => Unbind,
        "patch.bind-by-count": Bind { rule: MaxReceiveCount(_), .. } => bind(MaxReceiveCount(608)),
        "patch.bind-by-age": Bind { rule: MaxTimeToLiveSeconds(_), .. } => bind(MaxTimeToLiveSeconds(609)),
    };
    let scopes = cases! {
        "patch.scope-queue": Queue => Queue,
        "patch.scope-group": MessageGroup => MessageGroup,
    };
    [
        within(dead_letters, |dead_letter| AttributesPatch { dead_letter, ..changes() }),
        within(scopes, |scope| AttributesPatch { deduplication_scope: Some(scope), ..changes() }),
        vec![(
            "patch.not-content-based",
            AttributesPatch { content_based_deduplication: Some(false), ..changes() },
        )],
    ]
    .concat()
}

fn topic_commands() -> Cases<TopicCommand> {
    use TopicCommand as T;
    let put = |revision, topic, owner| {
        let (attributes, settings, labels) = (attributes(), Settings("settings".into()), labels());
        TopicPut { name: name(), revision, topic, attributes, settings, labels, owner, archive_seconds: None }
    };
    let archived = TopicPut { archive_seconds: Some(711), ..put(None, None, None) };
    let declarer = owner(Realm::Cluster, DeletionPolicy::DeleteIfEmpty);
    let report = |failure| {
        T::Report(QueueId(701), Health { observed_ms: 702, failure, dead_lettered: 703, dropped: 704 })
    };
    let failure = DeliveryFailure { since_ms: 705, cause: 6, error: "refused".into() };
    cases! {
        "topic.put": T::Put(_) => T::Put(put(None, None, None).into()),
        "topic.put-archived": T::Put(_) => T::Put(archived.into()),
        "topic.put-subscription": T::Put(_) => T::Put(put(Some(707), Some(QueueId(708)), Some(declarer)).into()),
        "topic.delete": T::Delete { .. } => T::Delete { id: QueueId(709), revision: 710, cascades: true },
        "topic.report": T::Report(..) => report(None),
        "topic.report-failure": T::Report(..) => report(Some(failure)),
        "topic.raise-archive-floor": T::RaiseArchiveFloor(..) => T::RaiseArchiveFloor(QueueId(712), 713),
    }
}

#[test]
fn commands_keep_their_bytes() {
    let all = [
        commands(),
        within(owners(), withdraw),
        within(patches(), |changes| patch(changes, Vec::new(), None)),
        within(topic_commands(), CatalogueCommand::Topic),
    ];
    check("catalogue-commands", &all.concat(), CatalogueCommand::encode, CatalogueCommand::decode);
}

#[test]
fn operations_keep_their_bytes() {
    use CatalogueCommand::{EndDeadCopies, KeepDeadCopies, NoteUsers, Trash};
    use TrashCommand as T;
    let all = cases! {
        by std::convert::identity, besides _,
        "trash.keep-for": Trash(T::KeepFor { .. }) => Trash(T::KeepFor { seconds: 801 }),
        "trash.restore": Trash(T::Restore { .. }) => Trash(T::Restore { id: 802, name: name() }),
        "trash.return": Trash(T::Return { .. }) => Trash(T::Return { id: 803, target: QueueId(804) }),
        "trash.erase": Trash(T::Erase { .. }) => Trash(T::Erase { id: 805 }),
        "trash.expire": Trash(T::Expire { .. }) => Trash(T::Expire { id: 806 }),
        "trash.evict": Trash(T::Evict { .. }) => Trash(T::Evict { id: 807, messages: 808 }),
        "keep-dead-copies": KeepDeadCopies(_) => KeepDeadCopies(QueueId(809)),
        "end-dead-copies": EndDeadCopies(_) => EndDeadCopies(QueueId(810)),
        "note-users": NoteUsers(_) => NoteUsers(vec![(QueueId(811), User { name: name(), sent_ms: 812, received_ms: 813 })]),
    };
    check("catalogue-operations", &all, CatalogueCommand::encode, CatalogueCommand::decode_operation);
}
