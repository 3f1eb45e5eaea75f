//! Manifests come true: at the start, and whenever the files change.

mod grace;
mod problems;
mod report;

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cmq_admin::ApplyAction;
use cmq_admin::names::Naming;
use cmq_base::file_watch::{self, FileWatcher};
use cmq_cluster::types::ServiceError;
use cmq_declarations::apply::execute::Executed;
use cmq_declarations::apply::{self, Plan, Prune, Wanted};
use cmq_engine::catalogue::Realm;
use cmq_manifests::{self as manifests, ManifestError, Manifests, Texts};
use cmq_metrics::ManifestMetrics;
use cmq_service::Service;
use tokio::sync::watch;
use tokio::time::Instant;

use grace::Grace;
use problems::Problems;
use report::Report;

/// How long a change that would drop messages or a protection waits, unless a flag says otherwise.
pub const GRACE_DEFAULT: Duration = Duration::from_secs(600);
/// Whose queues these are.
const REALM: Realm = Realm::Manifests;
/// How long the start waits for a broker that is busy.
const START_WITHIN: Duration = Duration::from_secs(60);
/// Pause before a busy broker is asked again.
const START_PAUSE: Duration = Duration::from_millis(20);
/// Pause before what could not be done is tried again; doubles each time.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// The longest such pause.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(60);

/// The manifests of a broker and the queues that it made of them.
#[derive(Debug)]
pub struct Declarer {
    path: PathBuf,
    metrics: ManifestMetrics,
    /// What was read last and taken.
    fingerprint: u128,
    wanted: Wanted,
    grace: Grace,
    report: Report,
    problems: watch::Sender<Problems>,
    /// Whether all is as the files say. Clients cannot change what is declared, so there is nothing to plan then.
    is_settled: bool,
    /// The actions of the last plan, and how many losses waited. A plan that differs does not wait for `retry`.
    outline: (Vec<ApplyAction>, usize),
    /// When to repeat a plan that failed, and how long to wait after that.
    retry: Option<(Instant, Duration)>,
    /// Whether the files are other than `wanted`, and wrong. No queue leaves meanwhile: they may have been meant to keep it.
    is_refused: bool,
}

/// Manifests that were read before there are queues to compare them with.
#[derive(Debug)]
pub struct Loaded {
    path: PathBuf,
    texts: Texts,
    manifests: Manifests,
    grace: Duration,
}

impl Loaded {
    /// Reads the manifests of a path.
    ///
    /// # Errors
    /// They cannot be read, or are wrong.
    pub fn read(path: &Path, naming: Naming) -> Result<Self, ManifestError> {
        let texts = manifests::read(path)?;
        let manifests = manifests::parse_at_start(&texts, naming)?;
        Ok(Self { path: path.to_owned(), texts, manifests, grace: GRACE_DEFAULT })
    }

    /// Sets how long a change that would drop messages waits.
    #[must_use]
    pub fn with_grace(self, grace: Duration) -> Self {
        Self { grace, ..self }
    }

    /// Declares the queues for the first time. What cannot be done for the moment is left to [`Declarer::watch`].
    ///
    /// # Errors
    /// The manifests would change what cannot be changed, or YAML misreads a filter and the broker has nothing to serve yet.
    pub async fn start(self, service: &Service, metrics: ManifestMetrics) -> Result<Declarer, ManifestError> {
        let Self { path, texts, manifests, grace } = self;
        // A new broker would acknowledge publishes without the subscription, and nobody depends on its start yet.
        if service.queues().all().is_empty()
            && service.topics().all().await.is_ok_and(|topics| topics.is_empty())
        {
            manifests.check_filters()?;
        }
        let manifests = manifests.with_names_of(service);
        let (problems, latest) = watch::channel(Problems::default());
        let reloads = metrics.files.reloads.clone();
        service.monitor().add_problem_source(move |report| {
            report.watched_files("--manifests", reloads.refusal());
            latest.borrow().add_to(report);
        });
        let mut declarer = Declarer {
            path,
            metrics,
            fingerprint: texts.fingerprint(),
            wanted: Wanted::default(),
            grace: Grace::new(grace),
            report: Report::default(),
            problems,
            is_settled: false,
            outline: Default::default(),
            retry: None,
            is_refused: false,
        };
        declarer.check(service, &texts, &manifests)?;
        declarer.take(manifests, &texts);
        let started = Instant::now();
        // Otherwise early publishes would miss subscriptions.
        while matches!(declarer.reconcile(service).await, Ok(Executed::Busy) | Err(ServiceError::Busy(_)))
            && started.elapsed() <= START_WITHIN
        {
            declarer.retry = None;
            tokio::time::sleep(START_PAUSE).await;
        }
        Ok(declarer)
    }
}

