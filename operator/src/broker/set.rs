//! The StatefulSet: made, changed pod by pod, taken back, or made anew around its pods.

use std::collections::BTreeMap;
use std::time::Duration;

use cmq_crds::broker::Broker;
use futures_util::FutureExt;
use k8s_openapi::api::apps::v1::{ControllerRevision, StatefulSet};
use k8s_openapi::api::core::v1::{Container, LocalObjectReference, PersistentVolumeClaim, PodTemplateSpec};
use kube::ResourceExt;
use kube::api::ListParams;
use kube::core::PartialObjectMeta;
use serde::Serialize;
use serde_json::{Value, json};

use super::absence::{self, Absence};
use super::advance::{end_pod, restart_pods};
use super::backup::permitted_restore;
use super::observe::Observed;
use super::pods::{PodView, Trouble};
use super::refusal::Refusal;
use super::render::Model;
use super::render::{pod, policy, region, stateful_set};
use super::roll::{self, Attempt, Memory, Rollback, SetView, Step};
use super::turns::Turns;
use super::upgrade::too_old;
use super::volumes::{Growth, REPLACING_PODS};
use super::{Error, render::stateful_set::Form, trial};
use crate::apply::{self, ApplyError, owned, owner_reference};
use crate::consent::InForce;
use crate::context::Context;
use crate::labels::{RESTART_AT, SELF_SERVICE};
use crate::pki::certificate::sha256;
use crate::reason::Reason;
use crate::wakes::Key;
use crate::watch::{Guarded, api};
use crate::{labels, names};

/// What `kubectl rollout restart` writes into a template. It is kept: losing it would restart the pods once more.
const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";
/// On a pod: the container that kubectl chooses.
const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";
/// Begins the hash of images, to tell it from that of a template.
const IMAGES: &str = "images-";
/// Bytes of what a pod said that are remembered.
const WORDS_MAX: usize = 400;

/// Time that a pod of a new revision may lack, of one or two. The old one is gone by then, and no other serves in its place.
const ABSENCE_OF_NEW_MAX: Duration = Duration::from_secs(60);

/// The step that a roll has taken, and what holds it up.
pub(super) struct RollOutcome {
    /// The step of the roll.
    pub(super) step: Step,
    /// Why the wanted template was given up.
    pub(super) given_up: Option<String>,
    /// What the wanted template waits for.
    pub(super) waits: Option<Refusal>,
    /// What to say of a pod that the cluster does not create.
    pub(super) absence: Option<Refusal>,
}

impl RollOutcome {
    /// Whether all pods run the wanted template.
    pub(super) fn is_in_force(&self) -> bool {
        self.step == Step::Settled && self.given_up.is_none() && self.waits.is_none()
    }

    fn waiting() -> Self {
        Self { step: Step::Wait, given_up: None, waits: None, absence: None }
    }
}

