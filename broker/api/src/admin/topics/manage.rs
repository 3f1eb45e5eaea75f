//! Creating, pausing and deleting the topics and subscriptions that no object declares.

use cmq_admin::people::Role;
use cmq_admin::topics::{ListedTopic, MessageFilter, SubscriptionDeletion, SubscriptionStatus};
use cmq_admin::triage::{Deleted, NewSubscription, NewTopic};
use cmq_engine::catalogue::Labels;
use cmq_topics::{
    DeduplicationScope, Dialect, Format, IfArchived, IfSubscribed, Retry, SubscriptionKey,
    SubscriptionSettings, Target, TopicError, TopicSettings, admin_api_labels, with_replay,
};
use hyper::StatusCode;

use crate::admin::frame::Need::Change;
use crate::admin::frame::{ApiError, Call, Parameter, Route, Values};

const FORCE: Parameter =
    Parameter::new("force", Values::Flag, "Also deletes subscriptions and undelivered copies.");
const ARCHIVE: Parameter = Parameter::new(
    "archive",
    Values::OneOf(&["refuse", "delete_if_empty", "delete"]),
    "What the call does if the topic has an archive. No undo brings an archive back.",
);

const SUBSCRIPTION_FORM: &str =
    r#"{"target": {"queue": …} or {"http": {"url": …}}, "format", "filter", "deadLetterQueue", "replay"}"#;

pub(in crate::admin) fn routes() -> Vec<Route> {
    vec![
        Route::new("PUT /topics/{topic}", "createTopic", Change, create)
            .optional_body::<NewTopic>()
            .about("Create a topic, as a client would."),
        Route::new("DELETE /topics/{topic}", "deleteTopic", Change, delete)
            .query(&[FORCE, ARCHIVE])
            .about("Delete a topic that no object declares. A refused call leaves its archive as it is."),
        Route::new("PUT /topics/{topic}/subscriptions/{name}", "subscribe", Change, subscribe)
            .large_body::<NewSubscription>()
            .about(
                "Subscribe to a topic that no object declares. With `--admin-bodies off`, the target must \
                 be a queue, and the subscription can have no filter.",
            ),
        Route::new("DELETE /topics/{topic}/subscriptions/{name}", "unsubscribe", Change, unsubscribe)
            .query(&[FORCE])
            .about("Delete a subscription that no object declares."),
        Route::new(
            "POST /topics/{topic}/subscriptions/{name}/pause",
            "pauseSubscription",
            Change,
            set_paused::<true>,
        )
        .role(Role::Operate)
        .about("Pause a subscription that no object declares. Its copies wait in its backlog."),
        Route::new(
            "POST /topics/{topic}/subscriptions/{name}/resume",
            "resumeSubscription",
            Change,
            set_paused::<false>,
        )
        .role(Role::Operate)
        .about("End the pause of a subscription that no object declares."),
    ]
}

