//! The tables of `docs/limits.md` say what the constants say.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use cmq_broker::api::{admin, http::limits as http};
use cmq_broker::replication::{
    answers, browse, calls, copy, driver, fitness, pending, pulse, runtime, snapshot, tails, waiters,
};
use cmq_broker::service::{operator, topics, types};
use cmq_broker::storage::options;
use cmq_broker::{access, backup, manifests, peers, server, tls};
use cmq_engine::attributes::DEAD_LETTER_SOURCES_MAX;
use cmq_engine::catalogue::{MEMBERS_MAX, ZONE_BYTES_MAX};
use cmq_engine::limits as engine;

fn number(number: impl TryInto<u64>) -> String {
    let digits = number.try_into().ok().expect("a limit is not negative").to_string();
    let groups = digits.as_bytes().rchunks(3).rev().map(|group| String::from_utf8_lossy(group).into_owned());
    groups.collect::<Vec<_>>().join(",")
}

fn bytes(bytes: impl TryInto<u64>) -> String {
    let bytes = bytes.try_into().ok().expect("a limit is not negative");
    match bytes {
        mib if mib % (1 << 20) == 0 => format!("{} MiB", number(mib >> 20)),
        kib if kib % (1 << 10) == 0 => format!("{} KiB", number(kib >> 10)),
        odd => number(odd),
    }
}

fn time(time: Duration) -> String {
    if time.as_secs() == 0 { format!("{} ms", time.as_millis()) } else { format!("{} s", time.as_secs()) }
}

