//! Backups in an S3 that fails. Real servers have their turn in `e2e/stores`, and in the area `backup` of the cluster tests.

use cmq_recovery::backup::s3::PART_BYTES;

use super::mock_store::{ATTEMPTS, Failure, MockStore, backup, backup_of};
use super::{look, start, text};

#[test]
fn every_call_of_an_upload_is_tried_again() {
    let s3 = MockStore::start();
    s3.back_up(&backup(1, 0), &[]).unwrap();
    let large = backup(2, PART_BYTES >> 20);
    let faults = [
        ("list", Failure::Cut(10)),
        ("begin", Failure::Status(503)),
        ("part", Failure::Cut(10)),
        ("complete", Failure::Status(200)),
        ("delete", Failure::Status(429)),
    ];
    s3.back_up(&large, &faults).unwrap();
    assert!(s3.state().objects == [(format!("orders/19700101T000000.002Z-{:032x}.backup", 7), large)].into());
}

#[test]
fn a_backup_is_stored_although_the_answer_that_says_so_is_lost() {
    let s3 = MockStore::start();
    s3.back_up(&backup(1, 0), &[]).unwrap();
    s3.back_up(&backup(2, 0), &[("complete", Failure::Cut(10))]).unwrap();
    assert!(s3.state().objects.values().eq([&backup(2, 0)]));

    // An object of a fixed name proves nothing.
    let again = ["backup", "--from", &s3.address, "--to=s3://bucket/latest"];
    s3.run(&again, &[]).unwrap();
    s3.run(&again, &[("complete", Failure::Status(503)), ("complete", Failure::Status(404))]).unwrap_err();
}

#[test]
fn a_temporary_redirect_is_retried_unless_it_names_another_region() {
    let s3 = MockStore::start();
    s3.back_up(&backup(1, 0), &[("begin", Failure::Status(307))]).unwrap();
    let error = s3.back_up(&backup(2, 0), &[("begin", Failure::OtherRegion)]).unwrap_err();
    assert!(error.contains("set the region to eu-west-3"), "{error}");
}

#[test]
fn a_password_in_the_endpoint_is_not_printed() {
    let s3 = MockStore::start();
    let endpoint = s3.address.replace("//", "//user:hidden@");
    let s3 = s3.with(&[("AWS_ENDPOINT_URL_S3", endpoint.as_str())]);
    let place = tempfile::tempdir().unwrap();
    let said = s3
        .run(&["restore", "--from=s3://bucket/orders/", "--data-dir", text(place.path())], &[])
        .unwrap_err();
    assert!(said.contains("the endpoint has an @") && !said.contains("hidden"), "{said}");
}

#[test]
fn a_backup_that_fails_leaves_nothing_and_deletes_nothing() {
    let s3 = MockStore::start();
    s3.back_up(&backup(1, 0), &[]).unwrap();
    let (before, whole) = (s3.state().objects.clone(), backup(2, 1));
    for (sent, faults, why) in [
        (&whole[..whole.len() - 1], &[][..], "cut off"),
        (b"<html>another server</html>", &[], "does not begin like one"),
        (&whole, &[("backup", Failure::Cut(10))], "did not send a whole backup"),
        (&whole, &[("part", Failure::Status(403))], "403 Forbidden: Planted"),
        (&whole, &[("begin", Failure::Status(301))], "is not in us-east-1: name its region"),
        (&whole, &[("complete", Failure::Status(503)), ("complete", Failure::Status(404))], "404 Not Found"),
        (&whole, &[("complete", Failure::Status(200)); ATTEMPTS], "Planted"),
    ] {
        let said = s3.back_up(sent, faults).unwrap_err();
        assert!(said.contains(why), "{said}");
        let state = s3.state();
        assert!(state.uploads.is_empty() && state.objects == before, "{why}");
    }
}

#[test]
fn a_backup_that_cannot_be_deleted_keeps_the_newer_ones() {
    let s3 = MockStore::start();
    s3.back_up(&backup(1, 0), &[]).unwrap();
    let name = |made_ms: u64| format!("orders/19700101T000000.00{made_ms}Z-{:032x}.backup", 7);
    s3.state().objects.insert(name(2), Vec::new());
    s3.state().pinned = name(1);
    let said = s3.back_up(&backup(3, 0), &[]).unwrap_err();
    assert!(said.starts_with("exit status: 3") && said.contains("older ones cannot be deleted"), "{said}");
    assert_eq!(Vec::from_iter(s3.state().objects.keys().cloned()), [1, 2, 3].map(name));
}

