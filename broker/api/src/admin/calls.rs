//! Doing the calls of the admin API.

use std::fmt;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use cmq_admin::LastBackup;
use cmq_net::http::Response;
use cmq_net::http::callers::{Caller, Resource, Taken};
use cmq_net::tls::{BACKUP_NAME, OPERATOR_NAME, PeerCertificates, Tls};
use cmq_peers::Members;
use cmq_service::Service;
use cmq_service::operator::MessageName;
use cmq_service::reference::MessageRef;
use cmq_service::types::MessageId;
use hyper::StatusCode;
use hyper::http::request::Parts;
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer};
use tokio::sync::{Mutex, watch};
use tokio::task::JoinError;

use super::answer::{Done, Messages, Queue, QueueDone, Redrive, queue_page};
use super::backup::{self, Body};
use super::broker;
use super::declare::Declaration;
use super::error::{ApiError, json};
use super::route::{self, Call};
use super::topics::TopicCall;
use super::{clock, guard, members, query, upgrade};

/// What the admin API works on, once the broker is open.
pub struct Console {
    opened: OnceLock<Opened>,
    /// What the volume knows of its cluster; nothing where the broker runs alone.
    members: OnceLock<members::Own>,
    settings: Settings,
    /// Held by the one declare call that may run.
    declaring: Arc<Mutex<()>>,
    /// Held by the one backup that may be made.
    backing_up: Arc<Mutex<()>>,
    last_backup: watch::Sender<Option<LastBackup>>,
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

struct Opened {
    service: Service,
    volume: Box<dyn Fn() -> VolumeState + Send + Sync>,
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

/// A call that may be made.
pub(super) struct Admitted(Call);

impl Admitted {
    pub(super) fn is_declaration(&self) -> bool {
        matches!(self.0, Call::Declare | Call::Topics(TopicCall::Declare))
    }
}

impl Console {
    /// One without a broker yet.
    pub fn new(settings: Settings) -> Self {
        Self {
            opened: OnceLock::new(),
            members: OnceLock::new(),
            settings,
            declaring: Arc::default(),
            backing_up: Arc::default(),
            last_backup: watch::Sender::default(),
        }
    }

    /// Says that the broker is open. The first one stays.
    pub fn open(&self, service: Service, volume: impl Fn() -> VolumeState + Send + Sync + 'static) {
        // A process has one broker.
        let _ = self.opened.set(Opened { service, volume: Box::new(volume) });
    }

    /// Says what the volume knows of its cluster, which may have to be ordered first, and which cluster it must be of. The first
    /// one stays.
    pub fn meet(&self, members: Members, wanted: Option<u128>) {
        // A process has one volume.
        let _ = self.members.set(members::Own { members, wanted });
    }

    /// The last backup that was made to its end since the start.
    pub(super) fn last_backup(&self) -> Option<LastBackup> {
        *self.last_backup.borrow()
    }

    pub(super) fn tls(&self) -> Option<Tls> {
        self.settings.admin_tls.clone()
    }

    /// Says whether a call below `/api/` may be made, before its body is read.
    pub(super) fn admit(&self, head: &Parts) -> Result<Admitted, ApiError> {
        if let Some(tls) = &self.settings.admin_tls {
            let nobody = PeerCertificates::default();
            let peer = head.extensions.get().unwrap_or(&nobody);
            let is_backup = route::is_backup(&head.method, head.uri.path());
            let checked = if is_backup { tls.check_backup(peer) } else { tls.check_operator(peer) };
            checked.map_err(|refusal| {
                let or_broker = if is_backup { format!(" or {BACKUP_NAME}, or with all DNS names of this broker") } else { String::new() };
                ApiError::new(StatusCode::FORBIDDEN, "certificate_not_allowed", refusal.to_string())
                    .allowing(format!(
                        "a client certificate of the authority in ca.crt with the DNS name {OPERATOR_NAME}{or_broker}"
                    ))
            })?;
        }
        guard::check(head)?;
        let call = route::call(&head.method, head.uri.path())?;
        if !matches!(call, Call::Members | Call::SetMembers) {
            self.opened()?;
        }
        Ok(Admitted(call))
    }

