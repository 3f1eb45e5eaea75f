//! A real broker, and the operator's own client for it, with certificates that the operator made.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use cmq_api::admin::testing::Broker;
use cmq_api::admin::{Console, Settings};
use cmq_net::tls::{Peers, Tls};
use cmq_operator::admin::https::HttpsConnector;
use cmq_operator::admin::{BrokerConnector, CallError, Identity, MembersRequest, PodAddress};
use cmq_operator::metrics::Metrics;
use cmq_operator::names;
use cmq_operator::pki::certificate::{self, LEAF_LIFE, Usage};
use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use jiff::Timestamp;
use tower::ServiceExt;

pub(super) struct Real {
    pub(super) broker: Broker,
    pub(super) client: Box<dyn BrokerConnector>,
    pub(super) pod: PodAddress,
}

impl Real {
    pub(super) async fn start() -> Self {
        let now = Timestamp::now();
        let authority = certificate::authority("main", now).unwrap();
        let leaf = |name: &str| {
            certificate::leaf(&authority, name, &[name.into()], Usage::Both, now, LEAF_LIFE).unwrap()
        };
        let (pod, operator) = (leaf(&names::pod_host("main", "shop", 0)), leaf(names::OPERATOR_DNS_NAME));
        let trusted_pem = authority.certificate;

        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("tls-{}", fastrand::u64(..)));
        fs::create_dir_all(&dir).unwrap();
        for (file, text) in [("tls.crt", &pod.certificate), ("tls.key", &pod.key), ("ca.crt", &trusted_pem)] {
            fs::write(dir.join(file), text).unwrap();
        }
        let admin_tls = Some(Tls::open(&dir, Peers::MayShowCertificate).unwrap());
        fs::remove_dir_all(dir).unwrap();
        let broker = Broker::start_with(1, Console::new(Settings { admin_tls, ..Settings::default() })).await;

        let address: Uri = format!("http://{}", broker.address).parse().unwrap();
        let tcp = HttpConnector::new().map_request(move |_: Uri| address.clone());
        let client = Box::new(HttpsConnector::over(tcp, Arc::new(Metrics::new())));
        let identity =
            Arc::new(Identity { certificate_pem: operator.certificate, key_pem: operator.key, trusted_pem });
        let pod = PodAddress { namespace: "shop".into(), broker: "main".into(), ordinal: 0, identity };
        Self { broker, client, pod }
    }
}

#[tokio::test]
async fn the_client_reads_answers_and_refusals() {
    let Real { broker, client, pod } = Real::start().await;
    broker.queue("found", |_| {}).await;
    let info = client.info(&pod).await.unwrap();
    assert_eq!((info.queues, info.ready, info.cluster_id.len()), (1, true, 32));
    let trusted = certificate::sha256(pod.identity.trusted_pem.as_bytes());
    assert_eq!(info.tls.admin.unwrap().ca_sha256, Some(trusted));

    assert!(
        format!("{:?}", client.queue(&pod, "found").await.unwrap()).contains("retention_seconds: 345600")
    );
    assert!(matches!(client.queue(&pod, "other").await, Err(CallError::Refused { status: 404, .. })));

    for answer in [client.members(&pod).await, client.set_members(&pod, &MembersRequest::default()).await] {
        let Err(CallError::Refused { status, code, message, .. }) = answer else { panic!("{answer:?}") };
        assert_eq!((status, code.as_str()), (409, "runs_alone"));
        assert!(message.starts_with("this broker runs alone"), "{message}");
    }
    broker.end().await;
}
