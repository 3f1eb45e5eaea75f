//! Carries out a plan. Where messages came after the count, a removal does less than its step says.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::topics::{DeclaredSubscription, Problem, ProblemCode, TopicWithdrawal};
use cmq_admin::{AppliedObject, ApplyAction};
use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::{DeletionPolicy, ObjectRef, QueueEntry};
use cmq_topics::Subscription;
use cmq_topics::declare::{Declaration, ITEMS_AT_ONCE, Withdrawn};
use futures_util::future::join_all;
use tokio::time::sleep;

use super::plan::{Put, StepId, Work};
use super::{Plan, REALM};
use crate::Declarations;
use crate::declare::{self, Leaving};

/// How often a prune checks whether all shards have learned that an empty queue is closed.
const CLOSING_CHECKS: usize = 100;
const CLOSING_PAUSE: Duration = Duration::from_millis(20);

/// How the execution of a plan went.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Executed {
    /// No step failed.
    Done,
    /// A step failed.
    Failed,
    /// A step met a busy broker, and may succeed in a moment.
    Busy,
}

impl Declarations<'_> {
    /// Carries out a plan, and writes into its steps what went otherwise. A step that fails stops no other.
    ///
    /// # Errors
    /// The broker cannot take the call now. A part may be done; a new plan has the rest.
    pub async fn execute(self, plan: &mut Plan) -> Result<Executed, ServiceError> {
        let mut work = std::mem::take(&mut plan.work);
        let mut run = Run { declarations: self, steps: &mut plan.steps, outcome: Executed::Done };
        let (steps, queues): (Vec<_>, Vec<_>) = work.queues.drain(..).unzip();
        let mut problems = self.declare_queues(REALM, &queues, Leaving::Named(&[])).await.problems;
        // Declaring a queue relabels the subscriptions that clients made for it, and so does the progress of a replay. Neither is a conflict.
        for old in work.subscriptions.iter_mut().filter_map(|(_, (_, old))| old.as_mut()) {
            if let Some(current) = self.core.topics.index.subscription(old.id)
                && current.owner == old.owner
                && current.settings == old.settings
            {
                *old = current;
            }
        }
        run.change_topics(&work).await?;
        if !work.removed_queues.is_empty() {
            run.remove_queues(work.removed_queues).await?;
            // A removed queue may have had the name or the quota that a new one needs.
            if !problems.is_empty() {
                problems = self.declare_queues(REALM, &queues, Leaving::Named(&[])).await.problems;
            }
        }
        run.fail_queues(&queues.into_iter().map(|queue| queue.name).zip(steps).collect(), problems);
        Ok(run.outcome)
    }
}

struct Run<'a> {
    declarations: Declarations<'a>,
    steps: &'a mut [AppliedObject],
    outcome: Executed,
}

