//! The code that each protocol gives to each refusal of the service, compared with `tests/golden/errors.md`.
//!
//! Clients match on these codes. When an error becomes another variant, its row keeps its name and its cells.

use std::collections::BTreeMap;
use std::path::Path;
use std::{env, fs};

use cmq_cluster::types::{QuotaExceeded, ServiceError};
use cmq_declarations::declare::Problem;
use cmq_engine::attributes::DelayError;
use cmq_engine::catalogue::Realm;
use cmq_model::memory::{QueueMemory, Shortfall};
use cmq_topics::TopicError;
use cmq_topics::filter::FilterError;

use crate::client::{inbox, scaler};
use crate::{admin, cmq, sns, sqs};

const COMMAND: &str = "CMQ_UPDATE=1 cargo test -p cmq-api --lib golden";

const LEGEND: &str = "\
A cell has the HTTP status and the code. SQS has a code for the Query form, and then one for JSON. CMQ has an outer code and a module code.
CMQ and API 3.0 always respond with status 200, and a declare call lists its problems in a successful response. STS uses the table of SQS.
`=` means as in the column SQS, and `-` that there is no table for errors of topics.

| Error | SQS | SQS, of a handle | SQS, of a handle in a batch | SNS | CMQ | API 3.0 | Inbox | Admin | Declare | Scaler |
|---|---|---|---|---|---|---|---|---|---|---|
";

type Rows<T> = Vec<(String, T)>;

/// Makes a row of each variant, named after it. A new variant does not compile until it is listed. Those after `besides` get their rows
/// from what they hold.
macro_rules! variants {
    (
        $enum:ident { $($variant:ident $(($($value:expr),+))? $({ $($field:tt)+ })?,)+ }
        $(besides $($rest:ident),+)?
    ) => {{
        let rows = vec![$(
            (stringify!($variant).to_owned(), $enum::$variant $(($($value),+))? $({ $($field)+ })?)
        ),+];
        #[allow(clippy::unneeded_struct_pattern, reason = "one pattern fits every form of variant")]
        match rows[0].1 {
            $($enum::$variant { .. } => {})+
            $($($enum::$rest { .. } => {})+)?
        }
        rows
    }};
}

fn within<Part, Whole>(prefix: &str, rows: Rows<Part>, wrap: impl Fn(Part) -> Whole) -> Rows<Whole> {
    rows.into_iter().map(|(name, part)| (format!("{prefix}{name}"), wrap(part))).collect()
}

fn text() -> String {
    "orders".to_owned()
}

fn shortfall() -> Shortfall {
    Shortfall(QueueMemory::default())
}

fn service_errors() -> Rows<ServiceError> {
    let plain = variants! {
        ServiceError {
            QueueMissing(text()), QueueExists(text()), TooManyQueues(1), QueuesAreDeclared(text()),
            OutOfScope("act"), AccessDenied(text()), RecreatedTooSoon(text()),
            InUseAsDeadLetterQueue(text()), DeadLetterQueueMissing(text()), DeadLetterNesting(text()),
            DeadLetterTooManySources(text()), DeadLetterKind(text()), PurgedTooSoon(text(), 1),
            RewindOff(text()), RewindTime { earliest: 1 }, RewindFifo(text()), RewindAboveRetention(text()),
            KindIsFixed(text()), EngineWaits("receivesPerSecond"), TimeToLiveNotBelowRetention(text()), LabelsTooLarge(text()),
            Declared(text(), text()), RedriveTargetMissing(text()), RedriveKind(text()),
            RedriveOfSource(text()), MembersWrong, NoMemberStays, NoMajorityStays, QueueChanged(text()),
            QueueClosed(text()), MessageTooLarge { size: 2, limit: 1 }, HeapFull, TooManyInFlightOrDelayed,
            QueueRate, ManageRate, HandleInvalid, HandleStale, MessageGone, HiddenTooLong, Unknown, DiskFull,
            Stopping, Internal(text()), BacklogFull(text()), Busy("a bound is reached"), MemoryFull,
            QueueMemoryFull(shortfall()), SourceNotDrained(text()),
        }
        besides DelayTooLong, Quota
    };
    let delays = variants! { DelayError { NotBelowRetention(1), NotBelowTimeToLive(1), } };
    let quotas = variants! {
        QuotaExceeded { Queues("shop".into(), 1), Rate("shop".into(), 1), Backlog("shop".into(), 1), }
    };
    let delays = within("DelayTooLong.", delays, ServiceError::DelayTooLong);
    [plain, delays, within("Quota.", quotas, ServiceError::Quota)].concat()
}