/// Takes the next step for so many pods. Those beyond are about to go. No pod takes the wanted template unless it `may_start`.
pub(super) async fn ensure(
    context: &Context,
    broker: &InForce<Broker>,
    model: &Model<'_>,
    observed: &Observed,
    growth: &Growth,
    pods: i32,
    may_start: bool,
) -> Result<RollOutcome, Error> {
    let restore = permitted_restore(context, model).await?;
    let mut template =
        pod::template(&Model { restore: restore.as_ref(), ..model.clone() }).map_err(|message| {
            // Checked before: only a change of the operator itself could bring it here.
            kube::Error::Service(message.into())
        })?;
    let mut wanted = digest(&template);
    let Some(set) = &observed.set else {
        if !may_start && observed.pods.is_empty() {
            return Ok(RollOutcome::waiting());
        }
        return create(context, broker, model, observed, pods, template, wanted).await;
    };
    let reference = owner_reference(broker);
    let uid = owned(&set.metadata, "StatefulSet", &reference)?;
    if set.metadata.deletion_timestamp.is_some() {
        return Ok(RollOutcome::waiting());
    }
    let sets = context.api::<StatefulSet>(model.namespace);
    let mut view = SetView::of(set);
    // A new one knows nothing of a roll, and learns from the pods which revision served. So it waits for both, unless a pod waits
    // for a new volume.
    let forgets_nothing = view.is_at_rest() && !observed.pods.is_empty();
    if *growth == Growth::Recreate && (forgets_nothing || !observed.have_volumes(pods)) {
        tracing::info!(
            namespace = model.namespace,
            broker = model.name,
            "the StatefulSet is created again; its pods stay"
        );
        apply::delete_orphaning(&sets, &names::child(model.name), &uid).await?;
        context.metrics.resize("done");
        return Ok(RollOutcome::waiting());
    }
    // What a person asked for in vain is not tried again because the operator changed: it would fail, and stop the upgrade of all
    // other Brokers. Template and spec each keep the refusal while the other one changes.
    if let Some(Rollback { template: refused, spec: Some(spec), .. }) = &mut view.memory.refused {
        if *refused == wanted || *refused == image(&template) {
            *spec = asked(broker, model, &template);
        } else if *spec == asked(broker, model, &template) {
            *refused = if refused.starts_with(IMAGES) { image(&template) } else { wanted.clone() };
        }
    }
    let memory = view.memory.clone();
    // An image that nobody could pull is not tried again because something else changed.
    if let Some(refused) = view.memory.refused.as_mut().filter(|refused| refused.template == image(&template))
    {
        refused.template.clone_from(&wanted);
    }
    // Without pods, a template at once becomes the one to go back to. So the image of a new version waits for pods that try it,
    // unless they could not try it beside the old ones.
    let may_keep_image = model.spec.image.is_none() && too_old(broker, &observed.infos).is_none();
    if pods == 0 && may_keep_image && model.restore.is_none() && !view.memory.refuses(&wanted) {
        let current = revision(context, model.namespace, &view.current).await?.unwrap_or_else(|| live(set));
        // The former image may not know flags that it has never run with.
        if current.spec.as_ref().is_some_and(|pod| policy::is_enforced_by(broker, pod)) {
            keep_broker_image(&mut template, &current);
            wanted = digest(&template);
        }
    }
    keep_restarted_at(&mut template, set);
    // The annotation is no part of the hash, and by itself it is not worth a restart: it comes with the next rollout.
    let rolls_anyway = view.memory.template.as_ref().is_some_and(|known| *known != wanted);
    if rolls_anyway || note(&live(set), DEFAULT_CONTAINER).is_some() {
        name_default_container(&mut template);
    }
    let mut staying: Vec<_> = observed.pods.iter().filter(|pod| pod.ordinal < pods).cloned().collect();
    // Of pods that are equally broken, the roll takes the first.
    staying.sort_by_key(|pod| observed.loses_volume(pod.ordinal));
    time_held_back(context, model, &view.update, &mut staying);
    let absence = absence::find(context, model, set, &staying, &observed.claims, pods).await;
    let roller = Roller {
        context,
        broker,
        model,
        observed,
        set,
        view,
        pods,
        staying,
        absence,
        template,
        wanted,
        may_start,
    };
    roller.advance(memory, growth).await
}

/// In pods of a revision, gives a sidecar or a readiness gate its time from when the broker became ready, which may have waited long
/// for its data. No pod says when that was.
fn time_held_back(context: &Context, model: &Model<'_>, revision: &str, pods: &mut [PodView]) {
    let held_back =
        Vec::from_iter(pods.iter_mut().filter(|pod| pod.is_held_back && pod.revision == revision));
    if held_back.is_empty() {
        return context.held_back.forget(&model.key());
    }
    let since = context.clock.now() - context.held_back.waits(&model.key()).since.elapsed();
    held_back.into_iter().for_each(|pod| pod.since = pod.since.max(since));
}

