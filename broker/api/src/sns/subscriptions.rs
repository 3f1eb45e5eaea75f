//! The actions on subscriptions.

pub(super) mod attributes;
pub(super) mod endpoint;
mod replay_policy;

use cmq_admin::access::Right;
use cmq_engine::catalogue::Labels;
use cmq_topics::{
    Dialect, Format, Subscribed, Subscription, SubscriptionSettings, Target, TopicError,
    with_unsubscribe_token,
};
use serde_json::{Value, json};

use super::labels::ATTRIBUTES;
use super::parameters::boolean;
use super::{Code, Context, Credential, Error, Parameters, arn, page};
use crate::sqs::names::of_arn as queue_of_arn;

const WAS_AUTHENTICATED: &str = "ConfirmationWasAuthenticated";
const AUTHENTICATE_ON_UNSUBSCRIBE: &str = "AuthenticateOnUnsubscribe";

pub(super) async fn subscribe(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    const RETURN_ARN: &str = "ReturnSubscriptionArn";
    let (topic, given) = (parameters.topic("TopicArn")?, parameters.attributes()?);
    let returns_arn =
        parameters.optional(RETURN_ARN).map_or(Ok(false), |value| boolean(RETURN_ARN, &value))?;
    let endpoint = parameters.take("Endpoint").unwrap_or_default();
    let mut labels = Labels::default();
    let target = target(&topic, &parameters.required("Protocol")?, &endpoint, &mut labels);
    if target.is_err() {
        // SNS reports a missing topic first.
        context.service.needing(Right::View).topics().topic(&topic).await?;
    }
    let target = target?;
    let is_queue = matches!(target, Target::Queue(_));
    let mut settings = SubscriptionSettings {
        format: Format::Sns,
        is_pending: !is_queue,
        ..SubscriptionSettings::new(Dialect::Sns, context.origin.clone(), target)
    };
    ATTRIBUTES.set(&mut labels, "Endpoint", is_queue.then_some(&endpoint));
    attributes::Editor { topic: &topic, settings: &mut settings, labels: &mut labels }.set_all(&given)?;

    let Subscribed { subscription, is_new } =
        context.service.topics().subscribe(&topic, None, settings, labels).await?;
    if !is_new && !attributes::are_in_force(context, &subscription, &given) {
        return Err(Error::invalid(
            "Attributes Reason: Subscription already exists with different attributes",
        ));
    }
    if subscription.settings.is_pending && !returns_arn {
        return Ok(json!({"SubscriptionArn": "pending confirmation"}));
    }
    Ok(json!({"SubscriptionArn": context.subscription_arn(&subscription)}))
}

fn target(topic: &str, protocol: &str, endpoint: &str, labels: &mut Labels) -> Result<Target, Error> {
    match protocol.to_ascii_lowercase().as_str() {
        "sqs" => match queue_of_arn(endpoint) {
            None => Err(Error::invalid("SQS endpoint ARN")),
            // SNS does repeat the prefix here.
            Some(queue) if is_fifo(queue) && !is_fifo(topic) => Err(Error::invalid(
                "Invalid parameter: Endpoint Reason: FIFO SQS Queues can not be subscribed to standard SNS topics",
            )),
            Some(queue) => Ok(Target::Queue(queue.to_owned())),
        },
        scheme @ ("http" | "https") if endpoint.starts_with(&format!("{scheme}://")) => {
            endpoint::parse(endpoint, labels).map(Target::Http)
        }
        "http" | "https" => Err(Error::invalid("Endpoint must match the specified protocol")),
        "sms" | "email" | "email-json" | "application" | "lambda" | "firehose" => {
            Err(Error::unsupported_target(format_args!("Protocol {protocol}")))
        }
        _ => {
            Err(Error::invalid(format_args!("Amazon SNS does not support this protocol string: {protocol}")))
        }
    }
}

fn is_fifo(name: &str) -> bool {
    name.ends_with(".fifo")
}

pub(super) async fn confirm(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let (topic_arn, token) = (parameters.required("TopicArn")?, parameters.required("Token")?);
    let protects = parameters.optional(AUTHENTICATE_ON_UNSUBSCRIBE);
    let protects = protects.map_or(Ok(false), |value| boolean(AUTHENTICATE_ON_UNSUBSCRIBE, &value))?;
    // Neither is ever cleared, or fetching the link again would end the protection.
    let label = |labels: &mut Labels, was_pending: bool| {
        if was_pending && context.credential.is_checked() {
            *labels = with_unsubscribe_token(labels);
        }
        for (name, holds) in
            [(WAS_AUTHENTICATED, context.credential.is_signature()), (AUTHENTICATE_ON_UNSUBSCRIBE, protects)]
        {
            if holds {
                ATTRIBUTES.set(labels, name, Some("true"));
            }
        }
    };
    match context
        .service
        .topics()
        .confirm_and_label(arn::resource("TopicArn", &topic_arn)?, &token, label)
        .await
    {
        Ok(subscription) if context.service.topics().region().is_some() => {
            Ok(json!({"SubscriptionArn": context.subscription_arn(&subscription)}))
        }
        // An unsigned request names its region only in this ARN.
        Ok(subscription) => Ok(json!({"SubscriptionArn": format!("{topic_arn}:{}", subscription.uuid)})),
        // The caller may have no key, and must not learn which topics exist.
        Err(TopicError::TopicMissing(_)) => Err(TopicError::TokenInvalid.into()),
        Err(error) => Err(error.into()),
    }
}

