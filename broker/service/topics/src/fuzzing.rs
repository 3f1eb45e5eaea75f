//! Fuzz targets for what hidden queues store, for confirmation tokens, and for the filter counts of peers.

use bytes::Bytes;
use cmq_base::fuzzing::Target;
use cmq_cluster::types::{MessageId, PublishId};
use cmq_engine::attributes::QueueId;
use cmq_engine::head::{Attribute, AttributeValue, MessageHead};

use crate::confirm::Tokens;
use crate::copy::{MessageCopy, Source};
use crate::envelope::Contents;
use crate::fifo::record;
use crate::{Archived, MessageKind, Publication, PushMessage, matches};

pub const TARGETS: &[Target] = &[
    Target { name: "fifo_record", run: fifo_record, seeds: fifo_records },
    Target { name: "outbox_copy", run: outbox_copy, seeds: outbox_heads },
    Target { name: "confirmation_token", run: confirmation_token, seeds: || vec![issued_token()] },
    Target { name: "gossip_matches", run: gossip_matches, seeds: || vec![vec![5, 7, 0, 3, 0]] },
];

const KEY: [u8; 32] = [7; 32];
const SUBSCRIPTION: QueueId = QueueId(5);

fn fifo_record(input: &[u8]) {
    let (head, input) = (MessageHead::default().encode(), Bytes::copy_from_slice(input));
    _ = Archived::read(&head, &input);
    let Ok((message, subscriptions, revision)) = record::decode(&head, &input) else { return };
    let whole = record::encode_whole(&message, &subscriptions, revision);
    let (read, ..) = record::decode(&head, &whole).expect("it was just written");
    assert_eq!(record::encode_whole(&read, &subscriptions, revision), whole);
    let written = record::encode(&message, &subscriptions);
    let body = message.queue_body.unwrap_or(message.body);
    let kept = Publication {
        body,
        subject: message.subject,
        attributes: message.attributes,
        ..Publication::default()
    };
    assert_eq!(record::decode(&head, &written), Ok((kept, subscriptions, 0)));
}

fn fifo_records() -> Vec<Vec<u8>> {
    let attribute =
        Attribute { name: "a".into(), data_type: "String".into(), value: AttributeValue::Text("b".into()) };
    let message = Publication {
        body: "tea".into(),
        subject: Some("s".into()),
        attributes: vec![attribute],
        ..Publication::default()
    };
    vec![
        record::encode(&message, &[SUBSCRIPTION]).to_vec(),
        record::encode_whole(&message, &[SUBSCRIPTION], 9).to_vec(),
    ]
}

fn outbox_copy(input: &[u8]) {
    _ = (
        MessageCopy::from_given_up(input, Bytes::new()),
        Contents::of(input).map(|contents| contents.size()),
    );
    let source = Source::unordered(SUBSCRIPTION, MessageId(1));
    let Some(copy) = MessageCopy::from_outbox(input, Bytes::new(), source) else { return };
    let again = MessageCopy::from_outbox(&outbox_head(&copy), Bytes::new(), source)
        .expect("a stored copy is readable");
    assert_eq!((again.message, again.head), (copy.message, copy.head));
}

fn outbox_head(copy: &MessageCopy) -> Vec<u8> {
    copy.for_outbox(copy.head.deduplication_id.is_some())
        .head
        .expect("a copy in an outbox has a head")
        .encode()
}

fn outbox_heads() -> Vec<Vec<u8>> {
    let id = PublishId::parse("01234567-89ab-4def-8123-456789abcdef").expect("it is a UUID");
    let message = PushMessage { id, kind: MessageKind::Raw, body: Bytes::new(), tags: vec!["tag".into()] };
    vec![outbox_head(&MessageCopy::new(message))]
}

fn confirmation_token(input: &[u8]) {
    let confirmed = Tokens::new(KEY).verify(&String::from_utf8_lossy(input), 0);
    assert_eq!(confirmed, (input == issued_token()).then_some(SUBSCRIPTION));
}

fn issued_token() -> Vec<u8> {
    Tokens::new(KEY).issue(SUBSCRIPTION, 1_000).into_bytes()
}

fn gossip_matches(input: &[u8]) {
    for tally in matches::decode(input).unwrap_or_default().into_values() {
        let sum = tally.plus(tally);
        assert!(sum.matched >= tally.matched && sum.filtered >= tally.filtered, "a sum never wraps");
    }
}