/// One look at a StatefulSet that is there and stays.
struct Roller<'a> {
    context: &'a Context,
    broker: &'a InForce<Broker>,
    model: &'a Model<'a>,
    observed: &'a Observed,
    set: &'a StatefulSet,
    view: SetView,
    /// How many pods there should be.
    pods: i32,
    /// Those of them that are there.
    staying: Vec<PodView>,
    absence: Option<Absence>,
    /// The wanted template.
    template: PodTemplateSpec,
    /// Its hash.
    wanted: String,
    /// Whether all is there that its pods need.
    may_start: bool,
}

impl Roller<'_> {
    /// Chooses the step, carries it out, and applies the StatefulSet. `memory` is what its annotations say now.
    async fn advance(&self, mut memory: Memory, growth: &Growth) -> Result<RollOutcome, Error> {
        let (context, model) = (self.context, self.model);
        let mut step = self.next(&self.view);
        let is_upgrade = self.is_upgrade();
        // One more that restarts could leave no majority, and nobody asked for it.
        let is_broken = is_upgrade && !(0..self.pods).all(|ordinal| self.serves(ordinal));
        let (mut turn, mut waits) = (None, None);
        let refusal = if step == Step::Begin { self.refusal().await? } else { None };
        let is_refused = refusal.is_some();
        if is_refused {
            waits = refusal;
        } else if step == Step::Begin && is_broken {
            let message = "the pods change when all of them serve; cmq.dev/restart-at changes them now";
            waits = Some(Refusal::waiting(Reason::UpgradeWaits, message));
        } else if step == Step::Begin && is_upgrade {
            let mut turns = context.turns.lock().await;
            waits = upgrade(context, model, &mut turns).await?;
            turn = Some(turns);
        }
        if waits.is_some() {
            step = self.next_without_change();
        } else if step == Step::Begin && !self.may_start {
            // The change before this one may still have to be taken back.
            let back = self.next_without_change();
            if matches!(back, Step::GoBack(_)) || self.takes_back_stuck_pod(&back) {
                step = back;
            }
        }
        let ends_pods = matches!(step, Step::Begin | Step::Open | Step::Evict(_));
        let pods_stay =
            self.spares_no_pod(waits.as_ref()) || !(self.may_start || self.takes_back_stuck_pod(&step));
        // The size first: two changes of the StatefulSet at once could not be told apart when one goes wrong.
        if (matches!(growth, Growth::Claims(_)) && step == Step::Begin) || (pods_stay && ends_pods) {
            step = Step::Wait;
        }
        let form = self.carry_out(&step, waits.as_ref(), &mut memory).await?;
        let applied = self.apply(form, &step).await;
        let took_turn = turn.is_some() && waits.is_none();
        drop(turn);
        let is_over = match applied {
            Ok(()) => !memory.upgrade && (waits.is_none() || is_broken || is_refused),
            // No pod tries the new version. If only the answer was lost, the StatefulSet tells the next Broker to wait.
            Err(_) => took_turn,
        };
        if is_over {
            end_turn(context, &model.key()).await;
        }
        applied?;
        let absence = self.absence.as_ref().map(|absence| absence.cause.clone());
        Ok(RollOutcome { step, given_up: memory.refused.map(|refused| refused.why), waits, absence })
    }

    /// Why no pod may take the wanted template, until a person does something.
    async fn refusal(&self) -> Result<Option<Refusal>, Error> {
        let is_ordered = self.broker.spec.image.is_some() || (self.broker.spec.stopped && self.pods == 0);
        let mut refusal = too_old(self.broker, &self.observed.infos).filter(|_| !is_ordered);
        // After a stop, the status names the old release until a pod of the new one answers.
        if refusal.is_some() && self.observed.infos.iter().all(|(_, info)| info.is_err()) {
            let current = revision(self.context, self.model.namespace, &self.view.current).await?;
            if current.is_some_and(|current| broker_image(&current) == broker_image(&self.template)) {
                refusal = None;
            }
        }
        match refusal {
            None if self.may_start => {
                Ok(trial::refusal(self.context, self.model, self.set, &self.template).await?)
            }
            refusal => Ok(refusal),
        }
    }

    async fn apply(&self, form: Form, step: &Step) -> Result<(), ApplyError> {
        let good = (matches!(step, Step::GoBack(_)) && !form.open).then(|| form.template.clone());
        let set = stateful_set::stateful_set(self.model, form);
        let set = apply::child(&self.context.client, self.broker, set).await?;
        // An apply keeps what others have added to the template, and that may be what the pods fail of.
        if let Some(good) = good.filter(|good| *good != live(&set)) {
            let operations = json!([
                { "op": "test", "path": "/metadata/uid", "value": set.metadata.uid },
                { "op": "replace", "path": "/spec/template", "value": good },
            ]);
            apply::operations(&self.context.api(self.model.namespace), &set, operations).await?;
        }
        Ok(())
    }

    /// The step that a StatefulSet like this would take.
    fn next(&self, view: &SetView) -> Step {
        let patience =
            if self.view.open && self.pods < REPLACING_PODS { ABSENCE_OF_NEW_MAX } else { roll::PATIENCE };
        let given_up = self.absence.as_ref().filter(|absence| absence.time > patience);
        let given_up = given_up.map(|absence| absence.cause.message.as_str());
        match roll::step(view, &self.staying, self.pods, &self.wanted, given_up, self.context.clock.now()) {
            Step::Wait => self.make_room(view).unwrap_or(Step::Wait),
            step => step,
        }
    }

    fn make_room(&self, view: &SetView) -> Option<Step> {
        roll::make_room(view, &self.staying, self.pods, |pod| self.observed.is_spare(pod))
    }

    /// The step that keeps the template as it is.
    fn next_without_change(&self) -> Step {
        let memory = Memory { template: Some(self.wanted.clone()), ..self.view.memory.clone() };
        self.next(&SetView { memory, ..self.view.clone() })
    }

    fn serves(&self, ordinal: i32) -> bool {
        self.staying.iter().any(|pod| pod.ordinal == ordinal && pod.ready)
    }

    fn any_serves(&self) -> bool {
        (0..self.pods).any(|ordinal| self.serves(ordinal))
    }

    /// Whether a person changed what the spec asks of the pods. The hash alone may also change with the version of the operator.
    fn spec_changes_pods(&self) -> bool {
        let memory = &self.view.memory;
        memory.generation != generation(self.broker)
            && memory.pod_inputs != Some(pod_inputs(self.model, &self.template))
    }

    /// Whether a change would come from a new version of the operator alone, and so has to wait for its turn.
    fn is_upgrade(&self) -> bool {
        // The rollout that ends a restore counts as requested by the user, so it does not wait for an upgrade turn.
        let is_asked = self.spec_changes_pods()
            || note(&live(self.set), RESTART_AT) != note(&self.template, RESTART_AT)
            || restores(self.set);
        // One that does not serve has nothing to lose, and must not hold up the others.
        !is_asked && self.any_serves()
    }

    /// Whether a step ends a pod that does not run with a refused template. The next one does not need what only that template lacks.
    fn takes_back_stuck_pod(&self, step: &Step) -> bool {
        let is_back = self.view.memory.refused.is_some() && self.view.current == self.view.update;
        is_back && self.staying.iter().any(|pod| *step == Step::Evict(pod.ordinal) && !pod.runs)
    }

    /// Whether no pod may end now, for the sake of the data. `waits` is what the wanted template waits for.
    fn spares_no_pod(&self, waits: Option<&Refusal>) -> bool {
        // A pod whose claim is being deleted loses its data, and so that has to happen alone.
        let ends_data = self.observed.claims.iter().any(|claim| claim.ending && claim.ordinal < self.pods);
        // Until its messages are copied again, a shard needs all other pods that have them.
        let needs_all = ends_data || self.model.lacks_copies;
        // That waits until the others serve, so a change may still reach those that do not.
        let needs_mending = |ordinal: i32| !self.observed.loses_volume(ordinal) && !self.serves(ordinal);
        let mends = match self.next(&SetView { open: true, ..self.view.clone() }) {
            Step::Evict(ordinal) => needs_mending(ordinal),
            _ => waits.is_none() && (0..self.pods).any(needs_mending),
        };
        needs_all && !mends
    }

    /// Does what a step asks for, and notes it in `memory`; gives what the StatefulSet is to be after it.
    async fn carry_out(
        &self,
        step: &Step,
        waits: Option<&Refusal>,
        memory: &mut Memory,
    ) -> Result<Form, Error> {
        let (context, broker, model) = (self.context, self.broker, self.model);
        let has_wanted = self.view.memory.template.as_ref() == Some(&self.wanted);
        let mut form = Form {
            pods: self.pods,
            template: if has_wanted { self.template.clone() } else { live(self.set) },
            open: roll::is_open_after(step, &self.view, &self.staying, self.pods),
            claim: claim(self.set).cloned().unwrap_or_default(),
            annotations: BTreeMap::new(),
        };
        memory.attempt = Attempt::now(&self.view, &self.staying);
        match step {
            Step::Begin => {
                debug_assert!(!self.view.memory.refuses(&self.wanted), "a refused template is tried again");
                // An upgrade that is tried again on order still holds up the other Brokers.
                let is_retry = memory.upgrade && !self.spec_changes_pods() && self.any_serves();
                *memory = Memory {
                    template: Some(self.wanted.clone()),
                    upgrade: self.is_upgrade() || is_retry,
                    generation: generation(broker),
                    pod_inputs: Some(pod_inputs(model, &self.template)),
                    ..Memory::default()
                };
                form.template = self.template.clone();
                // The other pods come now, and cannot have the volume of the backup.
                form.open = restores(self.set);
                let note = "pods change to a new revision".to_owned();
                context.events.normal(broker, Reason::RollingOut, "Roll", note).await;
            }
            // What is created now is of another revision, and has its time.
            Step::Open => context.absences.forget(&model.key()),
            Step::Evict(ordinal) => {
                let pod = self
                    .staying
                    .iter()
                    .find(|pod| pod.ordinal == *ordinal)
                    .expect("the step names one of them");
                // The pod without a node has used up the disruption budget.
                let makes_room = self.make_room(&self.view).as_ref() == Some(step);
                let all_serve = || (0..self.pods).all(|ordinal| self.serves(ordinal));
                debug_assert!(makes_room || !pod.ready || all_serve(), "a second pod would stop serving");
                if makes_room {
                    restart_pods(context, model, &[(pod.name.clone(), pod.uid.clone())]).await?;
                }
                if makes_room || end_pod(context, model, pod).await? {
                    context.metrics.roll_step(model.namespace, model.name);
                }
            }
            Step::GoBack(trouble) => self.go_back(trouble, &mut form, memory).await?,
            Step::Settled if waits.is_none() && memory.refused.is_none() => {
                (memory.generation, memory.upgrade) = (generation(broker), false);
                memory.pod_inputs = Some(pod_inputs(model, &self.template));
                if was_rolling(broker) {
                    context.metrics.rollout("done");
                }
            }
            Step::Settled | Step::Wait => {}
        }
        // Without pods nothing is known of the new version, and nobody has to wait for it.
        memory.upgrade &= self.pods > 0;
        form.annotations = memory.annotations();
        Ok(form)
    }

    /// Takes the template of the last revision that served, where pods can go back to it, and remembers what was refused.
    async fn go_back(&self, trouble: &Trouble, form: &mut Form, memory: &mut Memory) -> kube::Result<()> {
        let (context, model) = (self.context, self.model);
        let good = revision(context, model.namespace, &self.view.current).await?;
        let Some(good) = good.filter(|good| roll::can_go_back(good, trouble)) else {
            tracing::warn!(broker = model.name, revision = self.view.current, "no revision to go back to");
            // Nor may a lost pod go back to it.
            form.open = true;
            return Ok(());
        };
        memory.refused = Some(self.rollback(trouble, &good));
        (memory.template, memory.attempt) = (None, None);
        form.template = good;
        context.absences.forget(&model.key());
        context.metrics.rollout("stuck");
        Ok(())
    }

    /// What is not to be tried again, now that the pods go back to the `good` template.
    fn rollback(&self, trouble: &Trouble, good: &PodTemplateSpec) -> Rollback {
        let (model, memory) = (self.model, &self.view.memory);
        let why = trouble.message[..trouble.message.floor_char_boundary(WORDS_MAX)].to_owned();
        // No pod has tried a template that still waits.
        if let Some(tried) = memory.template.clone().filter(|tried| !self.may_start && *tried != self.wanted)
        {
            let restart_at = note(&live(self.set), RESTART_AT).cloned();
            return Rollback { template: tried, why, spec: None, restart_at };
        }
        // Images that served are not to blame: refusing them would refuse every later change.
        let is_bad_image = trouble.reason == Reason::ImagePullFailed && !pulls_as(&self.template, good);
        let template = if is_bad_image { image(&self.template) } else { self.wanted.clone() };
        let has_new_default =
            model.spec.image.is_none() && broker_image(&self.template) != broker_image(good);
        let is_spec_to_blame = !(memory.upgrade || has_new_default);
        let spec = is_spec_to_blame.then(|| asked(self.broker, model, &self.template));
        Rollback { template, why, spec, restart_at: note(&self.template, RESTART_AT).cloned() }
    }
}

