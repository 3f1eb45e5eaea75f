//! The calls that explain who may do what.

use cmq_admin::access::{AccessInfo, Decision, Identity, Right};
use cmq_cluster::trail::Object;
use cmq_cluster::types::NAME_BYTES_MAX;
use hyper::StatusCode;

use super::frame::Need::Read;
use super::frame::{ApiError, Call, Parameter, Route, Values, not_for_teams};

const CAN_I: &[Parameter] = &[
    Parameter::new("identity", Values::Any, "Required: a ServiceAccount, as NAMESPACE/NAME."),
    Parameter::new("right", Values::Any, "Required: view, send, receive or manage."),
    Parameter::new("queue", Values::Text(NAME_BYTES_MAX), "The queue, unless a topic is named."),
    Parameter::new("topic", Values::Text(NAME_BYTES_MAX), "The topic, unless a queue is named."),
];

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /access", "getAccess", Read, info)
            .for_teams()
            .about("Get the issuer and the deny list that this broker has loaded."),
        Route::new("GET /can-i", "canI", Read, can_i)
            .for_teams()
            .query(CAN_I)
            .about("Explain whether a ServiceAccount has a right on a queue or topic."),
    ]
}

async fn can_i(call: Call) -> Result<Decision, ApiError> {
    let [identity, right] = ["identity", "right"].map(|name| call.query.get(name).unwrap_or_default());
    let identity =
        identity.parse::<Identity>().map_err(|rule| ApiError::parameter("identity", identity, rule))?;
    let right = right.parse::<Right>().map_err(|rule| ApiError::parameter("right", right, rule))?;
    let object = match (call.query.get("queue"), call.query.get("topic")) {
        (Some(queue), None) => Object::Queue(queue),
        (None, Some(topic)) => Object::Topic(topic),
        _ => {
            return Err(ApiError::new(
                StatusCode::BAD_REQUEST,
                "invalid_parameter",
                "name either a queue or a topic",
            ));
        }
    };
    // A team also sees the topics of others that admit it, but not whom else they admit.
    if let Object::Topic(name) = object
        && !call.acts_for(Some(identity.parts().0))
        && !call.acts_for(call.service()?.topics().topic(name).await?.namespace())
    {
        return Err(not_for_teams());
    }
    let decision = call.service()?.topics().decide(&identity, right, object).await?;
    if call.console.options().access.is_open() {
        let reason = format!("this broker is open to anybody; if it enforced grants: {}", decision.reason);
        return Ok(Decision { allowed: true, reason });
    }
    Ok(decision)
}

async fn info(call: Call) -> Result<AccessInfo, ApiError> {
    let Some((keys, _)) = call.console.options().access.keys() else {
        return Ok(AccessInfo { open: true, ..AccessInfo::default() });
    };
    let exchange = keys.exchange();
    let issuer_keys = exchange.iter().flat_map(|exchange| exchange.key_ids()).map(str::to_owned).collect();
    let mut deny = call.service()?.queues().denied();
    deny.retain(|subject| call.acts_for(subject.split('/').next()));
    let policy = exchange.map(|exchange| exchange.policy().clone()).unwrap_or_default();
    let creators = exchange.iter().flat_map(|exchange| exchange.creators()).map(|it| it.as_str().to_owned());
    Ok(AccessInfo {
        open: false,
        static_keys: keys.count(),
        issuer: exchange.map(|exchange| exchange.issuer().to_owned()),
        audience: exchange.map(|exchange| exchange.audience().to_owned()),
        issuer_keys,
        deny,
        may_create: creators.filter(|subject| call.acts_for(subject.split('/').next())).collect(),
        unusable_issuer_keys: exchange
            .map(|exchange| exchange.unusable_key_ids().to_vec())
            .unwrap_or_default(),
        former_issuers: policy.former_issuers,
        self_service: policy.self_service,
    })
}
