//! Timers that start other timers: one advance runs through all of them.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicU16, AtomicUsize};

use tempfile::TempDir;

use super::*;

/// A broker with the topic `t` and the queue `dead`, and an endpoint that counts its requests.
struct Site {
    broker: Broker,
    url: String,
    requests: Arc<AtomicUsize>,
    status: Arc<AtomicU16>,
    _place: TempDir,
}

impl Site {
    fn start(status: u16) -> Self {
        let (place, server) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
        let flags = ["--clock=manual", "--shards=2", "--push-loopback-only"];
        let broker = Broker::start(&program(&flags), &place.path().join("data"));
        call(&broker, "Action=CreateTopic&topicName=t");
        call(&broker, "Action=CreateQueue&queueName=dead&msgRetentionSeconds=1296000");
        let (url, requests) = (format!("http://{}/", server.local_addr().unwrap()), Arc::default());
        let site = Self { broker, url, requests, status: Arc::new(status.into()), _place: place };
        let (requests, status) = (site.requests.clone(), site.status.clone());
        std::thread::spawn(move || {
            for stream in server.incoming() {
                let mut stream = BufReader::new(stream.unwrap());
                let head = Vec::from_iter(
                    (&mut stream).lines().map_while(Result::ok).take_while(|it| !it.is_empty()),
                );
                let Some(length) = head.iter().find_map(|line| line.strip_prefix("content-length: ")) else {
                    continue;
                };
                _ = stream.read_exact(&mut vec![0; length.parse().unwrap()]);
                requests.fetch_add(1, SeqCst);
                let status = status.load(SeqCst);
                _ = write!(
                    stream.get_mut(),
                    "HTTP/1.1 {status} \r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
                );
            }
        });
        site
    }

    fn subscribe(&self, protocol: &str, endpoint: &str, more: &str) {
        let form = format!("topicName=t&subscriptionName=s&protocol={protocol}&endpoint={endpoint}{more}");
        call(&self.broker, &format!("Action=Subscribe&{form}"));
    }

    fn publish(&self) {
        call(&self.broker, "Action=PublishMessage&topicName=t&msgBody=m");
    }

    /// The body of the response to an SNS call about the topic.
    fn sns(&self, action: &str, parameters: &str) -> String {
        let topic = "TopicArn=arn:aws:sns:us-east-1:000000000000:t";
        self.query(&format!("Action={action}&Version=2010-03-31&{topic}{parameters}"))
    }

    fn query(&self, query: &str) -> String {
        let (status, response) = self.broker.query(query);
        assert_eq!(status, 200, "{response}");
        response
    }

    /// Sets an attribute of the only subscription.
    fn set(&self, name: &str, value: &str) {
        let list = self.sns("ListSubscriptionsByTopic", "");
        let arn = list.split_once("<SubscriptionArn>").unwrap().1.split_once('<').unwrap().0;
        let value = String::from_iter(form_urlencoded::byte_serialize(value.as_bytes()));
        self.sns(
            "SetSubscriptionAttributes",
            &format!("&SubscriptionArn={arn}&AttributeName={name}&AttributeValue={value}"),
        );
        // The former dispatcher polls for a moment more, and a message that it gets loses an attempt.
        advance(&self.broker, "0s");
        let deadline = Instant::now() + Duration::from_secs(60);
        while !self.broker.admin("/metrics").1.contains("\ncmq_waiting_receives 1\n") {
            assert!(Instant::now() < deadline, "the former dispatcher goes on");
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    fn use_dead_letter_queue(&self) {
        self.set("RedrivePolicy", r#"{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:dead"}"#);
    }

    /// Advances the clock, and returns how many requests and dead letters there are then.
    fn after(&self, by: &str) -> (usize, u64) {
        advance(&self.broker, by);
        (self.requests.load(SeqCst), count(&self.broker, "dead", "activeMsgNum"))
    }
}

#[test]
fn each_retry_of_a_push_comes_at_its_time() {
    let site = Site::start(500);
    site.subscribe("http", &site.url, "&notifyStrategy=BACKOFF_RETRY");
    site.use_dead_letter_queue();
    site.publish();
    assert_eq!(["0s", "19s999ms", "1ms", "10m"].map(|by| site.after(by)), [(1, 0), (1, 0), (2, 0), (4, 1)]);
    for _ in 0..5 {
        site.publish();
    }
    assert_eq!(site.after("1m"), (24, 6));
}

#[test]
fn an_open_circuit_breaker_follows_the_clock() {
    let site = Site::start(503);
    site.subscribe("http", &site.url, "");
    for _ in 0..12 {
        site.publish();
    }
    let failed = site.after("5m").0;
    site.status.store(200, SeqCst);
    assert!(failed > 12, "{failed}");
    site.after("10m");
    let (_, subscriptions) = site.broker.admin("/api/v1/subscriptions");
    assert!(subscriptions.contains(r#""backlog":0"#) && site.after("0s").0 >= failed + 12, "{subscriptions}");
}

#[test]
fn a_rate_limit_of_pushes_follows_the_clock() {
    let site = Site::start(200);
    site.subscribe("http", &site.url, "");
    site.set("DeliveryPolicy", r#"{"throttlePolicy":{"maxReceivesPerSecond":1}}"#);
    for _ in 0..20 {
        site.publish();
    }
    assert_eq!(site.after("20s"), (20, 0));
}

#[test]
fn an_unconfirmed_subscription_expires() {
    let site = Site::start(200);
    site.sns("Subscribe", &format!("&Protocol=http&Endpoint={}", site.url));
    assert_eq!(site.after("1d"), (1, 0));
    assert!(site.sns("ListSubscriptionsByTopic", "").contains("PendingConfirmation"));
    site.after("2d");
    assert!(!site.sns("ListSubscriptionsByTopic", "").contains("PendingConfirmation"));
}

#[test]
fn a_copy_for_a_missing_queue_arrives_or_becomes_a_dead_letter() {
    let site = Site::start(200);
    let [create, delete] = ["Create", "Delete"].map(|verb| format!("Action={verb}Queue&queueName=q"));
    call(&site.broker, &create);
    site.subscribe("queue", "q", "");
    site.use_dead_letter_queue();
    call(&site.broker, &delete);
    site.publish();
    assert_eq!(site.after("1h"), (0, 0));
    call(&site.broker, &create);
    site.after("0s");
    assert_eq!(count(&site.broker, "q", "activeMsgNum"), 1);
    call(&site.broker, &delete);
    site.publish();
    assert_eq!(site.after("3d"), (0, 1));
}

#[test]
fn a_redrive_keeps_its_rate() {
    let site = Site::start(200);
    call(
        &site.broker,
        "Action=CreateQueue&queueName=q&deadLetterPolicy={\"policy\":0,\"deadLetterQueue\":\"dead\",\"maxReceiveCount\":1}",
    );
    for _ in 0..30 {
        call(&site.broker, "Action=SendMessage&queueName=dead&msgBody=m");
    }
    let arn = "arn:aws:sqs:us-east-1:000000000000";
    site.query(&format!(
        "Action=StartMessageMoveTask&SourceArn={arn}:dead&DestinationArn={arn}:q&MaxNumberOfMessagesPerSecond=1"
    ));
    let left = site.after("10s").1;
    assert!((18..=22).contains(&left), "{left}");
    assert_eq!(site.after("1m").1, 0);
}