/// The generation of a Broker, as the StatefulSet remembers it. Consent changes the spec in force within one generation.
fn generation(broker: &InForce<Broker>) -> Option<String> {
    let suffix = if broker.held().is_some() { "-held" } else { "" };
    broker.metadata.generation.map(|generation| format!("{generation}{suffix}"))
}

/// Hash of what the spec asks of the pods.
fn pod_inputs(model: &Model<'_>, wanted: &PodTemplateSpec) -> String {
    digest(&inputs(model, wanted))
}

/// [`pod::inputs`], the naming, the pause of pushes, self-service and the region. Brokers without these four keep the hashes that earlier operators stored.
fn inputs(model: &Model<'_>, wanted: &PodTemplateSpec) -> Value {
    let mut inputs = pod::inputs(model);
    if wanted.spec.as_ref().is_some_and(policy::qualifies_names) {
        inputs = json!({ "perNamespace": inputs });
    }
    if wanted.spec.as_ref().is_some_and(policy::pauses_pushes) {
        inputs = json!({ "pushPaused": inputs });
    }
    if note(wanted, SELF_SERVICE).is_some() {
        inputs = json!({ "selfService": inputs });
    }
    if let Some(region) = region::of(wanted) {
        inputs = json!({ "region": [region, inputs] });
    }
    inputs
}

