//! The settings of a subscription that no declaration removes unasked.

use crate::omission::Guarded;
use crate::{Format, MessageFilter, SubscriptionSettings, Target};

/// What is lost where fields fall back to their defaults, each with its field if that can cost messages.
pub fn lost_protections(
    old: &SubscriptionSettings,
    new: &SubscriptionSettings,
) -> Vec<(&'static str, Option<Guarded>)> {
    use MessageFilter::{All, AttributePolicy, BindingKeys, BodyPolicy, Tags};
    let filters = |settings: &SubscriptionSettings| match &settings.filter {
        All => false,
        Tags(list) | BindingKeys(list) => !list.is_empty(),
        AttributePolicy(policy) | BodyPolicy(policy) => policy != "{}",
    };
    let of_messages = [
        (
            old.dead_letter_queue.is_some() && new.dead_letter_queue.is_none(),
            ("loses its dead-letter queue", Some(Guarded::DeadLetter)),
        ),
        (
            matches!((&old.filter, &new.filter), (BodyPolicy(_), AttributePolicy(_))),
            ("filters by attributes instead of the body", Some(Guarded::FilterScope)),
        ),
    ];
    let mut others = vec![
        (filters(old) && !filters(new), "loses its filter, so its target gets every message"),
        (old.format != Format::Raw && new.format == Format::Raw, "delivers messages without their envelope"),
    ];
    if let (Target::Http(old), Target::Http(new)) = (&old.target, &new.target) {
        others.extend([
            (old.authorization.is_some() && new.authorization.is_none(), "loses its Authorization header"),
            (old.signing_secret.is_some() && new.signing_secret.is_none(), "no longer signs its requests"),
            (old.ca.is_some() && new.ca.is_none(), "trusts the system's CAs instead of its own"),
            (old.url.starts_with("https:") && new.url.starts_with("http:"), "pushes without TLS"),
        ]);
    }
    let others = others.into_iter().map(|(is_lost, effect)| (is_lost, (effect, None)));
    of_messages.into_iter().chain(others).filter_map(|(is_lost, loss)| is_lost.then_some(loss)).collect()
}
