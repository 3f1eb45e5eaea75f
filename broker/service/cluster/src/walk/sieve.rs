//! Picks the messages of a page from those that were read. No I/O.

use std::collections::BTreeMap;

use bytes::Bytes;
use cmq_admin::places::UNREADABLE_IDS_MAX;
use cmq_admin::triage::Decoded;
use cmq_engine::browse::MessageView;
use cmq_engine::head::MessageHead;
use cmq_engine::limits::TAKE_MESSAGES_MAX;
use cmq_replication::GroupId;
use cmq_replication::runtime::browse::LookedUp;

use crate::types::MessageId;
use crate::walk::{
    BodyPart, MessageQuery, PAGE_BODY_BYTES_MAX, PAGE_MESSAGES_MAX, SEARCHED_BYTES_MAX,
    SEARCHED_MESSAGES_MAX, SeenMessage, StoredMessage,
};

/// Selects messages by what only the layers above can tell: their content, and where they came from.
pub trait Sieve: Send + Sync {
    /// Whether each message has to be read to know if it is wanted.
    fn searches(&self) -> bool;

    /// Whether bodies and attributes are also shown decoded.
    fn decodes(&self) -> bool;

    /// None: the message does not belong on the page. `body` is None if it is corrupt.
    fn examine(
        &self,
        view: &MessageView,
        body: Option<&[u8]>,
        head: MessageHead,
        spent: &mut Spent,
    ) -> Option<Findings>;
}

/// What one page wants.
pub(super) struct Picker {
    pub(super) query: MessageQuery,
    /// None: all that the query finds.
    pub(super) sieve: Option<Box<dyn Sieve>>,
}

impl Picker {
    pub(super) fn searches(&self) -> bool {
        self.sieve.as_ref().is_some_and(|sieve| sieve.searches())
    }

    fn decodes(&self) -> bool {
        self.sieve.as_ref().is_some_and(|sieve| sieve.decodes())
    }

    pub(crate) fn limit(&self) -> usize {
        self.query.limit.clamp(1, TAKE_MESSAGES_MAX)
    }

    /// Whether sifting may take so long that it needs a thread of its own.
    pub(crate) fn is_slow(&self) -> bool {
        self.searches() || self.decodes()
    }

    pub(crate) fn is_full(&self, spent: Spent) -> bool {
        spent.picked >= self.limit()
            || self.decodes() && spent.shown_bytes >= PAGE_BODY_BYTES_MAX
            || self.is_searched_enough(spent)
    }

    fn is_searched_enough(&self, spent: Spent) -> bool {
        (self.is_slow() || spent.searched > spent.picked.min(PAGE_MESSAGES_MAX))
            && (spent.searched >= SEARCHED_MESSAGES_MAX || spent.searched_bytes >= SEARCHED_BYTES_MAX)
    }

    /// Picks from messages with their bodies and heads, until the page is full.
    pub(crate) fn sift(
        &self,
        shard: GroupId,
        messages: Vec<(MessageView, (LookedUp, Bytes))>,
        mut spent: Spent,
    ) -> (Vec<(StoredMessage, Findings)>, Spent) {
        let mut picked = Vec::new();
        for (mut view, (body, encoded_head)) in messages {
            spent.searched += 1;
            spent.searched_bytes += view.slot.bytes as usize;
            let head = MessageHead::decode(&encoded_head);
            let is_damaged =
                matches!(body, LookedUp::Damaged(_)) || head.is_err() && !encoded_head.is_empty();
            let head = head.unwrap_or_default();
            view.group = view.group.or_else(|| head.group.clone());
            let (id, unreadable) = (MessageId::of(shard, view.slot.body), spent.unreadable());
            if let Some(findings) = self.examine(shard, &view, &body, head, &mut spent) {
                let (body, head) = self.shown_part(body, encoded_head);
                let message = StoredMessage { seen: SeenMessage::new(shard, view, body), head };
                spent.picked += 1;
                spent.shown_bytes += message.head.len() + message.body().map_or(0, |body| body.len());
                picked.push((message, findings));
            } else {
                spent.damaged += usize::from(is_damaged);
            }
            if spent.unreadable() > unreadable
                && let Some(free) = spent.unreadable_ids.iter_mut().find(|it| it.is_none())
            {
                *free = Some(id);
            }
            if self.is_full(spent) {
                break;
            }
        }
        (picked, spent)
    }

    fn shown_part(&self, body: LookedUp, head: Bytes) -> (Option<LookedUp>, Bytes) {
        match (self.query.body, body) {
            (BodyPart::None, LookedUp::Found(_)) => (None, Bytes::new()),
            // A copy, so that the page does not hold the whole body.
            (BodyPart::Prefix(bytes), LookedUp::Found(body)) => {
                let prefix = Bytes::copy_from_slice(&body[..bytes.min(body.len())]);
                (Some(LookedUp::Found(prefix)), only_tags(&head))
            }
            (_, body) => (Some(body), head),
        }
    }

    /// None: the message does not belong on the page.
    fn examine(
        &self,
        shard: GroupId,
        view: &MessageView,
        body: &LookedUp,
        head: MessageHead,
        spent: &mut Spent,
    ) -> Option<Findings> {
        if self.query.is_of_other_group(view) || self.query.is_late(shard, view) && head.sender.is_some() {
            return None;
        }
        let body = match body {
            LookedUp::Gone => return None,
            LookedUp::Damaged(_) => None,
            LookedUp::Found(body) => Some(&body[..]),
        };
        self.sieve.as_ref().map_or(Some(Findings::default()), |sieve| sieve.examine(view, body, head, spent))
    }
}

/// What searching and decoding found out about a message.
#[derive(Debug, Default)]
pub struct Findings {
    /// Where in the message the search found its text.
    pub found_in: Option<String>,
    /// The decoded body, if that was asked for and there was something to decode.
    pub body: Option<Decoded>,
    /// The decoded values of attributes, by their names.
    pub attributes: BTreeMap<String, String>,
}

/// What one page has used of its limits.
#[derive(Clone, Copy, Debug, Default)]
pub struct Spent {
    pub(crate) picked: usize,
    /// Bytes of the bodies, heads and decoded texts on the page.
    pub shown_bytes: usize,
    /// Messages that were read, whether they were picked or not.
    pub searched: usize,
    /// Those without a match that were decoded only in part, and so may have one.
    pub partly_searched: usize,
    /// Those without a match that are corrupt.
    pub damaged: usize,
    /// The first of those that were decoded in part, or are corrupt.
    pub unreadable_ids: [Option<MessageId>; UNREADABLE_IDS_MAX],
    /// Read and decoded.
    pub searched_bytes: usize,
}

impl Spent {
    /// Messages that may have a match unnoticed.
    pub fn unreadable(&self) -> usize {
        self.partly_searched + self.damaged
    }
}

/// A head with nothing but its tags, which hold the origin of a copy. Attributes can be as large as a body.
fn only_tags(head: &[u8]) -> Bytes {
    let tags = MessageHead::decode(head).unwrap_or_default().tags;
    MessageHead { tags, ..MessageHead::default() }.encode().into()
}
