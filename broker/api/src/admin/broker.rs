//! What the admin API says of the broker as a whole.

use cmq_admin::people::Role;
use cmq_admin::{BrokerInfo, BrokerStatus, BrokerTls, Cluster, EngineInfo, EngineWait, LoadedCertificate};
use cmq_net::tls::Tls;

use super::frame::Need::Read;
use super::frame::{ApiError, Call, Route};

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /broker", "getBroker", Read, status).for_teams().about("Describe this broker."),
        Route::new("GET /cluster", "getCluster", Read, cluster).for_teams().about(
            "Get the reachability, leadership and disk space of all members. This needs no quorum. \
             Counts may be stale while `leaderlessShards` is not empty.",
        ),
    ]
}

async fn status(call: Call) -> Result<BrokerStatus, ApiError> {
    let (service, options) = (call.service()?, call.console.options());
    let info = info(&call).await?;
    Ok(BrokerStatus {
        name: options.name.clone(),
        client_url: options.client_url.clone(),
        account_id: service.cluster().account().to_string(),
        signed: !options.access.is_open(),
        shows_bodies: call.shows_bodies(),
        allows_changes: call.may_change,
        creates_queues: service.cluster().rules().creates_queues
            && call.namespace().is_none()
            && call.has_role(Role::Admin),
        now_ms: service.cluster().clock().0,
        namespace: call.namespace().map(Into::into),
        person: call.principal.person().cloned(),
        undo_seconds: service.triage().undo_seconds(),
        undo_bytes_max: service.triage().trash_bytes_max(),
        info,
    })
}

async fn cluster(call: Call) -> Result<Cluster, ApiError> {
    let mut cluster = call.service()?.cluster().status(call.console.options().name.clone()).await?;
    cluster.alone = call.console.members().is_none();
    Ok(cluster)
}

async fn info(call: &Call) -> Result<BrokerInfo, ApiError> {
    let (service, settings) = (call.service()?, call.console.settings());
    let volume = (call.console.opened()?.volume)();
    let tls = [&settings.admin_tls, &settings.client_tls].map(|tls| tls.as_ref().map(Tls::facts));
    let (version, wait) = service.cluster().engine().await?;
    let hex = |hash: [u8; 32]| base16ct::lower::encode_string(&hash);
    let [admin, client] = tls.map(|tls| {
        tls.map(|facts| LoadedCertificate {
            leaf_sha256: hex(facts.leaf_sha256),
            ca_sha256: facts.ca_sha256.map(hex),
            not_after_ms: i64::try_from(facts.not_after_ms).unwrap_or(i64::MAX),
        })
    });
    let waits_for =
        wait.map(|wait| EngineWait { version: wait.version, left_ms: wait.left_ms, nodes: wait.members });
    Ok(BrokerInfo {
        version: env!("CARGO_PKG_VERSION").into(),
        cluster_id: format!("{:032x}", service.cluster().cluster_id().await?),
        shards: service.cluster().shards(),
        leads: service.monitor().leads().await?,
        ready: call.is_ready,
        takes_sends: volume.takes_sends,
        damaged: volume.is_damaged,
        queues: service.queues().queue_count() as u64,
        free_bytes: volume.free_bytes,
        volume_bytes: volume.total_bytes,
        engine: EngineInfo { version, waits_for },
        tls: BrokerTls { admin, client },
        last_backup: call.console.backups().last(),
    })
}
