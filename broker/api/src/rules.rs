//! What every action of SQS, SNS and CMQ must state about itself. The protocols' tables of actions do not compile without it.

use std::collections::{BTreeMap, BTreeSet};

use cmq_access::Key;
use cmq_queues::claims::FalseClaim;
use cmq_service::Service;
use parking_lot::Mutex;

pub(crate) use cmq_admin::access::Right;

#[derive(Clone, Copy, Debug)]
pub(crate) struct ActionRules {
    /// What an identity needs on the queue or topic that the call names. To create, change or delete one also takes `mayCreate`.
    pub(crate) right: Right,
    pub(crate) class: Class,
    pub(crate) replay: Replay,
}

/// Decides the audit level, and whether `--manage-rate` applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    /// Sends, receives or deletes single messages.
    Message,
    /// Lists or describes.
    Read,
    /// Changes a queue, topic or subscription as a whole.
    Change,
}

/// Whether the replay guard refuses a signature that it has seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Replay {
    /// A replay would do lasting harm.
    Guarded,
    /// A replay changes nothing, or only for a while: received messages come back. Workers with a poor source of nonces also sign
    /// equal receives in good faith.
    Allowed,
}

/// A call before it is served, for the audit log.
pub(crate) struct CallSummary<'a> {
    pub(crate) api: &'static str,
    /// As the response has it.
    pub(crate) request_id: String,
    /// None: the protocol has no such action.
    pub(crate) action: Option<(&'static str, Class)>,
    pub(crate) key: Option<&'a Key>,
}

/// Logs each text once, since frameworks set their attributes at every start.
pub(crate) fn warn_once(text: &'static str) {
    static LOGGED: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    if LOGGED.lock().insert(text) {
        tracing::warn!("{text}");
    }
}

pub(crate) fn warn_of_policy() {
    warn_once(
        "a client sets an AWS access policy, which is stored and not enforced: use spec.grants (docs/access.md)",
    );
}

/// Refuses attributes that promise a protection in vain, unless they are `stored` already, or the broker has no credentials.
pub(crate) fn check_claims<'a>(
    service: &Service,
    given: &BTreeMap<String, String>,
    stored: impl Fn(&str) -> Option<&'a str>,
) -> Result<(), FalseClaim> {
    let protections = service.queues().protections();
    for claim in given.iter().filter_map(|(name, value)| protections.false_claim(name, value, stored(name))) {
        match claim {
            _ if protections.has_credentials => return Err(claim),
            FalseClaim::Encryption(_) => warn_once(
                "a client asks for server-side encryption, but the broker encrypts no stored message: encrypt its volumes",
            ),
            // Every policy has its warning.
            FalseClaim::Deny | FalseClaim::Tls => {}
        }
    }
    Ok(())
}
