//! Manifests and a whole broker in one process: what is declared, changed and taken away again.

use cmq_base::testing::{SOON, share, until};
use cmq_cluster::Rules;
use cmq_cluster::types::{IfInUse, Outgoing};
use cmq_engine::attributes::{DeduplicationScope, QueueAttributes, QueueKind};
use cmq_engine::command::StaleHandle;
use cmq_metrics::Metrics;
use cmq_service::testing::{TestNode, shown};
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::*;

mod cases;
mod held;
mod history;
mod omissions;
mod problems;
mod stage;
mod topics;

const SHARDS: u16 = 2;

/// A broker's data and its manifests; what runs on them comes and goes.
struct Place {
    dir: TempDir,
    grace: Duration,
}

struct Running {
    service: Service,
    metrics: ManifestMetrics,
    node: TestNode,
    stop: watch::Sender<bool>,
    following: JoinHandle<()>,
}

impl Place {
    fn new() -> Self {
        let place = Self { dir: TempDir::new().unwrap(), grace: Duration::ZERO };
        std::fs::create_dir(place.manifests()).unwrap();
        place
    }

    fn manifests(&self) -> PathBuf {
        self.dir.path().join("manifests")
    }

    fn write(&self, name: &str, text: &str) {
        // In one step: a file that stays empty for a second counts as a change.
        let next = self.dir.path().join("next");
        std::fs::write(&next, text).unwrap();
        std::fs::rename(next, self.manifests().join(name)).unwrap();
    }

    /// Starts a broker; None: the manifests were refused, with these words.
    async fn try_start(&self) -> Result<Running, String> {
        let loaded = Loaded::read(&self.manifests(), Naming::Shared).map_err(|error| error.to_string())?;
        let data = self.dir.path().join("data");
        let node = TestNode::start_in(&data, SHARDS, Rules::default()).await;
        let service = node.service.clone();
        let metrics = Metrics::new().manifests;
        let (stop, stopped) = watch::channel(false);
        match loaded.with_grace(self.grace).start(&service, metrics.clone()).await {
            Ok(declarer) => {
                let following = tokio::spawn(declarer.watch(service.clone(), stopped));
                Ok(Running { service, metrics, node, stop, following })
            }
            Err(error) => {
                node.end().await;
                Err(error.to_string())
            }
        }
    }

    async fn start(&self) -> Running {
        self.try_start().await.unwrap_or_else(|error| panic!("{error}"))
    }
}

impl Running {
    fn queues(&self) -> Vec<String> {
        shown(&self.service)
    }

    fn names(&self) -> Vec<String> {
        self.service.queues().all().iter().map(|entry| entry.name.to_string()).collect()
    }

    async fn until(&self, what: &str, is_true: impl Fn(&Self) -> bool) {
        until(what, || is_true(self)).await;
    }

    async fn send(&self, queue: &str) -> Result<(), ServiceError> {
        self.service.queues().send(queue, vec![Outgoing::text("body")]).await.map(drop)
    }

    async fn receive_and_delete(&self, queue: &str) {
        let message =
            self.service.queues().receive(queue, 1, None, None, &mut share()).await.unwrap().remove(0);
        self.service
            .queues()
            .delete(queue, &[&message.receipt_handle], StaleHandle::Refuse)
            .await
            .unwrap()
            .remove(0)
            .unwrap();
    }

    async fn end(self) {
        self.stop.send_replace(true);
        timeout(SOON, self.following).await.unwrap().unwrap();
        self.node.end().await;
    }
}

fn queue(name: &str, spec: &str) -> String {
    let head = format!("apiVersion: cmq.dev/v1alpha1\nkind: Queue\nmetadata: {{name: {name}}}\n");
    format!("---\n{head}spec:\n  broker: {{}}\n{spec}")
}

