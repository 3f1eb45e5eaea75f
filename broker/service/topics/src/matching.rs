//! Finds the subscriptions that get a message. A small publish is matched in place, and any other as long work, in turns.

use std::sync::Arc;

use cmq_base::long_work;
use cmq_engine::head::Attribute;

use crate::filter::Candidate;
use crate::publication::Original;
use crate::{MessageFilter, Publication, Subscription, Topic, TopicCore, TopicError};

/// Bytes of messages that are parsed in place, and bytes of filters that are compiled and run there. Either takes a few milliseconds.
const IN_PLACE_BYTES_MAX: usize = 128 << 10;
/// Bytes of messages times those of one filter that is run in place. Nothing interrupts a single filter.
const IN_PLACE_PRODUCT_MAX: usize = 2 << 20;
/// [Steps](Candidate::steps) of a publish after which its other filters become long work.
const IN_PLACE_STEPS_MAX: usize = 200_000;
/// Steps after which long work lets the next owner have its turn. Each turn parses and indexes the message again, which takes far less,
/// so a publish that waits holds no memory for that.
pub(crate) const TURN_STEPS_MAX: usize = 16_000_000;
/// Bytes from which a message is large work: its indexes can take 50 times as much.
const LARGE_MESSAGE_BYTES: usize = 256 << 10;
/// What an RSA signature costs.
const STEPS_PER_SIGNATURE: usize = 50_000;
/// Bytes of an envelope that are rendered in about the time of one step.
const RENDERED_BYTES_PER_STEP: usize = 8;

/// Matches the messages of one publish.
pub(crate) struct Matcher<'a> {
    core: &'a TopicCore,
    topic: &'a Topic,
    /// What is left of [`IN_PLACE_STEPS_MAX`].
    steps_in_place: usize,
}

/// A message on its way through the filters.
struct Matching<'m, 's> {
    original: &'m Original,
    /// Whether those that match get a copy, which must fit and may need a signature.
    makes_copies: bool,
    rest: &'s [Arc<Subscription>],
    matched: Vec<&'s Subscription>,
}

impl<'a> Matcher<'a> {
    pub(crate) fn new<'s>(
        core: &'a TopicCore,
        topic: &'a Topic,
        subscriptions: impl Iterator<Item = &'s Arc<Subscription>>,
        messages: &[Original],
    ) -> Self {
        let is_small =
            is_small(subscriptions.map(|it| &it.settings.filter), messages.iter().map(|it| &it.message))
                && messages.iter().all(Original::surely_fits);
        Self { core, topic, steps_in_place: if is_small { IN_PLACE_STEPS_MAX } else { 0 } }
    }

    /// Those of `subscriptions` that get a message.
    ///
    /// # Errors
    /// The copy for one of them is one that no queue could store.
    pub(crate) async fn receivers<'s>(
        &mut self,
        original: &Original,
        subscriptions: &'s [Arc<Subscription>],
    ) -> Result<Vec<&'s Subscription>, TopicError> {
        self.run(Matching { original, makes_copies: true, rest: subscriptions, matched: Vec::new() }).await
    }

    /// Those of `revoked` that would have got a message.
    pub(crate) async fn missers<'s>(
        &mut self,
        original: &Original,
        revoked: &'s [Arc<Subscription>],
    ) -> Result<Vec<&'s Subscription>, TopicError> {
        self.run(Matching { original, makes_copies: false, rest: revoked, matched: Vec::new() }).await
    }

    async fn run<'s>(&mut self, mut matching: Matching<'_, 's>) -> Result<Vec<&'s Subscription>, TopicError> {
        let (core, topic) = (self.core, self.topic);
        let steps = matching.advance(core, topic, self.steps_in_place)?;
        self.steps_in_place = self.steps_in_place.saturating_sub(steps);
        let message = &matching.original.message;
        while !matching.rest.is_empty() {
            take_turn(topic, message, || matching.advance(core, topic, TURN_STEPS_MAX)).await?;
        }
        Ok(matching.matched)
    }
}

