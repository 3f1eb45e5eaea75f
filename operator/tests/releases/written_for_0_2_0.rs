//! A program that was written for 0.2.0. **Never edit it:** if it fails, so do the programs of users.
//!
//! Literals name every field, and matches every variant. CONTRIBUTING.md says how released types grow.

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Matches all variants of an enum without a wildcard, and reads each from its name in JSON.
macro_rules! variants {
    ($kind:ty: $($variant:ident $name:literal),+) => {{
        type Kind = $kind;
        for name in [$($name),+] {
            let read: Kind = serde_json::from_value(name.into()).unwrap();
            assert_eq!(match read { $(Kind::$variant => $name),+ }, name);
        }
    }};
}

/// The same for the values of a flag.
macro_rules! flag_values {
    ($kind:ty: $($variant:ident $name:literal),+) => {{
        type Kind = $kind;
        for name in [$($name),+] {
            let read: Kind = clap::ValueEnum::from_str(name, false).unwrap();
            assert_eq!(match read { $(Kind::$variant => $name),+ }, name);
        }
    }};
}

/// The JSON of a value, which must read back unchanged.
fn json<T: Serialize + DeserializeOwned>(value: &T) -> serde_json::Value {
    let written = serde_json::to_value(value).unwrap();
    let read: T = serde_json::from_value(written.clone()).unwrap();
    assert_eq!(serde_json::to_value(read).unwrap(), written);
    written
}

mod resources {
    use cmq_crds::broker::storage::{Storage, VolumeDeletionPolicy};
    use cmq_crds::broker::{self, Broker, BrokerSpec, BrokerStatus};
    use cmq_crds::grant::{Grant, Right};
    use cmq_crds::queue::{self, Queue, QueueSpec, QueueStatus};
    use cmq_crds::reference::{BrokerRef, QueueRef, SecretKeyRef, SecretRef, TopicRef};
    use cmq_crds::subscription::{self, Subscription, SubscriptionSpec, SubscriptionStatus};
    use cmq_crds::topic::{self, Topic, TopicSpec, TopicStatus};

    use super::json;

    #[test]
    fn a_broker() {
        let spec = BrokerSpec {
            replicas: 3,
            replication_factor: 3,
            shards: 2,
            storage: Storage {
                size: "2Gi".into(),
                storage_class_name: None,
                deletion_policy: VolumeDeletionPolicy::Retain,
            },
            backup: None::<broker::backup::Backup>,
            restore: None::<broker::backup::Restore>,
            image: None,
            image_pull_policy: Some(broker::ImagePullPolicy::Never),
            image_pull_secrets: vec![SecretRef { name: "pull".into() }],
            resources: broker::pods::Resources { requests: [].into(), limits: [].into() },
            memory: None,
            placement: broker::placement::Placement::default(),
            disruption_budget: broker::DisruptionBudget::Block,
            service: None::<broker::network::ClientService>,
            tls: broker::security::Tls { client: None, internal_issuer_ref: None },
            access: None::<broker::security::Access>,
            audit: Some(broker::security::Audit::All),
            quotas: vec![broker::quota::Quota {
                namespace: "shop".into(),
                queues: Some(9),
                sends_per_second: None,
                backlog: None,
            }],
            api_queues: broker::ApiQueues::Deny,
            account_id: None,
            allowed_namespaces: None::<broker::network::NamespaceSelection>,
            network_policy: None::<broker::network::NetworkPolicy>,
            push: Some(broker::push::Push {
                allowed_networks: vec![],
                allowed_namespaces: vec![],
                cluster_domain: None,
                sns_signing_secret_ref: None,
            }),
            pod_monitor: None,
            pod_template: None,
            stopped: false,
            paused: false,
            max_voters: None,
            purge_wait_seconds: None,
            recreate_wait_seconds: None,
        };
        let status = BrokerStatus {
            observed_generation: None,
            conditions: vec![],
            replicas: Some(3),
            ready_replicas: Some(3),
            selector: None,
            address: None,
            endpoints: vec![],
            version: None,
            engine_version: Some(2),
            upgrade: None,
            cluster_id: None,
            shards: None,
            queues: None,
            rollout: None,
            storage: None,
            certificates: None,
            last_backup_time: None,
        };
        let object = json(&Broker { metadata: Default::default(), spec, status: Some(status) });
        assert_eq!(object["spec"]["storage"]["size"], "2Gi");
        variants!(broker::ApiQueues: Allow "Allow", Deny "Deny");
        variants!(broker::DisruptionBudget: OneAtATime "OneAtATime", Block "Block");
    }

