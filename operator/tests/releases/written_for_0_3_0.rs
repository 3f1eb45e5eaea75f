//! A program that was written for 0.3.0. **Never edit it:** if it fails, so do the programs of users.
//!
//! The types that 0.3.0 added can grow, so it makes them by their constructors, and names each field with its type.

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

    use cmq_crds::accepted::Accepted;
    use cmq_crds::broker::sharing::{Naming, Sharing};
    use cmq_crds::current::backup::{self, Azure, Gcs, Store};
    use cmq_crds::current::{
        Broker, BrokerSpec, OwnBrokerSpec, Push, Queue, QueueSpec, QueueStatus, Subscription,
        SubscriptionDeletion, SubscriptionSpec, SubscriptionStatus, Topic, TopicSpec, TopicStatus,
        WhenBacklogFull,
    };
    use cmq_crds::queue::schedule::{Schedule, ScheduleStatus};
    use cmq_crds::queue::status::Binding;
    use cmq_crds::queue::{self, BindingCredentials};
    use cmq_crds::reference::{SecretKeyRef, SecretRef};
    use cmq_crds::{broker, subscription, topic};
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use serde_json::json;

    use super::{json, read};

    fields! {
        Accepted { spec: String, used_consents: Vec<String> }
        Sharing { naming: Option<Naming>, region: Option<String>, self_service: bool }
        BrokerSpec { sharing: Sharing }
        OwnBrokerSpec { backup: Option<backup::Backup>, restore: Option<backup::Restore>, push: Option<Push> }
        Push { paused: bool }
        QueueSpec { broker: Option<OwnBrokerSpec>, trace: bool, schedules: Vec<Schedule> }
        QueueStatus { schedules: Vec<ScheduleStatus> }
        TopicSpec { when_backlog_full: Option<WhenBacklogFull>, deletion_policy: SubscriptionDeletion,
            binding_secret_name: Option<String>, binding_credentials: Option<BindingCredentials>,
            trace: bool }
        TopicStatus { binding: Option<Binding> }
        SubscriptionSpec { deletion_policy: SubscriptionDeletion }
        SubscriptionStatus { parked: Option<i64>, suspended_since: Option<Time>, missed: Option<i64>,
            abandoned: Option<bool> }
        Schedule { name: String, cron: String, time_zone: String, body: String,
            starting_deadline_seconds: i32, suspend: bool }
        ScheduleStatus { name: String, last_tick: Option<Time>, next_tick: Option<Time>, missed: Option<i64>,
            problem: Option<String> }
    }

    fields! {
        backup::Backup { store: Store, encrypt_to: Vec<String>, max_age_seconds: Option<i32> }
        backup::Restore { store: Store, decryption_key_secret_ref: Option<SecretKeyRef> }
        backup::Store { gcs: Option<Gcs>, azure: Option<Azure>, service_account_name: Option<String>,
            pod_labels: BTreeMap<String, String>, instance_metadata: bool, proxy: Option<String>,
            proxy_secret_ref: Option<SecretKeyRef> }
        backup::Gcs { bucket: String, endpoint: Option<String>, credentials_secret_ref: Option<SecretRef> }
        backup::Azure { account: String, container: String, endpoint: Option<String>,
            credentials_secret_ref: Option<SecretRef> }
    }

    #[test]
    fn a_broker() {
        let mut gcs = Gcs::default();
        gcs.bucket = "backups".into();
        let mut backup = backup::Backup::from(read::<broker::backup::Backup>(json!({"schedule": "@daily"})));
        backup.store.gcs = Some(gcs);
        backup.encrypt_to = vec!["age1".into()];
        let mut push = Push::default();
        push.paused = true;
        let mut spec = BrokerSpec::from(OwnBrokerSpec::from(broker::BrokerSpec::default()));
        spec.replicas = 3;
        spec.backup = Some(backup);
        spec.push = Some(push);
        spec.sharing.naming = Some(Naming::PerNamespace);

        let status = None::<broker::BrokerStatus>;
        let spec = &json(&Broker { metadata: Default::default(), spec, status })["spec"];
        assert_eq!(spec["replicas"], 3);
        assert_eq!(spec["backup"]["gcs"]["bucket"], "backups");
        assert_eq!(spec["backup"]["encryptTo"][0], "age1");
        assert_eq!(spec["push"]["paused"], true);
        assert_eq!(spec["naming"], "PerNamespace");
    }

    #[test]
    fn a_queue() {
        let mut spec = QueueSpec::from(queue::QueueSpec::default());
        spec.delay_seconds = 5;
        spec.schedules = vec![Schedule::new("nightly".into(), "0 2 * * *".into(), "report".into())];
        let mut status = QueueStatus::from(queue::QueueStatus::default());
        status.schedules = vec![ScheduleStatus::default()];
        let object = json(&Queue { metadata: Default::default(), spec, status: Some(status) });
        assert_eq!(object["spec"]["delaySeconds"], 5);
        assert_eq!(object["spec"]["schedules"][0]["timeZone"], "UTC");
        assert_eq!(json(&Accepted::new("{}".into(), vec!["access".into()]))["usedConsents"][0], "access");
    }

    #[test]
    fn a_topic() {
        let base: topic::TopicSpec = read(json!({"brokerRef": {"name": "main"}, "topicName": "events"}));
        let mut spec = TopicSpec::from(base);
        spec.when_backlog_full = Some(WhenBacklogFull::Suspend);
        let topic = Topic { metadata: Default::default(), spec, status: Some(TopicStatus::default()) };
        assert_eq!(topic.wire_name(), "events");
        assert_eq!(json(&topic)["spec"]["whenBacklogFull"], "Suspend");
        assert_eq!(json(&topic)["spec"]["deletionPolicy"], "DeleteIfEmpty");
    }

    #[test]
    fn a_subscription() {
        let base: subscription::SubscriptionSpec =
            read(json!({"topicRef": {"name": "events"}, "queueRef": {"name": "orders"}}));
        let mut spec = SubscriptionSpec::from(base);
        spec.deletion_policy = SubscriptionDeletion::Delete;
        let mut status = SubscriptionStatus::default();
        status.backlog = Some(1);
        status.parked = Some(2);
        let object = json(&Subscription { metadata: Default::default(), spec, status: Some(status) });
        assert_eq!(object["spec"]["deletionPolicy"], "Delete");
        assert_eq!([&object["status"]["backlog"], &object["status"]["parked"]], [1, 2]);
    }
}

