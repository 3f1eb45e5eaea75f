//! The actions on one subscription.

use cmq_engine::catalogue::Labels;
use cmq_service::Service;
use cmq_topics::{
    Dialect, FilterType, Format, HttpTarget, MessageFilter, Retry, Subscription, SubscriptionKey,
    SubscriptionSettings, Target,
};
use hyper::Uri;
use serde_json::{Value, json};

use crate::cmq::Parameters;
use crate::cmq::answer::Outcome;
use crate::cmq::call::{NAME_CHARS_MAX, is_name, is_name_or_qualified};
use crate::cmq::error::Error;
use crate::rules::Right;

const URL_CHARS_MAX: usize = 500;
const BACKOFF: &str = "BACKOFF_RETRY";
const EXPONENTIAL_DECAY: &str = "EXPONENTIAL_DECAY_RETRY";

#[derive(Debug)]
pub(in crate::cmq) enum SubscriptionCall {
    Subscribe(Target, Changes),
    Unsubscribe,
    GetAttributes,
    SetAttributes(Changes),
    ClearFilterTags,
}

impl SubscriptionCall {
    pub(super) fn subscribe(parameters: &Parameters<'_>) -> Result<Self, Error> {
        if !is_name(parameters.required_text("subscriptionName")?) {
            return Err(Error::SUBSCRIPTION_NAME.with_name_rule(NAME_CHARS_MAX));
        }
        let target = target(parameters.required_text("protocol")?, parameters.required_text("endpoint")?)?;
        Ok(Self::Subscribe(target, Changes::read(parameters)?))
    }

    pub(super) fn set_attributes(parameters: &Parameters<'_>) -> Result<Self, Error> {
        Changes::read(parameters).map(Self::SetAttributes)
    }

    pub(super) async fn execute(self, service: &Service, topic: &str, name: &str) -> Result<Outcome, Error> {
        let key = SubscriptionKey::Name(name);
        match self {
            Self::Subscribe(target, changes) => return create(service, topic, name, target, &changes).await,
            Self::GetAttributes => {
                let subscription = service.topics().subscription(topic, key).await?;
                let backlog = service.topics().subscription_backlog(&subscription).await?;
                return Ok(Outcome::Fields(describe(service, &subscription, backlog)));
            }
            Self::Unsubscribe => service.topics().unsubscribe(topic, key).await?,
            Self::SetAttributes(changes) => {
                let filter_type =
                    service.needing(Right::View).topics().topic(topic).await?.settings.filter_type;
                service
                    .topics()
                    .update_subscription(topic, key, |settings, _| changes.apply(filter_type, settings))
                    .await?;
            }
            Self::ClearFilterTags => {
                let update = service.topics().update_subscription(topic, key, |settings, _| {
                    if matches!(settings.filter, MessageFilter::Tags(_)) {
                        settings.filter = MessageFilter::All;
                    }
                    Ok::<_, Error>(())
                });
                update.await?;
            }
        }
        Ok(Outcome::Done)
    }
}

async fn create(
    service: &Service,
    topic: &str,
    name: &str,
    target: Target,
    changes: &Changes,
) -> Result<Outcome, Error> {
    let filter_type = service.needing(Right::View).topics().topic(topic).await?.settings.filter_type;
    if filter_type == FilterType::RoutingKey && changes.binding_keys.is_empty() {
        return Err(Error::BINDING_KEY_LACKING);
    }
    let format = if matches!(target, Target::Http(_)) { Format::Cmq } else { Format::Raw };
    let mut settings = SubscriptionSettings {
        format,
        ..SubscriptionSettings::new(Dialect::Cmq, service.topics().default_origin(), target)
    };
    changes.apply(filter_type, &mut settings)?;
    let subscribed = service.topics().subscribe(topic, Some(name), settings, Labels::default()).await?;
    if !subscribed.is_new {
        return Err(Error::SUBSCRIPTION_EXISTS);
    }
    Ok(Outcome::Fields(json!({"subscriptionId": id(&subscribed.subscription)})))
}

fn target(protocol: &str, endpoint: &str) -> Result<Target, Error> {
    let is_url = endpoint.len() <= URL_CHARS_MAX
        && endpoint.parse::<Uri>().is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")));
    match protocol.to_ascii_lowercase().as_str() {
        "queue" if is_name_or_qualified(endpoint) => Ok(Target::Queue(endpoint.to_owned())),
        "queue" => Err(Error::ENDPOINT_FORMAT.because(&"expected the name of a queue")),
        "http" | "https" if endpoint.contains(char::is_whitespace) => Err(Error::ENDPOINT_BLANK),
        "http" | "https" if is_url => {
            Ok(Target::Http(HttpTarget { url: endpoint.to_owned(), ..HttpTarget::default() }))
        }
        "http" | "https" => Err(Error::ENDPOINT_FORMAT.because(&format_args!(
            "expected an http:// or https:// URL of up to {URL_CHARS_MAX} characters"
        ))),
        _ => Err(Error::PROTOCOL.because(&"http and queue are allowed")),
    }
}