/// Every constant of the page, with its value as the page writes it.
fn constants() -> BTreeMap<&'static str, String> {
    BTreeMap::from([
        ("api::http::limits::CONNECTIONS_MAX", number(http::CONNECTIONS_MAX)),
        ("server::EXIT_WITHIN", time(server::EXIT_WITHIN)),
        ("server::DESCRIPTORS_KEPT", number(server::DESCRIPTORS_KEPT)),
        ("api::http::limits::CALLS_MAX", number(http::CALLS_MAX)),
        ("api::admin::CONNECTIONS_MAX", number(admin::CONNECTIONS_MAX)),
        ("api::admin::CALLS_MAX", number(admin::CALLS_MAX)),
        ("api::admin::ANSWERS_BYTES_MAX", bytes(admin::ANSWERS_BYTES_MAX)),
        ("api::admin::BODY_BYTES_MAX", bytes(admin::BODY_BYTES_MAX)),
        ("api::admin::declare::BODY_BYTES_MAX", bytes(admin::declare::BODY_BYTES_MAX)),
        ("api::admin::declare::OBJECTS_MAX", number(admin::declare::OBJECTS_MAX)),
        ("api::admin::declare::SPEC_BYTES_MAX", bytes(admin::declare::SPEC_BYTES_MAX)),
        ("api::http::limits::HANDSHAKE_WITHIN", time(http::HANDSHAKE_WITHIN)),
        ("tls::FILE_BYTES_MAX", bytes(tls::FILE_BYTES_MAX)),
        ("api::http::limits::STREAMS_MAX", number(http::STREAMS_MAX)),
        ("api::http::limits::RESETS_MAX", number(http::RESETS_MAX)),
        ("api::http::limits::BUFFER_BYTES_MAX", bytes(http::BUFFER_BYTES_MAX)),
        ("api::http::limits::HEADERS_MAX", number(http::HEADERS_MAX)),
        ("api::http::limits::HEADER_LIST_BYTES_MAX", bytes(http::HEADER_LIST_BYTES_MAX)),
        ("api::http::limits::MOVES_WITHIN", time(http::MOVES_WITHIN)),
        ("api::http::limits::ANSWERS_MOVE_WITHIN", time(http::ANSWERS_MOVE_WITHIN)),
        ("api::http::limits::BODY_BYTES_MAX", bytes(http::BODY_BYTES_MAX)),
        ("api::http::limits::DRAINED_BYTES_MAX", bytes(http::DRAINED_BYTES_MAX)),
        ("api::http::limits::STREAM_WINDOW_BYTES", bytes(http::STREAM_WINDOW_BYTES)),
        ("api::http::limits::CONNECTION_WINDOW_BYTES", bytes(http::CONNECTION_WINDOW_BYTES)),
        ("api::http::limits::STREAM_SEND_BYTES_MAX", bytes(http::STREAM_SEND_BYTES_MAX)),
        ("api::http::limits::FIRST_BYTES_WITHIN", time(http::FIRST_BYTES_WITHIN)),
        ("api::http::limits::NEXT_REQUEST_WITHIN", time(http::NEXT_REQUEST_WITHIN)),
        ("api::http::limits::BODY_WITHIN", time(http::BODY_WITHIN)),
        ("api::http::limits::READS_ANSWER_WITHIN", time(http::READS_ANSWER_WITHIN)),
        ("api::http::limits::READS_ADMIN_ANSWER_WITHIN", time(http::READS_ADMIN_ANSWER_WITHIN)),
        ("service::types::BATCH_MESSAGES_MAX", number(types::BATCH_MESSAGES_MAX)),
        ("service::types::NAME_BYTES_MAX", bytes(types::NAME_BYTES_MAX)),
        ("service::types::LIST_PAGE_MAX", number(types::LIST_PAGE_MAX)),
        ("access::KEY_NAMESPACES_MAX", number(access::KEY_NAMESPACES_MAX)),
        ("access::KEYS_MAX", number(access::KEYS_MAX)),
        ("replication::runtime::REQUESTS_MAX", number(runtime::REQUESTS_MAX)),
        ("replication::runtime::STOP_WITHIN", time(runtime::STOP_WITHIN)),
        ("replication::runtime::QUERIES_MAX", number(runtime::QUERIES_MAX)),
        ("replication::pending::WAITING_OPERATIONS_MAX", number(pending::WAITING_OPERATIONS_MAX)),
        ("replication::pending::WAITING_BYTES_MAX", bytes(pending::WAITING_BYTES_MAX)),
        ("replication::pending::WAITING_CHANGES_MAX", number(pending::WAITING_CHANGES_MAX)),
        ("replication::pending::ENTRY_BYTES_MAX", bytes(pending::ENTRY_BYTES_MAX)),
        ("engine::limits::ENTRY_BODIES_MAX", number(engine::ENTRY_BODIES_MAX)),
        ("replication::pending::TURN_BYTES_MAX", bytes(pending::TURN_BYTES_MAX)),
        ("replication::runtime::HANGS_AFTER", time(runtime::HANGS_AFTER)),
        ("replication::runtime::ANSWER_MEMORY_WITHIN", time(runtime::ANSWER_MEMORY_WITHIN)),
        ("replication::answers::PRECEDENCE_MAX", time(answers::PRECEDENCE_MAX)),
        ("engine::limits::PRIORITY_MAX", number(engine::PRIORITY_MAX)),
        ("engine::limits::RECEIVE_BYTES_MAX", bytes(engine::RECEIVE_BYTES_MAX as usize)),
        ("engine::catalogue::MEMBERS_MAX", number(MEMBERS_MAX)),
        ("engine::catalogue::ZONE_BYTES_MAX", number(ZONE_BYTES_MAX)),
        ("replication::calls::CALLS_MAX", number(calls::CALLS_MAX)),
        ("replication::calls::CALL_BYTES_MAX", bytes(calls::CALL_BYTES_MAX)),
        ("replication::calls::CALL_WITHIN_MS", time(Duration::from_millis(calls::CALL_WITHIN_MS))),
        ("replication::driver::KEPT_LOG_BYTES_MAX", bytes(driver::KEPT_LOG_BYTES_MAX)),
        ("replication::driver::CATCH_UP_BYTES_MAX", bytes(driver::CATCH_UP_BYTES_MAX)),
        ("replication::driver::OVERLAPS_PER_SECOND", number(driver::OVERLAPS_PER_SECOND)),
        ("replication::driver::OVERLAP_BYTES_MAX", bytes(driver::OVERLAP_BYTES_MAX)),
        ("replication::driver::OVERLAP_WITHIN_MS", time(Duration::from_millis(driver::OVERLAP_WITHIN_MS))),
        ("replication::driver::UNSENT_MAX", number(driver::UNSENT_MAX)),
        ("replication::tails::HEARD_MAX", number(tails::HEARD_MAX)),
        ("replication::snapshot::PAGES_AHEAD", number(snapshot::PAGES_AHEAD)),
        ("replication::snapshot::SILENCE_MS", time(Duration::from_millis(snapshot::SILENCE_MS))),
        ("replication::snapshot::PAUSE_MS_MIN", time(Duration::from_millis(snapshot::PAUSE_MS_MIN))),
        ("replication::snapshot::PAUSE_MS_MAX", time(Duration::from_millis(snapshot::PAUSE_MS_MAX))),
        ("replication::runtime::PEER_BYTES_MAX", bytes(runtime::PEER_BYTES_MAX)),
        ("replication::fitness::DISK_HANGS_MS", time(Duration::from_millis(fitness::DISK_HANGS_MS))),
        ("replication::fitness::SLOW_SYNC_MS", format!("{} ms", fitness::SLOW_SYNC_MS)),
        ("replication::fitness::DAMAGE_PAUSE_MS", format!("{} s", fitness::DAMAGE_PAUSE_MS / 1_000)),
        ("replication::fitness::HEIR_WITHIN_MS", format!("{} ms", fitness::HEIR_WITHIN_MS)),
        ("replication::pulse::CLOCK_OFF_MS", format!("{} ms", pulse::CLOCK_OFF_MS)),
        ("peers::OUTBOX_BYTES_MAX", bytes(peers::OUTBOX_BYTES_MAX)),
        ("peers::OUTBOX_RESERVE_BYTES", bytes(peers::OUTBOX_RESERVE_BYTES)),
        ("peers::GREETINGS_MAX", number(peers::GREETINGS_MAX)),
        ("peers::GREETING_WITHIN", time(peers::GREETING_WITHIN)),
        ("peers::PIECE_BYTES", bytes(peers::PIECE_BYTES)),
        ("peers::CONFIRMED_WITHIN", time(peers::CONFIRMED_WITHIN)),
        ("peers::WRITTEN_WITHIN", time(peers::WRITTEN_WITHIN)),
        ("peers::PIECE_WITHIN", time(peers::PIECE_WITHIN)),
        ("peers::FRAME_BYTES_MAX", bytes(peers::FRAME_BYTES_MAX)),
        ("replication::waiters::WAITERS_PER_QUEUE_MAX", number(waiters::WAITERS_PER_QUEUE_MAX)),
        ("replication::waiters::WAITERS_MAX", number(waiters::WAITERS_MAX)),
        ("storage::options::COMMIT_BYTES_MAX", bytes(options::COMMIT_BYTES_MAX)),
        ("storage::options::SYNCS_MAX", number(options::SYNCS_MAX)),
        ("storage::options::COMMIT_QUEUE_BYTES_MAX", bytes(options::COMMIT_QUEUE_BYTES_MAX)),
        ("engine::limits::QUEUES_MAX", number(engine::QUEUES_MAX)),
        ("engine::limits::LABELS_BYTES_MAX", bytes(engine::LABELS_BYTES_MAX)),
        ("engine::limits::LABELS_ALL_BYTES_MAX", bytes(engine::LABELS_ALL_BYTES_MAX)),
        ("engine::attributes::DEAD_LETTER_SOURCES_MAX", number(DEAD_LETTER_SOURCES_MAX)),
        ("engine::limits::HIDDEN_MAX", number(engine::HIDDEN_MAX)),
        ("engine::limits::IN_FLIGHT_RESERVE", number(engine::IN_FLIGHT_RESERVE)),
        ("engine::limits::OUT_MAX", number(engine::OUT_MAX)),
        ("engine::limits::HOLES_MAX", number(engine::HOLES_MAX)),
        ("engine::limits::PARKED_RECORDS_MAX", number(engine::PARKED_RECORDS_MAX)),
        ("engine::limits::RECEIVES_IN_FRONT", number(engine::RECEIVES_IN_FRONT)),
        ("engine::limits::RETURNED_MAX", number(engine::RETURNED_MAX)),
        ("engine::limits::RECORDS_CROWDED", number(engine::RECORDS_CROWDED)),
        ("engine::limits::OWN_LANES_MAX", number(engine::OWN_LANES_MAX)),
        ("engine::limits::SHARED_LANES", number(engine::SHARED_LANES)),
        ("engine::limits::REDRIVE_LANES_MAX", number(engine::REDRIVE_LANES_MAX)),
        ("api::http::limits::LARGE_BODY_WAIT", time(http::LARGE_BODY_WAIT)),
        ("replication::runtime::LARGE_SEND_WAIT", time(runtime::LARGE_SEND_WAIT)),
        ("engine::limits::LANES_MAX", number(engine::LANES_MAX)),
        ("engine::limits::DEDUPLICATION_IDS_MAX", number(engine::DEDUPLICATION_IDS_MAX)),
        ("engine::limits::MEMBER_CHANGES_MAX", number(engine::MEMBER_CHANGES_MAX)),
        ("engine::limits::REDRIVES_MAX", number(engine::REDRIVES_MAX)),
        ("engine::limits::ATTEMPTS_MAX", number(engine::ATTEMPTS_MAX)),
        ("engine::limits::FOLLOWER_IDS_MAX", number(engine::FOLLOWER_IDS_MAX)),
        ("engine::limits::STEPS_MAX", number(engine::STEPS_MAX)),
        ("engine::limits::REMOVALS_MAX", number(engine::REMOVALS_MAX)),
        ("engine::limits::SHARDS_MAX", number(engine::SHARDS_MAX)),
        ("backup::CONNECT_WITHIN", time(backup::CONNECT_WITHIN)),
        ("backup::ANSWER_WITHIN", time(backup::ANSWER_WITHIN)),
        ("backup::s3::ATTEMPTS_MAX", number(backup::s3::ATTEMPTS_MAX)),
        ("backup::s3::PART_BYTES", bytes(backup::s3::PART_BYTES)),
        ("backup::s3::PARTS_MAX", number(backup::s3::PARTS_MAX)),
        ("backup::s3::PAGES_MAX", number(backup::s3::PAGES_MAX)),
        ("backup::s3::DOCUMENT_BYTES_MAX", bytes(backup::s3::DOCUMENT_BYTES_MAX)),
        ("manifests::DEPTH_MAX", number(manifests::DEPTH_MAX)),
        ("manifests::FILE_BYTES_MAX", bytes(manifests::FILE_BYTES_MAX)),
        ("manifests::OBJECT_VALUES_MAX", number(manifests::OBJECT_VALUES_MAX)),
        ("manifests::FILES_MAX", number(manifests::FILES_MAX)),
        ("engine::limits::TOPICS_MAX", number(engine::TOPICS_MAX)),
        ("engine::limits::SUBSCRIPTIONS_MAX", number(engine::SUBSCRIPTIONS_MAX)),
        ("engine::limits::TOPIC_SUBSCRIPTIONS_MAX", number(engine::TOPIC_SUBSCRIPTIONS_MAX)),
        ("engine::limits::FAN_OUT_BYTES_MAX", bytes(engine::FAN_OUT_BYTES_MAX)),
        ("service::topics::BACKLOG_MESSAGES_MAX", number(topics::BACKLOG_MESSAGES_MAX)),
        ("service::topics::OUTBOX_IN_FLIGHT_MAX", number(topics::OUTBOX_IN_FLIGHT_MAX)),
        ("service::topics::RETRYING_MAX", number(topics::RETRYING_MAX)),
        ("service::topics::DELIVER_WITHIN", time(topics::DELIVER_WITHIN)),
        ("service::topics::BACKLOG_RETENTION", time(topics::BACKLOG_RETENTION)),
        ("service::topics::CONFIRM_WITHIN", time(topics::CONFIRM_WITHIN)),
        ("service::topics::LEASE", time(topics::LEASE)),
        ("service::topics::DISPATCH_BYTES_MAX", bytes(topics::DISPATCH_BYTES_MAX)),
        ("service::operator::DECODED_BYTES_MAX", bytes(operator::DECODED_BYTES_MAX)),
        ("service::operator::DECODED_DEPTH_MAX", number(operator::DECODED_DEPTH_MAX)),
        ("service::operator::GROUPED_LOOKS_MAX", number(operator::GROUPED_LOOKS_MAX)),
        ("service::operator::WALKS_MAX", number(operator::WALKS_MAX)),
        ("service::operator::PAGE_MESSAGES_MAX", number(operator::PAGE_MESSAGES_MAX)),
        ("service::operator::PAGE_QUEUES_MAX", number(operator::PAGE_QUEUES_MAX)),
        ("service::operator::PAGE_BODY_BYTES_MAX", bytes(operator::PAGE_BODY_BYTES_MAX)),
        ("service::operator::CALL_LOOKS_MAX", number(operator::CALL_LOOKS_MAX)),
        ("service::operator::SEARCHED_MESSAGES_MAX", number(operator::SEARCHED_MESSAGES_MAX)),
        ("service::operator::SEARCHED_BYTES_MAX", bytes(operator::SEARCHED_BYTES_MAX)),
        ("replication::browse::STEP_LOOKS_MAX", number(browse::STEP_LOOKS_MAX)),
        ("replication::browse::STEP_PAGES_MAX", number(browse::STEP_PAGES_MAX)),
        ("replication::copy::COPY_MS_MAX", time(Duration::from_millis(copy::COPY_MS_MAX))),
        ("replication::copy::COPY_MS_MAX_SHORT", time(Duration::from_millis(copy::COPY_MS_MAX_SHORT))),
        ("replication::copy::KEPT_MAX", number(copy::KEPT_MAX)),
        ("replication::copy::WHOLE_WITHIN", time(copy::WHOLE_WITHIN)),
        ("storage::options::LOG_BYTES_MAX", bytes(options::LOG_BYTES_MAX)),
        ("storage::options::LOG_BYTES_SMALL", bytes(options::LOG_BYTES_SMALL)),
        ("storage::options::RESERVE_BYTES", bytes(options::RESERVE_BYTES)),
        ("storage::options::LAST_RESERVE_BYTES", bytes(options::LAST_RESERVE_BYTES)),
        ("storage::options::NEARLY_FULL_BYTES", bytes(options::NEARLY_FULL_BYTES)),
        ("storage::options::MOVE_ROOM_BYTES", bytes(options::MOVE_ROOM_BYTES)),
        ("storage::options::SCRUB_BYTES_PER_SECOND", bytes(options::SCRUB_BYTES_PER_SECOND)),
        ("storage::options::SCRUB_TIME_PART", format!("1/{}", options::SCRUB_TIME_PART)),
        ("storage::options::VOLUME_BYTES_MIN", bytes(options::VOLUME_BYTES_MIN)),
    ])
}

#[test]
fn the_page_says_what_the_constants_say() {
    let page =
        std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/limits.md")).unwrap();
    let mut wanted = constants();
    for row in page.lines().filter(|line| line.starts_with("| ")) {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let Some(constant) = cells.get(3).and_then(|cell| cell.strip_prefix('`')?.strip_suffix('`')) else {
            continue;
        };
        let value = wanted.remove(constant);
        assert_eq!(value.as_deref(), Some(cells[2]), "the limit of {constant} in docs/limits.md");
    }
    assert!(wanted.is_empty(), "docs/limits.md lacks {wanted:?}");
}
