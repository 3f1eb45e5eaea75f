//! The attributes of a subscription, mapped to its settings and labels.

use cmq_engine::catalogue::Labels;
use cmq_topics::filter::{Filter, PolicyScope};
use cmq_topics::{Format, MessageFilter, Subscription, SubscriptionSettings, Target, Topic};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{WAS_AUTHENTICATED, endpoint, is_fifo, queue_of_arn, replay_policy};
use crate::sns::labels::ATTRIBUTES;
use crate::sns::parameters::{self, Attributes, boolean, is_equivalent};
use crate::sns::{Context, Error, delivery_policy};

const SCOPE: &str = "FilterPolicyScope";
const REDRIVE: &str = "RedrivePolicy";

/// A subscription that is being created or updated.
pub(in crate::sns) struct Editor<'a> {
    pub(in crate::sns) topic: &'a str,
    pub(in crate::sns) settings: &'a mut SubscriptionSettings,
    pub(in crate::sns) labels: &'a mut Labels,
}

impl Editor<'_> {
    pub(super) fn set_all(&mut self, given: &Attributes) -> Result<(), Error> {
        // The scope goes first, because it decides whether the filter policy may be nested.
        let mut ordered =
            given.get_key_value(SCOPE).into_iter().chain(given.iter().filter(|(name, _)| *name != SCOPE));
        ordered.try_for_each(|(name, value)| self.set(name, value)).map_err(Error::among_attributes)
    }

    /// Sets one attribute. An empty value removes it.
    pub(in crate::sns) fn set(&mut self, name: &str, value: &str) -> Result<(), Error> {
        let (policy, scope) = filter_policy(self.settings, self.labels);
        match name {
            "RawMessageDelivery" => {
                self.settings.format = if boolean(name, value)? { Format::Raw } else { Format::Sns }
            }
            "FilterPolicy" if is_equivalent(policy.unwrap_or("{}"), value) => {}
            "FilterPolicy" => self.set_filter(value.to_owned(), scope)?,
            SCOPE => self.set_filter(policy.unwrap_or_default().to_owned(), parse_scope(value)?)?,
            REDRIVE => {
                let queue = dead_letter_queue(value)?;
                if is_fifo(self.settings.target.endpoint())
                    && is_fifo(self.topic)
                    && !queue.as_deref().is_none_or(is_fifo)
                {
                    return Err(Error::invalid(
                        "RedrivePolicy: must use a FIFO queue as DLQ for a FIFO Subscription to a FIFO Topic.",
                    ));
                }
                ATTRIBUTES.set(self.labels, name, queue.is_some().then_some(value));
                self.settings.dead_letter_queue = queue;
            }
            "DeliveryPolicy" => {
                self.settings.delivery = delivery_policy::parse(value)?;
                ATTRIBUTES.set(self.labels, name, (!value.is_empty()).then_some(value));
            }
            "SubscriptionRoleArn" => {
                if !value.is_empty() {
                    crate::rules::warn_once(
                        "a client sets SubscriptionRoleArn, but deliveries assume no role: leave it out",
                    );
                }
                ATTRIBUTES.set(self.labels, name, (!value.is_empty()).then_some(value));
            }
            replay_policy::NAME => replay_policy::set(value, self.labels)?,
            _ => return Err(Error::invalid("AttributeName")),
        }
        Ok(())
    }

    fn set_filter(&mut self, policy: String, scope: PolicyScope) -> Result<(), Error> {
        let is_empty = Filter::policy(&policy, scope)?.is_empty();
        // Without a policy, a label remembers the scope for the next one.
        ATTRIBUTES.set(
            self.labels,
            SCOPE,
            (is_empty && scope == PolicyScope::Body).then_some(scope_name(scope)),
        );
        self.settings.filter = match (&self.settings.filter, scope) {
            (MessageFilter::Tags(_) | MessageFilter::BindingKeys(_), _) if is_empty => return Ok(()),
            _ if is_empty => MessageFilter::All,
            (_, PolicyScope::Attributes) => MessageFilter::AttributePolicy(policy),
            (_, PolicyScope::Body) => MessageFilter::BodyPolicy(policy),
        };
        Ok(())
    }
}

fn filter_policy<'a>(settings: &'a SubscriptionSettings, labels: &Labels) -> (Option<&'a str>, PolicyScope) {
    match &settings.filter {
        MessageFilter::AttributePolicy(policy) => (Some(policy), PolicyScope::Attributes),
        MessageFilter::BodyPolicy(policy) => (Some(policy), PolicyScope::Body),
        _ => {
            (None, ATTRIBUTES.get(labels, SCOPE).and_then(|name| parse_scope(name).ok()).unwrap_or_default())
        }
    }
}