/// Takes the turn to change the pods as a new version of the operator wants them; else says that this Broker has to wait.
async fn upgrade(context: &Context, model: &Model<'_>, turns: &mut Turns) -> kube::Result<Option<Refusal>> {
    let own = model.key();
    let exists = |broker: &Key| context.brokers.get(broker).is_some();
    // Until all namespaces are listed, the Broker that has the turn could pass for gone.
    if context.brokers.filled().now_or_never().is_some() {
        let holder = match turns.holder(exists) {
            Some(holder) => holder.clone(),
            None => {
                let other = changing(context).await?.into_iter().find(|broker| *broker != own);
                other
                    .inspect(
                        |broker| tracing::info!(%broker, "other Brokers wait for the upgrade of this one"),
                    )
                    .unwrap_or_else(|| own.clone())
            }
        };
        if turns.take(&own, holder) {
            return Ok(None);
        }
    }
    // Which one is nothing that every team may know.
    let message = "the pods change after those of other Brokers; cmq.dev/restart-at changes them now";
    Ok(Some(Refusal::waiting(Reason::UpgradeWaits, message)))
}

/// Brokers whose pods change because the operator did, or did not serve then. One that is paused holds up nobody.
async fn changing(context: &Context) -> kube::Result<Vec<Key>> {
    let ours = ListParams::default().labels(&labels::managed_text());
    let mut brokers = Vec::new();
    for part in context.settings.scope.parts() {
        let sets =
            match api::<Guarded<PartialObjectMeta<StatefulSet>>>(&context.client, part).list(&ours).await {
                // A namespace that was deleted took our rights along.
                Err(kube::Error::Api(status)) if status.is_forbidden() && part.is_some() => continue,
                sets => Vec::from_iter(sets?.into_iter().filter_map(Guarded::read)),
            };
        // Nobody would end the turn of one that a deleted Broker left behind, or that somebody else has made.
        let broker_of = |set: &PartialObjectMeta<StatefulSet>| {
            let key = Key::new(set.namespace()?, set.labels().get(labels::INSTANCE)?.as_str());
            let broker = context.brokers.get(&key).filter(|broker| !super::is_paused(broker))?;
            owned(&set.metadata, "", &owner_reference(&*broker)).ok()?;
            (set.name_any() == names::child(&key.name)).then_some(key)
        };
        brokers.extend(
            sets.iter().filter(|set| set.annotations().contains_key(roll::UPGRADE)).filter_map(broker_of),
        );
    }
    Ok(brokers)
}