    #[test]
    fn a_queue() {
        let spec = QueueSpec {
            broker_ref: Some(BrokerRef { name: "main".into(), namespace: None }),
            broker: None::<BrokerSpec>,
            queue_name: None,
            deletion_policy: queue::DeletionPolicy::Retain,
            delay_seconds: 0,
            visibility_timeout_seconds: 30,
            retry_backoff: Some(queue::RetryBackoff { min_seconds: 1, max_seconds: 60 }),
            retention_seconds: 3_600,
            rewind_seconds: 0,
            polling_wait_seconds: 0,
            max_message_bytes: 1_024,
            max_messages: 1_000_000,
            max_in_flight: 100,
            groups: Some(queue::Groups { max_in_flight: 2 }),
            max_delayed: 100,
            paused: false,
            fifo: None::<queue::Fifo>,
            dead_letter: Some(queue::DeadLetter {
                queue_ref: QueueRef { name: "dead".into() },
                max_receive_count: Some(5),
                max_time_to_live_seconds: None,
            }),
            binding_secret_name: None,
            binding_credentials: Some(queue::BindingCredentials::AccessKey),
            grants: vec![Grant { service_account: "web".into(), namespace: None, rights: vec![Right::Send] }],
        };
        let status = QueueStatus {
            observed_generation: None,
            conditions: vec![],
            broker: None,
            address: None,
            queue_name: None,
            binding: None,
            attributes: None::<queue::status::EffectiveAttributes>,
            backlog: Some(1),
            oldest: None,
            replicas: None,
            ready_replicas: None,
            selector: None,
        };
        let object = json(&Queue { metadata: Default::default(), spec, status: Some(status) });
        assert_eq!(object["spec"]["deadLetter"]["maxReceiveCount"], 5);
        variants!(queue::DeletionPolicy: Retain "Retain", Delete "Delete", DeleteIfEmpty "DeleteIfEmpty");
        variants!(Right: View "view", Send "send", Receive "receive", Manage "manage");
    }

    #[test]
    fn a_topic() {
        let spec = TopicSpec {
            broker_ref: BrokerRef { name: "main".into(), namespace: None },
            topic_name: None,
            fifo: Some(queue::Fifo {
                deduplication_scope: queue::DeduplicationScope::Queue,
                content_based_deduplication: true,
            }),
            filter: topic::FilterType::Tags,
            max_message_bytes: 1_024,
            publishers: vec!["shop".into()],
            subscribers: vec![],
            grants: vec![],
        };
        let status = TopicStatus {
            observed_generation: None,
            conditions: vec![],
            address: None,
            arn: None,
            subscriptions: Some(1),
        };
        let object = json(&Topic { metadata: Default::default(), spec, status: Some(status) });
        assert_eq!(object["spec"]["publishers"][0], "shop");
        variants!(topic::FilterType: Tags "Tags", RoutingKey "RoutingKey");
    }

    #[test]
    fn a_subscription() {
        let spec = SubscriptionSpec {
            topic_ref: TopicRef { name: "events".into(), namespace: None },
            queue_ref: None::<QueueRef>,
            http: Some(subscription::Http {
                url: "https://shop.example".into(),
                max_concurrency: 8,
                ca_ref: Some(SecretKeyRef { name: "tls".into(), key: "ca.crt".into() }),
                authorization_secret_ref: None,
                signing_secret_ref: None,
            }),
            format: subscription::Format::Raw,
            filter_tags: vec![],
            binding_keys: vec![],
            filter_policy: None,
            filter_policy_scope: subscription::FilterPolicyScope::MessageAttributes,
            retry: Some(subscription::Retry::Backoff),
            dead_letter: Some(subscription::DeadLetter { queue_ref: QueueRef { name: "dead".into() } }),
            paused: false,
        };
        let status = SubscriptionStatus {
            observed_generation: None,
            conditions: vec![],
            broker: None,
            arn: None,
            backlog: Some(1),
            failing_since: None,
            last_error: None,
            dead_lettered: None,
            dropped: None,
        };
        let object = json(&Subscription { metadata: Default::default(), spec, status: Some(status) });
        assert_eq!(object["spec"]["http"]["maxConcurrency"], 8);
        variants!(subscription::Format: Raw "Raw", Sns "Sns", Cmq "Cmq");
        variants!(subscription::Retry: ExponentialDecay "ExponentialDecay", Backoff "Backoff");
    }
}

mod admin {
    use cmq_admin::{self as admin, topics};

    use super::json;

