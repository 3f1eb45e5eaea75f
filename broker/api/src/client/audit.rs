//! The audit records of the client port.

use std::net::IpAddr;

use cmq_access::audit::{Audit, Event, Level, Record};
use cmq_cluster::trail::Trail;

use super::{Answer, Read};
use crate::cmq;
use crate::gate::Gate;
use crate::rules::{CallSummary, Class};

/// A call that is being audited.
pub(super) struct Audited {
    record: Record,
    trail: Trail,
    gate: Gate,
}

impl Audited {
    /// None: the audit log is off, or the request is no call. Boxed, so that other long polls do not hold its memory.
    pub(super) fn begin(audit: &Audit, read: &Read, address: IpAddr, gate: &Gate) -> Option<Box<Self>> {
        let CallSummary { api, request_id, action, key } = match read {
            _ if !audit.is_on() => return None,
            Read::Cmq(request, _) => request.summary(),
            Read::Api3(request, _) => request.summary(),
            Read::Sqs(request, _) => request.summary(),
            Read::Sns(request, _) => request.summary(),
            Read::Answered(_) | Read::Certificate(_) | Read::Nowhere => return None,
        };
        let (action, class) = action.unwrap_or(("Unknown", Class::Read));
        let event = Event {
            api,
            action,
            identity: key.and_then(|key| key.identity()).map(ToString::to_string),
            key_id: key.map(|key| key.id().into()),
            pod: key.and_then(|key| key.pod()).map(Into::into),
            address: Some(address),
            ..Event::default()
        };
        let level = if class == Class::Change { Level::Changes } else { Level::All };
        let (record, trail) = (audit.begin(level, Some(request_id), event), Trail::default());
        Some(Box::new(Self { record, gate: gate.with_trail(trail.clone()), trail }))
    }

    /// The gate through which the call must go.
    pub(super) fn gate(&self) -> &Gate {
        &self.gate
    }

    pub(super) fn finish(&mut self, answer: &Answer) {
        match answer {
            // CMQ reports an empty queue as an error.
            Answer::Cmq(answer, _) if [0, cmq::Error::NO_MESSAGE.code].contains(&answer.code) => {
                self.record.set_result(None)
            }
            Answer::Cmq(answer, _) => self.record.set_result(Some(&answer.code.to_string())),
            Answer::Sqs(answer) | Answer::Sts(answer) => self.record.set_result(answer.error_code()),
            Answer::Api3(answer) => self.record.set_result(answer.error.map(cmq::v3::Code::name)),
            Answer::Sns(answer) => self.record.set_result(answer.error_code()),
        }
    }
}

impl Drop for Audited {
    fn drop(&mut self) {
        self.record.add_trail(&self.trail);
    }
}