impl Matching<'_, '_> {
    /// Runs filters until they have taken `steps_max`, and returns what they took.
    fn advance(&mut self, core: &TopicCore, topic: &Topic, steps_max: usize) -> Result<usize, TopicError> {
        let Publication { body, attributes, tags, routing_key, .. } = &self.original.message;
        let (candidate, mut copy_steps) = (Candidate::new(body, attributes, tags, routing_key), 0);
        while candidate.steps() + copy_steps < steps_max
            && let Some(subscription) = self.rest.split_off_first()
        {
            if subscription.matches(&candidate) {
                if self.makes_copies {
                    if self.original.sign_ahead(topic, subscription, core) {
                        copy_steps +=
                            STEPS_PER_SIGNATURE + self.original.escaped_bytes / RENDERED_BYTES_PER_STEP;
                    }
                    copy_steps +=
                        self.original.check_size(topic, subscription, core)? / RENDERED_BYTES_PER_STEP;
                }
                self.matched.push(subscription);
            }
        }
        Ok(candidate.steps() + copy_steps)
    }
}

/// Runs `filters` on a message as long work. They should end after [`TURN_STEPS_MAX`].
pub(crate) async fn take_turn<T>(topic: &Topic, message: &Publication, filters: impl FnOnce() -> T) -> T {
    // A team gets no more turns by having more topics.
    let owner = topic.entry.tenant().ok_or(topic.id);
    if message.size() > LARGE_MESSAGE_BYTES {
        long_work::run_large(owner, filters).await
    } else {
        long_work::run(owner, filters).await
    }
}

/// Whether these filters may begin on these messages in place.
fn is_small<'a, 'b>(
    filters: impl Iterator<Item = &'a MessageFilter>,
    messages: impl ExactSizeIterator<Item = &'b Publication>,
) -> bool {
    let (mut all_bytes, mut longest_on_body, mut longest_on_attributes) = (0, 0, 0);
    for filter in filters {
        all_bytes += match filter {
            MessageFilter::All => 0,
            MessageFilter::Tags(words) | MessageFilter::BindingKeys(words) => {
                words.iter().map(String::len).sum()
            }
            MessageFilter::AttributePolicy(policy) => {
                longest_on_attributes = policy.len().max(longest_on_attributes);
                policy.len()
            }
            MessageFilter::BodyPolicy(policy) => {
                longest_on_body = policy.len().max(longest_on_body);
                policy.len()
            }
        };
    }
    let (count, mut body_bytes, mut attribute_bytes) = (messages.len(), 0, 0);
    for message in messages {
        body_bytes += message.body.len();
        attribute_bytes += message.attributes.iter().map(Attribute::size).sum::<usize>();
    }
    let is_light = |read: usize, longest: usize| {
        longest == 0 || read <= IN_PLACE_BYTES_MAX && read.saturating_mul(longest) <= IN_PLACE_PRODUCT_MAX
    };
    count * all_bytes <= IN_PLACE_BYTES_MAX
        && is_light(body_bytes, longest_on_body)
        && is_light(attribute_bytes, longest_on_attributes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_filters_read_makes_a_publish_long() {
        let is_small = |filter: &MessageFilter, subscriptions: usize, body_bytes: usize| {
            let message = Publication { body: vec![b' '; body_bytes].into(), ..Publication::default() };
            is_small(std::iter::repeat_n(filter, subscriptions), std::iter::once(&message))
        };
        let policy = r#"{"status":["paid"]}"#;
        let on_body = MessageFilter::BodyPolicy(policy.into());
        assert!(is_small(&on_body, 1_000, 4 << 10));
        assert!(!is_small(&on_body, 1, 256 << 10));
        assert!(is_small(&MessageFilter::AttributePolicy(policy.into()), 1_000, 256 << 10));
        assert!(!is_small(&MessageFilter::BodyPolicy(policy.repeat(100)), 1, 4 << 10));
        assert!(!is_small(&MessageFilter::BindingKeys(vec!["#.".repeat(16); 5]), 1_000, 1));
    }
}
