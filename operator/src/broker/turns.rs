//! Which Broker may take what a new version of the operator changes: one after the other, and none after one whose pods did not
//! serve with it. What a spec changes of the pods waits for nobody.

use std::collections::BTreeSet;

use crate::wakes::Key;

/// Who has the turn. Empty after a start: then the StatefulSets tell who has it.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    holder: Option<Key>,
    waiting: BTreeSet<Key>,
}

impl Turns {
    /// The Broker that has the turn, as far as it is known and `exists`.
    pub(super) fn holder(&mut self, exists: impl Fn(&Key) -> bool) -> Option<&Key> {
        self.holder = self.holder.take().filter(exists);
        self.holder.as_ref()
    }

    /// Gives the turn to a Broker. True: it has it; false: it has to wait for `holder`.
    pub(super) fn take(&mut self, broker: &Key, holder: Key) -> bool {
        let is_first = *broker == holder;
        if is_first {
            self.waiting.remove(broker);
        } else {
            self.waiting.insert(broker.clone());
        }
        self.holder = Some(holder);
        is_first
    }

    /// A Broker is as the operator wants it, or is gone; who is to be looked at next.
    pub(super) fn done(&mut self, broker: &Key) -> Option<Key> {
        self.waiting.remove(broker);
        if self.holder.as_ref() != Some(broker) {
            return None;
        }
        self.holder = None;
        self.waiting.pop_first()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_after_the_other() {
        let [a, b, c] = ["a", "b", "c"].map(|name| Key::new("shop", name));
        let mut turns = Turns::default();
        assert_eq!(turns.holder(|_| true), None);
        assert!(turns.take(&b, b.clone()));
        assert!(!turns.take(&c, b.clone()) && !turns.take(&a, b.clone()));
        assert_eq!(turns.done(&c), None);
        assert_eq!(turns.holder(|_| true), Some(&b));
        assert_eq!(turns.done(&b), Some(a.clone()));
        assert!(turns.take(&a, a.clone()));
        assert_eq!(turns.holder(|_| false), None, "it was deleted");
    }
}
