//! What all calls of the admin API share, on both listeners.

use std::convert::Infallible;
use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, OnceLock};

use cmq_access::Access;
use cmq_admin::LastBackup;
use cmq_base::long_work;
use cmq_cluster::node::NodeOptions;
use cmq_net::tls::Tls;
use cmq_peers::Members;
use cmq_service::Service;
use tokio::sync::{Mutex, OwnedMutexGuard, SetOnce, watch};

use super::budget::Budget;
use super::error::ApiError;
use super::{Assets, ConsoleKey, Readiness};

/// The `--memory` of the smallest pod that the manual suggests.
const MEMORY_BYTES_DEFAULT: u64 = 128 << 20;

/// What the admin API works on, once the broker is open.
pub struct Console {
    settings: Settings,
    options: ConsoleOptions,
    opened: SetOnce<Opened>,
    /// What the volume knows of its cluster; nothing where the broker runs alone.
    members: OnceLock<Own>,
    /// Why it is not open, once it has caught up with a quorum.
    readiness: OnceLock<watch::Receiver<Readiness>>,
    declaring: Arc<Mutex<()>>,
    backups: Backups,
    budget: Arc<Budget>,
    guards_local_metrics: bool,
}

/// What the flags of the process say to the admin API.
#[derive(Debug, Default)]
pub struct Settings {
    /// Whether operators may not look into messages.
    pub hides_bodies: bool,
    /// With it the port speaks TLS, and calls below `/api/` need the operator's certificate.
    pub admin_tls: Option<Tls>,
    /// That of the client port, which is only told of.
    pub client_tls: Option<Tls>,
}

/// How the web console is served, and what it tells about the broker.
#[derive(Debug)]
pub struct ConsoleOptions {
    /// The listener that serves it.
    pub port: ConsolePort,
    /// Whether that listener refuses changes, except those of the operator.
    pub is_read_only: bool,
    /// Its files.
    pub assets: Assets,
    /// What people call this broker.
    pub name: String,
    /// Where SDKs connect.
    pub client_url: String,
    /// Who may call the client port.
    pub access: Access,
}

impl Default for ConsoleOptions {
    fn default() -> Self {
        Self {
            port: ConsolePort::Admin(None),
            is_read_only: false,
            assets: |_| None,
            name: String::new(),
            client_url: String::new(),
            access: Access::open(),
        }
    }
}

/// The listener that serves the console.
#[derive(Debug)]
pub enum ConsolePort {
    /// The admin port, whose API then asks for this key.
    Admin(Option<ConsoleKey>),
    /// The one of [`crate::admin::serve_console`].
    Own {
        /// What the API of the admin port asks for.
        admin_key: Option<ConsoleKey>,
    },
}

pub(crate) struct Opened {
    pub(crate) service: Service,
    pub(crate) volume: Box<dyn Fn() -> VolumeState + Send + Sync>,
}

/// The right to change declarations, which one call has at a time.
pub(crate) struct Declaring(OwnedMutexGuard<()>);

impl Declaring {
    /// Runs `work` to its end even if the caller leaves, so that half of it cannot mix with the next call. It is long work, because
    /// it validates and plans thousands of objects.
    pub(crate) async fn run<T: Send + 'static>(
        self,
        work: impl Future<Output = Result<T, ApiError>> + Send + 'static,
    ) -> Result<T, ApiError> {
        let task = tokio::spawn(async move {
            let (_lock, mut work) = (self.0, pin!(work));
            poll_fn(|cx| long_work::run_now(|| work.as_mut().poll(cx))).await
        });
        task.await?
    }
}

/// The backups of this process.
#[derive(Default)]
pub(crate) struct Backups {
    pub(crate) running: Arc<Mutex<()>>,
    pub(crate) last: watch::Sender<Option<LastBackup>>,
}

impl Backups {
    /// The last one that was completed.
    pub(crate) fn last(&self) -> Option<LastBackup> {
        *self.last.borrow()
    }
}

/// What the volume of this broker knows of its cluster.
pub(crate) struct Own {
    pub(crate) members: Members,
    /// The flags of this broker, such as the cluster that it must be of.
    pub(crate) options: NodeOptions,
}

/// How it stands with the volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VolumeState {
    /// Whether it has room for more messages.
    pub takes_sends: bool,
    /// Whether it is known to hold damaged data.
    pub is_damaged: bool,
    /// Bytes that are free.
    pub free_bytes: u64,
    /// Bytes in all.
    pub total_bytes: u64,
}

