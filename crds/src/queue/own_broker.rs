//! The Broker that a Queue without `brokerRef` gets for itself.

use sha2::{Digest, Sha256};

use super::Queue;
use crate::annotation::BROKER_NAME;
use crate::bounds::BROKER_NAME_LENGTH_MAX;
use crate::broker::BrokerSpec;

impl Queue {
    /// The spec of the Queue's own Broker: `spec.broker`, or all defaults. `None` for a Queue with `brokerRef`.
    pub fn own_broker_spec(&self) -> Option<BrokerSpec> {
        self.spec.broker_ref.is_none().then(|| self.spec.broker.clone().unwrap_or_default())
    }

    /// The name of the Queue's own Broker, from [`BROKER_NAME`] or its own.
    /// It names Services, so it is more restricted than the name of a Queue.
    ///
    /// Volumes are found by this name: the mapping must never change.
    pub fn own_broker_name(&self) -> String {
        let is_label = |name: &&String| {
            !name.is_empty()
                && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'))
        };
        let given = self.metadata.annotations.as_ref().and_then(|all| all.get(BROKER_NAME)).filter(is_label);
        let name = given.or(self.metadata.name.as_ref()).map_or("", String::as_str);
        let label = name.replace('.', "-");
        if label.len() <= BROKER_NAME_LENGTH_MAX as usize && label.starts_with(char::is_alphabetic) {
            return label;
        }
        let hash = Sha256::digest(name);
        format!("q-{label:.34}-{:08x}", u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queue::QueueSpec;

    #[test]
    fn every_queue_name_maps_to_a_valid_broker_name() {
        let broker_name = |name: &str| Queue::new(name, QueueSpec::default()).own_broker_name();
        assert_eq!(broker_name("orders"), "orders");
        assert_eq!(broker_name("orders.fifo"), "orders-fifo");
        assert_eq!(broker_name("3d-jobs"), "q-3d-jobs-a6d451dc");
        let longest = "a".repeat(BROKER_NAME_LENGTH_MAX as usize);
        assert_eq!(broker_name(&longest), longest);
        let [first, second] = ["1", "2"].map(|end| broker_name(&format!("{longest}{end}")));
        assert_eq!(first.len(), longest.len());
        assert_ne!(first, second);
    }
}