    #[test]
    fn the_broker_and_its_queues() {
        let info = admin::BrokerInfo {
            version: "0.2.0".into(),
            cluster_id: "1".into(),
            shards: 1,
            leads: 1,
            ready: true,
            takes_sends: true,
            damaged: false,
            queues: 1,
            free_bytes: 1,
            volume_bytes: 2,
            engine: admin::EngineInfo {
                version: 1,
                waits_for: Some(admin::EngineWait { version: 2, left_ms: 5, nodes: vec![] }),
            },
            tls: admin::BrokerTls { admin: None, client: None },
            last_backup: Some(admin::LastBackup { completed_ms: 1, bytes: 1 }),
        };
        assert_eq!(json(&info)["engine"]["waitsFor"]["leftMs"], 5);
        let row = admin::QueueRow {
            name: "orders".into(),
            kind: admin::QueueKind::Standard,
            declared_by: Some(admin::DeclaredBy {
                realm: admin::Realm::Cluster,
                namespace: "shop".into(),
                name: "orders".into(),
            }),
            counts: admin::MessageCounts {
                ready: 1,
                in_flight: 2,
                delayed: 0,
                rewindable: 0,
                oldest_sent_ms: None,
                oldest_age_ms: None,
                late_work_seconds: None,
            },
        };
        let page = admin::QueuePage { queues: vec![row], cursor: None };
        assert_eq!(json(&page)["queues"][0]["counts"]["inFlight"], 2);
        let redrive = admin::Redrive {
            queue: "dead".into(),
            to: None,
            state: admin::RedriveState::Done,
            total: 2,
            moved: 2,
            kept: 0,
        };
        assert_eq!(json(&redrive)["moved"], 2);
        assert_eq!(json(&admin::RedriveRequest { to: Some("orders".into()) })["to"], "orders");
        variants!(admin::QueueKind: Standard "standard", Fifo "fifo");
        variants!(admin::RedriveState: None "none", Running "running", Done "done", Stopped "stopped");
    }

    #[test]
    fn messages() {
        let message = admin::Message {
            id: "1".into(),
            sqs_id: "2".into(),
            reference: "3".into(),
            shard: 1,
            state: admin::MessageState::Ready,
            sent_ms: 1,
            bytes: 5,
            receive_count: 0,
            first_received_ms: None,
            visible_again_ms: None,
            due_ms: None,
            group: None,
            given_up: Some(admin::GivenUp { by: None, reason: "receive_count".into(), at_ms: 2 }),
            body: Some(admin::Body::Text("hello".into())),
            metadata: admin::Metadata {
                attributes: vec![admin::Attribute {
                    name: "table".into(),
                    data_type: "Number".into(),
                    value: "7".into(),
                }],
                deduplication_id: None,
                trace_header: None,
                sender: None,
                tags: vec![],
            },
        };
        let body = message.body.clone().unwrap();
        let (admin::Body::Text(text) | admin::Body::Base64(text) | admin::Body::Damaged(text)) = body.clone();
        let page = admin::MessagePage { messages: vec![message], cursor: None, looked_at: 1, partial: false };
        assert_eq!(json(&page)["messages"][0]["body"]["text"], text);
        let new = admin::NewMessage {
            body: body.clone(),
            attributes: vec![],
            group: None,
            deduplication_id: None,
            delay_seconds: Some(1),
            trace_header: None,
        };
        assert_eq!(json(&admin::SendRequest { messages: vec![new] })["messages"][0]["delaySeconds"], 1);
        let publish = admin::PublishRequest {
            body,
            subject: None,
            attributes: vec![],
            group: None,
            deduplication_id: None,
            tags: vec![],
            routing_key: None,
        };
        assert_eq!(json(&publish)["body"]["text"], text);
        variants!(admin::MessageState: Ready "ready", InFlight "in_flight", Delayed "delayed", Deleted "deleted");
    }

    #[test]
    fn declaring_queues() {
        let request = admin::DeclareRequest {
            queues: vec![admin::DeclaredQueue {
                namespace: "shop".into(),
                name: "orders".into(),
                adopt: false,
                spec: serde_json::json!({}),
            }],
            withdraw: vec![admin::Withdrawal {
                namespace: "shop".into(),
                name: "old".into(),
                queue_name: None,
                deduplication_scope: None,
                deletion_policy: Some(admin::DeletionPolicy::Delete),
                revision: None,
            }],
        };
        assert_eq!(json(&request)["withdraw"][0]["deletionPolicy"], "Delete");
        let response =
            admin::DeclareAnswer { changed: vec![], problems: vec![], withdrawn: vec![], revision: Some(4) };
        assert_eq!(json(&response)["revision"], 4);
        variants!(admin::ProblemCode: Invalid "invalid", NameTaken "name_taken", Exists "exists",
            DeadLetterMissing "dead_letter_missing", DeadLetterChain "dead_letter_chain",
            DeadLetterSources "dead_letter_sources", DeadLetterType "dead_letter_type", Immutable "immutable",
            Wait "wait", TooManyQueues "too_many_queues", EngineWaits "engine_waits",
            QuotaExceeded "quota_exceeded", Busy "busy", Internal "internal", Other "other");
    }

