//! Counts what a replay would deliver, in steps that a client repeats.

use cmq_cluster::types::ServiceError;

use super::batch::Selection;
use crate::{ReplaySpan, SubscriptionKey, TopicError, Topics};

/// Pages of about 1 MiB that one step reads.
const PAGES_MAX: usize = 32;
/// Records of one page.
const PAGE_RECORDS_MAX: usize = 1_024;

/// What one step of a count has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplayCount {
    /// The span that would be in force.
    pub span: ReplaySpan,
    /// Messages of the span that pass the subscription's filter.
    pub matched: u64,
    /// Messages that were read for it.
    pub looked_at: u64,
    /// For the next step. None: this was the last.
    pub cursor: Option<String>,
}

impl Topics<'_> {
    /// Takes one step of the count of the messages that [`Topics::replay`] would deliver now.
    ///
    /// # Errors
    /// Topic, subscription or archive missing, span or cursor not valid, or the broker cannot take the call now.
    pub async fn count_replay(
        self,
        topic: &str,
        key: SubscriptionKey<'_>,
        span: ReplaySpan,
        cursor: Option<&str>,
    ) -> Result<ReplayCount, TopicError> {
        let (core, topic) = (&**self.core, self.topic(topic).await?);
        let subscription = self.known_subscription(&topic, key)?;
        let replay = core.new_replay(&topic, Some(&subscription), span).await?;
        let (mut shard, mut next) = cursor.map_or(Some((1, None)), decode).ok_or_else(|| {
            TopicError::Invalid("the cursor is not that of a count; begin again without one".into())
        })?;
        let _permit = core.cluster.walk_permit()?;
        core.cluster.catch_up().await?;
        let selection = Selection { core, topic: &topic, subscription: &subscription, replay: &replay };
        let mut count = ReplayCount { span: replay.span(), matched: 0, looked_at: 0, cursor: None };
        let mut pages = 0..PAGES_MAX;
        while shard <= core.cluster.directory.shards() {
            if pages.next().is_none() {
                return Ok(ReplayCount { cursor: Some(encode(shard, next)), ..count });
            }
            let from = match next {
                Some(place) => place,
                None => selection.start(shard).await?,
            };
            let page = selection.archive(shard).read(from, PAGE_RECORDS_MAX).await?;
            let selected = selection.select(&page, |_, _| ()).await;
            let selected = selected.map_err(|failure| ServiceError::internal(failure.to_string()))?;
            count.matched += selected.matches.len() as u64;
            count.looked_at += selected.passed as u64;
            (shard, next) = if selected.is_last {
                (shard + 1, None)
            } else {
                (shard, Some(page.messages.last().map_or(from, |last| last.place + 1)))
            };
        }
        Ok(count)
    }
}

/// A shard, and the place in its archive unless the count has yet to seek its start.
fn encode(shard: u16, place: Option<u64>) -> String {
    place.map_or_else(|| shard.to_string(), |place| format!("{shard}-{place}"))
}

fn decode(cursor: &str) -> Option<(u16, Option<u64>)> {
    let (shard, place) = match cursor.split_once('-') {
        Some((shard, place)) => (shard, Some(place.parse().ok()?)),
        None => (cursor, None),
    };
    Some((shard.parse().ok().filter(|shard| *shard > 0)?, place))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_cursor_that_was_given_out_is_read() {
        for (shard, place) in [(1, None), (511, Some(u64::MAX))] {
            assert_eq!(decode(&encode(shard, place)), Some((shard, place)));
        }
        for wrong in ["", "0", "1-", "-1", "1-2-3", "70000"] {
            assert_eq!(decode(wrong), None, "{wrong}");
        }
    }
}
