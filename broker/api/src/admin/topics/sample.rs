//! Finds a real message for the filter tester, among the copies that the subscriptions of a topic have not consumed.

use std::collections::BTreeMap;

use cmq_admin::topics::{FilterType, Format, Target};
use cmq_admin::triage::Sample;
use cmq_admin::{Attribute, Body, Message, MessageList, PublishRequest};
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::{BodyPart, MessageQuery, TriageError};
use cmq_service::Service;
use cmq_topics::{Subscription, Topic};
use cmq_triage::{MessageOrder, Selection};
use serde::Deserialize;

use crate::admin::frame::Need::Read;
use crate::admin::frame::{ApiError, Call, Route};
use crate::admin::traffic::content;

/// Subscriptions whose copies are read.
const SUBSCRIPTIONS_MAX: usize = 20;

pub(in crate::admin) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /topics/{topic}/sample", "getSample", Read, get)
            .shows_content()
            .for_teams()
            .walks()
            .computes()
            .about(
                "Find a real message to test filters with. This reads the backlogs and target queues of the \
                 topic's subscriptions, and not its archive. A raw copy cannot be told from a message \
                 that was sent to the queue. Copies have no routing key, so a topic that filters by it has no \
                 sample.",
            ),
    ]
}

async fn get(call: Call) -> Result<Sample, ApiError> {
    let service = call.service()?;
    let topic = service.topics().topic(call.path("topic")).await?;
    let (message, explanation) = if !call.shows_bodies() {
        (None, "This broker hides messages (--admin-bodies off).".into())
    } else if topic.settings.filter_type == FilterType::RoutingKey {
        (None, "This topic filters by routing key, which its copies do not keep.".into())
    } else {
        match find(service, &topic, call.path("topic")).await? {
            Some((message, explanation)) => (Some(message), explanation),
            None => {
                (None, "No copy was found in the queues or backlogs of this topic's subscriptions.".into())
            }
        }
    };
    Ok(Sample { message, explanation })
}

/// `name` is what the caller calls the topic.
async fn find(
    service: &Service,
    topic: &Topic,
    name: &str,
) -> Result<Option<(PublishRequest, String)>, ApiError> {
    let mut subscriptions = service.topics().subscriptions(Some(name)).await?;
    // A CMQ notification has lost the attributes, and a pending subscription has only requests to confirm it.
    subscriptions.retain(|it| it.settings.format != Format::Cmq && !it.settings.is_pending);
    // An envelope names its topic, so it cannot be mistaken.
    subscriptions.sort_by_key(|it| it.settings.format == Format::Raw);
    let newest = || Selection::from(MessageQuery { body: BodyPart::Whole, ..MessageQuery::all(1) });
    for subscription in subscriptions.iter().take(SUBSCRIPTIONS_MAX) {
        let first = |page: MessageList| async move {
            let message = page.messages.into_iter().next()?.message;
            let id = message.sqs_id.clone();
            Some((published(service, topic, subscription, message).await?, id))
        };
        let backlog =
            service.triage().list_outbox(subscription, newest(), MessageOrder::Newest(None)).await?;
        if let Some((message, _)) = first(backlog).await {
            return Ok(Some((
                message,
                "This is the newest message in the backlog of a subscription.".into(),
            )));
        }
        let Target::Queue(queue) = &subscription.settings.target else { continue };
        let page = match service.triage().list_messages(queue, newest(), MessageOrder::Newest(None)).await {
            Err(TriageError::Service(ServiceError::QueueMissing(_) | ServiceError::AccessDenied(_))) => {
                continue;
            }
            page => page?,
        };
        if let Some((message, id)) = first(page).await {
            let explanation = format!("This is {id}, the newest message of the subscribed queue {queue}.");
            return Ok(Some((message, explanation)));
        }
    }
    Ok(None)
}

/// The message of which `copy` is the copy for `subscription`. None: it came from elsewhere.
async fn published(
    service: &Service,
    topic: &Topic,
    subscription: &Subscription,
    copy: Message,
) -> Option<PublishRequest> {
    let Some(Body::Text(text)) = copy.body else { return None };
    let (body, attributes) = match subscription.settings.format {
        Format::Raw => (text, copy.metadata.attributes),
        _ => serde_json::from_str::<Envelope>(&text).ok()?.open(topic)?,
    };
    let message =
        PublishRequest { body: Body::Text(body), attributes, tags: copy.metadata.tags, ..Default::default() };
    let (sample, filter) = (content::sample(message.clone()).ok()?, Some(&subscription.settings.filter));
    let results = service.topics().test_filters(topic, &sample, filter).await.ok()?;
    results.first()?.matches.then_some(message)
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Envelope {
    topic_arn: String,
    message: String,
    #[serde(default)]
    message_attributes: BTreeMap<String, EnvelopeAttribute>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct EnvelopeAttribute {
    r#type: String,
    value: String,
}

impl Envelope {
    /// Its body and attributes, if it is from `topic`. Its ARN may have the short name of the topic.
    fn open(self, topic: &Topic) -> Option<(String, Vec<Attribute>)> {
        let name = self.topic_arn.rsplit(':').next()?;
        let is_own = topic.name == name
            || cmq_admin::names::split(&topic.name).is_some_and(|(_, short)| short == name);
        let attributes = self.message_attributes.into_iter();
        let attributes =
            attributes.map(|(name, it)| Attribute { name, data_type: it.r#type, value: it.value });
        is_own.then(|| (self.message, attributes.collect()))
    }
}
