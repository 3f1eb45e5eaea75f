//! What the admin API says of the broker as a whole.

use cmq_admin::{BrokerInfo, BrokerTls, EngineInfo, EngineWait, LastBackup, LoadedCertificate};
use cmq_base::hex;
use cmq_net::tls::Facts;
use cmq_service::Service;
use cmq_service::types::ServiceError;

use super::VolumeState;

/// What the broker is, for the operator; `tls` is that of the admin and of the client port.
pub(super) async fn info(
    service: &Service,
    ready: bool,
    volume: VolumeState,
    tls: [Option<Facts>; 2],
    last_backup: Option<LastBackup>,
) -> Result<BrokerInfo, ServiceError> {
    let (version, wait) = service.engine().await?;
    let hex = |hash: [u8; 32]| hex::encode(&hash);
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
        cluster_id: format!("{:032x}", service.cluster_id().await?),
        shards: service.shards(),
        leads: service.leads().await?,
        ready,
        takes_sends: volume.takes_sends,
        damaged: volume.is_damaged,
        queues: service.queue_count() as u64,
        free_bytes: volume.free_bytes,
        volume_bytes: volume.total_bytes,
        engine: EngineInfo { version, waits_for },
        tls: BrokerTls { admin, client },
        last_backup,
    })
}