mod declaring {
    use std::collections::BTreeSet;

    use cmq_admin::access::{FormerIssuer, TokenPolicy};
    use cmq_admin::names::{self, DeclareReport, Naming, StoredName};
    use cmq_admin::schedules::{QueueSchedules, Schedule, SchedulePage, ScheduleStatus};
    use cmq_admin::topics::{
        Declarations, DeclareRequest, DeclaredSubscription, DeclaredTopic, ObjectName, Outcome, Outcomes,
        SubscriptionDeclaration, SubscriptionDeletion, SubscriptionStatus, TopicDeclaration, TopicRow,
        WhenBacklogFull, Withdrawal,
    };
    use cmq_admin::{
        AppliedObject, ApplyCall, ApplyReport, ApplyRequest, DeclareAnswer, DeclaredBy, GrantsRequest,
        HandoverKind, HandoverRequest, HandoverResponse, Loss, PlannedObject,
    };
    use cmq_crds::grant::Grant;

    use super::json;

    fields! {
        TokenPolicy { former_issuers: Vec<FormerIssuer>, self_service: bool,
            self_service_namespaces: Option<BTreeSet<String>> }
        FormerIssuer { issuer: String, until: u64 }
        ApplyCall { base: ApplyRequest, accept_only: Option<Vec<Loss>> }
        ApplyReport { applied: bool, objects: Vec<PlannedObject>, warnings: Vec<String>,
            losses: Option<Vec<Loss>> }
        PlannedObject { base: AppliedObject, keeps: u64, waits: Option<String> }
        Loss { object: String, effect: String, messages: u64 }
        GrantsRequest { kind: HandoverKind, namespace: String, name: String, grants: Vec<Grant>,
            publishers: Vec<String>, subscribers: Vec<String>, end_schedules: bool, keep_grants: bool }
        HandoverRequest { kind: HandoverKind, namespace: String, from: String, to: String }
        HandoverResponse { changed: bool }
        DeclareReport { base: DeclareAnswer, names: Vec<StoredName> }
        StoredName { namespace: String, name: String, queue_name: String }
        Schedule { name: String, cron: String, time_zone: String, body: String,
            starting_deadline_seconds: u32, suspend: bool }
        ScheduleStatus { schedule: Schedule, last_tick_ms: Option<u64>, next_tick_ms: Option<u64>,
            missed: u64, last_miss_ms: Option<u64>, problem: Option<String> }
        QueueSchedules { queue: String, declared_by: Option<DeclaredBy>, schedules: Vec<ScheduleStatus> }
        SchedulePage { queues: Vec<QueueSchedules>, cursor: Option<String> }
        Declarations { topics: Vec<TopicDeclaration>, subscriptions: Vec<SubscriptionDeclaration>,
            withdraw_topics: Vec<Withdrawal>, withdraw_subscriptions: Vec<Withdrawal> }
        TopicDeclaration { base: DeclaredTopic, when_backlog_full: Option<WhenBacklogFull>,
            deletion_policy: SubscriptionDeletion, trace: bool }
        SubscriptionDeclaration { base: DeclaredSubscription, deletion_policy: SubscriptionDeletion,
            draining: bool }
        Withdrawal { object: ObjectName, deletion_policy: Option<SubscriptionDeletion> }
        Outcomes { topics: Vec<Outcome<TopicRow>>, subscriptions: Vec<Outcome<SubscriptionStatus>>,
            withdraw_topics: Vec<Outcome<()>>, withdraw_subscriptions: Vec<Outcome<()>>,
            not_empty: Vec<SubscriptionStatus>, dropped: u64 }
    }

