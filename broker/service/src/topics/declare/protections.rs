//! The settings of a subscription that no declaration removes unasked.

use crate::topics::{Format, MessageFilter, SubscriptionSettings, Target};

/// What is lost where fields fall back to their defaults.
pub(crate) fn lost_protections(old: &SubscriptionSettings, new: &SubscriptionSettings) -> Vec<&'static str> {
    use MessageFilter::{All, AttributePolicy, BindingKeys, BodyPolicy, Tags};
    let filters = |settings: &SubscriptionSettings| match &settings.filter {
        All => false,
        Tags(list) | BindingKeys(list) => !list.is_empty(),
        AttributePolicy(policy) | BodyPolicy(policy) => policy != "{}",
    };
    let mut losses = vec![
        (old.dead_letter_queue.is_some() && new.dead_letter_queue.is_none(), "loses its dead-letter queue"),
        (filters(old) && !filters(new), "loses its filter, so its target gets every message"),
        (
            matches!((&old.filter, &new.filter), (BodyPolicy(_), AttributePolicy(_))),
            "filters by attributes instead of the body",
        ),
        (old.format != Format::Raw && new.format == Format::Raw, "delivers messages without their envelope"),
    ];
    if let (Target::Http(old), Target::Http(new)) = (&old.target, &new.target) {
        losses.extend([
            (old.authorization.is_some() && new.authorization.is_none(), "loses its Authorization header"),
            (old.signing_secret.is_some() && new.signing_secret.is_none(), "no longer signs its requests"),
            (old.ca.is_some() && new.ca.is_none(), "trusts the system's CAs instead of its own"),
            (old.url.starts_with("https:") && new.url.starts_with("http:"), "pushes without TLS"),
        ]);
    }
    losses.into_iter().filter_map(|(is_lost, effect)| is_lost.then_some(effect)).collect()
}
