//! Finds the HTTP subscriptions in a backup, so that a restore can warn of their pushes and of omitted credentials.

use cmq_admin::topics::HttpTarget;
use cmq_engine::catalogue::{Catalogue, Role};
use cmq_engine::row::RowKey;
use cmq_replication::GroupId;
use cmq_replication::log::keys::KeyPrefix;
use cmq_storage::{Tree, Write};
use serde::Deserialize;
use serde_json::Value;

/// `TOPIC/NAME` and the endpoint, if `write` restores such a subscription.
pub(super) fn restored_by(write: &Write) -> Option<(String, HttpTarget)> {
    let Write::Put(Tree::State, key, row) = write else { return None };
    let key = key.strip_prefix(&KeyPrefix { group: GroupId::CATALOGUE, incarnation: 0 }.first()[..])?;
    let mut catalogue = Catalogue::default();
    catalogue.restore(&RowKey::decode(key).ok()?, row).ok()?;
    let entry = catalogue.queues().next()?;
    let Role::Subscription { settings, .. } = &entry.role else { return None };
    let stored: Value = serde_json::from_str(&settings.0).ok()?;
    let target = HttpTarget::deserialize(stored.pointer("/settings/target/http")?).ok()?;
    let (_, name) = entry.name.split_once(':')?;
    Some((name.replacen(':', "/", 1), target))
}