impl fmt::Debug for Console {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Console").field("settings", &self.settings).finish_non_exhaustive()
    }
}

impl Console {
    /// One without a broker yet.
    pub fn new(settings: Settings) -> Self {
        Self::with_options(settings, ConsoleOptions::default())
    }

    /// As [`Console::new`], with a web console.
    pub fn with_options(settings: Settings, options: ConsoleOptions) -> Self {
        Self {
            settings,
            options,
            opened: SetOnce::new(),
            members: OnceLock::new(),
            readiness: OnceLock::new(),
            declaring: Arc::default(),
            backups: Backups::default(),
            budget: Arc::new(Budget::new(MEMORY_BYTES_DEFAULT)),
            guards_local_metrics: false,
        }
    }

    /// Sizes the memory for admin calls by the `--memory` of the broker.
    #[must_use]
    pub fn with_memory(self, bytes: u64) -> Self {
        Self { budget: Arc::new(Budget::new(bytes)), ..self }
    }

    /// Sets whether `/metrics` needs credentials from localhost even without self-service, which a port forward can outlast.
    #[must_use]
    pub fn with_local_metrics_guard(self, is_on: bool) -> Self {
        Self { guards_local_metrics: is_on, ..self }
    }

    pub(super) fn guards_local_metrics(&self) -> bool {
        self.guards_local_metrics
    }

    /// Says that the broker is open. The first one stays.
    pub fn open(&self, service: Service, volume: impl Fn() -> VolumeState + Send + Sync + 'static) {
        // A process has one broker.
        let _ = self.opened.set(Opened { service, volume: Box::new(volume) });
    }

    /// Says what the volume knows of its cluster, which may have to be ordered first. The first one stays.
    pub fn meet(&self, members: Members, options: NodeOptions) {
        // A process has one volume.
        let _ = self.members.set(Own { members, options });
    }

    /// Says that the broker lacks no quorum: until it is open, calls get the cause that `/readyz` gives. The first one stays.
    pub fn caught_up(&self, readiness: watch::Receiver<Readiness>) {
        // A process starts once.
        let _ = self.readiness.set(readiness);
    }

    pub(crate) fn settings(&self) -> &Settings {
        &self.settings
    }

    pub(crate) fn options(&self) -> &ConsoleOptions {
        &self.options
    }

    pub(crate) fn opened(&self) -> Result<&Opened, ApiError> {
        self.opened.get().ok_or_else(|| self.not_open())
    }

    /// A member opens only when it has caught up with a quorum, which no retry brings back.
    fn not_open(&self) -> ApiError {
        if let Some(cause) = self.readiness.get().and_then(|readiness| readiness.borrow().err()) {
            return ApiError { message: cause.to_string(), ..ApiError::starting() };
        }
        let message = match self.members() {
            None => return ApiError::starting(),
            Some(own) if own.members.is_lost() || own.members.identity().is_some() => {
                "this broker has not reached a quorum since its start. Unless its log shows that it still recovers or \
                 copies data, start the other members, or repair the network. If they run, `cmq members` there shows whether this \
                 broker was removed. If their volumes are lost, see docs/recover.md#lost-quorum"
            }
            Some(_) => {
                "this broker is in no cluster yet: start all brokers of --peers, or add it as a member (--join)"
            }
        };
        ApiError { message: message.into(), ..ApiError::starting() }
    }

    pub(crate) fn members(&self) -> Option<&Own> {
        self.members.get()
    }

    pub(crate) fn backups(&self) -> &Backups {
        &self.backups
    }

    pub(super) fn budget(&self) -> &Arc<Budget> {
        &self.budget
    }

    pub(crate) fn budget_bytes(&self) -> usize {
        self.budget.bytes()
    }

    /// The lock of the one declare or apply call that may run: each plans by the queues that it found at its start.
    pub(crate) fn begin_declaring(&self) -> Result<Declaring, ApiError> {
        self.declaring
            .clone()
            .try_lock_owned()
            .map(Declaring)
            .map_err(|_| ApiError::busy("another declare call is under way; retry"))
    }

    pub(crate) async fn record_history(&self) -> Infallible {
        self.opened.wait().await.service.monitor().record().await
    }
}