#[tokio::test]
async fn a_download_goes_on_where_it_broke() {
    let (s3, place) = (MockStore::start(), tempfile::tempdir().unwrap());
    let broker = start(&place.path().join("old"), &[]).await;
    // An older one, which cannot be restored, on the first page of the list.
    let cluster = look(broker.admin.unwrap(), "broker").await["clusterId"].take();
    let cluster = u128::from_str_radix(cluster.as_str().unwrap(), 16).unwrap();
    s3.back_up(&backup_of(cluster, 1, 0), &[]).unwrap();
    let from = format!("--from=http://{}", broker.admin.unwrap());
    s3.run(&["backup", &from, "--to=s3://bucket/orders/"], &[]).unwrap();
    let new = place.path().join("new");
    let faults = [("get", Failure::Cut(40)), ("get", Failure::Status(500)), ("get", Failure::Cut(10))];
    s3.run(&["restore", "--from=s3://bucket/orders/", "--data-dir", text(&new)], &faults).unwrap();
    start(&new, &[]).await.stop().await.unwrap();
}

/// Buckets with Object Lock need it, and S3 refuses one that is not signed.
#[test]
fn a_part_has_a_signed_checksum() {
    let s3 = MockStore::start();
    s3.back_up(&backup(1, 0), &[]).unwrap();
    let part = s3.requests("part").remove(0);
    assert!(part.contains("\ncontent-md5: ") && part.contains("content-md5;host;"), "{part}");
}

#[test]
fn the_newest_backup_is_not_taken_from_half_a_list() {
    let (s3, place) = (MockStore::start(), tempfile::tempdir().unwrap());
    let half = Failure::Body("<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>");
    let restore = ["restore", "--from=s3://bucket/orders/", "--data-dir", text(place.path())];
    let said = s3.run(&restore, &[("list", half)]).unwrap_err();
    assert!(said.contains("the list is incomplete"), "{said}");
}

#[test]
fn a_response_that_is_no_list_is_retried() {
    let (s3, place) = (MockStore::start(), tempfile::tempdir().unwrap());
    let foreign = [("list", Failure::Body("<html><body>Welcome</body></html>")); ATTEMPTS];
    let restore = ["restore", "--from=s3://bucket/orders/", "--data-dir", text(place.path())];
    let said = s3.run(&restore, &foreign).unwrap_err();
    assert!(said.contains("no list of objects"), "{said}");
}

#[test]
fn foreign_keys_do_not_fail_a_list() {
    let s3 = MockStore::start();
    let page =
        "<ListBucketResult><CommonPrefixes><Prefix>orders//</Prefix></CommonPrefixes></ListBucketResult>";
    let said = s3.back_up(&backup(1, 0), &[("list", Failure::Body(page))]).unwrap();
    assert!(!said.contains("trying again"), "{said}");
    s3.state().objects.insert("orders//x".into(), Vec::new());
    s3.back_up(&backup(2, 0), &[]).unwrap();
    assert!(s3.state().objects.values().eq([&Vec::<u8>::new(), &backup(2, 0)]));
}

#[tokio::test]
async fn every_folder_of_0_2_0_is_written_pruned_and_restored() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start(&dir.path().join("old"), &[]).await;
    let from = format!("--from=http://{}", broker.admin.unwrap());
    for folder in ["/", "/orders/", "shop//", "./", "a/../100% é/"] {
        let (s3, new) = (MockStore::start(), tempfile::tempdir().unwrap());
        let place = format!("s3://bucket/{folder}");
        let back_up = ["backup", &from, "--to", &place, "--keep=1"];
        s3.run(&back_up, &[]).unwrap();
        s3.run(&back_up, &[("complete", Failure::Cut(10))]).unwrap();
        let keys = Vec::from_iter(s3.state().objects.keys().cloned());
        assert!(keys.len() == 1 && keys[0].starts_with(folder), "{keys:?}");
        let restore = ["restore", "--from", &place, "--data-dir", text(new.path())];
        s3.run(&restore, &[("get", Failure::Cut(10))]).unwrap();
    }
}

#[test]
fn a_key_is_stored_as_given_or_refused() {
    let store = MockStore::start();
    for to in ["gs://bucket//orders/", "gs://bucket/shop//", "az://bucket/../latest"] {
        let said = store.back_up_with(&["--to", to], &backup(1, 0), &[]).unwrap_err();
        assert!(said.contains("a key cannot have"), "{said}");
    }
    let keys = ["100% [tée]+~/#1", "latest\r"];
    for key in keys {
        store.back_up_with(&[&format!("--to=s3://bucket/{key}")], &backup(1, 0), &[]).unwrap();
    }
    assert!(store.state().objects.keys().eq(keys));
}