    #[test]
    fn topics() {
        let object = ObjectName { namespace: "shop".into(), name: "events".into() };
        let mut topic =
            TopicDeclaration::from(DeclaredTopic { object: object.clone(), ..Default::default() });
        topic.when_backlog_full = Some(WhenBacklogFull::Refuse);
        let mut request = Declarations::default();
        request.topics.push(topic);
        request
            .withdraw_subscriptions
            .push(Withdrawal::new(object.clone(), Some(SubscriptionDeletion::Delete)));
        assert_eq!(json(&request)["topics"][0]["whenBacklogFull"], "Refuse");
        assert_eq!(json(&request)["withdrawSubscriptions"][0]["deletionPolicy"], "Delete");
        assert_eq!(Outcomes::default().problems(&request).count(), 0);
        assert_eq!(DeclareRequest::from(request).withdraw_subscriptions, [object]);
    }

    #[test]
    fn names_and_renames() {
        assert_eq!(Naming::Shared.new_name("prod", "jobs"), "jobs");
        assert_eq!(Naming::PerNamespace.new_name("prod", "jobs"), "prod__jobs");
        assert_eq!(names::split(&names::qualify("prod", "jobs")), Some(("prod", "jobs")));
        assert_eq!(json(&StoredName::new("prod", "jobs", "prod__jobs"))["queueName"], "prod__jobs");
        assert_eq!(json(&HandoverRequest::new(HandoverKind::Topic, "shop", "old", "new"))["to"], "new");
        assert_eq!(json(&HandoverResponse::new(true))["changed"], true);
        assert_eq!(
            json(&GrantsRequest::new(HandoverKind::Queue, "shop", "orders", vec![]))["name"],
            "orders"
        );
    }

