//! The fields of a manifest whose defaults can drop messages.

use cmq_model::protection::Protection;

/// A field whose default drops messages that another value keeps. If a manifest leaves it out, the value in force stays until
/// somebody consents, because a forgotten field must not cost a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guarded {
    /// Of a Queue.
    Retention,
    /// Of a Queue.
    Rewind,
    /// Of a Queue or a Subscription.
    DeadLetter,
    /// Of a Topic.
    DeduplicationScope,
    /// Of a Topic.
    WhenBacklogFull,
    /// Of a Topic.
    Archive,
    /// Of a Subscription.
    FilterScope,
}

impl Guarded {
    /// Every such field.
    pub const ALL: [Self; 7] = [
        Self::Retention,
        Self::Rewind,
        Self::DeadLetter,
        Self::DeduplicationScope,
        Self::WhenBacklogFull,
        Self::Archive,
        Self::FilterScope,
    ];

    /// The annotation that consents, with the names of fields and commas between them. It is the same in Kubernetes.
    pub const CONSENT: &str = "cmq.dev/allow-removal";

    /// Its path in the spec, with dots.
    pub fn name(self) -> &'static str {
        match self {
            Self::Retention => Protection::Retention.field(),
            Self::Rewind => Protection::Rewind.field(),
            Self::DeadLetter => Protection::DeadLetter.field(),
            Self::DeduplicationScope => "fifo.deduplicationScope",
            Self::WhenBacklogFull => "whenBacklogFull",
            Self::Archive => "archive",
            Self::FilterScope => "filterPolicyScope",
        }
    }
}
