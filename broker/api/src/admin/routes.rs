//! All calls of the admin API. Routing, authorization, the checks of parameters and the OpenAPI document come from this table.

use std::sync::LazyLock;

use cmq_admin::people::Role;
use cmq_admin::trace::TraceSwitch;
use cmq_admin::trash::UndoRequest;
use cmq_admin::triage::{FilterTest, NewSubscription, NewTopic, Replacement};
use cmq_admin::{
    AcknowledgeRequest, ApplyRequest, MembersRequest, PublishRequest, ReceiveRequest, RedriveRequest,
    RewindRequest, SendRequest, VisibilityRequest,
};

use super::query::{CURSOR, LIMIT};
use super::queues::manage::Spec;
use super::route::Need::{Backup, Change, Operate, Read};
use super::route::Route;
use super::topics::manage;
use super::{
    access, apply, backup, broker, clock, copies, declare, declare_topics, handover, members, messages,
    openapi, operations, problems, queues, quotas, schedules, topics, trace, traffic, trash, triage, upgrade,
};

pub(super) static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(|| {
    vec![
        // Queues
        Route::new("GET /queues", "listQueues", Read, queues::list)
            .for_teams()
            .query(queues::LIST)
            .about("List queues. The list needs no quorum, and may be a moment behind other brokers."),
        Route::new("GET /queues/{queue}", "getQueue", Read, queues::get)
            .for_teams()
            .about("Describe a queue. The counts are those of the whole cluster, except `waitingHere`. For a rate, read the \
                `counters` twice at the same broker."),
        Route::new("PUT /queues/{queue}", "createQueue", Change, queues::manage::create)
            .optional_body::<Spec>()
            .about(
                "Create a queue, as a client would. The body has the settings, `fifo` and `deadLetter` \
                 of a Queue's spec. A name that ends in `.fifo` makes a FIFO queue.",
            ),
        Route::new("PATCH /queues/{queue}", "changeQueue", Change, queues::manage::change)
            .query(queues::manage::FORCE)
            .body::<Spec>()
            .about("Change a queue that no object declares. The body has any of `delaySeconds`, `maxMessageBytes`, `maxMessages`, \
                `pollingWaitSeconds`, `retentionSeconds`, `rewindSeconds`, `visibilityTimeoutSeconds` and `deadLetter`, as in a \
                Queue's spec. A null restores the default. A retention below the age of the oldest message needs `force`."),
        Route::new("DELETE /queues/{queue}", "deleteQueue", Change, queues::manage::delete)
            .query(queues::manage::FORCE)
            .about("Delete a queue that no object declares, and that is no other queue's dead-letter queue. It needs `force` if it \
                has messages when the call begins. Those go to the trash."),
        Route::new("GET /totals", "getTotals", Read, queues::totals)
            .for_teams()
            .about("Sum up all queues. With more than 256 queues, the sums are up to two seconds old."),
        Route::new("GET /quotas", "listQuotas", Read, quotas::list)
            .for_teams()
            .about("List the queues and bytes of each namespace, with its quota."),
        Route::new("GET /history", "getHistory", Read, queues::history)
            .for_teams()
            .query(queues::HISTORY)
            .about("Get the last hour or day of a queue, a topic, or all queues. An hour has a point a minute, and a day one every \
                ten minutes. `marks` show expired messages, dead letters, purges and new leaders. Each broker keeps its own history \
             in memory, from `sinceMs` on, so ask another one after a restart."),
        Route::new("GET /queues/{queue}/blocked-groups", "listBlockedGroups", Read, triage::blocked_groups)
            .for_teams()
            .query(&[LIMIT])
            .about("List the groups of a FIFO queue that wait for one message. A group is `stuck` if that message was received at \
                least twice, or a consumer has had it for more than a minute. `blockedMessages` counts only ready messages."),
        Route::new("POST /queues/{queue}/purge", "purgeQueue", Change, operations::purge)
            .role(Role::Operate)
            .for_teams()
            .about("Delete all messages. They go to the trash, and a rewind does not bring them back."),
        Route::new("POST /queues/{queue}/rewind", "rewindQueue", Change, operations::rewind)
            .role(Role::Operate)
            .for_teams()
            .body::<RewindRequest>()
            .about("Bring deleted messages back. The queue needs `rewindSeconds` above 0, and `start` is in Unix seconds. Lists \
                and counts may then also show older deleted messages as ready. Those are not delivered, but count towards \
             `maxMessages` until consumers reach them."),
        Route::new("GET /queues/{queue}/redrive", "getRedrive", Read, operations::redrive_progress)
            .for_teams()
            .about("Get the progress of the latest redrive."),
        Route::new("POST /queues/{queue}/redrive", "startRedrive", Change, operations::start_redrive)
            .role(Role::Operate)
            .for_teams()
            .query(&[operations::RATE])
            .optional_body::<RedriveRequest>()
            .about(
                "Send dead letters back, in the background. Their receive count and retention start \
                 again.",
            ),
        Route::new("DELETE /queues/{queue}/redrive", "stopRedrive", Change, operations::stop_redrive)
            .role(Role::Operate)
            .for_teams()
            .about("Stop a redrive."),
        Route::new("GET /queues/{queue}/dead-letters", "groupDeadLetters", Read, triage::dead_letter_groups)
            .shows_content()
            .for_teams()
            .walks()
            .about("Count dead letters by source and cause."),
        Route::new(
            "POST /queues/{queue}/dead-letters/redrive",
            "redriveSelected",
            Change,
            copies::redrive_selected,
        )
            .role(Role::Operate)
        .for_teams()
        .walks()
        .query(copies::TARGET_AND_SELECTION)
        .about("Send chosen dead letters back. Repeat the call as for `redriveParked`. It moves only ready messages. Those of a \
            FIFO group keep their order; if one is in flight, the rest of its group stays, and `kept` is above 0."),
        // The trash
        Route::new("GET /trash", "listTrash", Read, trash::list)
            .for_teams()
            .about("List the purges and deletions that can be undone."),
        Route::new("POST /trash/{entry}/undo", "undo", Change, trash::undo)
            .role(Role::Operate)
            .for_teams()
            .optional_body::<UndoRequest>()
            .about("Undo a purge or deletion. A deleted queue exists again if its name is free. Otherwise the messages return in the \
                background to the queue or subscription of that name, behind newer ones."),
        Route::new("DELETE /trash/{entry}", "eraseTrashEntry", Change, trash::erase)
            .for_teams()
            .about("Erase one entry of the trash for good."),
        Route::new("DELETE /trash", "emptyTrash", Change, trash::empty)
            .for_teams()
            .about("Erase all entries of the trash for good. A team erases only its own."),
        // Schedules
        Route::new("GET /schedules", "listSchedules", Read, schedules::list)
            .for_teams()
            .query(&[CURSOR, LIMIT])
            .about("List the schedules of all queues, without bodies. The list needs no quorum."),
        Route::new("GET /queues/{queue}/schedules", "getSchedules", Read, schedules::get)
            .shows_content()
            .role(Role::View)
            .for_teams()
            .about("Get the schedules of a queue, with their last and next ticks."),
        // Messages
        Route::new("GET /queues/{queue}/messages", "listMessages", Read, messages::list)
            .shows_content()
            .for_teams()
            .walks()
            .query(messages::LIST)
            .about("List messages without receiving them. Follow the cursors until one is null, also after an empty page. \
                `search` looks through Base64, gzip, zlib and escaped JSON. `order=newest` sorts about 32,000 messages, and sets \
             `partial` for a longer queue; only the default order reaches all."),
        Route::new("POST /queues/{queue}/messages", "sendMessages", Change, traffic::send)
            .role(Role::Operate)
            .for_teams()
            .large_body::<SendRequest>()
            .about("Send messages."),
        Route::new("POST /queues/{queue}/receive", "receiveMessages", Change, traffic::receive)
            .role(Role::Operate)
            .for_teams()
            .optional_body::<ReceiveRequest>()
            .about("Receive messages."),
        Route::new("POST /queues/{queue}/acknowledge", "acknowledgeMessages", Change, traffic::acknowledge)
            .role(Role::Operate)
            .for_teams()
            .body::<AcknowledgeRequest>()
            .about("Delete received messages."),
        Route::new("POST /queues/{queue}/visibility", "changeVisibility", Change, traffic::change_visibility)
            .role(Role::Operate)
            .for_teams()
            .body::<VisibilityRequest>()
            .about("Extend or end the visibility timeout of received messages."),
        Route::new("GET /queues/{queue}/messages/{ref}", "getMessage", Read, messages::get)
            .shows_content()
            .for_teams()
            .walks()
            .about(
                "Get a whole message without receiving it. In all paths, `ref` may also be a message \
                 id, which is searched among the first 65,536 messages and groups. A `ref` is found at once, but may change when \
                  a delay or timeout ends, and may name another message after a restore.",
            ),
        Route::new("DELETE /queues/{queue}/messages/{ref}", "deleteMessage", Change, messages::delete)
            .role(Role::Operate)
            .for_teams()
            .walks()
            .about(
                "Delete a message in any state. Its receipt handle becomes invalid. A rewind brings it \
                 back, without its delay.",
            ),
        Route::new(
            "POST /queues/{queue}/messages/{ref}/return",
            "returnMessage",
            Change,
            messages::make_ready,
        )
            .role(Role::Operate)
        .for_teams()
        .walks()
        .about(
            "Make a delayed or in-flight message ready. Its receive count stays. Only SQS clients \
                 of a standard queue can still use its receipt handle. Refused if the message was \
                 received again since it was listed.",
        ),
        Route::new(
            "POST /queues/{queue}/messages/{ref}/redrive",
            "redriveMessage",
            Change,
            messages::redrive,
        )
            .role(Role::Operate)
        .for_teams()
        .walks()
        .optional_body::<RedriveRequest>()
        .about("Send one dead letter back. It must be ready."),
        Route::new("POST /queues/{queue}/messages/{ref}/replace", "replaceMessage", Change, triage::replace)
            .role(Role::Operate)
            .for_teams()
            .walks()
            .large_body::<Replacement>()
            .about("Replace a ready message by an edited one. A failure may leave both, but never neither. The edit gets a new \
                id, and goes to the queue in `to`, to the source of a dead letter, or else to the end of its own queue. If a \
             consumer receives the original meanwhile, it keeps it, and the response has a `warning`."),
        // Traces
        Route::new("GET /trace", "getTrace", Read, trace::get)
            .shows_content()
            .for_teams()
            .walks()
            .query(trace::QUERY)
            .about("Find a message, and show what happened to it. Without `id`, show the latest events."),
        Route::new("GET /queues/{queue}/consumers", "listConsumers", Read, trace::consumers)
            .for_teams()
            .about("List who has received from a queue in the last five minutes, or holds a message."),
        Route::new("GET /queues/{queue}/trace", "getQueueTrace", Read, trace::get_switch)
            .for_teams()
            .about("Get whether a queue asks for a trace."),
        Route::new("PUT /queues/{queue}/trace", "setQueueTrace", Change, trace::set_switch)
            .body::<TraceSwitch>()
            .about("Switch the trace of a queue that no object declares."),
        Route::new("GET /topics/{topic}/trace", "getTopicTrace", Read, trace::get_switch)
            .for_teams()
            .about("Get whether a topic asks for a trace."),
        Route::new("PUT /topics/{topic}/trace", "setTopicTrace", Change, trace::set_switch)
            .body::<TraceSwitch>()
            .about("Switch the trace of a topic that no object declares."),
        // Topics
        Route::new("GET /topics", "listTopics", Read, topics::list)
            .for_teams()
            .query(topics::LIST)
            .about("List topics."),
        Route::new("GET /topics/{topic}", "getTopic", Read, topics::get)
            .for_teams()
            .about("Describe a topic."),
        Route::new("PUT /topics/{topic}", "createTopic", Change, manage::create)
            .optional_body::<NewTopic>()
            .about("Create a topic, as a client would."),
        Route::new("DELETE /topics/{topic}", "deleteTopic", Change, manage::delete)
            .query(manage::FORCE)
            .about("Delete a topic that no object declares."),
        Route::new("POST /topics/{topic}/test", "testFilters", Read, topics::test_filters)
            .for_teams()
            .large_body::<FilterTest>()
            .about("Explain which subscriptions would get a message. It is not published."),
        Route::new("GET /topics/{topic}/sample", "getSample", Read, topics::sample::get)
            .shows_content()
            .for_teams()
            .walks()
            .about("Find a real message to test filters with. A topic keeps none, so this reads the backlogs and target queues of its \
                subscriptions. A raw copy cannot be told from a message that was sent to the queue. Copies have no routing key, so a \
                topic that filters by it has no sample."),
        Route::new("POST /topics/{topic}/messages", "publishMessage", Change, traffic::publish)
            .role(Role::Operate)
            .for_teams()
            .large_body::<PublishRequest>()
            .about("Publish a message."),
        Route::new("GET /subscriptions", "listAllSubscriptions", Read, topics::all_subscriptions)
            .for_teams()
            .query(topics::SUBSCRIPTIONS)
            .about("List the subscriptions of all topics."),
        Route::new("GET /topics/{topic}/subscriptions", "listSubscriptions", Read, topics::subscriptions)
            .for_teams()
            .query(topics::SUBSCRIPTIONS)
            .about("List the subscriptions of a topic."),
        Route::new("GET /topics/{topic}/subscriptions/{name}", "getSubscription", Read, topics::subscription)
            .for_teams()
            .about(
                "Describe a subscription. Its status is replicated about a second late, so a broker \
                 that is killed loses its last second of counts. Each broker counts `matched` and `filtered` in memory, since the \
                  filter was set. Secrets and the query of a URL are never shown.",
            ),
        Route::new("PUT /topics/{topic}/subscriptions/{name}", "subscribe", Change, manage::subscribe)
            .large_body::<NewSubscription>()
            .about("Subscribe to a topic that no object declares. With `--admin-bodies off`, the target must be a queue, and the \
                subscription can have no filter."),
        Route::new("DELETE /topics/{topic}/subscriptions/{name}", "unsubscribe", Change, manage::unsubscribe)
            .query(manage::FORCE)
            .about("Delete a subscription that no object declares."),
        Route::new(
            "POST /topics/{topic}/subscriptions/{name}/pause",
            "pauseSubscription",
            Change,
            manage::set_paused::<true>,
        )
            .role(Role::Operate)
        .about("Pause a subscription that no object declares. Its copies wait in its backlog."),
        Route::new(
            "POST /topics/{topic}/subscriptions/{name}/resume",
            "resumeSubscription",
            Change,
            manage::set_paused::<false>,
        )
            .role(Role::Operate)
        .about("End the pause of a subscription that no object declares."),
        Route::new("GET /topics/{topic}/subscriptions/{name}/messages", "listOutbox", Read, topics::outbox)
            .shows_content()
            .for_teams()
            .walks()
            .query(messages::LIST)
            .about("List the messages that wait for delivery."),
        // Copies that subscriptions gave up
        Route::new(
            "GET /topics/{topic}/subscriptions/{name}/parked",
            "listParked",
            Read,
            copies::list_parked,
        )
            .shows_content()
        .for_teams()
        .walks()
        .query(messages::LIST)
        .about("List the parked copies."),
        Route::new(
            "POST /topics/{topic}/subscriptions/{name}/parked/redrive",
            "redriveParked",
            Change,
            copies::redrive_parked,
        )
            .role(Role::Operate)
        .for_teams()
        .walks()
        .query(copies::SELECTION)
        .about(
            "Send parked copies again, to this subscriber alone. Each call does one step: repeat it \
                 with the response's `cursor`, and its `sentBeforeMs` as `sent_before`, until the cursor is null.",
        ),
        Route::new(
            "POST /topics/{topic}/subscriptions/{name}/parked/purge",
            "purgeParked",
            Change,
            copies::purge_parked,
        )
            .role(Role::Operate)
        .for_teams()
        .walks()
        .query(copies::SELECTION)
        .about("Delete parked copies. Repeat the call as for `redriveParked`."),
        Route::new(
            "POST /topics/{topic}/subscriptions/{name}/dead-letters/redrive",
            "redriveDeadLetters",
            Change,
            copies::redrive_dead_letters,
        )
            .role(Role::Operate)
        .for_teams()
        .walks()
        .query(copies::SELECTION)
        .about("Send a subscription's dead letters again. Repeat the call as for `redriveParked`."),
        Route::new("POST /queues/{queue}/copies/redrive", "redriveCopies", Change, copies::redrive_queue)
            .role(Role::Operate)
            .for_teams()
            .walks()
            .query(copies::SELECTION)
            .about("Send dead letters back to their subscriptions. Repeat the call as for `redriveParked`."),
        // Access
        Route::new("GET /access", "getAccess", Read, access::info)
            .for_teams()
            .about("Get the issuer and the deny list that this broker has loaded."),
        Route::new("GET /can-i", "canI", Read, access::can_i)
            .for_teams()
            .query(access::CAN_I)
            .about("Explain whether a ServiceAccount has a right on a queue or topic."),
        // Declarations
        Route::new("POST /apply", "applyManifests", Change, apply::apply).large_body::<ApplyRequest>().about(
            "Apply manifests to the whole cluster. It never changes what the operator declares. A \
                 broker with `--manifests` takes only dry runs. It adopts what clients created. Nothing changes if the plan has a \
                  problem, or drops messages without `acceptLoss`. Pass the `losses` of a dry run as `acceptOnly` to refuse a \
                  plan that has grown since. A dry run does not check limits and quotas.",
        ),
        Route::new("POST /declare", "declareQueues", Operate, declare::declare)
            .large_body::<cmq_admin::DeclareRequest<Spec>>()
            .about(
                "Declare and withdraw Queue objects. Each list may have 10,000, and an invalid one stops no other. Objects that \
                 the call does not name stay as they are. A call without a response, or with the problem `busy`, may still run \
                 and undo a newer call: repeat the newer call then. Give each withdrawal the `revision` that a call with the body \
                 `{}` returns, or a late withdrawal can delete a new queue. Repeat a withdrawal whose state is `waiting`.",
            ),
        Route::new("POST /declare/topics", "declareTopics", Operate, declare_topics::declare)
            .large_body::<cmq_admin::topics::DeclareTopicsRequest>()
            .about(
                "Declare and withdraw Topic and Subscription objects. Each list may have 10,000. \
                 Withdrawals come first.",
            ),
        Route::new("POST /declare/grants", "declareGrants", Operate, declare::replace_grants)
            .large_body::<cmq_admin::GrantsRequest>()
            .about("Replace only the grants of a Queue or Topic. The queue or topic may be draining. Without room, the call still \
                revokes, and then fails."),
        Route::new("POST /handover", "handOver", Operate, handover::hand_over)
            .body::<cmq_admin::HandoverRequest>()
            .about("Make a renamed object the owner of what its predecessor declared. Call this in place of the withdrawal, and \
                then declare the successor."),
        // The broker and its cluster
        Route::new("GET /broker", "getBroker", Read, broker::status)
            .for_teams()
            .about("Describe this broker."),
        Route::new("GET /problems", "listProblems", Read, problems::list)
            .for_teams()
            .query(problems::LIST)
            .about(
                "List what needs attention, with remedies. The list needs no quorum. With more than 256 \
                 queues and subscriptions, it is up to five seconds old.",
            ),
        Route::new("GET /cluster", "getCluster", Read, broker::cluster)
            .for_teams()
            .about("Get the reachability, leadership and disk space of all members. This needs no quorum. Counts may be stale \
                while `leaderlessShards` is not empty."),
        Route::new("GET /members", "getMembers", Read, members::get).about(
            "Get the membership. A broker with `--join` responds before it belongs to a cluster. \
                 Without a quorum the call takes three seconds, and lists no members.",
        ),
        Route::new("PUT /members", "setMembers", Operate, members::set).body::<MembersRequest>().about(
            "Change the membership, in the background. A member that is left out leaves the cluster. The change is complete when \
             `settled` is true. While `degraded` is true, stop no other member. The call that creates a cluster ignores `shards` \
             and `replicationFactor`, and uses `--shards` and a factor of 3.",
        ),
        Route::new("POST /upgrade/finish", "finishUpgrade", Change, upgrade::serve)
            .about("Begin the next engine version now. After that, no rollback is possible. `engine.waitsFor` in `GET /broker` \
                names the brokers that hold it up."),
        Route::new("POST /backup", "backUp", Backup, backup::stream)
            .query(&[backup::COMPLETE])
            .about("Stream a backup of everything. If it fails, the response is cut off, and a restore refuses the file. A broker \
                works on one backup at a time. With the console key, the backup omits the credentials of webhooks, except on an admin \
                port without TLS. With \
             `--admin-tls`, this call alone also accepts a client certificate for `backup.cmq.dev`, or for all DNS names of the broker."),
        Route::new("GET /clock", "getClock", Read, clock::get).about("Read the clock that queues use."),
        Route::new("POST /clock", "advanceClock", Change, clock::advance)
            .query(clock::ADVANCE)
            .about("Advance the clock of `--clock manual`."),
        Route::new("GET /openapi.json", "getOpenApi", Read, openapi::serve)
            .for_teams()
            .about("Get this document."),
    ]
});
