//! What a message carries beside its text. It stands before the text in the body row, and only where there is something.

use crate::codec::{DecodeError, Reader, Writer};

/// Attributes of one message (SQS).
pub const ATTRIBUTES_MAX: usize = 10;
/// Bytes of group, deduplication id, sender, trace and tags of one message. They count against no limit of its queue, but have to be stored
/// and answered.
pub const BESIDE_BYTES_MAX: usize = 4 << 10;
/// Tags of one message (CMQ topics).
pub const TAGS_MAX: usize = 5;

const FORMAT: u8 = 1;
/// As [`FORMAT`], and then the time of the first send. It needs engine version 6.
const FORMAT_WITH_SENT: u8 = 2;
/// The most that the time of the first send takes.
const SENT_BYTES_MAX: usize = 10;

/// What a message carries beside its text. The engine does not look at it: what it needs of it, it gets with the send.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageHead {
    /// Attributes of the sender, in its order; up to [`ATTRIBUTES_MAX`].
    pub attributes: Vec<Attribute>,
    /// Message group.
    pub group: Option<Box<str>>,
    /// Deduplication id, as given or computed.
    pub deduplication_id: Option<Box<str>>,
    /// Who sent it.
    pub sender: Option<Box<str>>,
    /// Tags by which subscriptions filter; up to [`TAGS_MAX`].
    pub tags: Vec<Box<str>>,
    /// Trace header (`AWSTraceHeader`).
    pub trace: Option<Box<str>>,
    /// Unix milliseconds at which it was sent to the source that it was pulled from. Receivers see this time; retention does not.
    pub first_sent_ms: Option<u64>,
}

/// One attribute of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attribute {
    /// Name.
    pub name: Box<str>,
    /// Data type with its label, such as `Number.float`.
    pub data_type: Box<str>,
    /// Value.
    pub value: AttributeValue,
}

impl Attribute {
    /// Bytes of name, type and value.
    pub fn size(&self) -> usize {
        self.name.len() + self.data_type.len() + self.value.bytes().len()
    }
}

/// Value of an attribute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AttributeValue {
    /// Of the types String and Number, as it was sent.
    Text(Box<str>),
    /// Of the type Binary.
    Binary(Box<[u8]>),
}

impl AttributeValue {
    /// The value as it was sent.
    pub fn bytes(&self) -> &[u8] {
        match self {
            Self::Text(text) => text.as_bytes(),
            Self::Binary(bytes) => bytes,
        }
    }
}

impl MessageHead {
    /// Bytes of everything but the attributes; see [`BESIDE_BYTES_MAX`].
    pub fn beside_bytes(&self) -> usize {
        let texts = [&self.group, &self.deduplication_id, &self.sender, &self.trace];
        let bytes: usize = texts.into_iter().flatten().chain(&self.tags).map(|text| text.len()).sum();
        bytes + self.first_sent_ms.map_or(0, |_| SENT_BYTES_MAX)
    }

    /// The bytes of the head.
    pub fn encode(&self) -> Vec<u8> {
        let mut out =
            Writer::with_format(if self.first_sent_ms.is_some() { FORMAT_WITH_SENT } else { FORMAT });
        out.int(self.attributes.len() as u64);
        for Attribute { name, data_type, value } in &self.attributes {
            out.blob(name.as_bytes()).blob(data_type.as_bytes());
            match value {
                AttributeValue::Text(text) => out.u8(1).blob(text.as_bytes()),
                AttributeValue::Binary(bytes) => out.u8(2).blob(bytes),
            };
        }
        out.text_option(self.group.as_deref())
            .text_option(self.deduplication_id.as_deref())
            .text_option(self.sender.as_deref())
            .text_option(self.trace.as_deref())
            .list(&self.tags, |tag, out| _ = out.blob(tag.as_bytes()));
        if let Some(sent_ms) = self.first_sent_ms {
            out.int(sent_ms);
        }
        out.bytes
    }

    /// Reads what [`MessageHead::encode`] wrote.
    ///
    /// # Errors
    /// When the bytes are damaged or of a newer format.
    pub fn decode(head: &[u8]) -> Result<Self, DecodeError> {
        let has_sent = head.first() == Some(&FORMAT_WITH_SENT);
        let format = if has_sent { FORMAT_WITH_SENT } else { FORMAT };
        let mut from = Reader::with_format(head, format, "the head of a message")?;
        let text = |from: &mut Reader<'_>| Ok(from.text()?.into());
        let attributes = from.list(ATTRIBUTES_MAX, |from| {
            let (name, data_type) = (text(from)?, text(from)?);
            let value = match from.u8()? {
                1 => AttributeValue::Text(text(from)?),
                2 => AttributeValue::Binary(from.blob()?.into()),
                _ => return Err(from.error()),
            };
            Ok(Attribute { name, data_type, value })
        })?;
        let mut option = || Ok::<_, DecodeError>(from.text_option()?.map(Into::into));
        let (group, deduplication_id, sender, trace) = (option()?, option()?, option()?, option()?);
        let tags = from.list(TAGS_MAX, text)?;
        let first_sent_ms = if has_sent { Some(from.int()?) } else { None };
        from.end()?;
        Ok(Self { attributes, group, deduplication_id, sender, tags, trace, first_sent_ms })
    }
}