/// Lets the next Broker take what came with the operator.
pub(super) async fn end_turn(context: &Context, broker: &Key) {
    let next = context.turns.lock().await.done(broker);
    next.into_iter().for_each(|next| context.wake_broker(next));
}

/// An annotation of a template.
fn note<'a>(template: &'a PodTemplateSpec, key: &str) -> Option<&'a String> {
    template.metadata.as_ref()?.annotations.as_ref()?.get(key)
}

/// Hash of what a person asks of the pods: by the spec, and by the last order to restart.
fn asked(broker: &Broker, model: &Model<'_>, template: &PodTemplateSpec) -> String {
    digest(&(inputs(model, template), &broker.spec.restore, note(template, RESTART_AT)))
}

fn broker_image(template: &PodTemplateSpec) -> Option<&String> {
    containers(template).find(|container| container.name == names::CONTAINER)?.image.as_ref()
}

/// Hash of what decides whether a node can pull the images of a template, and of the last order to restart, which tries it again.
fn image(template: &PodTemplateSpec) -> String {
    let images: Vec<_> =
        containers(template).map(|container| (&container.image, &container.image_pull_policy)).collect();
    format!("{IMAGES}{}", digest(&(images, pull_secrets(template), note(template, RESTART_AT))))
}

/// Whether a template pulls only what a stored one does, and in the same way. The API server fills in the policy of a stored one.
fn pulls_as(template: &PodTemplateSpec, stored: &PodTemplateSpec) -> bool {
    let is_known = |new: &Container| {
        let policy = &new.image_pull_policy;
        containers(stored)
            .any(|old| old.image == new.image && (policy.is_none() || *policy == old.image_pull_policy))
    };
    containers(template).all(is_known) && pull_secrets(template) == pull_secrets(stored)
}