/// The attributes that a call names. Those that are `None` or empty stay as they are.
#[derive(Debug)]
pub(in crate::cmq) struct Changes {
    retry: Option<Retry>,
    format: Option<Format>,
    tags: Vec<String>,
    binding_keys: Vec<String>,
}

impl Changes {
    fn read(parameters: &Parameters<'_>) -> Result<Self, Error> {
        let retry = parameters.text("notifyStrategy")?.map(|strategy| match strategy {
            BACKOFF => Ok(Retry::Backoff),
            EXPONENTIAL_DECAY => Ok(Retry::ExponentialDecay),
            _ => Err(Error::STRATEGY.because(&format_args!("{BACKOFF} and {EXPONENTIAL_DECAY} are allowed"))),
        });
        let format = parameters.text("notifyContentFormat")?.map(|format| match format {
            "JSON" => Ok(Format::Cmq),
            "SIMPLIFIED" => Ok(Format::Raw),
            _ => Err(Error::CONTENT_FORMAT.because(&"JSON and SIMPLIFIED are allowed")),
        });
        Ok(Self {
            retry: retry.transpose()?,
            format: format.transpose()?,
            tags: super::texts(parameters, "filterTag", Error::FILTER_TAGS)?,
            binding_keys: super::texts(parameters, "bindingKey", Error::BINDING_KEYS)?,
        })
    }

    fn apply(&self, filter_type: FilterType, settings: &mut SubscriptionSettings) -> Result<(), Error> {
        if self.format == Some(Format::Cmq) && matches!(settings.target, Target::Queue(_)) {
            return Err(Error::QUEUE_FORMAT);
        }
        settings.format = self.format.unwrap_or(settings.format);
        settings.delivery.retry = self.retry.or(settings.delivery.retry);
        settings.filter = match (filter_type, &self.tags[..], &self.binding_keys[..]) {
            (_, [], []) => return Ok(()),
            // Ignoring the only filter that was given would deliver messages that the caller has excluded.
            (FilterType::Tags, [], _) => {
                return Err(Error::REFUSED.because(&"bindingKey needs a topic with filterType 2"));
            }
            (FilterType::RoutingKey, _, []) => return Err(Error::BINDING_KEY_LACKING),
            (FilterType::Tags, tags, _) => MessageFilter::Tags(tags.to_vec()),
            (FilterType::RoutingKey, _, keys) => MessageFilter::BindingKeys(keys.to_vec()),
        };
        Ok(())
    }
}

fn id(subscription: &Subscription) -> String {
    format!("subsc-{:08x}", subscription.id.0)
}

fn protocol(target: &Target) -> &'static str {
    match target {
        Target::Queue(_) => "queue",
        Target::Http(_) => "http",
    }
}

pub(in crate::cmq) fn summary(service: &Service, subscription: &Subscription) -> Value {
    json!({
        "subscriptionId": id(subscription),
        "subscriptionName": subscription.name,
        "protocol": protocol(&subscription.settings.target),
        "endpoint": service.queues().local_queue_name(subscription.settings.target.endpoint()),
    })
}

pub(in crate::cmq) fn describe(service: &Service, subscription: &Subscription, backlog: u64) -> Value {
    let settings = &subscription.settings;
    let (tags, binding_keys): (&[String], &[String]) = match &settings.filter {
        MessageFilter::Tags(tags) => (tags, &[]),
        MessageFilter::BindingKeys(keys) => (&[], keys),
        _ => (&[], &[]),
    };
    let strategy = match (settings.delivery.retry, settings.dialect) {
        (Some(Retry::ExponentialDecay), _) | (None, Dialect::Cmq) => EXPONENTIAL_DECAY,
        _ => BACKOFF,
    };
    json!({
        "topicOwner": settings.origin.account,
        "msgCount": backlog,
        "protocol": protocol(&settings.target),
        "endpoint": service.queues().local_queue_name(settings.target.endpoint()),
        "notifyStrategy": strategy,
        "notifyContentFormat": if settings.format == Format::Raw { "SIMPLIFIED" } else { "JSON" },
        "createTime": subscription.created_ms / 1_000,
        "lastModifyTime": subscription.modified_ms / 1_000,
        "bindingKey": binding_keys,
        "filterTag": tags,
        // The SDK for Python reads these two spellings instead of the documented ones.
        "filterTags": tags,
        "protocal": protocol(&settings.target),
    })
}