pub(super) async fn unsubscribe(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let (service, arn) = (&context.service, parameters.subscription()?);
    let is_link = matches!(context.credential, Credential::Token | Credential::Link);
    if matches!(context.credential, Credential::Token) {
        service.topics().check_unsubscribe_token(&arn.uuid, &parameters.required("Token")?)?;
        service.cluster().admit_management()?;
    }
    let outcome = match service.topics().subscription(&arn.topic, arn.key()).await {
        Ok(_) if context.credential.is_signature() => {
            service.topics().unsubscribe(&arn.topic, arn.key()).await
        }
        Ok(found) if ATTRIBUTES.get(&found.labels, AUTHENTICATE_ON_UNSUBSCRIBE).is_some() => {
            let text = "The subscription was confirmed with AuthenticateOnUnsubscribe; sign the request";
            return Err(Error::new(Code::AuthorizationError, text));
        }
        Ok(found) if is_link && matches!(found.settings.target, Target::Queue(_)) => {
            Err(TopicError::Forbidden(
                "a link does not end the subscription of a queue; call Unsubscribe with an SDK",
            ))
        }
        // What a link does, its endpoint can undo.
        Ok(_) if is_link => match service.topics().deactivate_subscription(&arn.topic, arn.key()).await {
            Ok(false) => Err(TopicError::Forbidden(
                "the subscription is pending, was not made by an SNS client, or awaits an upgrade; ask its owner to remove it",
            )),
            outcome => outcome.map(drop),
        },
        Ok(_) => service.topics().unsubscribe(&arn.topic, arn.key()).await,
        Err(error) => Err(error),
    };
    match outcome {
        Ok(()) | Err(TopicError::TopicMissing(_) | TopicError::SubscriptionMissing) => Ok(Value::Null),
        Err(error) => Err(error.into()),
    }
}

/// Where keys decide who subscribes, a deactivated subscription stays in sight. Otherwise its endpoint could hide while the owner removes
/// subscribers, and return afterwards.
fn is_shown(context: &Context, subscription: &Subscription) -> bool {
    !subscription.is_deactivated() || context.credential.is_checked()
}

pub(super) async fn list_all(context: &Context, parameters: Parameters) -> Result<Value, Error> {
    list(context, None, parameters).await
}

pub(super) async fn list_by_topic(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    list(context, Some(&parameters.topic("TopicArn")?), parameters).await
}

async fn list(context: &Context, topic: Option<&str>, mut parameters: Parameters) -> Result<Value, Error> {
    let mut all = context.service.topics().subscriptions(topic).await?;
    all.retain(|subscription| is_shown(context, subscription));
    let (page, next_token) =
        page::select(&all, |one| vec![one.topic_name.clone(), one.name.clone()], &mut parameters)?;
    let rows = page.iter().map(|subscription| {
        let mut row = attributes::summary(context, subscription);
        if subscription.settings.is_pending && !subscription.is_deactivated() {
            row["SubscriptionArn"] = "PendingConfirmation".into();
        }
        row
    });
    Ok(json!({"Subscriptions": rows.collect::<Value>(), "NextToken": next_token}))
}

pub(super) async fn get_attributes(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let (service, arn) = (&context.service, parameters.subscription()?);
    match tokio::try_join!(
        service.topics().topic(&arn.topic),
        service.topics().subscription(&arn.topic, arn.key())
    ) {
        Ok((topic, subscription)) if is_shown(context, &subscription) => {
            Ok(json!({"Attributes": attributes::show(context, &topic, &subscription)}))
        }
        Ok(_) | Err(TopicError::TopicMissing(_)) => Err(TopicError::SubscriptionMissing.into()),
        Err(error) => Err(error.into()),
    }
}

pub(super) async fn set_attribute(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let (arn, name) = (parameters.subscription()?, parameters.required("AttributeName")?);
    let value = parameters.attribute_value("AttributeValue")?;
    let update = context.service.topics().update_subscription(&arn.topic, arn.key(), |settings, labels| {
        attributes::Editor { topic: &arn.topic, settings, labels }.set(&name, &value)
    });
    update.await?;
    if name == replay_policy::NAME {
        replay_policy::enforce(context, &arn.topic, arn.key(), &value).await?;
    }
    Ok(Value::Null)
}
