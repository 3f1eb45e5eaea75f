//! A program that was written for 0.4.0. **Never edit it:** if it fails, so do the programs of users.
//!
//! The types that 0.4.0 added can grow, so it makes them by their constructors, and names each new field with its type.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Compiles only while each struct has these public fields, with exactly these types.
macro_rules! fields {
    ($($kind:path { $($field:ident: $type:ty),+ })+) => {
        $(const _: fn(&$kind) = |value| {
            $(let _: *const $type = &raw const value.$field;)+
        };)+
    };
}

/// The JSON of a value, which must read back unchanged.
fn json<T: Serialize + DeserializeOwned>(value: &T) -> Value {
    let written = serde_json::to_value(value).unwrap();
    let read: T = serde_json::from_value(written.clone()).unwrap();
    assert_eq!(serde_json::to_value(read).unwrap(), written);
    written
}

fn read<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

mod resources {
    use std::collections::BTreeMap;

    use cmq_crds::current::backup::Restore;
    use cmq_crds::current::{
        CommonMetadata, OwnBrokerSpec, Queue, QueueSpec, QueueStatus, SubscriptionStatus, TopicStatus,
    };

    use super::json;

    fields! {
        OwnBrokerSpec { common_metadata: Option<CommonMetadata>, undo_seconds: Option<i32> }
        CommonMetadata { labels: BTreeMap<String, String>, annotations: BTreeMap<String, String> }
        Restore { keep_expired: bool }
        QueueStatus { renaming: bool }
        TopicStatus { renaming: bool }
        SubscriptionStatus { renaming: bool }
    }

    #[test]
    fn a_queue_with_its_own_broker() {
        let mut common = CommonMetadata::default();
        common.labels.insert("team".into(), "payments".into());
        let mut broker = OwnBrokerSpec::default();
        broker.common_metadata = Some(common);
        broker.undo_seconds = Some(0);
        let mut queue = Queue::new("orders", QueueSpec::default());
        queue.spec.broker = Some(broker);

        assert!(queue.has_own_broker());
        assert_eq!((queue.wire_name(), queue.own_broker_name()), ("orders", "orders".to_owned()));
        assert_eq!(queue.own_broker_spec().unwrap().undo_seconds, Some(0));
        assert_eq!(json(&queue)["spec"]["broker"]["commonMetadata"]["labels"]["team"], "payments");
        assert_eq!(json(&queue)["spec"]["broker"]["undoSeconds"], 0);
    }
}

mod removals {
    use cmq_admin::removals::{RemovalCause, RemovalCount};
    use cmq_admin::trash::{
        Erased, Trash, TrashEntry, TrashKind, UNDO_SECONDS_DEFAULT, UNDO_SECONDS_MAX, UndoRequest, Undone,
    };
    use cmq_admin::{MessageCounts, Shortening};
    use serde_json::json;

    use super::{json, read};

    fields! {
        Trash { undo_seconds: u64, entries: Vec<TrashEntry>, evicted_messages: u64, evicted_ms: Option<u64> }
        TrashEntry { id: u64, kind: TrashKind, name: String, queue_id: u32, alias: Option<String>,
            namespace: Option<String>, messages: u64, bytes: u64, removed_ms: u64, until_ms: u64,
            returning: bool }
        UndoRequest { new_name: Option<String> }
        Undone { name: String, messages: u64, restored: bool }
        Erased { messages: u64 }
        RemovalCount { cause: RemovalCause, messages: u64, latest_ms: u64 }
        Shortening { field: &'static str, from: u32, to: u32, messages: u64 }
    }

    const _: [u32; 2] = [UNDO_SECONDS_DEFAULT, UNDO_SECONDS_MAX];

    #[test]
    fn the_trash() {
        use TrashKind::{Backlog, DeletedQueue, Other, Parked, PurgedQueue};
        let kinds: [TrashKind; 5] =
            read(json!(["purged_queue", "deleted_queue", "backlog", "parked", "of a later release"]));
        assert_eq!(kinds, [PurgedQueue, DeletedQueue, Backlog, Parked, Other]);

        let mut entry = TrashEntry::default();
        (entry.name, entry.until_ms) = ("orders".into(), 7);
        assert_eq!(entry.shown_name(), "orders");
        let mut trash = Trash::default();
        trash.entries.push(entry);
        assert_eq!(json(&trash)["entries"][0]["untilMs"], 7);

        let mut request = UndoRequest::default();
        request.new_name = Some("restored".into());
        assert_eq!(json(&request)["newName"], "restored");
        assert_eq!(json(&Undone::default())["restored"], false);
        assert_eq!(json(&Erased::default())["messages"], 0);
    }

    #[test]
    fn their_counts() {
        use RemovalCause::{Corrupted, Expired, HistoryDropped, Other, Purged, QueueDeleted, Removed};
        let causes: [RemovalCause; 7] = read(json!([
            "expired",
            "purged",
            "removed",
            "queue_deleted",
            "corrupted",
            "history_dropped",
            "of a later release"
        ]));
        assert_eq!(causes, [Expired, Purged, Removed, QueueDeleted, Corrupted, HistoryDropped, Other]);
        assert_eq!(json(&RemovalCount::new(Purged, 2, 7))["latestMs"], 7);
    }

    #[test]
    fn what_a_shorter_time_drops() {
        let counts = MessageCounts { ready: 1, delayed: 2, rewindable: 4, ..Default::default() };
        assert_eq!(Shortening::of_retention(600, 60, &counts).unwrap().messages, 3);
        assert_eq!(Shortening::of_rewind(600, 60, &counts).unwrap().messages, 4);
        assert_eq!(Shortening::of_retention(60, 600, &counts), None);
    }
}

mod problems {
    use cmq_admin::Cluster;
    use cmq_admin::problems::{
        self, ListedProblem, OmittedProblems, ProblemKind, ProblemList, Severity, Subject,
    };