fn containers(template: &PodTemplateSpec) -> impl Iterator<Item = &Container> {
    template.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten().chain(&spec.containers))
}

fn pull_secrets(template: &PodTemplateSpec) -> &[LocalObjectReference] {
    template.spec.as_ref().and_then(|spec| spec.image_pull_secrets.as_deref()).unwrap_or_default()
}

/// Whether the last look saw a change of the pods under way.
fn was_rolling(broker: &Broker) -> bool {
    broker.status.as_ref().is_some_and(|status| status.rollout.is_some())
}

/// A StatefulSet where there is none: the first one, or one around pods that are there.
async fn create(
    context: &Context,
    broker: &InForce<Broker>,
    model: &Model<'_>,
    observed: &Observed,
    pods: i32,
    mut template: PodTemplateSpec,
    wanted: String,
) -> Result<RollOutcome, Error> {
    name_default_container(&mut template);
    // Its revision becomes the one to go back to. A pod that tries another one is younger.
    let around = match observed.pods.iter().min_by_key(|pod| (!pod.ready, pod.created)) {
        Some(pod) => revision(context, model.namespace, &pod.revision).await?,
        None => None,
    };
    // Pods that are there keep their revision; whatever else is wanted rolls afterwards.
    let (generation, pod_inputs) = (generation(broker), Some(pod_inputs(model, &template)));
    let (template, memory) = match around {
        Some(found) => (found, Memory::default()),
        None => (template, Memory { template: Some(wanted), generation, pod_inputs, ..Memory::default() }),
    };
    // Whoever runs may have the only copy, also if nobody says so now.
    let running = observed.pods.last().map_or(0, |pod| pod.ordinal + 1);
    let pods = if model.replicas() == 0 { pods } else { pods.max(running) };
    let form = Form {
        pods,
        template,
        open: false,
        claim: stateful_set::claim(model),
        annotations: memory.annotations(),
    };
    apply::child(&context.client, broker, stateful_set::stateful_set(model, form)).await?;
    if observed.pods.is_empty() {
        context.events.normal(broker, Reason::Starting, "Create", Reason::Starting.meaning().into()).await;
    }
    Ok(RollOutcome::waiting())
}