impl Run<'_> {
    async fn change_topics(&mut self, work: &Work) -> Result<(), ServiceError> {
        let declarations = self.declarations;
        let call = &Declaration::new(declarations.topics(), REALM);
        // Topics close first, so that no publish is acknowledged that reaches nobody.
        self.each(&work.removed_topics, |topic| call.drain_topic(topic)).await;
        let (later, unreplaced) = self.put_replacements(call, work).await;
        let (held, due): (Vec<_>, Vec<_>) = work
            .removed_subscriptions
            .iter()
            .cloned()
            .partition(|(_, it)| self.open_topic_of(it).is_some_and(|it| unreplaced.contains(&it)));
        self.remove_subscriptions(call, &due).await;
        for (step, is_gone) in
            self.each(&work.removed_topics, |it| declarations.core.topics.delete_drained_topic(it.id)).await
        {
            self.steps[step].action = if is_gone { ApplyAction::Delete } else { ApplyAction::Close };
        }
        self.each(&work.topics, |(item, old)| call.put_topic(item, old.clone())).await;
        self.each(&later, |(item, old)| call.put_subscription(item, old.clone())).await;
        if later.iter().all(|(step, _)| self.steps[*step].problem.is_none()) {
            self.remove_subscriptions(call, &held).await;
        } else {
            for (step, _) in held {
                self.fail(step, "it stays until its replacement is declared; apply again".into(), false);
            }
        }
        Ok(())
    }

    /// Declares the subscriptions of topics that lose one, so that no publish falls between the two. Returns the subscriptions that are
    /// left to declare, and the topics where a replacement failed for another reason than the room that the removal frees.
    async fn put_replacements<'w>(
        &self,
        call: &Declaration<'_>,
        work: &'w Work,
    ) -> (Vec<(StepId, &'w Put<DeclaredSubscription, Subscription>)>, HashSet<ObjectRef>) {
        let losing: HashSet<_> =
            work.removed_subscriptions.iter().filter_map(|(_, it)| self.open_topic_of(it)).collect();
        // Beyond the limit of its memory, a broker would refuse the replacement after the removal too.
        let memory = self.declarations.core.cluster.replica.queue_memory().await;
        let removal_frees_room = memory.is_ok_and(|memory| memory.check().is_ok());
        let (mut later, mut unreplaced) = (Vec::new(), HashSet::new());
        for (step, put @ (item, old)) in &work.subscriptions {
            let topic = REALM.object(&item.topic.namespace, &item.topic.name);
            if losing.contains(&topic) {
                let Err(problem) = call.put_subscription(item, old.clone()).await else { continue };
                let needs_removal = problem.code == ProblemCode::Limit && removal_frees_room;
                unreplaced.extend((!needs_removal).then_some(topic));
            }
            later.push((*step, put));
        }
        (later, unreplaced)
    }

    /// The object that declares the topic of a subscription, unless the topic is draining.
    fn open_topic_of(&self, subscription: &TopicWithdrawal) -> Option<ObjectRef> {
        let index = &self.declarations.core.topics.index;
        let owner = REALM.object(&subscription.namespace, &subscription.name);
        let topic = index.topic_of(&*index.subscription_declared_by(&owner)?)?;
        topic.owner.clone().filter(|_| !topic.is_draining())
    }

    async fn remove_subscriptions(&mut self, call: &Declaration<'_>, removed: &[(StepId, TopicWithdrawal)]) {
        for (step, withdrawn) in self.each(removed, |it| call.withdraw_subscription(it)).await {
            if let Withdrawn::NotEmpty(status) = withdrawn {
                self.steps[step].action = ApplyAction::Close;
                self.steps[step].keeps = status.backlog + status.parked;
            }
        }
    }

    async fn remove_queues(&mut self, removed: Vec<(StepId, Arc<QueueEntry>)>) -> Result<(), ServiceError> {
        let declarations = self.declarations;
        let mut subscriptions = declarations.core.topics.index.subscriptions();
        subscriptions.retain(|it| it.owner.as_ref().is_some_and(|owner| owner.realm == REALM));
        let fed: HashSet<_> = subscriptions.iter().flat_map(|it| it.destinations()).collect();
        let steps = removed.iter().map(|(step, queue)| (queue.name.clone(), *step)).collect();
        let (mut closed, mut withdrawn, mut dropped, mut deleted) = (vec![], vec![], vec![], vec![]);
        for (step, queue) in removed {
            let (step, is_open) = (&mut self.steps[step], !queue.attributes.closed);
            if is_open && fed.contains(&*queue.name) {
                (step.action, step.drops) = (ApplyAction::Unchanged, 0);
                step.waits = Some("it is not pruned while a subscription delivers to it".into());
                continue;
            }
            deleted.extend((step.action == ApplyAction::Delete).then(|| queue.clone()));
            match queue.owner.as_ref().map(|owner| owner.deletion) {
                Some(DeletionPolicy::Delete) if step.drops > 0 => dropped.push(queue),
                _ if !is_open => {}
                // An empty queue goes like any closed one, once every shard refuses sends: one may follow the count.
                Some(DeletionPolicy::Delete) => closed.push(queue),
                _ => withdrawn.push(queue),
            }
        }
        declarations.close_declared(&closed).await?;
        self.fail_queues(&steps, declarations.withdraw_declared(&withdrawn).await);
        self.delete_queues(&steps, deleted, dropped).await
    }

    /// Deletes queues, each after its sources. Those that are not `dropped` with their messages stay closed if they have any.
    async fn delete_queues(
        &mut self,
        steps: &HashMap<Box<str>, StepId>,
        mut left: Vec<Arc<QueueEntry>>,
        mut dropped: Vec<Arc<QueueEntry>>,
    ) -> Result<(), ServiceError> {
        let declarations = self.declarations;
        let mut kept: HashSet<_> =
            declarations.queues().all().iter().map(|queue| queue.name.clone()).collect();
        for queue in &left {
            kept.remove(&queue.name);
        }
        for checks_left in (0..CLOSING_CHECKS).rev() {
            let due = Vec::from_iter(
                dropped
                    .extract_if(.., |it| checks_left == 0 || !declarations.caller.directory.has_sources(it)),
            );
            self.fail_queues(steps, declarations.withdraw_declared(&due).await);
            declarations.delete_closed_except(REALM, &kept).await?;
            left.retain(|queue| {
                declarations.caller.directory.find_id(queue.id).is_some()
                    && self.steps[steps[&queue.name]].problem.is_none()
            });
            if left.is_empty() {
                break;
            }
            sleep(CLOSING_PAUSE).await;
        }
        for queue in left {
            self.steps[steps[&queue.name]].action = ApplyAction::Close;
        }
        Ok(())
    }

    /// Works on many items at once, and returns the results of those that succeed.
    async fn each<'i, I, T, E: Into<Problem>, F: Future<Output = Result<T, E>>>(
        &mut self,
        items: &'i [(StepId, I)],
        work: impl Fn(&'i I) -> F,
    ) -> Vec<(StepId, T)> {
        let mut done = Vec::new();
        for chunk in items.chunks(ITEMS_AT_ONCE) {
            let running = Vec::from_iter(chunk.iter().map(|(_, item)| work(item)));
            for (result, (step, _)) in join_all(running).await.into_iter().zip(chunk) {
                match result.map_err(Into::into) {
                    Ok(result) => done.push((*step, result)),
                    Err(Problem { code, message }) => self.fail(*step, message, code == ProblemCode::Busy),
                }
            }
        }
        done
    }

    fn fail_queues(&mut self, steps: &HashMap<Box<str>, StepId>, problems: Vec<declare::Problem>) {
        for declare::Problem { queue, error, .. } in problems {
            self.fail(steps[&queue], error.to_string(), matches!(error, ServiceError::Busy(_)));
        }
    }

    fn fail(&mut self, step: StepId, problem: String, is_busy: bool) {
        self.steps[step].problem.get_or_insert(problem);
        self.outcome = self.outcome.max(if is_busy { Executed::Busy } else { Executed::Failed });
    }
}