    #[test]
    fn declaring_topics() {
        let object = |name: &str| topics::ObjectName { namespace: "shop".into(), name: name.into() };
        let topic = topics::DeclaredTopic {
            object: object("events"),
            topic_name: "events".into(),
            adopt: false,
            fifo: None,
            content_based_deduplication: false,
            filter_type: topics::FilterType::Tags,
            max_message_bytes: None,
            publishers: vec![],
            subscribers: vec![],
            grants: vec![],
        };
        let subscription = topics::DeclaredSubscription {
            object: object("hook"),
            topic: object("events"),
            target: topics::Target::Http(topics::HttpTarget {
                url: "https://shop.example".into(),
                max_concurrency: None,
                ca: None,
                authorization: None,
                signing_secret: None,
            }),
            format: topics::Format::Raw,
            filter: topics::MessageFilter::All,
            retry: Some(topics::Retry::Backoff),
            dead_letter_queue: None,
            paused: false,
            base_url: None,
        };
        let endpoint = match subscription.target.clone() {
            topics::Target::Queue(name) => name,
            topics::Target::Http(http) => http.url,
        };
        let request = topics::DeclareRequest {
            topics: vec![topic],
            subscriptions: vec![subscription],
            withdraw_topics: vec![object("old")],
            withdraw_subscriptions: vec![object("old")],
        };
        assert_eq!(json(&request)["subscriptions"][0]["target"]["http"]["url"], endpoint);

        let topic = topics::TopicRow {
            name: "events".into(),
            arn: "arn".into(),
            declared_by: None,
            fifo: false,
            filter_type: topics::FilterType::Tags,
            max_message_bytes: 1_024,
            grants: vec![],
            subscriptions: 1,
            backlog: 3,
        };
        let subscription = topics::SubscriptionRow {
            topic: "events".into(),
            name: "hook".into(),
            arn: "arn".into(),
            declared_by: None,
            endpoint,
            format: topics::Format::Raw,
            filter: topics::MessageFilter::All,
            dead_letter_queue: None,
            pending: false,
            paused: false,
            backlog: 3,
            oldest_age_ms: None,
            failure: Some(topics::Failure {
                cause: topics::FailureCause::EndpointFailing,
                failing_since_ms: 1,
                last_error: "404".into(),
            }),
            dead_lettered: 0,
            dropped: 0,
        };
        let problem = topics::Problem { code: topics::ProblemCode::Busy, message: "later".into() };
        let response = topics::DeclareResponse {
            topics: vec![topics::Outcome::Done(topic)],
            subscriptions: vec![topics::Outcome::Done(subscription)],
            withdraw_topics: vec![topics::Outcome::Problem(problem)],
            withdraw_subscriptions: vec![topics::Outcome::Done(())],
        };
        match &response.subscriptions[0] {
            topics::Outcome::Done(row) => assert_eq!(json(&response)["subscriptions"][0]["done"], json(row)),
            topics::Outcome::Problem(problem) => panic!("{}", problem.message),
        }
        variants!(topics::ProblemCode: EngineWaits "engine_waits", Invalid "invalid", Immutable "immutable",
            NameTaken "name_taken", Exists "exists", TopicMissing "topic_missing",
            NamespaceNotAllowed "namespace_not_allowed", EndpointNotAllowed "endpoint_not_allowed",
            Limit "limit", Busy "busy", Internal "internal", Other "other");
        variants!(topics::FailureCause: QueueMissing "queue_missing", QueueFull "queue_full",
            EndpointFailing "endpoint_failing", EndpointNotAllowed "endpoint_not_allowed",
            BacklogFull "backlog_full", NamespaceNotAllowed "namespace_not_allowed", Other "other");
    }
}

mod broker {
    use clap::Parser;
    use cmq_broker::config::{
        AccessOptions, Action, ApiQueues, AuditLevel, CheckOutput, Cli, Config, ConsoleFlags, LogFormat,
        QueueClock, Switch,
    };
    use cmq_broker::push::PushOptions;
    use cmq_broker::service::AccountId;
    use cmq_broker::service::types::Outgoing;
    use cmq_broker::testing::{SOON, TestNode};

