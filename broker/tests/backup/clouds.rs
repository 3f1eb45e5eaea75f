//! The three object stores, their credentials, and proxies.

use super::mock_store::{Failure, MockStore, backup};
use super::{start, text};

pub(super) const PLACES: [&str; 3] = ["s3://bucket/latest", "gs://bucket/latest", "az://bucket/latest"];
const NO_KEYS: &[(&str, &str)] = &[
    ("AWS_ACCESS_KEY_ID", ""),
    ("AWS_SECRET_ACCESS_KEY", ""),
    ("GOOGLE_SERVICE_ACCOUNT_KEY", ""),
    ("AZURE_STORAGE_ACCOUNT_KEY", ""),
];

/// The kind of request that uploads data to a place.
fn upload_kind(place: &str) -> &'static str {
    if place.starts_with("az") { "block" } else { "part" }
}

#[tokio::test]
async fn a_backup_in_each_store_outlasts_a_failed_upload_and_restores() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start(&dir.path().join("old"), &[]).await;
    let from = format!("--from=http://{}", broker.admin.unwrap());
    for place in PLACES {
        let (store, kind) = (MockStore::start(), upload_kind(place));
        store.run(&["backup", &from, "--to", place], &[(kind, Failure::Status(503))]).unwrap();
        let said =
            store.back_up_with(&["--to", place], &backup(1, 0), &[(kind, Failure::Status(403))]).unwrap_err();
        assert!(said.contains(place) && said.contains("403 Forbidden: Planted"), "{said}");
        let new = dir.path().join(&place[..2]);
        store
            .run(&["restore", "--from", place, "--data-dir", text(&new)], &[("get", Failure::Cut(10))])
            .unwrap();
        assert!(store.requests("get").last().unwrap().contains("if-match: whole"), "{place}");
    }
}

#[test]
fn an_upload_is_retried_by_the_code_of_its_error() {
    let [s3, google, azure] = PLACES;
    for (place, failure) in [
        (s3, Failure::Code(400, "BadDigest")),
        (s3, Failure::Code(400, "RequestTimeout")),
        (s3, Failure::Code(400, "Throttling")),
        (s3, Failure::Code(400, "KMS.ThrottlingException")),
        (s3, Failure::Code(403, "RequestTimeTooSkewed")),
        (s3, Failure::Code(409, "OperationAborted")),
        (s3, Failure::CutError),
        (google, Failure::Code(400, "IncompleteBody")),
        (google, Failure::Status(408)),
        (azure, Failure::Code(400, "OperationTimedOut")),
        (azure, Failure::Code(503, "ServerBusy")),
    ] {
        let store = MockStore::start();
        store.back_up_with(&["--to", place], &backup(1, 0), &[(upload_kind(place), failure)]).unwrap();
        assert!(store.state().objects.values().eq([&backup(1, 0)]), "{failure:?}");
    }
    for place in PLACES {
        let (store, kind) = (MockStore::start(), upload_kind(place));
        let invalid = [(kind, Failure::Code(400, "InvalidArgument"))];
        store.back_up_with(&["--to", place], &backup(1, 0), &invalid).unwrap_err();
        assert_eq!(store.requests(kind).len(), 1);
    }
}

#[test]
fn a_folder_in_google_cloud_storage_is_pruned() {
    let store = MockStore::start();
    for made_ms in 1..=3 {
        store.back_up_with(&["--to=gs://bucket/orders/", "--keep=2"], &backup(made_ms, 0), &[]).unwrap();
    }
    assert!(store.state().objects.values().eq([&backup(2, 0), &backup(3, 0)]));
}

#[test]
fn instance_metadata_is_not_asked_unless_allowed() {
    let dir = tempfile::tempdir().unwrap();
    // With half of a role, `object_store` would fall back to the metadata service too.
    let store =
        MockStore::start().with(NO_KEYS).with(&[("AWS_ROLE_ARN", "role"), ("AZURE_CLIENT_ID", "client")]);
    for place in PLACES {
        for result in [
            store.back_up_with(&["--to", place], &backup(1, 0), &[]),
            store.run(&["restore", "--from", place, "--data-dir", text(dir.path())], &[]),
        ] {
            let said = result.unwrap_err();
            assert!(said.contains("no credentials: set") && said.contains("--instance-metadata"), "{said}");
        }
    }
    let said =
        store.back_up_with(&["--to", PLACES[0], "--instance-metadata"], &backup(1, 0), &[]).unwrap_err();
    assert!(said.contains("AWS_EC2_METADATA_DISABLED"), "{said}");
    assert!(store.state().requests.is_empty());
}

/// Makes a backup with credentials that are fetched once, and returns the head of that request.
fn back_up_with_role(store: &MockStore, place: &str, flags: &[&str]) -> String {
    store.back_up_with(&[&["--to", place][..], flags].concat(), &backup(1, 0), &[]).unwrap();
    let upload = store.requests(upload_kind(place)).remove(0);
    assert!(upload.contains("Credential=issued/") || upload.contains("Bearer issued"), "{upload}");
    assert_eq!(store.requests("credentials").len(), 1);
    store.requests("credentials").remove(0)
}