/// The template of a revision, where it is still there.
pub(super) async fn revision(
    context: &Context,
    namespace: &str,
    name: &str,
) -> kube::Result<Option<PodTemplateSpec>> {
    if name.is_empty() {
        return Ok(None);
    }
    let revisions = context.api::<ControllerRevision>(namespace);
    let Some(revision) = revisions.get_opt(name).await? else { return Ok(None) };
    let template = revision
        .data
        .map(|data| data.0)
        .and_then(|mut data| Some(data.get_mut("spec")?.get_mut("template")?.take()));
    Ok(template.and_then(|template| serde_json::from_value(template).ok()))
}

/// Hash of what has a form in JSON, 16 hexadecimal digits.
fn digest(value: &impl Serialize) -> String {
    sha256(serde_json::to_string(value).unwrap_or_default().as_bytes())[..16].to_owned()
}

fn live(set: &StatefulSet) -> PodTemplateSpec {
    set.spec.as_ref().map(|spec| spec.template.clone()).unwrap_or_default()
}

/// Whether new pods of a StatefulSet would begin with a backup.
pub(super) fn restores(set: &StatefulSet) -> bool {
    set.spec.as_ref().is_some_and(|spec| pod::restores(&spec.template))
}

/// The last order to restart that a StatefulSet followed, also if that was taken back.
pub(super) fn restart_at(set: &StatefulSet) -> Option<&str> {
    let refused = set.annotations().get(roll::REFUSED_RESTART);
    refused.or(note(&set.spec.as_ref()?.template, RESTART_AT)).map(String::as_str)
}

fn keep_broker_image(template: &mut PodTemplateSpec, of: &PodTemplateSpec) {
    let mut containers = template.spec.iter_mut().flat_map(|spec| &mut spec.containers);
    let broker = containers.find(|container| container.name == names::CONTAINER);
    if let Some((broker, kept)) = broker.zip(broker_image(of)) {
        broker.image = Some(kept.clone());
    }
}

/// Has `kubectl logs` and `kubectl exec` choose the broker, also if a sidecar is injected before it.
fn name_default_container(template: &mut PodTemplateSpec) {
    let annotations = template.metadata.get_or_insert_default().annotations.get_or_insert_default();
    annotations.entry(DEFAULT_CONTAINER.into()).or_insert_with(|| names::CONTAINER.into());
}

fn keep_restarted_at(template: &mut PodTemplateSpec, set: &StatefulSet) {
    let live = live(set);
    let kept = live.metadata.and_then(|meta| meta.annotations?.get(RESTARTED_AT).cloned());
    if let Some(kept) = kept {
        let annotations = template.metadata.get_or_insert_default().annotations.get_or_insert_default();
        annotations.insert(RESTARTED_AT.into(), kept);
    }
}

/// The claim template of a StatefulSet.
pub(super) fn claim(set: &StatefulSet) -> Option<&PersistentVolumeClaim> {
    set.spec.as_ref()?.volume_claim_templates.as_ref()?.first()
}
