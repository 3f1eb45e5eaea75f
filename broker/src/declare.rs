//! Manifests come true: at the start, and whenever the files change.

mod grace;
mod guard;
mod topics;

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use cmq_base::follow::{self, Follower};
use cmq_engine::catalogue::Realm;
use cmq_manifests::{self as manifests, ManifestError, Manifests, Texts};
use cmq_metrics::ManifestMetrics;
use cmq_service::Service;
use cmq_service::declare::{Leaving, Problem, WantedQueue};
use cmq_service::types::ServiceError;
use tokio::sync::watch;
use tokio::time::Instant;

use guard::{Guard, Verdict};
use topics::TopicDeclarer;

/// How long a change that would drop messages waits, unless a flag says otherwise.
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
/// Problems that are logged at once; the metric counts all.
const LOGGED_MAX: usize = 20;

/// The manifests of a broker and the queues that it made of them.
#[derive(Debug)]
pub struct Declarer {
    path: PathBuf,
    metrics: ManifestMetrics,
    /// What was read last and taken.
    fingerprint: u128,
    wanted: Vec<WantedQueue>,
    guard: Guard,
    /// The part of `wanted` that the guard allowed at its last review.
    allowed: Verdict,
    /// Queues that are not as the files say.
    pending_queues: usize,
    topics: TopicDeclarer,
    /// What was logged of each problem.
    reported: HashMap<Box<str>, ServiceError>,
    /// When to try again, and how long to wait after that.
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
    pub fn read(path: &Path) -> Result<Self, ManifestError> {
        let texts = manifests::read(path)?;
        let manifests = manifests::parse(&texts)?;
        Ok(Self { path: path.to_owned(), texts, manifests, grace: GRACE_DEFAULT })
    }

    /// Sets how long a change that would drop messages waits.
    #[must_use]
    pub fn with_grace(self, grace: Duration) -> Self {
        Self { grace, ..self }
    }

    /// Declares the queues for the first time. What cannot be done for the moment is left to [`Declarer::follow`].
    ///
    /// # Errors
    /// The manifests would change what cannot be changed.
    pub async fn start(self, service: &Service, metrics: ManifestMetrics) -> Result<Declarer, ManifestError> {
        let Self { path, texts, manifests, grace } = self;
        let mut declarer = Declarer {
            path,
            metrics,
            fingerprint: texts.fingerprint(),
            wanted: Vec::new(),
            guard: Guard::new(grace),
            allowed: Verdict::default(),
            pending_queues: 0,
            topics: TopicDeclarer::new(grace),
            reported: HashMap::new(),
            retry: None,
            is_refused: false,
        };
        declarer.check(service, &texts, &manifests)?;
        declarer.take(manifests, &texts);
        let started = Instant::now();
        loop {
            let failure = declarer.reconcile(service).await.err();
            let mut errors = failure.iter().chain(declarer.reported.values());
            let is_busy =
                errors.any(|error| matches!(error, ServiceError::Busy(_))) || declarer.topics.is_busy();
            if !is_busy || started.elapsed() > START_WITHIN {
                break;
            }
            declarer.retry_now();
            tokio::time::sleep(START_PAUSE).await;
        }
        Ok(declarer)
    }
}

