//! Listing and describing queues.

pub(super) mod manage;

use cmq_admin::triage::MarkedHistory;
use cmq_admin::{QueueDetails, QueueList, ShardCounts, Totals};
use cmq_base::wall_clock;
use cmq_cluster::view;
use cmq_monitor::stats::{QueueQuery, Ranking, Span};
use hyper::StatusCode;

use super::frame::Need::Read;
use super::frame::Values::{Flag, OneOf, Text};
use super::frame::{ApiError, CURSOR, Call, LIMIT, Parameter, Route, SEARCH, TEXT_MAX, cursor_after};

pub(super) const LIST: &[Parameter] = &[
    SEARCH,
    CURSOR,
    LIMIT,
    Parameter::new("sort", OneOf(&["name", "backlog", "age"]), "The largest backlog or age comes first."),
    Parameter::new("dead_letters", Flag, "Only dead-letter queues."),
    Parameter::new("history", Flag, "Adds the last hour of each queue."),
];

const HISTORY: &[Parameter] = &[
    Parameter::new("queue", Text(TEXT_MAX), "Default: the sum of all queues."),
    Parameter::new(
        "topic",
        Text(TEXT_MAX),
        "A topic in place of a queue. `sent` has its publishes, `received` its deliveries, and `backlog` that of its subscriptions.",
    ),
    Parameter::new(
        "range",
        OneOf(&["hour", "day"]),
        "After a broker's first hour, a day has ten minutes in a point.",
    ),
];

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /queues", "listQueues", Read, list)
            .for_teams()
            .query(LIST)
            .about("List queues. The list needs no quorum, and may be a moment behind other brokers."),
        Route::new("GET /queues/{queue}", "getQueue", Read, get).for_teams().about(
            "Describe a queue. The counts are those of the whole cluster, except `waitingHere`. For a \
             rate, read the `counters` twice at the same broker.",
        ),
        Route::new("GET /totals", "getTotals", Read, totals)
            .for_teams()
            .about("Sum up all queues. With more than 256 queues, the sums are up to two seconds old."),
        Route::new("GET /history", "getHistory", Read, history).for_teams().query(HISTORY).about(
            "Get the last hour or day of a queue, a topic, or all queues. An hour has a point a \
             minute, and a day one every ten minutes. `marks` show expired messages, dead letters, \
             purges and new leaders. Each broker keeps its own history in memory, from `sinceMs` on, \
             so ask another one after a restart.",
        ),
    ]
}

async fn list(call: Call) -> Result<QueueList, ApiError> {
    let query = QueueQuery {
        search: call.query.search().into(),
        only_dead_letters: call.query.flag("dead_letters"),
        ranking: match call.query.get("sort") {
            Some("backlog") => Some(Ranking::Backlog),
            Some("age") => Some(Ranking::Age),
            _ => None,
        },
        after: call.query.after()?,
        limit: call.query.limit(),
        with_history: call.query.flag("history"),
    };
    let list = call.service()?.monitor().list_queues(&query).await?;
    Ok(QueueList { cursor: list.cursor.map(cursor_after), ..list })
}

async fn totals(call: Call) -> Result<Totals, ApiError> {
    Ok(call.service()?.monitor().queue_totals().await?)
}

async fn history(call: Call) -> Result<MarkedHistory, ApiError> {
    let service = call.service()?;
    let monitor = service.monitor();
    let span = if call.query.get("range") == Some("day") { Span::Day } else { Span::Hour };
    Ok(match (call.query.get("queue"), call.query.get("topic")) {
        (None, None) => monitor.marked_history(None, span).await?,
        (Some(name), None) => monitor.marked_history(Some(service.queues().find(name).await?), span).await?,
        (None, Some(name)) => monitor.topic_history(&service.topics().topic(name).await?, span).await?,
        (Some(_), Some(_)) => {
            let message = "name a queue or a topic, not both";
            return Err(ApiError::new(StatusCode::BAD_REQUEST, "invalid_parameter", message));
        }
    })
}

async fn get(call: Call) -> Result<QueueDetails, ApiError> {
    describe(&call).await
}

async fn describe(call: &Call) -> Result<QueueDetails, ApiError> {
    let (service, name) = (call.service()?, call.path("queue"));
    let (queue, details) =
        (service.queues().describe_queue(name).await?, service.triage().details(name).await?);
    let entry = service.queues().find(name).await?;
    let stats = service.monitor().stats_of(std::slice::from_ref(&entry)).await?[0];
    let (now_ms, _) = service.cluster().clock();
    let shards = details
        .shards
        .iter()
        .map(|(shard, counts)| ShardCounts { shard: shard.0, counts: view::counts(counts, now_ms) });
    let asks_for_encryption = crate::sqs::asks_for_encryption(&queue);
    let (account, client_url) = (service.cluster().account(), &call.console.options().client_url);
    let url = format!("{}/{account}/{}", client_url.trim_end_matches('/'), queue.name);
    let arn = account.arn(
        "sqs",
        service.topics().region().unwrap_or(&service.topics().default_origin().region),
        &queue.name,
    );
    Ok(QueueDetails {
        name: queue.name,
        id: queue.id.0,
        kind: view::kind(&queue.attributes),
        declared_by: details.owner.as_ref().map(view::declared_by),
        created_ms: queue.created_ms,
        modified_ms: queue.modified_ms,
        attributes: view::attributes(&queue.attributes),
        dead_letter: queue
            .attributes
            .dead_letter
            .map(|policy| view::dead_letter(policy.rule, queue.dead_letter_queue)),
        grants: cmq_cluster::grants::of(&entry),
        dead_letter_sources: details.dead_letter_sources,
        counts: view::counts(&queue.counts, now_ms),
        shards: shards.collect(),
        counters: view::counters(&stats.totals),
        waiting_here: stats.waiting,
        at_ms: wall_clock::now_ms(),
        created_by: view::created_by(&entry.labels),
        closed: entry.attributes.closed,
        former_declarer: view::former_declarer(&entry),
        drains_to: cmq_cluster::moving::drain_target(&entry).map(Into::into),
        url,
        arn,
        asks_for_encryption,
        retention_in_force_seconds: service
            .declarations()
            .retentions_of(std::slice::from_ref(&entry))
            .await?[0],
        removals: service.monitor().removal_counts(entry.id).await?,
        source: service.queues().source_status(&entry),
    })
}