    #[test]
    fn schedules() {
        let mut queue = QueueSchedules::default();
        queue.schedules.push(ScheduleStatus::from(Schedule::new("nightly", "0 2 * * *", "report")));
        let mut page = SchedulePage::default();
        page.queues.push(queue);
        assert_eq!(json(&page)["queues"][0]["schedules"][0]["startingDeadlineSeconds"], 3_600);
    }
}

mod messages {
    use std::collections::BTreeMap;

    use cmq_admin::topics::{
        CopiesDone, CopyOrigin, FilterType, Format, ListedMessage, MessageFilter, MessageList,
        SubscriptionList, SubscriptionRow, SubscriptionStatus, Target,
    };
    use cmq_admin::trace::{Caller, Consumer, Consumers, Event, Gap, Location, Place, Trace, TraceSwitch};
    use cmq_admin::triage::{
        BlockedGroup, BlockedGroups, DeadLetterGroup, DeadLetterGroups, Decoded, Deleted, FailedCondition,
        FilterResult, FilterResults, FilterTest, Mark, MarkedHistory, NewSubscription, NewTopic,
        RedriveStatus, Replaced, Replacement,
    };
    use cmq_admin::{
        Attribute, Body, History, Message, MessagePage, NewMessage, PublishRequest, Redrive, SendBatch,
        SendEntry, VisibilityRequest,
    };

    use super::json;

    fields! {
        SubscriptionStatus { row: SubscriptionRow, parked: u64, oldest_parked_age_ms: Option<u64>,
            backlog_percent: u32, parked_percent: u32, abandoned: bool, suspended_since_ms: Option<u64>,
            missed: u64, draining: bool, tenant: Option<String>, matched: u64, filtered: u64,
            last_matched_ms: Option<u64>, paused_by_broker: bool }
        SubscriptionList { subscriptions: Vec<SubscriptionStatus>, cursor: Option<String> }
        CopyOrigin { topic: String, subscription: String, publish_id: String, attempts: u32, reason: String,
            last_error: String }
        ListedMessage { message: Message, priority: Option<u8>, origin: Option<CopyOrigin>,
            decoded: Option<Decoded>, decoded_attributes: BTreeMap<String, String>, found_in: Option<String> }
        MessageList { messages: Vec<ListedMessage>, cursor: Option<String>, looked_at: usize, partial: bool,
            searched: usize, partly_searched: usize, total: Option<u64> }
        CopiesDone { done: u64, kept: u64, cursor: Option<String>, sent_before_ms: u64 }
        Trace { summary: String, locations: Vec<Location>, partial: bool, events: Vec<Event>, omitted: u64,
            gaps: Vec<Gap> }
        Place { queue: Option<String>, topic: Option<String>, subscription: Option<String> }
        Location { place: Place, parked: bool, message: Message, holder: Option<Caller> }
        Event { at_ms: u64, place: Place, kind: String, title: String, detail: String, warning: bool,
            id: Option<String>, sqs_id: Option<String>, publish_id: Option<String>, to: Option<String>,
            caller: Option<Caller>, trace_id: Option<String> }
        Gap { place: Place, from_ms: Option<u64>, to_ms: Option<u64>, cause: String, detail: String }
        Caller { name: String, pod: Option<String>, address: Option<String> }
        Consumers { consumers: Vec<Consumer>, now_ms: u64, since_ms: u64 }
        Consumer { caller: Caller, waiting: u64, received: u64, deleted: u64, last_call_ms: u64,
            holds: Vec<String> }
        TraceSwitch { trace: bool }
        DeadLetterGroups { groups: Vec<DeadLetterGroup>, total: u64, counted: u64, partial: bool }
        DeadLetterGroup { source: Option<String>, cause: String, count: u64, oldest_ms: u64, newest_ms: u64,
            explanation: String, last_error: Option<String>, obstacle: Option<String> }
        RedriveStatus { progress: Redrive, rate: Option<u16>, stop_reason: Option<String> }
        Replacement { body: Body, attributes: Option<Vec<Attribute>>, to: Option<String> }
        Replaced { to: String, id: Option<String>, sqs_id: Option<String>, warning: Option<String> }
        Decoded { encodings: Vec<String>, text: String, payload: Option<String>, truncated: bool }
        BlockedGroups { groups: Vec<BlockedGroup>, blocked_groups: u64, blocked_messages: u64,
            stuck_groups: u64, partial: bool }
        BlockedGroup { group: String, waiting: u64, cause: String, stuck: bool, blocker: Message,
            explanation: String, remedy: String }
        MarkedHistory { samples: History, since_ms: u64, marks: Vec<Mark> }
        Mark { kind: String, from_ms: u64, at_ms: u64, count: u64, queue: Option<String> }
        NewTopic { content_based_deduplication: bool, filter_type: FilterType }
        NewSubscription { target: Target, format: Format, filter: MessageFilter,
            dead_letter_queue: Option<String> }
        Deleted { deleted: String }
        FilterTest { message: PublishRequest, filter: Option<MessageFilter> }
        FilterResults { results: Vec<FilterResult> }
        FilterResult { subscription: Option<String>, matches: bool, failed: Vec<FailedCondition>,
            obstacle: Option<String> }
        FailedCondition { key: String, expected: String, found: Option<String>, explanation: String }
    }