impl Declarer {
    /// Follows the files until `stop` turns true, tries again what could not be done, and deletes closed queues when they
    /// are empty.
    pub async fn watch(mut self, service: Service, stop: watch::Receiver<bool>) {
        let (files, texts) = (self.path.clone(), self.path.clone());
        let mut watcher = FileWatcher::new(
            self.fingerprint,
            move || {
                // The directory itself changes when an entry comes that is skipped.
                let read = manifests::files(&files).map_err(std::io::Error::other)?;
                Ok([read, vec![files.clone()]].concat())
            },
            move || manifests::read(&texts),
            Texts::fingerprint,
        );
        // Manifests that are right by themselves, but not for the queues that exist. Clients may change these.
        let mut refused = None;
        while file_watch::pause(&stop).await {
            let (back, change) = file_watch::look(watcher).await;
            watcher = back;
            if let Some(change) = change {
                refused = None;
                let parse = |texts| {
                    Ok((manifests::parse(&texts, service.queues().naming())?.with_names_of(&service), texts))
                };
                match change.and_then(parse) {
                    Ok((manifests, texts)) => match self.check(&service, &texts, &manifests) {
                        Ok(()) => self.take(manifests, &texts),
                        Err(error) => {
                            self.refuse(&error);
                            refused = Some((manifests, texts));
                        }
                    },
                    Err(error) => self.refuse(&error),
                }
            } else if watcher.is_settled()
                && let Some((manifests, texts)) =
                    refused.take_if(|(manifests, texts)| self.check(&service, texts, manifests).is_ok())
            {
                self.take(manifests, &texts);
            }
            // Files that are changing may be about to cancel what is due.
            if !watcher.is_settled() || self.is_settled {
                continue;
            }
            match self.reconcile(&service).await {
                Ok(_) => {}
                Err(ServiceError::Stopping) => return,
                Err(error) => tracing::debug!(%error, "the queues were not reconciled"),
            }
        }
    }

    /// Plans, and does what need not wait.
    async fn reconcile(&mut self, service: &Service) -> Result<Executed, ServiceError> {
        let mut plan = self.plan(service).await?;
        let outline = (plan.steps().map(|(step, _)| step.action).collect(), self.grace.waiting());
        if outline != self.outline {
            (self.outline, self.retry) = (outline, None);
        }
        if self.retry.is_some_and(|(due, _)| Instant::now() < due) {
            return Ok(Executed::Failed);
        }
        self.report.announce(&plan);
        let executed = service.declarations().execute(&mut plan).await?;
        let pause = self.retry.map_or(RETRY_PAUSE, |(_, pause)| pause);
        self.retry =
            (executed != Executed::Done).then(|| (Instant::now() + pause, (2 * pause).min(RETRY_PAUSE_MAX)));

        self.problems.send_modify(|problems| problems.set_undone(&plan));
        let (pending, held) = (self.report.pending(&plan), self.grace.waiting());
        let closed = || plan.steps().filter(|(step, _)| step.action == ApplyAction::Close);
        self.is_settled = pending + held + closed().count() == 0;
        // While the files are refused, the plan lacks the removals that are still to come.
        if !self.is_refused {
            self.metrics.pending.set(pending as i64);
            self.metrics.held.set(held as i64);
            self.metrics.closing.set(closed().filter(|(_, queue)| queue.is_some()).count() as i64);
        }
        Ok(executed)
    }

    /// The plan without the omissions, and without the losses that are in their grace period.
    async fn plan(&mut self, service: &Service) -> Result<Plan, ServiceError> {
        let present = service.declarations().survey(&self.wanted).await?;
        let whole = apply::plan(&self.wanted, &present, &|_| true);
        if !self.is_refused {
            self.grace.review(whole.grave_losses(), Instant::now());
        }
        self.problems.send_modify(|problems| problems.set_losses(&whole, &self.grace));
        if whole.grave_losses().is_empty() && whole.omissions().is_empty() {
            return Ok(whole);
        }
        Ok(apply::plan(&self.wanted, &present, &|loss| self.grace.is_over(loss)))
    }

    fn refuse(&mut self, error: &ManifestError) {
        self.is_refused = true;
        self.wanted.keep_only_queues();
        self.grace.reset();
        self.metrics.files.reloads.refused_because(error);
        for problem in error.to_string().lines() {
            tracing::error!("the changed manifests are wrong, and the queues stay as they are: {problem}");
        }
    }

    /// Checks manifests against the queues that exist.
    fn check(&self, service: &Service, texts: &Texts, manifests: &Manifests) -> Result<(), ManifestError> {
        let present = service.queues().all();
        manifests.check_against(&present)?;
        let names: HashSet<&str> = manifests.queue_names().collect();
        let would_go = present.iter().filter(|queue| !queue.attributes.closed).any(|queue| {
            queue.owner.as_ref().is_some_and(|owner| owner.object.realm == REALM)
                && !names.contains(&*queue.name)
        });
        would_go.then(|| texts.empty_error(&self.path)).flatten().map_or(Ok(()), Err)
    }

    /// Takes manifests for what is wanted from now on.
    fn take(&mut self, manifests: Manifests, texts: &Texts) {
        let brokers = manifests.brokers();
        if brokers > 0 {
            tracing::info!(brokers, "manifests hold Brokers; a broker that runs alone ignores them");
        }
        for warning in manifests.warnings() {
            tracing::warn!("{warning}");
        }
        if manifests.has_placement() {
            tracing::info!("manifests say where queues run; a broker that runs alone ignores that");
        }
        let queues = manifests.queue_names().count();
        self.metrics.files.took(queues);
        tracing::info!(path = %self.path.display(), queues, "manifests taken");
        let prune = if texts.empty_error(&self.path).is_some() { Prune::Queues } else { Prune::All };
        self.wanted = manifests.into_wanted(prune);
        (self.is_refused, self.is_settled, self.retry, self.report) = (false, false, None, Report::default());
    }
}

#[cfg(test)]
mod tests;