    fn config() -> Config {
        let address = ([127, 0, 0, 1], 0).into();
        Config {
            data_dir: "data".into(),
            client_addr: address,
            peers: vec![],
            join: false,
            force_new_cluster: None,
            peer_addr: address,
            admin_addr: address,
            client_tls: None,
            admin_tls: None,
            peer_tls: None,
            cluster_id: None,
            account_id: AccountId::default(),
            api_queues: ApiQueues::Allow,
            manifests: None,
            manifests_grace: 600,
            shards: 1,
            memory: None,
            state_memory: None,
            quotas: None,
            access_keys: None,
            access: AccessOptions {
                identity: None,
                identity_allow_plain_http: false,
                deny: None,
                audit: AuditLevel::None,
            },
            clock_skew: 300,
            replay_guard: Switch::On,
            strict_signatures: Switch::Off,
            sns_signing_key: None,
            sns_signing_cert: None,
            recreate_wait: 0,
            purge_wait: 0,
            upgrade_wait: 24,
            scrub_interval: 0,
            metrics_queues: 100,
            queue_rate: None,
            manage_rate: None,
            admin_bodies: Switch::On,
            clock: QueueClock::System,
            console: ConsoleFlags {
                console_addr: None,
                console_key: None,
                console_changes: Switch::On,
                name: None,
                client_url: None,
            },
            push: PushOptions {
                push_allowed_networks: vec![],
                push_namespaces: vec![],
                push_cluster_domain: "cluster.local".into(),
                push_loopback_only: true,
            },
            log_format: LogFormat::Text,
            farewell_ms: 0,
        }
    }

    #[test]
    fn its_command_line() {
        let Cli { command, serve: Config { .. } } =
            Cli::try_parse_from(["cmq-broker", "check", "a.yaml"]).unwrap();
        match command.unwrap() {
            Action::Check { paths, output: CheckOutput::Text | CheckOutput::Json } => {
                assert_eq!(paths, [std::path::Path::new("a.yaml")])
            }
            Action::Inspect(_)
            | Action::Repair(_)
            | Action::ForceNewCluster(_)
            | Action::Backup(_)
            | Action::Restore(_)
            | Action::Migrate(_)
            | Action::Health(_) => panic!("another command"),
        }
        flag_values!(Switch: On "on", Off "off");
        flag_values!(QueueClock: System "system", Manual "manual");
        flag_values!(ApiQueues: Allow "allow", Deny "deny");
        flag_values!(LogFormat: Text "text", Json "json");
        flag_values!(AuditLevel: None "none", Changes "changes", All "all");
    }

    #[tokio::test]
    async fn a_message_goes_through_a_node() {
        let config = config();
        let node = TestNode::start(config.shards, config.rules()).await;
        node.service.create_queue("orders", Default::default(), Default::default(), None).await.unwrap();
        node.service.send("orders", vec![Outgoing::text("hello")]).await.unwrap();
        let mut share = cmq_base::testing::share();
        let received = node.service.receive("orders", 1, None, Some(SOON), &mut share).await.unwrap();
        assert_eq!(received[0].body, "hello");
        node.end().await;
    }
}

mod operator {
    use clap::Parser;
    use cmq_operator::config::{Action, Cli, Config, Installation, LogFormat, PullPolicy, Switch};
    use cmq_operator::uninstall::Policy;

    #[test]
    fn its_command_line() {
        let installation = Installation {
            watch_namespaces: vec!["shop".into()],
            cleanup_binding: None,
            lease_name: "cmq".into(),
            namespace: None,
        };
        let run = Config {
            installation,
            broker_image: None,
            broker_image_pull_policy: Some(PullPolicy::Never),
            openshift: Switch::Off,
            addr: ([127, 0, 0, 1], 0).into(),
            leader_election: Switch::On,
            identity: None,
            log_format: LogFormat::Json,
            log: "info".into(),
        };
        let parsed = Cli::try_parse_from(["cmq-operator", "preflight", "--watch-namespaces=shop"]).unwrap();
        let cli = Cli { command: parsed.command, run };
        match cli.command.unwrap() {
            Action::Preflight(found) => {
                assert_eq!(found.watch_namespaces, cli.run.installation.watch_namespaces)
            }
            Action::Uninstall {
                installation: _,
                policy: Policy::Refuse | Policy::Orphan | Policy::Delete,
                timeout_seconds: _,
                helm_release: _,
                helm_revision: _,
            } => panic!("another command"),
        }
        flag_values!(Switch: On "on", Off "off");
        flag_values!(LogFormat: Text "text", Json "json");
        flag_values!(PullPolicy: Always "Always", IfNotPresent "IfNotPresent", Never "Never");
    }
}
