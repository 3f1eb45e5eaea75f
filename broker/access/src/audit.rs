//! The audit log: who did what, as JSON lines.
//!
//! Calls only add to a bounded buffer, and a thread writes it. So a slow reader loses lines, which are counted, and delays no call.

mod buffer;
#[cfg(test)]
mod tests;
mod writer;

use std::io::{self, Write};
use std::net::IpAddr;
use std::sync::Arc;

use cmq_admin::access::Grant;
use cmq_admin::people::Role;
use cmq_cluster::trail::Trail;
use prometheus::IntCounter;
use serde::Serialize;

use buffer::{Buffer, Details};

pub use writer::AuditWriter;

/// The result of a call that succeeded.
pub const OK: &str = "OK";
/// The result of a call that responds with a success, and lists parts that it refused.
pub const REFUSED: &str = "Refused";

/// Which events are logged. Each level includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Nothing.
    #[default]
    None,
    /// Failed calls, token exchanges, changes, and admin calls that read bodies.
    Changes,
    /// Also calls that send, receive, delete or only read.
    All,
}

/// What a line says, besides its time and request id. It has no field for a body, token, secret, signature or receipt handle.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Event {
    /// The protocol; `broker` for what the broker reports of itself.
    pub api: &'static str,
    /// The action, by its name in the protocol.
    pub action: &'static str,
    /// The caller's ServiceAccount, `person:NAME`, or its credential in the admin API.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<String>,
    /// The access key, if the signature was right. An unknown id may be a misplaced secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_id: Option<String>,
    /// The pod whose token was exchanged for the key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod: Option<String>,
    /// The other end of the connection.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<IpAddr>,
    /// What a caller of the admin API says of itself, unverified.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub requested_by: Option<String>,
    /// The queues and topics concerned.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub objects: Vec<String>,
    /// All grants of the object after a change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grants: Option<Vec<Grant>>,
    /// [`OK`], or the protocol's error code.
    pub result: String,
}

/// A handle of the audit log; cheap to clone. The default logs nothing.
#[derive(Clone, Debug, Default)]
pub struct Audit {
    level: Level,
    buffer: Arc<Buffer>,
}

impl Audit {
    /// Starts writing to `output`, until the writer is dropped. `lost` counts the lines that were not written.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start(
        level: Level,
        output: impl Write + Send + 'static,
        lost: IntCounter,
    ) -> io::Result<(Self, AuditWriter)> {
        let buffer = Arc::new(Buffer::new(lost));
        Ok((Self { level, buffer: buffer.clone() }, AuditWriter::start(buffer, output)?))
    }

    /// Whether anything is logged.
    pub fn is_on(&self) -> bool {
        self.level != Level::None
    }

    /// Begins the record of a call. A success is logged from `level` on, and a failure always.
    pub fn begin(&self, level: Level, request_id: Option<String>, event: Event) -> Record {
        let details = Details { request_id, role: None };
        Record { audit: self.clone(), level, details, event, has_failed: false }
    }
}

/// A call in progress. It is logged when dropped, so a caller cannot hide a change by closing its connection early.
#[derive(Debug)]
pub struct Record {
    audit: Audit,
    level: Level,
    details: Details,
    event: Event,
    has_failed: bool,
}

impl Record {
    /// The event, for what becomes known during the call.
    pub fn event(&mut self) -> &mut Event {
        &mut self.event
    }

    /// Sets the role with which a person makes the call.
    pub fn set_role(&mut self, role: Role) {
        self.details.role = Some(role);
    }

    /// Sets the result: the error code, or None for a success.
    pub fn set_result(&mut self, error: Option<&str>) {
        self.has_failed = error.is_some();
        self.event.result = error.unwrap_or(OK).to_owned();
    }

    /// Takes the objects of a call that has ended, and turns a success into [`REFUSED`] if a part of it was.
    pub fn add_trail(&mut self, trail: &Trail) {
        self.event.objects = trail.take();
        if self.event.result == OK && trail.has_refusal() {
            // A change keeps its own line, because its other parts may have been made.
            self.has_failed = self.level == Level::All;
            self.event.result = REFUSED.into();
        }
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        let (mut event, details) = (std::mem::take(&mut self.event), std::mem::take(&mut self.details));
        if event.result.is_empty() {
            event.result = "Interrupted".into();
        }
        if self.has_failed && self.audit.is_on() {
            self.audit.buffer.add_failure(event, details);
        } else if self.level <= self.audit.level {
            self.audit.buffer.add(event, details, self.level);
        }
    }
}
