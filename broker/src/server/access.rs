//! Connects keys, identities, the deny list and the audit log to their flags and files.

use std::sync::Arc;

use cmq_access::audit::{Audit, AuditWriter, Event, Level};
use cmq_access::exchange::Exchange;
use cmq_access::settings::{self, Source};
use cmq_access::{Access, Keys};
use cmq_admin::access::{Grant, Subject};
use cmq_cluster::trail::Object;
use cmq_metrics::AccessMetrics;
use cmq_queues::claims::Protections;
use cmq_queues::grant_changes::GrantObserver;
use cmq_service::Service;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::failure::Failure;
use crate::config::{AuditLevel, Config};

/// Starts the audit log, which lasts as long as the writer.
pub(super) fn start_audit(
    config: &Config,
    output: Box<dyn std::io::Write + Send>,
    metrics: &AccessMetrics,
) -> Result<(Audit, Option<AuditWriter>), Failure> {
    let level = match config.access.audit {
        AuditLevel::None => return Ok((Audit::default(), None)),
        AuditLevel::Changes => Level::Changes,
        AuditLevel::All => Level::All,
    };
    let (audit, writer) = Audit::start(level, output, metrics.audit_lines_lost.clone())
        .map_err(|error| Failure::System("start the audit log", error))?;
    Ok((audit, Some(writer)))
}

/// The files about identities, between their first reading and the start of the service.
pub(super) struct AccessFiles {
    access: Access,
    protections: Protections,
    identity: Option<Source<Exchange>>,
    deny_list: Option<(Vec<Subject>, Source<Vec<Subject>>)>,
}

impl AccessFiles {
    pub(super) fn read(config: &Config, audit: Audit) -> Result<Self, Failure> {
        let options = &config.access;
        let is_private = config.client_tls.is_some() || config.client_addr.ip().is_loopback();
        if options.identity.is_some() && !is_private && !options.identity_allow_plain_http {
            return Err(Failure::IdentityWithoutTls);
        }
        let access = match &config.access_keys {
            Some(path) => {
                Access::signed(cmq_access::read_for_start(path, &config.data_dir)?, config.access_policy())
            }
            None if options.identity.is_some() => Access::signed(Keys::default(), config.access_policy()),
            None if options.deny.is_some() => return Err(Failure::DenyWhileOpen),
            None => Access::open(),
        };
        let (exchange, identity) =
            options.identity.as_deref().map(settings::read_identity).transpose()?.unzip();
        if let Some(exchange) = exchange {
            access.set_exchange(exchange);
        }
        let deny_list = options.deny.as_deref().map(settings::read_deny_list).transpose()?;
        let protections = Protections {
            has_credentials: !access.is_open(),
            has_tls: config.client_tls.is_some(),
            has_encrypted_volumes: options.volumes_encrypted,
        };
        Ok(Self { access: access.with_audit(audit), protections, identity, deny_list })
    }

    pub(super) fn access(&self) -> Access {
        self.access.clone()
    }

    /// Puts the deny list into force, and starts the tasks that follow the files. Must come before the first call is served.
    pub(super) fn enforce(
        self,
        service: &Service,
        metrics: &AccessMetrics,
        stop: &watch::Receiver<bool>,
    ) -> Vec<JoinHandle<()>> {
        let Self { access, protections, identity, deny_list } = self;
        service.queues().set_protections(protections);
        service.queues().observe_grants(Arc::new(GrantLog(access.clone())));
        service.triage().set_credentials(Arc::new(access.clone()));
        let mut tasks = Vec::new();
        if let Some(source) = identity {
            let apply = move |exchange| access.set_exchange(exchange);
            tasks.push(tokio::spawn(source.watch(apply, metrics.identity.clone(), stop.clone())));
        }
        if let Some((denied, source)) = deny_list {
            let service = service.clone();
            let apply = move |denied: Vec<Subject>| service.deny(&denied);
            apply(denied);
            tasks.push(tokio::spawn(source.watch(apply, metrics.deny_list.clone(), stop.clone())));
        }
        tasks
    }
}

#[derive(Debug)]
struct GrantLog(Access);

impl GrantObserver for GrantLog {
    fn grants_changed(&self, object: Object<'_>, grants: Vec<Grant>) {
        if self.0.is_open() && !grants.is_empty() {
            tracing::warn!(%object, "grants are not enforced, because anybody may call: set --identity or --access-keys");
        }
        let event = Event {
            api: "broker",
            action: "SetGrants",
            objects: vec![object.to_string()],
            grants: Some(grants),
            ..Event::default()
        };
        self.0.audit().begin(Level::Changes, None, event).set_result(None);
    }
}