fn source(name: &str, target: &str, spec: &str) -> String {
    queue(name, &format!("  deadLetter: {{queueRef: {{name: {target}}}, maxReceiveCount: 3}}\n{spec}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_of_the_files_are_followed() {
    let place = Place::new();
    place.write("a.yaml", &(source("a", "b", "") + &queue("b", "")));
    let broker = place.start().await;
    assert_eq!(broker.queues(), ["a > b by Queue default/a (manifests)", "b by Queue default/b (manifests)"]);
    broker.send("a").await.unwrap();

    // An attribute changes, a queue comes in another file; messages stay.
    place.write("a.yaml", &(source("a", "b", "  visibilityTimeoutSeconds: 7\n") + &queue("b", "")));
    place.write("c.yaml", &queue("c", ""));
    broker
        .until("the change", |it| {
            let first = it.service.queues().all()[0].attributes.settings.visibility_timeout_seconds;
            it.names() == ["a", "b", "c"] && first == 7
        })
        .await;
    assert_eq!(broker.metrics.files.reloads.errors.get(), 0);
    let described = broker.service.queues().describe_queue("a").await.unwrap();
    assert_eq!((described.attributes.settings.visibility_timeout_seconds, described.counts.active), (7, 1));

    // The relation is turned round.
    let consent = "name: a, annotations: {cmq.dev/allow-removal: deadLetter}";
    place.write("a.yaml", &(queue("a", "").replace("name: a", consent) + &source("b", "a", "")));
    broker.until("the turn", |it| it.queues()[1].starts_with("b > a")).await;
    assert!(broker.queues()[0].starts_with("a by"));

    // Bad files: reported once each, and nothing changes.
    let before = broker.queues();
    for (count, (name, bad)) in (1..).zip([
        ("c.yaml", queue("c", "  delaySecond: 1\n")),
        ("c.yaml", queue("c", "  delaySeconds: -1\n")),
        ("c.yaml", "not: [yaml".to_owned()),
        ("c.yaml", queue("a", "")),
        ("c.yaml", source("c", "nobody", "")),
        ("c.yaml", source("c", "d", "") + &source("d", "c", "")),
        ("c.yaml", queue("c", "  queueName: c.fifo\n  fifo: {}\n")),
        ("c.yaml", queue("c", "  queueName: see\n")),
        ("c.yaml", queue("c", "  rewindSeconds: 345601\n")),
        ("c.yaml", queue("C", "")),
    ]) {
        place.write(name, &bad);
        broker.until(&bad, |it| it.metrics.files.reloads.errors.get() == count).await;
        assert_eq!(broker.queues(), before, "{bad}");
        assert_eq!(broker.metrics.files.reloads.is_refused.get(), 1, "{bad}");
    }
    place.write("c.yaml", &queue("c", "  delaySeconds: 1\n"));
    broker
        .until("the good file after them", |it| {
            it.service.queues().all()[2].attributes.settings.delay_seconds == 1
                && it.metrics.pending.get() == 0
        })
        .await;
    assert_eq!(broker.metrics.files.reloads.is_refused.get(), 0);
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn queues_that_disappear_follow_their_policy() {
    let place = Place::new();
    let all = queue("deleted", "  deletionPolicy: Delete\n")
        + &queue("retained", "  deletionPolicy: Retain\n")
        + &queue("empty", "")
        + &source("full", "letters", "")
        + &queue("letters", "  deletionPolicy: Delete\n");
    place.write("a.yaml", &all);
    let broker = place.start().await;
    for queue in ["deleted", "retained", "full", "letters"] {
        broker.send(queue).await.unwrap();
    }
    broker
        .service
        .declarations()
        .create_queue("by-call", Default::default(), Default::default(), None)
        .await
        .unwrap();
    place.write("a.yaml", "# none\n");
    broker
        .until("the end of the empty one", |it| it.names() == ["by-call", "full", "letters", "retained"])
        .await;
    assert_eq!(broker.queues()[1], "full! > letters by Queue default/full (manifests)");
    assert_eq!(broker.queues()[3], "retained");
    // Closed: no more messages in, the ones that are there come out.
    assert_eq!(broker.send("full").await, Err(ServiceError::QueueClosed("full".into())));
    broker.send("retained").await.unwrap();
    broker.service.queues().delete_queue("retained", IfInUse::Refuse).await.unwrap();
    assert!(matches!(
        broker.service.queues().delete_queue("full", IfInUse::Refuse).await,
        Err(ServiceError::Declared(..))
    ));
    // What is in flight is not gone.
    let held = broker.service.queues().receive("full", 1, None, None, &mut share()).await.unwrap().remove(0);
    sleep(3 * file_watch::PERIOD).await;
    assert_eq!(broker.names(), ["by-call", "full", "letters"]);
    assert_eq!(broker.metrics.closing.get(), 2);
    broker
        .service
        .queues()
        .delete("full", &[&held.receipt_handle], StaleHandle::Refuse)
        .await
        .unwrap()
        .remove(0)
        .unwrap();
    // The dead-letter queue goes after its source, with what is in it: its policy says so.
    broker.until("the end of all that was declared", |it| it.names() == ["by-call"]).await;
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_queue_leaves_while_the_files_are_refused() {
    let place = Place::new();
    place.write("a.yaml", &(source("full", "letters", "") + &queue("letters", "  deletionPolicy: Delete\n")));
    let broker = place.start().await;
    broker.send("full").await.unwrap();
    broker.send("letters").await.unwrap();
    place.write("a.yaml", "# none\n");
    broker.until("closing", |it| it.metrics.closing.get() == 2).await;
    // Somebody tries to take that back.
    place.write("a.yaml", "kind: [");
    broker.until("the refusal", |it| it.metrics.files.reloads.errors.get() == 1).await;
    broker.receive_and_delete("full").await;
    // Long enough for one more try.
    sleep(3 * file_watch::PERIOD + 2 * RETRY_PAUSE).await;
    assert_eq!(broker.names(), ["full", "letters"]);
    assert_eq!(broker.metrics.pending.get(), 1, "the end of the dead-letter queue is still to come");
    place.write("a.yaml", "# none\n");
    broker.until("the end of both", |it| it.names().is_empty()).await;
    broker.end().await;
}

/// A broker that has refused files which name `other` in place of `a`, because a client has made `jobs.fifo`.
async fn with_refused_files(place: &Place) -> Running {
    place.write("a.yaml", &queue("a", "  deletionPolicy: Delete\n"));
    let broker = place.start().await;
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    let attributes = QueueAttributes { kind, ..QueueAttributes::default() };
    broker
        .service
        .declarations()
        .create_queue("jobs.fifo", attributes, Default::default(), None)
        .await
        .unwrap();
    place.write("a.yaml", &(queue("jobs", "  queueName: jobs.fifo\n  fifo: {}\n") + &queue("other", "")));
    broker.until("the refusal", |it| it.metrics.files.reloads.errors.get() == 1).await;
    broker
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_files_are_taken_when_the_queue_in_their_way_is_gone() {
    let place = Place::new();
    let broker = with_refused_files(&place).await;
    sleep(2 * file_watch::PERIOD).await;
    assert_eq!(broker.names(), ["a", "jobs.fifo"]);
    broker.service.queues().delete_queue("jobs.fifo", IfInUse::Refuse).await.unwrap();
    broker.until("the change", |it| it.names().contains(&"other".to_owned())).await;
    assert_eq!(broker.metrics.files.reloads.errors.get(), 1);
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_files_are_not_taken_once_they_have_changed_again() {
    let place = Place::new();
    let broker = with_refused_files(&place).await;
    let first = broker.service.queues().all()[0].id;
    place.write("a.yaml", &(queue("a", "") + &queue("b", "")));
    broker.service.queues().delete_queue("jobs.fifo", IfInUse::Refuse).await.unwrap();
    broker.until("the change", |it| it.names() == ["a", "b"]).await;
    assert_eq!(broker.service.queues().all()[0].id, first, "it was deleted in between");
    broker.end().await;
}

/// A queue that comes back into the files while it drains is open again.
#[tokio::test(flavor = "multi_thread")]
async fn a_closed_queue_can_be_declared_again() {
    let place = Place::new();
    place.write("a.yaml", &queue("a", ""));
    let broker = place.start().await;
    broker.send("a").await.unwrap();
    place.write("a.yaml", "# none");
    broker.until("closing", |it| it.queues() == ["a! by Queue default/a (manifests)"]).await;
    place.write("a.yaml", &queue("a", ""));
    broker.until("opening", |it| it.queues() == ["a by Queue default/a (manifests)"]).await;
    broker.send("a").await.unwrap();
    broker.receive_and_delete("a").await;
    broker.receive_and_delete("a").await;
    sleep(2 * file_watch::PERIOD).await;
    assert_eq!(broker.names(), ["a"]);
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn files_that_changed_while_the_broker_was_down() {
    let place = Place::new();
    let all = queue("deleted", "  deletionPolicy: Delete\n")
        + &queue("retained", "  deletionPolicy: Retain\n")
        + &queue("empty", "")
        + &queue("full", "")
        + &queue("stays", "");
    place.write("a.yaml", &all);
    let broker = place.start().await;
    broker.send("full").await.unwrap();
    broker.end().await;

    place.write("a.yaml", &queue("stays", "  delaySeconds: 3\n"));
    let broker = place.start().await;
    broker.until("the end of the empty one", |it| it.names() == ["full", "retained", "stays"]).await;
    assert_eq!(broker.queues()[0], "full! by Queue default/full (manifests)");
    assert_eq!(broker.service.queues().all()[2].attributes.settings.delay_seconds, 3);
    broker.end().await;

    // Closed is closed after a restart too, and a directory without files takes nothing away.
    std::fs::remove_file(place.manifests().join("a.yaml")).unwrap();
    let refused = place.try_start().await.err().expect("an empty directory is refused");
    assert!(refused.contains("holds no *.yaml"), "{refused}");
    place.write("a.yaml", &queue("stays", "  delaySeconds: 3\n"));
    let broker = place.start().await;
    assert_eq!(broker.send("full").await, Err(ServiceError::QueueClosed("full".into())));
    broker.receive_and_delete("full").await;
    broker.until("the end of the drained one", |it| it.names() == ["retained", "stays"]).await;
    std::fs::remove_file(place.manifests().join("a.yaml")).unwrap();
    broker.until("the report of the empty directory", |it| it.metrics.files.reloads.errors.get() == 1).await;
    assert_eq!(broker.names(), ["retained", "stays"]);
    broker.end().await;
}

/// What a cluster would not let change stops the start, with its place and the cluster's words.
#[tokio::test(flavor = "multi_thread")]
async fn changes_that_a_cluster_refuses_are_refused() {
    let place = Place::new();
    let before = queue("a", "") + &queue("f", "  queueName: f.fifo\n  fifo: {}\n");
    place.write("a.yaml", &before);
    place.start().await.end().await;
    for (text, place_and_words) in [
        (
            queue("a", "  queueName: b\n"),
            "a.yaml:7: spec.queueName: queueName cannot be changed; allowed: \"a\", as before",
        ),
        (
            queue("f", "  queueName: g.fifo\n  fifo: {}\n"),
            "a.yaml:7: spec.queueName: queueName cannot be changed; allowed: \"f.fifo\"",
        ),
        (
            queue("f", "  queueName: f.fifo\n  fifo: {deduplicationScope: MessageGroup}\n"),
            "a.yaml:8: spec.fifo: whether a queue is FIFO, and its deduplicationScope, cannot be changed; allowed: as \
             before",
        ),
        (queue("f", ""), "a.yaml:5: spec.fifo: whether a queue is FIFO"),
    ] {
        place.write("a.yaml", &text);
        let refused = place.try_start().await.err().unwrap_or_else(|| panic!("taken: {text}"));
        assert!(refused.contains(place_and_words), "{refused}");
    }
    place.write("a.yaml", &before);
    place.start().await.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn thousands_of_queues_are_declared_and_changed() {
    let place = Place::new();
    let all = |delay: u32| -> String {
        (0..2_000).map(|n| queue(&format!("q{n}"), &format!("  delaySeconds: {delay}\n"))).collect()
    };
    place.write("a.yaml", &all(1));
    let broker = place.start().await;
    assert_eq!(broker.names().len(), 2_000);
    place.write("a.yaml", &all(2));
    broker
        .until("the change of all", |it| {
            it.service.queues().all().iter().all(|entry| entry.attributes.settings.delay_seconds == 2)
        })
        .await;
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_is_away_or_blank_deletes_nothing() {
    let place = Place::new();
    let outside = place.dir.path().join("b.yaml");
    place.write("a.yaml", &queue("a", ""));
    std::fs::write(&outside, queue("b", "  deletionPolicy: Delete\n")).unwrap();
    std::os::unix::fs::symlink(&outside, place.manifests().join("b.yaml")).unwrap();
    let broker = place.start().await;
    std::fs::remove_file(&outside).unwrap();
    broker.until("a look", |it| it.metrics.files.reloads.errors.get() == 1 || it.names().len() < 2).await;
    std::fs::write(&outside, "").unwrap();
    broker
        .until("another look", |it| it.metrics.files.reloads.errors.get() == 2 || it.names().len() < 2)
        .await;
    // Docker makes one where the file of a mount is missing.
    std::fs::remove_file(&outside).unwrap();
    std::fs::create_dir(&outside).unwrap();
    broker
        .until("a third look", |it| it.metrics.files.reloads.errors.get() == 3 || it.names().len() < 2)
        .await;
    assert_eq!(broker.names(), ["a", "b"]);
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_queue_of_another_kind_waits_until_the_closed_one_is_gone() {
    let place = Place::new();
    let fifo =
        |scope: &str| queue("f", &format!("  queueName: f.fifo\n  fifo: {{deduplicationScope: {scope}}}\n"));
    place.write("a.yaml", &fifo("Queue"));
    let broker = place.start().await;
    broker.send("f.fifo").await.unwrap();
    place.write("a.yaml", "# none");
    broker.until("closing", |it| it.service.queues().all()[0].attributes.closed).await;
    place.write("a.yaml", &fifo("MessageGroup"));
    broker
        .until("a look", |it| it.metrics.pending.get() == 1 || it.metrics.files.reloads.errors.get() > 0)
        .await;
    assert_eq!(broker.metrics.files.reloads.errors.get(), 0);
    broker.receive_and_delete("f.fifo").await;
    broker.until("the new queue", |it| it.queues() == ["f.fifo by Queue default/f (manifests)"]).await;
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closed_queue_does_not_pass_to_another_namespace() {
    let place = Place::new();
    place.write("a.yaml", &queue("q", ""));
    let broker = place.start().await;
    broker.send("q").await.unwrap();
    place.write("a.yaml", "# none");
    broker.until("closing", |it| it.metrics.closing.get() == 1).await;
    broker.end().await;
    place.write("a.yaml", &queue("q", "").replace("{name: q}", "{name: q, namespace: b}"));
    let broker = place.start().await;
    assert_eq!(broker.queues(), ["q! by Queue default/q (manifests)"]);
    broker.receive_and_delete("q").await;
    broker.until("the new queue", |it| it.queues() == ["q by Queue b/q (manifests)"]).await;
    broker.end().await;
}