#[test]
fn instance_metadata_gives_credentials_if_allowed() {
    for (place, header) in [(PLACES[1], "metadata-flavor: Google"), (PLACES[2], "metadata: true")] {
        let request = back_up_with_role(&MockStore::start().with(NO_KEYS), place, &["--instance-metadata"]);
        assert!(request.contains(header), "{request}");
    }
}

#[test]
fn the_token_of_a_pod_is_exchanged() {
    let token = tempfile::NamedTempFile::new().unwrap();
    let file = text(token.path());
    std::fs::write(file, "pod-token").unwrap();

    let irsa = MockStore::start()
        .with(NO_KEYS)
        .with(&[("AWS_ROLE_ARN", "role"), ("AWS_WEB_IDENTITY_TOKEN_FILE", file)]);
    assert!(back_up_with_role(&irsa, PLACES[0], &[]).contains("WebIdentityToken=pod-token"));
    let unreachable = [("credentials", Failure::Code(400, "IDPCommunicationError"))];
    irsa.back_up_with(&["--to", PLACES[0]], &backup(2, 0), &unreachable).unwrap();
    let said = irsa
        .back_up_with(&["--to", PLACES[0]], &backup(2, 0), &[("credentials", Failure::Status(403))])
        .unwrap_err();
    assert!(said.contains("403 Forbidden: Planted") && !said.contains("pod-token"), "{said}");

    let eks = MockStore::start().with(NO_KEYS);
    let agent = format!("{}/v1/credentials", eks.address);
    let eks = eks.with(&[
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", agent.as_str()),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", file),
    ]);
    assert!(back_up_with_role(&eks, PLACES[0], &[]).contains("authorization: pod-token"));

    let aks = MockStore::start().with(NO_KEYS).with(&[
        ("AZURE_CLIENT_ID", "client"),
        ("AZURE_TENANT_ID", "tenant"),
        ("AZURE_FEDERATED_TOKEN_FILE", file),
    ]);
    assert!(back_up_with_role(&aks, PLACES[2], &[]).starts_with("POST /tenant/oauth2/v2.0/token"));
}

#[test]
fn a_sas_token_is_sent_and_not_printed() {
    let store = MockStore::start().with(NO_KEYS).with(&[("AZURE_STORAGE_SAS_TOKEN", "?sp=w&sig=hidden\n")]);
    let said = store
        .back_up_with(&["--to", PLACES[2]], &backup(1, 0), &[("block", Failure::Status(403))])
        .unwrap_err();
    assert!(said.contains("403 Forbidden") && !said.contains("hidden"), "{said}");
    assert!(store.requests("block")[0].contains("sig=hidden HTTP/1.1"));
}

#[test]
fn a_wrong_variable_is_named_and_not_printed() {
    for (place, name, value) in [
        (PLACES[0], "CMQ_BACKUP_PROXY", "socks5://user:hidden@HOST"),
        (PLACES[1], "GOOGLE_SERVICE_ACCOUNT_KEY", "\"hidden\""),
        (PLACES[2], "AZURE_STORAGE_ENDPOINT", "http://HOST?sig=hidden"),
    ] {
        let store = MockStore::start();
        let value = value.replace("HOST", store.address.trim_start_matches("http://"));
        let said = store
            .with(&[(name, value.as_str())])
            .back_up_with(&["--to", place], &backup(1, 0), &[])
            .unwrap_err();
        assert!(said.contains(name) && !said.contains("hidden"), "{said}");
    }
}

#[test]
fn only_https_goes_through_the_proxy() {
    let (store, certificate) = (MockStore::start(), tempfile::NamedTempFile::new().unwrap());
    let proxy = store.start_proxy(certificate.path());
    let store = store.with(&[
        ("CMQ_BACKUP_PROXY", format!("http://user:p%40ss@{proxy}").as_str()),
        ("AWS_CA_BUNDLE", text(certificate.path())),
        ("AWS_MAX_ATTEMPTS", "1"),
    ]);
    store.back_up(&backup(1, 0), &[]).unwrap();
    assert!(store.requests("connect").is_empty());

    let host = store.address.replace("http://", "");
    let store = store.with(&[("AWS_ENDPOINT_URL_S3", format!("https://{host}").as_str())]);
    store.back_up(&backup(2, 0), &[]).unwrap();
    let connect = store.requests("connect").remove(0);
    assert!(
        connect.starts_with(&format!("CONNECT {host} ")) && connect.contains("Basic dXNlcjpwQHNz"),
        "{connect}"
    );

    let store = store.with(&[("CMQ_BACKUP_PROXY", format!("http://{proxy}").as_str())]);
    let said = store.back_up(&backup(3, 0), &[]).unwrap_err();
    assert!(said.contains("the proxy") && said.contains("407 Proxy"), "{said}");
    assert!(store.state().objects.values().eq([&backup(2, 0)]));
}