    fn opened(&self) -> Result<&Opened, ApiError> {
        self.opened.get().ok_or_else(ApiError::starting)
    }

    /// Answers a call. `_in_use` is the memory of the body.
    pub(super) async fn answer(
        &self,
        admitted: Admitted,
        head: &Parts,
        body: Bytes,
        in_use: Taken,
        is_ready: bool,
    ) -> Result<Response, ApiError> {
        let parameters = head.uri.query().unwrap_or_default();
        if !matches!(admitted.0, Call::Queues | Call::Messages(_) | Call::AdvanceClock | Call::Topics(_)) {
            query::none(parameters)?;
        }
        if let Call::Members | Call::SetMembers = admitted.0 {
            let order = (admitted.0 == Call::SetMembers).then(|| members::read(&body)).transpose()?;
            let service = self.opened.get().map(|opened| &opened.service);
            return members::answer(self.members.get(), service, order).await;
        }
        let Opened { service, volume } = self.opened()?;
        match admitted.0 {
            Call::Backup | Call::Members | Call::SetMembers => unreachable!("answered elsewhere"),
            Call::FinishUpgrade => upgrade::finish(service).await,
            Call::Broker => {
                let tls = [&self.settings.admin_tls, &self.settings.client_tls]
                    .map(|tls| tls.as_ref().map(Tls::facts));
                let broker = broker::info(service, is_ready, volume(), tls, self.last_backup()).await?;
                Ok(json(StatusCode::OK, &broker))
            }
            Call::Clock => clock::answer(service, None).await,
            Call::AdvanceClock => clock::answer(service, Some(query::advance(parameters)?)).await,
            Call::Declare => self.declare(service, body, in_use).await,
            Call::Topics(call) => call.serve(service, parameters, &body, !self.settings.hides_bodies).await,
            Call::Queues => {
                let list = query::queues(parameters)?;
                let found = service.overview(&list.search, list.after.as_deref(), list.limit).await?;
                Ok(json(StatusCode::OK, &queue_page(found.0, found.1, service.clock().0)))
            }
            Call::Queue(name) => {
                let description = service.describe_queue(&name).await?;
                let details = service.details(&name).await?;
                Ok(json(StatusCode::OK, &Queue::new(description, details, service.clock().0)))
            }
            Call::Messages(name) => {
                let query = query::messages(parameters, !self.settings.hides_bodies)?;
                let part = query.body;
                let page = service.messages(&name, query).await?;
                Ok(json(StatusCode::OK, &Messages::new(page, part, |queue| service.name_of(queue))))
            }
            Call::DeleteMessage(name, message) => {
                let message = service.remove_message(&name, named(&message)?).await?;
                Ok(json(StatusCode::OK, &Done::new(&message, "deleted")))
            }
            Call::ReturnMessage(name, message) => {
                let message = service.return_message(&name, named(&message)?).await?;
                Ok(json(StatusCode::OK, &Done::new(&message, "returned")))
            }
            Call::Purge(name) => {
                service.purge_queue(&name).await?;
                Ok(json(StatusCode::OK, &QueueDone::new(&name, "purged")))
            }
            Call::Rewind(name) => {
                service.rewind_queue(&name, start_of(&body)?).await?;
                Ok(json(StatusCode::OK, &QueueDone::new(&name, "rewound")))
            }
            Call::Redrive(name) => {
                let redrive = service.redrive(&name, target_of(&body)?.as_deref(), None).await?;
                Ok(json(StatusCode::OK, &Redrive::new(&name, redrive)))
            }
            Call::RedriveProgress(name) => {
                // Or a redrive that another broker has just begun would seem to be over.
                service.catch_up().await?;
                Ok(json(StatusCode::OK, &Redrive::new(&name, service.redrive_progress(&name).await?)))
            }
            Call::StopRedrive(name) => {
                Ok(json(StatusCode::OK, &Redrive::new(&name, service.stop_redrive(&name, None).await?)))
            }
            Call::RedriveMessage(name, message) => {
                let (message, to) = (named(&message)?, target_of(&body)?);
                let message = service.redrive_message(&name, message, to.as_deref()).await?;
                Ok(json(StatusCode::OK, &Done::new(&message, "redriven")))
            }
        }
    }