fn parse_scope(name: &str) -> Result<PolicyScope, Error> {
    match name {
        "" | "MessageAttributes" => Ok(PolicyScope::Attributes),
        "MessageBody" => Ok(PolicyScope::Body),
        _ => Err(Error::invalid_value(SCOPE, name, "Please use either MessageBody or MessageAttributes")),
    }
}

fn scope_name(scope: PolicyScope) -> &'static str {
    match scope {
        PolicyScope::Attributes => "MessageAttributes",
        PolicyScope::Body => "MessageBody",
    }
}

/// The queue that a `RedrivePolicy` names.
fn dead_letter_queue(policy: &str) -> Result<Option<String>, Error> {
    // A misspelt member would otherwise turn dead-lettering off.
    #[derive(Default, Deserialize)]
    #[serde(rename_all = "camelCase", deny_unknown_fields)]
    struct RedrivePolicy {
        dead_letter_target_arn: Option<String>,
    }
    let Some(arn) = parameters::json::<RedrivePolicy>(REDRIVE, policy)?.dead_letter_target_arn else {
        return Ok(None);
    };
    let queue = queue_of_arn(&arn)
        .ok_or_else(|| Error::invalid("RedrivePolicy: deadLetterTargetArn is an invalid arn"))?;
    Ok(Some(queue.to_owned()))
}

/// Whether setting the `given` attributes would leave the behaviour of `subscription` unchanged.
pub(super) fn are_in_force(context: &Context, subscription: &Subscription, given: &Attributes) -> bool {
    let (mut settings, mut labels) = (subscription.settings.clone(), subscription.labels.clone());
    let mut editor = Editor { topic: &subscription.topic_name, settings: &mut settings, labels: &mut labels };
    let is_valid = editor.set_all(given).is_ok();
    context.service.topics().resolve_destinations(&mut settings, Some(&subscription.settings));
    let policy = given.get(replay_policy::NAME);
    is_valid
        && settings == subscription.settings
        && policy.is_none_or(|policy| replay_policy::is_in_force(subscription, policy))
}

/// The attributes that lists show too. An ARN reads back as it was set, unless a declaration has changed the queue since.
pub(super) fn summary(context: &Context, subscription: &Subscription) -> Value {
    let (protocol, endpoint) = match &subscription.settings.target {
        Target::Queue(queue) => {
            let given = ATTRIBUTES
                .get(&subscription.labels, "Endpoint")
                .filter(|arn| queue_of_arn(arn) == Some(queue));
            ("sqs", given.map_or_else(|| context.queue_arn(queue), str::to_owned))
        }
        Target::Http(http) => (
            if http.url.starts_with("https:") { "https" } else { "http" },
            endpoint::show(http, &subscription.labels),
        ),
    };
    json!({
        "SubscriptionArn": context.subscription_arn(subscription),
        "TopicArn": context.topic_arn(&subscription.topic_name),
        "Owner": context.origin.account,
        "Protocol": protocol,
        "Endpoint": endpoint,
    })
}

pub(super) fn show(context: &Context, topic: &Topic, subscription: &Subscription) -> Value {
    let Subscription { settings, labels, .. } = subscription;
    let is_queue = matches!(settings.target, Target::Queue(_));
    let mut shown = summary(context, subscription);
    shown["SubscriptionPrincipal"] = context.principal_arn(&context.origin.account).into();
    shown["PendingConfirmation"] = settings.is_pending.into();
    shown[WAS_AUTHENTICATED] = (is_queue || ATTRIBUTES.get(labels, WAS_AUTHENTICATED).is_some()).into();
    shown["RawMessageDelivery"] = (settings.format == Format::Raw).into();
    for name in ["DeliveryPolicy", "SubscriptionRoleArn"] {
        shown[name] = ATTRIBUTES.get(labels, name).into();
    }
    shown[replay_policy::NAME] = replay_policy::show(subscription).into();
    shown["ReplayStatus"] = replay_policy::status(subscription).into();
    if let (Some(policy), scope) = filter_policy(settings, labels) {
        shown["FilterPolicy"] = policy.into();
        shown[SCOPE] = scope_name(scope).into();
    }
    if let Some(queue) = &settings.dead_letter_queue {
        shown[REDRIVE] = match ATTRIBUTES.get(labels, REDRIVE) {
            Some(given) if dead_letter_queue(given).as_ref() == Ok(&settings.dead_letter_queue) => {
                given.into()
            }
            _ => json!({"deadLetterTargetArn": context.queue_arn(queue)}).to_string().into(),
        };
    }
    if !is_queue {
        shown["EffectiveDeliveryPolicy"] = delivery_policy::effective(&topic.settings, settings).into();
    }
    shown
}