    use super::json;

    fields! {
        ProblemList { problems: Vec<ListedProblem>, omitted: Vec<OmittedProblems>, stale: bool,
            blocked_messages: u64 }
        OmittedProblems { kind: ProblemKind, count: u64 }
        ListedProblem { kind: ProblemKind, severity: Severity, subject: Subject, summary: String,
            remedy: String }
        Subject { namespace: Option<String>, queue: Option<String>, schedule: Option<String>,
            topic: Option<String>, subscription: Option<String>, alias: Option<String>,
            member: Option<String> }
    }

    const _: fn(&Cluster) -> Vec<ListedProblem> = problems::of_cluster;
    const _: fn(&Cluster) -> Option<ListedProblem> = problems::staleness;

    #[test]
    fn a_list() {
        let subject = Subject::queue(Some("shop"), "orders");
        let lost =
            ListedProblem::new(ProblemKind::Lost, subject, "Some are lost.".into(), "Send them again.");
        assert_eq!(lost.to_string(), "Some are lost. Send them again.");
        assert_eq!(lost.severity, Severity::Error);
        assert!(!lost.kind.is_of_cluster() && ProblemKind::NoLeader.is_of_cluster());

        let list = ProblemList::new(&[&lost, &lost, &lost], 1);
        assert_eq!(list.omitted_of(ProblemKind::Lost), 2);
        assert_eq!(json(&list)["problems"][0]["subject"]["queue"], "orders");
        assert_eq!(Subject::topic(None, "events", Some("hook")).to_string(), "events/hook");
        assert_eq!(Subject::namespace(Some("shop")).to_string(), "shop");
    }
}

mod messages {
    use cmq_admin::PublishRequest;
    use cmq_admin::topics::{CopyOrigin, SubscriptionRow, SubscriptionStatus};
    use cmq_admin::trace::{Consumer, Event, Place};
    use cmq_admin::triage::{DeadLetterGroup, FilterResult, Replaced, Sample};

    use super::json;

    fields! {
        SubscriptionStatus { alias: Option<String> }
        CopyOrigin { alias: Option<String> }
        Place { alias: Option<String> }
        DeadLetterGroup { alias: Option<String> }
        Replaced { alias: Option<String> }
        FilterResult { alias: Option<String> }
        Event { edit_id: Option<String> }
        Consumer { key_id: Option<String>, user_agent: Option<String> }
        Sample { message: Option<PublishRequest>, explanation: String }
    }

    #[test]
    fn an_alias() {
        let row = SubscriptionRow { name: "made-up".into(), ..Default::default() };
        let mut status = SubscriptionStatus::from(row);
        assert_eq!(status.shown_name(), "made-up");
        status.alias = Some("orders".into());
        assert_eq!(status.shown_name(), "orders");
        assert_eq!(json(&status)["alias"], "orders");
    }
}

mod broker {
    use clap::Parser;
    use cmq_broker::config::Options;
    use cmq_broker::restore::RestoreOptions;

    fields! {
        Options { workers: Option<u32>, undo_seconds: Option<u32>, ephemeral: bool }
        RestoreOptions { keep_expired: bool }
    }

    #[derive(Parser)]
    struct Flags {
        #[command(flatten)]
        options: Options,
    }

    #[test]
    fn its_options() {
        let flags =
            Flags::try_parse_from(["own", "--workers=2", "--undo-seconds=60", "--ephemeral"]).unwrap();
        assert_eq!((flags.options.workers, flags.options.undo_seconds), (Some(2), Some(60)));
        assert!(flags.options.ephemeral);
        assert!(!RestoreOptions::default().keep_expired);
    }
}