fn topic_errors() -> Rows<TopicError> {
    let plain = variants! {
        TopicError {
            TopicMissing(text()), TopicExists(text()), TopicInUse(text()), SubscriptionMissing,
            TooManyTopics, TooManySubscriptions, Declared(text()), Forbidden("no"), Immutable("fifo"),
            Invalid(text()), Endpoint(text()), TokenInvalid, MessageTooLarge { size: 2, limit: 1 },
            OnlyDeclared, NoCreation, SettingsShareUsed, TextsTooLong, NoMemoryForTopic(shortfall()),
            NoMemoryForSubscription(shortfall()), HasArchive(text()),
        }
        besides Service, Filter
    };
    let filters = variants! {
        FilterError {
            TooManyTags, TagLength, NoBindingKey, TooManyBindingKeys, KeyLength, TooManyWords, NestedPolicy,
            Policy(text()),
        }
    };
    [plain, within("Filter.", filters, TopicError::Filter)].concat()
}

/// The cells of the tables that take only a [`ServiceError`]: the three of SQS, and those of declare calls and of the scaler.
fn queue_cells(error: &ServiceError) -> [String; 5] {
    let cell = |error: sqs::Error| {
        let row = error.row();
        format!("{} {} {}", row.status.as_u16(), row.code, row.shape)
    };
    let plain = cell(error.clone().into());
    let [handle, batch] =
        [sqs::Error::of_handle(error.clone(), "h"), sqs::Error::of_handle_in_batch(error.clone(), "h")]
            .map(cell)
            .map(|other| if other == plain { "=".to_owned() } else { other });
    let problem = Problem {
        queue: text().into(),
        owner: Realm::Cluster.object("shop", "orders"),
        error: error.clone(),
    };
    let declare = serde_json::to_value(admin::declare::answer::problem(None, problem).code).unwrap();
    let scaler = scaler::Error::from(error.clone()).status.as_u16().to_string();
    [plain, handle, batch, declare.as_str().unwrap().to_owned(), scaler]
}

/// The cells of SNS, CMQ, API 3.0, the inbox and the admin API.
fn common_cells<E: Clone>(error: &E) -> String
where
    sns::error::Error: From<E>,
    cmq::Error: From<E>,
    inbox::error::Error: From<E>,
    admin::frame::ApiError: From<E>,
{
    let sns = sns::error::Error::from(error.clone()).code;
    let cmq = cmq::Error::from(error.clone());
    let inbox = inbox::error::Error::from(error.clone());
    let inbox_code = inbox.kind().name();
    let admin = admin::frame::ApiError::from(error.clone());
    [
        format!("{} {}", sns.status().as_u16(), sns.name()),
        format!("{} {}", cmq.code, cmq.module),
        cmq.api3.name().to_owned(),
        format!("{} {inbox_code}", inbox.response().status().as_u16()),
        format!("{} {}", admin.status.as_u16(), admin.code),
    ]
    .join(" | ")
}

/// Sorted by name, so that the order of the variants does not matter.
fn table() -> String {
    let mut rows = BTreeMap::new();
    let mut add = |name: String, [sqs, handle, batch, declare, scaler]: [String; 5], common: String| {
        let line = format!("| {name} | {sqs} | {handle} | {batch} | {common} | {declare} | {scaler} |\n");
        assert_eq!(rows.insert(name, line), None, "two rows have one name");
    };
    for (name, error) in service_errors() {
        add(name, queue_cells(&error), common_cells(&error));
    }
    for (name, error) in topic_errors() {
        add(format!("Topic.{name}"), ["-"; 5].map(str::to_owned), common_cells(&error));
    }
    format!("<!-- Written by `{COMMAND}`. -->\n\n{LEGEND}{}", rows.into_values().collect::<String>())
}

#[test]
fn errors_keep_their_codes() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    let (path, table) = (folder.join("errors.md"), table());
    if env::var_os("CMQ_UPDATE").is_some() {
        fs::create_dir_all(&folder).unwrap();
        fs::write(&path, &table).unwrap();
    }
    let written = fs::read_to_string(&path).unwrap_or_default();
    let new: Vec<_> = table.lines().filter(|line| !written.lines().any(|old| old == *line)).collect();
    assert!(
        written == table,
        "errors.md differs. If clients may see that, run `{COMMAND}`. New lines: {new:#?}"
    );
}

#[test]
fn the_admin_api_asks_for_a_retry_beyond_any_rate() {
    for error in [ServiceError::QueueRate, QuotaExceeded::Rate("shop".into(), 1).into()] {
        let error = admin::frame::ApiError::from(error);
        assert_eq!((error.status.as_u16(), error.code), (503, "busy"));
    }
}

#[test]
fn an_error_of_the_service_has_the_same_codes_in_calls_about_topics() {
    for (name, error) in service_errors() {
        assert_eq!(common_cells(&TopicError::Service(error.clone())), common_cells(&error), "{name}");
    }
}
