//! The steps of wanted topics.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use cmq_admin::ApplyAction;
use cmq_admin::access::{Grant, Right};
use cmq_admin::topics::{DeclaredTopic, Problem, WhenBacklogFull};
use cmq_cluster::grants;
use cmq_engine::catalogue::ObjectRef;
use cmq_topics::declare::{check_takeover, check_topic, topic_settings};
use cmq_topics::omission::Guarded;
use cmq_topics::{DeduplicationScope, Topic};
use serde_json::json;

use super::{Planner, StepId, ours, owner_of, path};
use crate::apply::Prune;
use crate::apply::diff::changes;

/// The topic of each Topic object that has one after the plan. None: the plan creates it.
pub(super) type Homes<'a> = HashMap<ObjectRef, Option<&'a Arc<Topic>>>;

impl<'a> Planner<'a> {
    pub(super) fn declare_topics(&mut self) -> Homes<'a> {
        let (present, wanted) = (&self.present.topics, &self.wanted.topics.topics);
        let by_name: HashMap<_, _> = present.iter().map(|topic| (&topic.name, topic)).collect();
        let objects: HashSet<_> = wanted.iter().map(|item| owner_of(&item.object)).collect();
        let mut homes = Homes::from_iter(present.iter().filter_map(|it| Some((it.owner.clone()?, Some(it)))));
        for item in wanted {
            let owner = owner_of(&item.object);
            let (step, owned) = (self.add_step("Topic", &owner), homes.get(&owner).copied().flatten());
            let named = by_name.get(&item.topic_name).copied();
            let found = check_topic(item, owned.map(|it| &**it))
                .and_then(|()| named.map_or(Ok(None), |named| self.inherit(named, item, &objects)));
            let old = found.clone().unwrap_or(owned);
            self.claimed.extend(old.map(|old| old.id));
            if found.is_ok() {
                homes.insert(owner, old);
            }
            let too_new = self.present.archives_too_new.as_ref().filter(|_| item.archive.is_some());
            if let Some(error) = too_new {
                self.refuse(step, error.to_string());
                continue;
            }
            match found {
                Err(problem) => self.refuse(step, problem.message),
                Ok(Some(old)) => self.change_topic(step, old, item.clone()),
                Ok(None) => {
                    self.set_action(step, ApplyAction::Create);
                    self.plan.work.topics.push((step, (item.clone(), None)));
                }
            }
        }
        homes
    }

    /// The topic of the wanted name, if the object gets it. None: another namespace removes it, and a new one is created.
    fn inherit(
        &self,
        topic: &'a Arc<Topic>,
        wanted: &DeclaredTopic,
        objects: &HashSet<ObjectRef>,
    ) -> Result<Option<&'a Arc<Topic>>, Problem> {
        let has_only_ours =
            || self.subscriptions_of(topic).iter().all(|it| ours(it.owner.as_ref()).is_some());
        let former_goes = self.wanted.prune != Prune::Nothing || topic.is_leaving();
        match ours(topic.owner.as_ref()).filter(|owner| !objects.contains(owner)) {
            Some(former) if *former.namespace == wanted.object.namespace && former_goes => {}
            Some(_) if self.wanted.prune == Prune::All && has_only_ours() => return Ok(None),
            _ if topic.owner == Some(owner_of(&wanted.object)) => {}
            _ => check_takeover(topic, topic.owner.as_ref(), wanted)?,
        }
        Ok(Some(topic))
    }

    fn change_topic(&mut self, step: StepId, old: &Arc<Topic>, mut item: DeclaredTopic) {
        let (new, owner) = (topic_settings(&item), owner_of(&item.object));
        if let Err(error) = old.settings.check_change(&new) {
            return self.refuse(step, error.to_string());
        }
        let from = json!({
            "closed": old.is_leaving(), "declaredBy": old.owner.as_ref().map(path),
            "deletionPolicy": old.deletion_policy(), "whenBacklogFull": old.when_backlog_full(),
            "trace": old.labels.is_traced(),
        });
        let to = json!({
            "closed": false, "declaredBy": path(&owner),
            "deletionPolicy": item.deletion_policy, "whenBacklogFull": item.when_backlog_full,
            "trace": item.trace,
        });
        let mut changes = [changes(&old.settings, &new), changes(&from, &to)].concat();
        let grants = grants::encode(&item.grants, &owner.namespace);
        changes.extend(grants::change(old.labels.grants(), grants.as_deref()));
        if changes.is_empty() {
            return;
        }
        self.set_changes(step, old.owner.as_ref(), changes);
        self.guard_topic(step, old, &mut item);
        self.guard_archive(step, old, &mut item);
        self.guard_subscribers(step, old, &mut item);

        let (settings, new) = (&old.settings, &item);
        let grants = grants::encode(&new.grants, &owner.namespace);
        let mut revoked = grants::revoked(old.labels.grants(), grants.as_deref());
        for (old, new) in [(&settings.publishers, &new.publishers), (&settings.subscribers, &new.subscribers)]
        {
            revoked.extend(old.iter().filter(|namespace| !new.contains(namespace)).map(String::as_str));
        }
        self.list_revoked(step, &revoked);
        self.plan.work.topics.push((step, (item, Some(old.clone()))));
    }

    /// Keeps the protections whose loss is not accepted.
    fn guard_topic(&mut self, step: StepId, old: &Topic, new: &mut DeclaredTopic) {
        if (old.when_backlog_full(), new.when_backlog_full) == (Some(WhenBacklogFull::Refuse), None)
            && !self.may_lose_by(
                step,
                Guarded::WhenBacklogFull,
                "loses whenBacklogFull: Refuse, so subscriptions may miss messages",
                0,
            )
        {
            new.when_backlog_full = old.when_backlog_full();
        }
        if old.settings.fifo == Some(DeduplicationScope::MessageGroup)
            && new.fifo != old.settings.fifo
            && !self.may_lose_by(
                step,
                Guarded::DeduplicationScope,
                "drops messages as duplicates of those of other message groups",
                0,
            )
        {
            new.fifo = old.settings.fifo;
        }
    }

    /// Keeps admitting a namespace with subscriptions, unless it is accepted that they miss publishes without an error.
    fn guard_subscribers(&mut self, step: StepId, old: &Topic, new: &mut DeclaredTopic) {
        let active = self.subscriptions_of(old).into_iter().filter(|it| !it.is_draining());
        for namespace in
            BTreeSet::from_iter(active.filter_map(|it| Some(it.owner.as_ref()?.namespace.to_string())))
        {
            let stays = new.object.namespace == namespace
                || new.subscribers.contains(&namespace)
                || new.grants.iter().any(|grant| grant.admits_subscriptions_of(&namespace));
            let effect = format!("stops delivering to the subscriptions of namespace {namespace}");
            if stays || !old.admits(Some(&namespace)) || self.may_lose(step, effect, 0) {
                continue;
            }
            if old.settings.subscribers.contains(&namespace) {
                new.subscribers.push(namespace);
            } else {
                let rights = [Right::Receive].into();
                new.grants.push(Grant { service_account: "*".into(), namespace: Some(namespace), rights });
            }
        }
    }
}