    /// Begins a backup, which is the answer.
    pub(super) async fn backup(
        &self,
        head: &Parts,
        caller: &Caller,
    ) -> Result<hyper::Response<Body>, ApiError> {
        self.admit(head)?;
        query::none(head.uri.query().unwrap_or_default())?;
        if self.settings.hides_bodies {
            let message =
                "a backup has the bodies of messages, which this broker does not show (--admin-bodies off)";
            return Err(ApiError::new(StatusCode::FORBIDDEN, "bodies_off", message));
        }
        let alone = self.backing_up.clone().try_lock_owned();
        let alone = alone.map_err(|_| ApiError::busy("another backup is being made; retry"))?;
        let call =
            caller.take(Resource::Calls, 1).map_err(|_| ApiError::busy("too many calls at once; retry"))?;
        let backup = self.opened()?.service.begin_backup().await?;
        Ok(backup::stream(backup, call, alone, self.last_backup.clone()))
    }

    /// Declares queues, and answers for each of them. `in_use` is the memory of the body.
    async fn declare(&self, service: &Service, body: Bytes, in_use: Taken) -> Result<Response, ApiError> {
        let alone = self.declaring.clone().try_lock_owned();
        let alone = alone.map_err(|_| ApiError::busy("another declare call is under way; retry"))?;
        // By old knowledge, a queue that is there may seem to be gone.
        service.catch_up().await?;
        let service = service.clone();
        // Goes on to its end when the caller leaves: half of it and the next call would mix.
        let work = tokio::spawn(async move {
            let _alone = alone;
            let present = service.queues();
            // Thousands of objects take a while, in which a worker would serve no client.
            let reading = tokio::task::spawn_blocking(move || {
                let declaration = Declaration::read(&body, present.iter().map(AsRef::as_ref));
                drop((body, in_use));
                declaration
            });
            let declaration = reading.await.map_err(bug)??;
            Ok(json(StatusCode::OK, &declaration.carry_out(&service).await))
        });
        work.await.map_err(bug)?
    }
}

/// A part of a call that panicked.
fn bug(error: JoinError) -> ApiError {
    tracing::error!(%error, "a declare call made the broker panic; the caller got an internal error");
    let message = "internal error; the broker's log says more";
    ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", message)
}

/// The start of a rewind, in Unix seconds.
fn start_of(body: &[u8]) -> Result<u64, ApiError> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Rewind {
        start: u64,
    }
    object_of(body, "{\"start\": Unix time in seconds}").map(|rewind: Rewind| rewind.start)
}

/// Where a redrive sends messages; None: back to where they came from.
fn target_of(body: &[u8]) -> Result<Option<String>, ApiError> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Redrive {
        to: Option<String>,
    }
    if body.is_empty() {
        return Ok(None);
    }
    object_of(body, "nothing, or {\"to\": name of a queue}").map(|redrive: Redrive| redrive.to)
}

/// What has to be an object: a list of its fields without names would do too otherwise.
pub(super) struct Object<T>(pub(super) T);

impl<'de, T: DeserializeOwned> Deserialize<'de> for Object<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let object = serde_json::Map::deserialize(deserializer)?;
        T::deserialize(serde_json::Value::Object(object)).map(Self).map_err(D::Error::custom)
    }
}

/// Reads the body of a call, which has to be an object.
pub(super) fn object_of<T: DeserializeOwned>(body: &[u8], allowed: &str) -> Result<T, ApiError> {
    serde_json::from_slice(body)
        .map(|Object(object)| object)
        .map_err(|error| ApiError::body(error.to_string(), allowed))
}

/// What a path means as a message: its `ref`, or its id.
fn named(text: &str) -> Result<MessageName, ApiError> {
    if let Some(reference) = MessageRef::decode(text) {
        return Ok(MessageName::Reference(reference));
    }
    let id = MessageId::parse(text).map(MessageName::Id);
    id.ok_or_else(|| ApiError::parameter("message", text, "the ref of a listed message, or a message id"))
}