    fields! {
        SendBatch { messages: Vec<SendEntry> }
        SendEntry { message: NewMessage, priority: Option<u8>, tags: Vec<String> }
        VisibilityRequest { receipt_handles: Vec<String>, visibility_seconds: u32 }
    }

    #[test]
    fn requests() {
        let mut entry = SendEntry::from(NewMessage::default());
        entry.priority = Some(5);
        assert_eq!(json(&SendBatch::from_iter([entry]))["messages"][0]["priority"], 5);
        assert_eq!(json(&VisibilityRequest::new(vec!["handle".into()], 30))["visibilitySeconds"], 30);
        assert_eq!(json(&NewSubscription::new(Target::Queue("orders".into())))["target"]["queue"], "orders");
        assert_eq!(json(&TraceSwitch::new(true))["trace"], true);
    }

    #[test]
    fn responses() {
        let mut status = SubscriptionStatus::from(SubscriptionRow { backlog: 1, ..Default::default() });
        status.parked = 2;
        let row = &json(&SubscriptionList::new(vec![status], None))["subscriptions"][0];
        assert_eq!([&row["backlog"], &row["parked"]], [1, 2]);

        let mut list = MessageList::default();
        list.looked_at = 3;
        assert_eq!(MessagePage::from(list).looked_at, 3);

        let mut place = Place::default();
        (place.topic, place.subscription) = (Some("events".into()), Some("hook".into()));
        assert_eq!(place.to_string(), "events/hook");
    }
}

mod broker {
    use std::process::ExitCode;

    use clap::Parser;
    use cmq_admin::names::Naming;
    use cmq_broker::config::{Config, Options};
    use cmq_broker::push::PrivateNetworks;
    use cmq_broker::service::account::Region;

    fields! {
        Options { naming: Naming, region: Option<Region>, trace_memory: Option<u64>, trace_log: bool,
            api3_allow_plain_http: bool, push_paused: bool, guard_local_metrics: bool,
            volume_cap: Option<u64>, private_networks: PrivateNetworks }
    }

    const _: fn(Config, &Options) -> ExitCode = cmq_broker::server::run_with;

    #[derive(Parser)]
    struct Flags {
        #[command(flatten)]
        options: Options,
    }

    #[test]
    fn its_options() {
        let flags = Flags::try_parse_from(["own", "--naming=per-namespace", "--volume-cap=2GiB"]).unwrap();
        assert_eq!(flags.options.naming, Naming::PerNamespace);
        assert_eq!(flags.options.volume_cap, Some(2 << 30));
        assert_eq!(Options::default().naming, Naming::Shared);
    }
}
