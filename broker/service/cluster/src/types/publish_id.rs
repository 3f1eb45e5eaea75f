//! The id of a publish.

use std::fmt;

use uuid::{Builder, Uuid};

/// Names a published message in all its copies; displayed as a UUID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PublishId(Uuid);

impl PublishId {
    /// A new one.
    pub fn random() -> Self {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).expect("the system gave random bytes when the broker started");
        Self(Builder::from_random_bytes(bytes).into_uuid())
    }

    /// 63 bits of it, for CMQ.
    pub fn number(self) -> u64 {
        let (high, low) = self.0.as_u64_pair();
        (high ^ low) >> 1
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        Uuid::from_slice(bytes).ok().map(Self)
    }

    /// Reads an id as it is displayed. None: the text is no UUID.
    pub fn parse(text: &str) -> Option<Self> {
        Uuid::try_parse(text).ok().map(Self)
    }
}

impl fmt::Display for PublishId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}