async fn create(call: Call) -> Result<ListedTopic, ApiError> {
    let NewTopic { content_based_deduplication, filter_type, archive } =
        call.json_or_default(r#"nothing, or {"contentBasedDeduplication", "filterType", "archive"}"#)?;
    let fifo = call.path("topic").ends_with(".fifo").then_some(DeduplicationScope::Queue);
    let settings =
        TopicSettings { fifo, content_based_deduplication, filter_type, archive, ..TopicSettings::default() };
    call.service()?.topics().create_topic(call.path("topic"), settings, Labels::default()).await?;
    super::listed(&call).await
}

async fn delete(call: Call) -> Result<Deleted, ApiError> {
    let if_subscribed =
        if call.query.flag("force") { IfSubscribed::Unsubscribe } else { IfSubscribed::Refuse };
    let (if_archived, obstacle) = match call.query.get("archive") {
        Some("delete") => (IfArchived::Delete, ""),
        Some("delete_if_empty") => (IfArchived::DeleteIfEmpty, " with messages"),
        _ => (IfArchived::Refuse, ""),
    };
    let deletion =
        call.service()?.topics().delete_topic_with(call.path("topic"), if_subscribed, if_archived).await;
    if let Err(TopicError::HasArchive(name)) = &deletion {
        let message = format!("topic {name} has an archive{obstacle}; archive=delete deletes it for good");
        return Err(ApiError::new(StatusCode::CONFLICT, "refused", message));
    }
    deletion?;
    Ok(Deleted { deleted: call.path("topic").into() })
}

async fn subscribe(call: Call) -> Result<SubscriptionStatus, ApiError> {
    let NewSubscription { target, format, filter, dead_letter_queue, replay } =
        call.json(SUBSCRIPTION_FORM)?;
    let labels = match replay {
        Some(span) => with_replay(&admin_api_labels(), super::replay::checked(span)?),
        None => admin_api_labels(),
    };
    let (service, is_http) = (call.service()?, matches!(target, Target::Http(_)));
    // An endpoint would get the bodies, and the counts of a filter would tell what is in them.
    if !call.shows_bodies() && (is_http || filter != MessageFilter::All) {
        return Err(ApiError::bodies_off().allowing("a subscription of a queue, without a filter"));
    }
    if let Some(owner) = &service.topics().topic(call.path("topic")).await?.owner {
        let message = format!(
            "Topic {}/{} declares this topic; declare a Subscription for it",
            owner.namespace, owner.name
        );
        return Err(ApiError::new(StatusCode::CONFLICT, "refused", message));
    }
    if let Target::Queue(queue) = &target {
        service.queues().find(queue).await?;
    }
    if let Some(queue) = &dead_letter_queue {
        service.queues().find(queue).await?;
    }
    let dialect = if format == Format::Cmq { Dialect::Cmq } else { Dialect::Sns };
    let mut settings = SubscriptionSettings::new(dialect, service.topics().default_origin(), target);
    (settings.format, settings.filter, settings.dead_letter_queue) = (format, filter, dead_letter_queue);
    settings.delivery.retry = Some(Retry::ExponentialDecay);
    let url = &call.console.options().client_url;
    if !url.is_empty() {
        settings.origin.base_url = url.trim_end_matches('/').into();
    }
    if !service
        .topics()
        .subscribe(call.path("topic"), Some(call.path("name")), settings, labels)
        .await?
        .is_new
    {
        let message = "the topic has a subscription of this name; delete it, or choose another name";
        return Err(ApiError::new(StatusCode::CONFLICT, "subscription_exists", message));
    }
    super::subscription(call).await
}

async fn unsubscribe(call: Call) -> Result<Deleted, ApiError> {
    let (service, subscription) = (call.service()?, super::named(&call).await?);
    // A subscription that was never confirmed holds only requests to confirm it.
    let may_drop = call.query.flag("force") || !subscription.was_confirmed();
    if subscription.owner.is_none() && !may_drop {
        let status = service.topics().subscription_statuses(&[subscription]).await?.remove(0);
        let copies = status.backlog + status.parked;
        if copies > 0 {
            let message =
                format!("the subscription has undelivered copies ({copies}); force=true drops them");
            return Err(ApiError::new(StatusCode::CONFLICT, "refused", message));
        }
    }
    let policy = if may_drop { SubscriptionDeletion::Delete } else { SubscriptionDeletion::DeleteIfEmpty };
    if !service
        .topics()
        .unsubscribe_with(call.path("topic"), SubscriptionKey::Name(call.path("name")), policy)
        .await?
    {
        let message = "copies arrived during the call; the subscription takes no more, and is deleted when it has delivered them";
        return Err(ApiError::new(StatusCode::CONFLICT, "refused", message));
    }
    Ok(Deleted { deleted: call.path("name").into() })
}

async fn set_paused<const IS_PAUSED: bool>(call: Call) -> Result<SubscriptionStatus, ApiError> {
    let edit = |settings: &mut SubscriptionSettings, _: &mut Labels| {
        settings.is_paused = IS_PAUSED;
        Ok::<_, TopicError>(())
    };
    call.service()?
        .topics()
        .update_subscription(call.path("topic"), SubscriptionKey::Name(call.path("name")), edit)
        .await?;
    super::subscription(call).await
}