impl Declarer {
    /// Follows the files until `stop` turns true, tries again what could not be done, and deletes closed queues when they
    /// are empty.
    pub async fn follow(mut self, service: Service, stop: watch::Receiver<bool>) {
        let (files, texts) = (self.path.clone(), self.path.clone());
        let mut follower = Follower::new(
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
        while follow::pause(&stop).await {
            let (back, change) = follow::look(follower).await;
            follower = back;
            if let Some(change) = change {
                refused = None;
                match change.and_then(|texts| Ok((manifests::parse(&texts)?, texts))) {
                    Ok((manifests, texts)) => match self.check(&service, &texts, &manifests) {
                        Ok(()) => self.take(manifests, &texts),
                        Err(error) => {
                            self.refuse(&error);
                            refused = Some((manifests, texts));
                        }
                    },
                    Err(error) => self.refuse(&error),
                }
            } else if follower.is_settled()
                && let Some((manifests, texts)) =
                    refused.take_if(|(manifests, texts)| self.check(&service, texts, manifests).is_ok())
            {
                self.take(manifests, &texts);
            }
            // Files that are changing may be about to cancel what is due.
            if !follower.is_settled() {
                continue;
            }
            match self.reconcile(&service).await {
                Ok(()) => {}
                Err(ServiceError::Stopping) => return,
                Err(error) => tracing::debug!(%error, "the queues were not reconciled"),
            }
        }
    }

    /// Does what is due and what the guard allows.
    async fn reconcile(&mut self, service: &Service) -> Result<(), ServiceError> {
        if !self.is_refused {
            self.review(service).await?;
        }
        if self.retry.is_some_and(|(due, _)| due <= Instant::now()) {
            self.declare(service).await;
        }
        if !self.is_refused {
            self.topics.reconcile(service).await;
            self.metrics.held.set((self.guard.waiting() + self.topics.held()) as i64);
        }
        self.metrics.pending.set((self.pending_queues + self.topics.pending()) as i64);
        if !self.is_refused {
            let closing = service.delete_closed_except(REALM, &self.allowed.keep).await?;
            self.metrics.closing.set(closing.waiting as i64);
            // A dead-letter queue may have waited for one of these.
            if closing.deleted > 0 && self.retry.is_some() {
                self.retry_now();
            }
        }
        Ok(())
    }

    /// Asks the guard. Afterwards each removed queue with the policy `Delete` is closed, so [`Leaving::Others`] passes it over.
    async fn review(&mut self, service: &Service) -> Result<(), ServiceError> {
        let mut verdict = self.guard.review(service, &self.wanted).await?;
        while !verdict.close.is_empty() {
            service.close_declared(&verdict.close).await?;
            verdict = self.guard.review(service, &self.wanted).await?;
        }
        if verdict != self.allowed {
            self.allowed = verdict;
            self.retry_now();
        }
        Ok(())
    }

    fn retry_now(&mut self) {
        self.retry = Some((Instant::now(), RETRY_PAUSE));
    }

    fn refuse(&mut self, error: &ManifestError) {
        self.is_refused = true;
        self.guard.reset();
        self.topics.reset_grace();
        self.metrics.files.reloads.refused();
        for problem in error.to_string().lines() {
            tracing::error!("the changed manifests are wrong, and the queues stay as they are: {problem}");
        }
    }

    /// Checks manifests against the queues that exist.
    fn check(&self, service: &Service, texts: &Texts, manifests: &Manifests) -> Result<(), ManifestError> {
        let present = service.queues();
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
        self.topics.set_wanted(manifests.topic_objects().clone(), texts.empty_error(&self.path).is_some());
        let brokers = manifests.brokers();
        if brokers > 0 {
            tracing::info!(brokers, "manifests hold Brokers; a broker that runs alone ignores them");
        }
        for warning in manifests.warnings() {
            tracing::warn!("{warning}");
        }
        let queues = manifests.into_queues();
        if queues.iter().any(|queue| queue.has_placement) {
            tracing::info!("manifests say where queues run; a broker that runs alone ignores that");
        }
        (self.wanted, self.is_refused) = (manifests::wanted(queues), false);
        self.retry_now();
        self.reported.clear();
        self.metrics.files.took(self.wanted.len());
        tracing::info!(path = %self.path.display(), queues = self.wanted.len(), "manifests taken");
    }

    /// Makes the queues what is wanted, or plans the next try.
    async fn declare(&mut self, service: &Service) {
        let leaving = if self.is_refused { Leaving::Named(&[]) } else { Leaving::Others };
        let mut declared = service.declare(REALM, &self.allowed.wanted, leaving).await;
        if !self.is_refused {
            declared.problems.extend(service.withdraw_declared(&self.allowed.delete).await);
        }
        // Queues that wait to leave were not looked at then.
        let at_least = if self.is_refused { self.pending_queues } else { 0 };
        self.pending_queues = at_least.max(declared.problems.len());
        self.report(&declared.problems);
        self.retry = match self.retry {
            _ if declared.problems.is_empty() => None,
            Some((_, pause)) => Some((Instant::now() + pause, (2 * pause).min(RETRY_PAUSE_MAX))),
            None => Some((Instant::now() + RETRY_PAUSE, 2 * RETRY_PAUSE)),
        };
    }

    /// Logs each problem once, not at every try.
    fn report(&mut self, problems: &[Problem]) {
        let mut unsaid = 0;
        let mut said = 0;
        for Problem { queue, owner, error } in problems {
            if self.reported.get(queue) == Some(error) {
                continue;
            }
            self.reported.insert(queue.clone(), error.clone());
            if said < LOGGED_MAX {
                said += 1;
                tracing::warn!(queue = &**queue, %owner, %error, "not as declared; tried again later");
            } else {
                unsaid += 1;
            }
        }
        if unsaid > 0 {
            tracing::warn!(queues = unsaid, "more queues are not as declared");
        }
        let present: HashSet<&str> = problems.iter().map(|problem| &*problem.queue).collect();
        self.reported.retain(|queue, _| present.contains(&**queue));
    }
}

#[cfg(test)]
mod tests;
