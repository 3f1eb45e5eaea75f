//! Every public item of the broker's libraries in 0.1.0. If this file compiles, each still has its path.

#![expect(unused_imports, reason = "the compiler is the test")]

use cmq_admin::{
    ACCESS_KEYS_MAX as _, AccessKey as _, BACKUP_NOT_PRUNED as _, BrokerInfo as _, BrokerTls as _,
    Change as _, ChangedQueue as _, DeclareAnswer as _, DeclareRequest as _, DeclaredBy as _,
    DeclaredQueue as _, DeduplicationScope as _, DeletionPolicy as _, EngineInfo as _, EngineWait as _,
    ErrorAnswer as _, ErrorDetail as _, KEY_NAMESPACES_MAX as _, LastBackup as _, LoadedCertificate as _,
    Member as _, MemberStatus as _, MembersAnswer as _, MembersRequest as _, MessageCounts as _,
    Problem as _, ProblemCode as _, QUEUES_PAGE_MAX as _, QueueKind as _, QueuePage as _, QueueRow as _,
    Realm as _, WaitReason as _, Withdrawal as _, Withdrawn as _, WithdrawnState as _, byte_size as _,
    check_access_keys as _, long_id as _,
};
use cmq_broker::access::{
    Access as _, AtValues as _, CLOCK_SKEW_SECONDS_MAX as _, Error as _, FORMS_MAX as _, GuardFigures as _,
    KEY_NAMESPACES_MAX as _, KEYS_MAX as _, Key as _, Keys as _, KnownForms as _, Policy as _, Repeated as _,
    SIGNATURES_MAX as _, Secret as _, Signed as _, TRIAL_BYTES_MAX as _, follow as _, read as _,
};
use cmq_broker::api::admin::declare::{BODY_BYTES_MAX as _, OBJECTS_MAX as _, SPEC_BYTES_MAX as _};
use cmq_broker::api::admin::{
    ANSWERS_BYTES_MAX as _, BODY_BYTES_MAX as _, CALLS_MAX as _, CONNECTIONS_MAX as _, Console as _,
    NotReady as _, Readiness as _, Settings as _, VolumeState as _, serve as _,
};
use cmq_broker::api::client::{ANSWER_COUNTED_BYTES_MIN as _, put_off as _, serve as _};
use cmq_broker::api::cmq::{Action as _, Error as _};
use cmq_broker::api::http::limits::{
    ACCEPT_PAUSE as _, ANSWER_ALWAYS_BYTES_MAX as _, ANSWERS_MOVE_WITHIN as _, BODY_BYTES_MAX as _,
    BODY_WITHIN as _, BUFFER_BYTES_MAX as _, CALLS_MAX as _, CONNECTION_WINDOW_BYTES as _,
    CONNECTIONS_MAX as _, DRAINED_BYTES_MAX as _, FIRST_BYTES_WITHIN as _, HANDSHAKE_WITHIN as _,
    HEADER_LIST_BYTES_MAX as _, HEADERS_MAX as _, Limits as _, MOVES_WITHIN as _, NEXT_REQUEST_WITHIN as _,
    PING_EVERY as _, READ_BUFFER_BYTES as _, READS_ANSWER_WITHIN as _, RESETS_MAX as _,
    STREAM_SEND_BYTES_MAX as _, STREAM_WINDOW_BYTES as _, STREAMS_MAX as _,
};
use cmq_broker::backup::s3::{
    ATTEMPTS_MAX as _, DOCUMENT_BYTES_MAX as _, PAGES_MAX as _, PART_BYTES as _, PARTS_MAX as _,
};
use cmq_broker::backup::{ANSWER_WITHIN as _, BackupArgs as _, CONNECT_WITHIN as _, run as _};
use cmq_broker::check::run as _;
use cmq_broker::config::{
    Action as _, ApiQueues as _, CheckOutput as _, Cli as _, Config as _, LogFormat as _, QueueClock as _,
    Switch as _,
};
use cmq_broker::declare::{Declarer as _, Loaded as _};
use cmq_broker::follow::{Follower as _, PERIOD as _, look as _, pause as _};
use cmq_broker::inspect::findings::{Finding as _, of as _};
use cmq_broker::inspect::volume::Volume as _;
use cmq_broker::inspect::{InspectArgs as _, Output as _, run as _};
use cmq_broker::manifests::definition::{API_VERSION as _, Kind as _};
use cmq_broker::manifests::field::{FieldError as _, FieldPath as _, Step as _};
use cmq_broker::manifests::{
    DEPTH_MAX as _, DeclaredQueue as _, Existing as _, FILE_BYTES_MAX as _, FILES_MAX as _,
    ManifestError as _, Manifests as _, Problem as _, Texts as _, files as _, load as _, parse as _,
    read as _,
};
use cmq_broker::metrics::node::{NodeFigures as _, NodeMetrics as _, Source as _};
use cmq_broker::metrics::queues::{QueueFigures as _, QueuesFigures as _, deepest as _};
use cmq_broker::metrics::{
    AccessMetrics as _, CallMetrics as _, FileMetrics as _, ManifestMetrics as _, Metrics as _, Open as _,
    PortMetrics as _, Reloads as _, TlsMetrics as _,
};
use cmq_broker::peers::{
    Cluster as _, Contacts as _, FRAME_BYTES_MAX as _, GREETING_WITHIN as _, GREETINGS_MAX as _,
    Identity as _, Members as _, MembersError as _, OUTBOX_BYTES_MAX as _, OUTBOX_RESERVE_BYTES as _,
    Others as _, Outbox as _, PIECE_BYTES as _, PIECE_WITHIN as _, PeerAddress as _, WRITTEN_WITHIN as _,
    begin_anew as _, begins_anew as _, is_of_cluster as _, node_of as _, others as _, run as _,
    stay_alone as _, trust_again as _,
};
use cmq_broker::repair::{RepairArgs as _, old_databases as _, run as _};
use cmq_broker::replication::answers::{
    ANSWERS_BYTES_MIN as _, AnswerMemory as _, AnswerShare as _, PRECEDENCE_MAX as _, WaitList as _,
};
use cmq_broker::replication::bodies::BodyCache as _;
use cmq_broker::replication::body::{Message as _, PREFIX as _, read as _};
use cmq_broker::replication::browse::{
    BrowseError as _, Filter as _, LookedUp as _, STEP_LOOKS_MAX as _, STEP_PAGES_MAX as _, Stretch as _,
    Walk as _,
};
use cmq_broker::replication::calls::{
    CALL_BYTES_MAX as _, CALL_WITHIN_MS as _, CALLS_MAX as _, CallId as _, PeerCall as _, Rejection as _,
    Work as _,
};
use cmq_broker::replication::copy::format::{Beginning as _, Block as _, BlockReader as _, BlockWriter as _};
use cmq_broker::replication::copy::relay::{Relay as _, Word as _};
use cmq_broker::replication::copy::restore::{Successor as _, restore as _};
use cmq_broker::replication::copy::{
    COPY_MS_MAX as _, COPY_MS_MAX_SHORT as _, CopyError as _, GroupCopy as _, KEPT_MAX as _, NotNow as _,
    Row as _, WHOLE_WITHIN as _,
};
use cmq_broker::replication::driver::browse::Step as _;
use cmq_broker::replication::driver::{
    CATCH_UP_BYTES_MAX as _, Config as _, Driver as _, FETCHING_MAX as _, GroupState as _,
    KEPT_LOG_BYTES_MAX as _, TICK_MS as _, UNSENT_MAX as _,
};
use cmq_broker::replication::entry::{
    Commands as _, Entry as _, bodies as _, change_of_members as _, decode as _, encode as _, from_rows as _,
    has_commands as _, rows as _, term_of as _,
};
use cmq_broker::replication::figures::{
    DriverFigures as _, GroupFigures as _, Replica as _, SURVEY_QUEUES as _, Standing as _,
    SurveyCursor as _, SurveyPage as _,
};
use cmq_broker::replication::fitness::{
    DAMAGE_PAUSE_MS as _, DISK_HANGS_MS as _, HEIR_WITHIN_MS as _, SLOW_SYNC_MS as _, STALL_MS_MAX as _,
    STALLS_KEPT_MS as _,
};
use cmq_broker::replication::keys::{
    CLOCK as _, KeyPrefix as _, SHARDS as _, TAILS as _, UPGRADE as _, after as _, hard_state as _,
    message_number as _, message_place as _, progress as _,
};
use cmq_broker::replication::offline::{
    Damage as _, EPOCHS_SKIPPED as _, EntryRead as _, GroupImage as _, QUEUE_IDS_SKIPPED as _,
    clock_row_at as _, manual_clock_ms as _, row_name as _, shards as _, shards_row as _,
};
use cmq_broker::replication::pending::{
    ENTRY_BYTES_MAX as _, TURN_BYTES_MAX as _, WAITING_BYTES_MAX as _, WAITING_CHANGES_MAX as _,
    WAITING_OPERATIONS_MAX as _,
};
use cmq_broker::replication::pulse::{
    CLOCK_ERROR_MS_MAX as _, CLOCK_OFF_MS as _, DiskState as _, PRESENT_MS as _, Pulse as _, Slots as _,
};
use cmq_broker::replication::roles::{Role as _, Roles as _};
use cmq_broker::replication::runtime::{
    ADVANCE_WITHIN as _, ANSWER_MEMORY_WITHIN as _, AdvanceError as _, HANG_LOOKS_EVERY as _,
    HANGS_AFTER as _, Node as _, NodeHandle as _, Outgoing as _, Outlets as _, PEER_BYTES_MAX as _,
    QUERIES_MAX as _, QueryError as _, REQUESTS_MAX as _, RuntimeFigures as _, STOP_WITHIN as _, Token as _,
};
use cmq_broker::replication::snapshot::{
    Ack as _, PAGES_AHEAD as _, PAUSE_MS_MAX as _, PAUSE_MS_MIN as _, Page as _, Receipt as _,
    SILENCE_MS as _, SnapshotId as _,
};
use cmq_broker::replication::tails::{HEARD_MAX as _, Report as _, Tail as _};
use cmq_broker::replication::transfer::{BodyRows as _, Page as _, Range as _, Transfer as _};
use cmq_broker::replication::upgrade::{EngineWait as _, UPGRADE_WAIT_HOURS as _};
use cmq_broker::replication::waiters::{WAITERS_MAX as _, WAITERS_PER_QUEUE_MAX as _};
use cmq_broker::replication::{
    CallId as _, Fatal as _, GroupId as _, Input as _, NodeId as _, Output as _, PeerBody as _,
    PeerCall as _, PeerMessage as _, Receipt as _, Receive as _, Received as _, Rejection as _, Reply as _,
    Request as _, SnapshotAck as _, SnapshotId as _, SnapshotPage as _, Token as _, Work as _, World as _,
    decode_hard_state as _,
};
use cmq_broker::restore::{RestoreArgs as _, run as _};
use cmq_broker::server::{DESCRIPTORS_KEPT as _, EXIT_WITHIN as _, run as _};
use cmq_broker::service::backup::{Backup as _, BackupError as _};
use cmq_broker::service::declare::{
    Change as _, Changed as _, Closing as _, Declared as _, Leaving as _, Problem as _, State as _,
    Takeover as _, WantedQueue as _, Withdrawal as _, Withdrawn as _,
};
use cmq_broker::service::follow::FollowError as _;
use cmq_broker::service::members::Membership as _;
use cmq_broker::service::operator::{
    BodyPart as _, CALL_LOOKS_MAX as _, MessageName as _, MessagePage as _, MessageQuery as _,
    OperatorError as _, PAGE_BODY_BYTES_MAX as _, PAGE_MESSAGES_MAX as _, PAGE_QUEUES_MAX as _,
    QueueDetails as _, QueueOverview as _, Redriven as _, SEARCHED_BYTES_MAX as _,
    SEARCHED_MESSAGES_MAX as _, SeenMessage as _, WALKS_MAX as _,
};
use cmq_broker::service::reference::{Cursor as _, MessageRef as _};
use cmq_broker::service::send::{content_id as _, in_scope as _};
use cmq_broker::service::types::{
    BATCH_MESSAGES_MAX as _, IfInUse as _, LIST_PAGE_MAX as _, MessageId as _, NAME_BYTES_MAX as _,
    Outgoing as _, QueueDescription as _, QueuePage as _, QueueSummary as _, ReceivedMessage as _,
    ServiceError as _,
};
use cmq_broker::service::uuid::Uuids as _;
use cmq_broker::service::{Feed as _, Rates as _, Rules as _, Scope as _, Service as _, Waits as _};
use cmq_broker::storage::budget::{
    MEMORY_BYTES_DEFAULT_MAX as _, MEMORY_BYTES_MIN as _, MemoryBudget as _, MemoryTooSmall as _,
    default_total as _,
};
use cmq_broker::storage::committer::{CommitEvent as _, Committer as _, OnCommit as _};
use cmq_broker::storage::disk::DiskStore as _;
use cmq_broker::storage::offline::{
    FreshVolume as _, Gap as _, Guard as _, Image as _, LogDamage as _, Mend as _, SideFileState as _,
    Survey as _, TreeDamage as _, check_not_half_repaired as _, database as _, mend_tree as _, repaired as _,
    restoring as _, sync_names as _, write_side_file as _,
};
use cmq_broker::storage::options::{
    BALLAST_BYTES as _, COMMIT_BYTES_MAX as _, COMMIT_QUEUE_BYTES_MAX as _, COMPACTION_BYTES_MAX as _,
    KEEPER_INTERVAL as _, KEY_BYTES_MAX as _, LAST_RESERVE_BYTES as _, LOG_BYTES_MAX as _,
    LOG_BYTES_SMALL as _, MOVE_ROOM_BYTES as _, NEARLY_FULL_BYTES as _, Options as _, RESERVE_BYTES as _,
    RESERVE_HYSTERESIS_BYTES as _, ReclaimPolicy as _, SCRUB_BYTES_PER_SECOND as _, SCRUB_FIRST_AFTER as _,
    SCRUB_TIME_PART as _, SEGMENT_BYTES as _, SMALL_VOLUME_BYTES as _, VALUE_BYTES_MAX as _,
    VOLUME_BYTES_MIN as _,
};
use cmq_broker::storage::pressure::{HistogramFigures as _, StorePressure as _};
use cmq_broker::storage::{
    Batch as _, PREFIX_BYTES as _, Part as _, ROW_BYTES as _, Room as _, ScanLimit as _, Store as _,
    StoreError as _, Tree as _, Write as _,
};
use cmq_broker::tls::{Error as _, FILE_BYTES_MAX as _, Facts as _, Peers as _, Tls as _, follow as _};
use cmq_engine::attributes::{
    AttributesPatch as _, DEAD_LETTER_SOURCES_MAX as _, DELAY_SECONDS as _, DeadLetterChange as _,
    DeadLetterPolicy as _, DeadLetterRule as _, DeduplicationScope as _, DelayError as _, MAX_DELAYED as _,
    MAX_IN_FLIGHT as _, MAX_MESSAGE_BYTES as _, MAX_MESSAGES as _, MAX_RECEIVE_COUNT as _,
    MAX_TIME_TO_LIVE_SECONDS as _, POLLING_WAIT_SECONDS as _, QueueAttributes as _, QueueId as _,
    QueueKind as _, RETENTION_SECONDS as _, RETRY_BACKOFF_SECONDS as _, REWIND_SECONDS as _,
    RetryBackoff as _, VISIBILITY_TIMEOUT_SECONDS as _, check_delay as _,
};
use cmq_engine::browse::{
    BrowseBounds as _, Browsed as _, MessageState as _, MessageView as _, Place as _, Seen as _, Visited as _,
};
use cmq_engine::capture::Capture as _;
use cmq_engine::catalogue::{
    Catalogue as _, CatalogueCommand as _, CatalogueEvent as _, CatalogueOutcome as _, CatalogueRefusal as _,
    Change as _, DeletionPolicy as _, Growth as _, LabelChange as _, Labels as _, MEMBERS_MAX as _,
    Member as _, ObjectRef as _, OrderNumbers as _, Owner as _, PURGE_WAIT_MS_MAX as _, PastRedrive as _,
    PutMode as _, QueueEntry as _, RECREATE_WAIT_MS_MAX as _, REPLICATION_FACTORS as _, Realm as _,
    Redrive as _, Rewind as _, Seat as _, ZONE_BYTES_MAX as _,
};
use cmq_engine::chunk::{Chunk as _, ChunkKey as _, Pages as _};
use cmq_engine::codec::{DecodeError as _, Reader as _, Writer as _};
use cmq_engine::command::{Command as _, NewMessage as _, StaleHandle as _};
use cmq_engine::head::{
    ATTRIBUTES_MAX as _, Attribute as _, AttributeValue as _, BESIDE_BYTES_MAX as _, MessageHead as _,
    TAGS_MAX as _,
};
use cmq_engine::limits::{
    ATTEMPTS_MAX as _, CHANGES_MAX as _, CHUNK_MESSAGES as _, DEDUPLICATION_IDS_MAX as _,
    DEDUPLICATION_SLACK_MS as _, DEDUPLICATION_WINDOW_MS as _, ENTRY_BODIES_MAX as _, FOLLOWER_IDS_MAX as _,
    HIDDEN_MAX as _, HOLES_MAX as _, HOME_SLOTS as _, IN_FLIGHT_RESERVE as _, KEPT_SEGMENTS_MAX as _,
    KEPT_SPANS as _, LABELS_ALL_BYTES_MAX as _, LABELS_BYTES_MAX as _, LANES_MAX as _,
    LANES_TOUCHED_MAX as _, LOG_INDEX_MAX as _, MEMBER_CHANGES_MAX as _, OUT_MAX as _,
    PARKED_RECORDS_MAX as _, PRIORITY_MAX as _, QUEUES_MAX as _, RECEIVE_BYTES_MAX as _,
    RECEIVES_IN_FRONT as _, RECORDS_CROWDED as _, REDRIVES_MAX as _, REMOVALS_MAX as _, RETURNED_MAX as _,
    REWINDS_MAX as _, SEQUENCE_MAX as _, SHARDS_MAX as _, STEPS_MAX as _,
};
use cmq_engine::message::{
    BodyRef as _, DEFAULT_LANE as _, DeadLetter as _, DeadLetterReason as _, DeliveryId as _, LaneId as _,
    QueueEpoch as _, Slot as _,
};
use cmq_engine::outcome::{
    Deleted as _, Delivery as _, Effects as _, Handled as _, Moved as _, Outcome as _, Refusal as _,
    Totals as _, VisibilityChange as _,
};
use cmq_engine::row::{CHUNK_KIND as _, RowKey as _};
use cmq_engine::shard::{
    Counts as _, Headroom as _, Next as _, RedriveProgress as _, Shard as _, Sizes as _, Stray as _,
};
use cmq_engine::version::{ENGINE_VERSIONS as _, EngineVersion as _};
