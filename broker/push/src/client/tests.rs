//! The client against servers of the test's own. Every name resolves by a stub, and only to loopback.

use std::io::ErrorKind;
use std::sync::atomic::{AtomicU8, Ordering};

use cmq_cluster::types::PublishId;
use cmq_net::tls::testing::{Authority, write};
use cmq_net::tls::{Peers, Tls};
use cmq_topics::{Dialect, HttpTarget, MessageKind, Retry};
use rcgen::ExtendedKeyUsagePurpose::ServerAuth;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use super::*;
use crate::resolver::{Host, Resolver};
use crate::{PushOptions, Pusher};

const OK: &str = "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";

/// Allows 127.0.0.1, and not 127.0.0.2.
fn pusher() -> Pusher {
    static REBINDING: AtomicU8 = AtomicU8::new(1);
    let resolver = Resolver::new(|host| {
        let last = match host {
            "forbidden.test" => 2,
            "rebinding.test" => REBINDING.swap(2, Ordering::Relaxed),
            _ => 1,
        };
        Ok(Host { canonical_name: host.into(), addresses: vec![[127, 0, 0, last].into()] })
    });
    Pusher { resolver, ..Pusher::new(PushOptions::from_flags("--push-allowed-networks 127.0.0.1"), false) }
}

fn settings(origin: &str, server: &TcpListener) -> PushSettings {
    let url = format!("{origin}:{}/hook?a=1", server.local_addr().unwrap().port());
    PushSettings {
        target: HttpTarget { url, ..HttpTarget::default() },
        dialect: Dialect::Sns,
        retry: Retry::Backoff,
        max_per_second: None,
        content_type: None,
        has_dead_letter_queue: false,
        namespace: None,
        topic_arn: "topic".into(),
        subscription_arn: "topic:1".into(),
    }
}

async fn listen() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").await.unwrap()
}

async fn server_and_client() -> (TcpListener, Arc<Client>) {
    let server = listen().await;
    let client = pusher().client(settings("http://shop.test", &server)).unwrap();
    (server, client)
}

async fn post(client: &Client) -> Result<(), PushError> {
    let tags = vec!["茶".into(), "a\r\nb: c".into()];
    client
        .post(&PushMessage { id: PublishId::random(), kind: MessageKind::Raw, body: "tea".into(), tags })
        .await
}

async fn respond(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), response: &str) -> String {
    let mut request = Vec::new();
    while !request.ends_with(b"\r\n\r\ntea") {
        assert_ne!(stream.read_buf(&mut request).await.unwrap(), 0);
    }
    stream.write_all(response.as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
    String::from_utf8(request).unwrap()
}

/// Serves one request, and leaves its connection open.
async fn serve(server: &TcpListener, response: &str) -> (String, TcpStream) {
    let (mut stream, _) = server.accept().await.unwrap();
    (respond(&mut stream, response).await, stream)
}

#[tokio::test]
async fn a_push_has_the_headers_of_its_protocol() {
    let server = listen().await;
    for (dialect, lines) in [
        (Dialect::Sns, ["x-amz-sns-message-type: Notification", "x-amz-sns-rawdelivery: true"]),
        (Dialect::Cmq, ["POST /hook?a=1 HTTP/1.1", "x-cmq-message-tag: 茶, a  b: c"]),
    ] {
        let client =
            pusher().client(PushSettings { dialect, ..settings("http://localhost", &server) }).unwrap();
        let (result, (request, _)) = tokio::join!(post(&client), serve(&server, OK));
        assert_eq!(result, Ok(()));
        assert!(lines.iter().all(|wanted| request.lines().any(|line| line == *wanted)), "{request}");
    }
}

#[tokio::test]
async fn confirmations_have_the_content_type_of_the_subscription() {
    let settings = PushSettings {
        content_type: Some("application/json".into()),
        ..settings("http://localhost", &listen().await)
    };
    for kind in
        [MessageKind::Envelope, MessageKind::SubscriptionConfirmation, MessageKind::UnsubscribeConfirmation]
    {
        let message = PushMessage { id: PublishId::random(), kind, body: "{}".into(), tags: Vec::new() };
        assert_eq!(crate::headers::of_protocol(&settings, &message)["content-type"], "application/json");
    }
}

#[tokio::test]
async fn a_forbidden_server_sees_no_connection() {
    let (server, redirected) = server_and_client().await;
    let forbidden = std::net::TcpListener::bind(("127.0.0.2", server.local_addr().unwrap().port())).unwrap();
    let client = |origin| pusher().client(settings(origin, &server)).unwrap();
    let rebinding = client("http://rebinding.test");
    assert_eq!(tokio::join!(post(&rebinding), serve(&server, OK)).0, Ok(()));
    for client in [
        rebinding,
        client("http://127.0.0.2"),
        client("http://[::ffff:127.0.0.2]"),
        client("https://forbidden.test"),
    ] {
        assert!(matches!(post(&client).await, Err(PushError::Blocked(Blocked::Loopback(_)))));
    }
    let redirect = format!(
        "HTTP/1.1 307 \r\nlocation: http://{}/\r\ncontent-length: 0\r\n\r\n",
        forbidden.local_addr().unwrap()
    );
    let (result, _) = tokio::join!(post(&redirected), serve(&server, &redirect));
    assert!(matches!(result, Err(PushError::Status { status: StatusCode::TEMPORARY_REDIRECT, .. })));
    forbidden.set_nonblocking(true).unwrap();
    assert_eq!(forbidden.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[tokio::test]
async fn loopback_only_resolves_no_name() {
    let resolver = Resolver::new(|_| Err(ErrorKind::Other.into()));
    let pusher = Pusher { resolver, ..Pusher::new(PushOptions::from_flags("--push-loopback-only"), true) };
    let client = pusher.client(settings("http://shop.test", &listen().await)).unwrap();
    assert_eq!(post(&client).await, Err(PushError::Blocked(Blocked::NotLoopback)));
}

#[tokio::test]
async fn a_response_that_stalls_times_out() {
    for response in ["", "HTTP/1.1 2"] {
        let (server, client) = server_and_client().await;
        let stall = async {
            let open = serve(&server, response).await;
            tokio::time::pause();
            open
        };
        assert_eq!(tokio::join!(post(&client), stall).0.unwrap_err().to_string(), "no response within 15 s");
        tokio::time::resume();
    }
}

#[tokio::test]
async fn the_status_decides_even_if_the_body_never_ends() {
    let (server, client) = server_and_client().await;
    for bytes in [1, 2 * BODY_BYTES_MAX] {
        let endless = format!("HTTP/1.1 202 \r\n\r\n{}", "x".repeat(bytes));
        assert_eq!(tokio::join!(post(&client), serve(&server, &endless)).0, Ok(()));
    }
}

#[tokio::test]
async fn a_closed_connection_fails_one_attempt_and_retry_after_is_read() {
    let (server, client) = server_and_client().await;
    let (result, ()) = tokio::join!(post(&client), async { drop(serve(&server, "").await) });
    assert!(matches!(result, Err(PushError::Transport(_))));
    let busy = "HTTP/1.1 429 \r\nretry-after: 7\r\ncontent-length: 0\r\n\r\n";
    let error =
        PushError::Status { status: StatusCode::TOO_MANY_REQUESTS, retry_after: Duration::from_secs(7) };
    assert_eq!(tokio::join!(post(&client), serve(&server, busy)).0, Err(error));
}

#[tokio::test]
async fn certificates_are_verified() {
    let (ca, other, server) = (Authority::new("ca"), Authority::new("other"), listen().await);
    for (leaf, is_valid) in [
        (ca.leaf("shop.test", ServerAuth), true),
        (ca.leaf("bank.test", ServerAuth), false),
        (ca.leaf_until("shop.test", ServerAuth, 2_001), false),
        (other.leaf("shop.test", ServerAuth), false),
    ] {
        let dir = tempfile::tempdir().unwrap();
        write(dir.path(), &leaf, &[&ca]);
        let acceptor = TlsAcceptor::from(Tls::open(dir.path(), Peers::Anonymous).unwrap().config());
        let mut settings = settings("https://shop.test", &server);
        settings.target.ca = Some(ca.pem.clone());
        let client = pusher().client(settings).unwrap();
        let serve = async {
            let mut stream = acceptor.accept(server.accept().await.unwrap().0).await.ok()?;
            Some(respond(&mut stream, OK).await)
        };
        let (result, request) = tokio::join!(post(&client), serve);
        assert_eq!((result.is_ok(), request.is_some()), (is_valid, is_valid), "{result:?}");
    }
    assert!(trusting("no PEM").is_err());
}

#[test]
fn a_ca_may_be_indented_concatenated_or_have_a_byte_order_mark() {
    let pem = Authority::new("ca").pem.clone();
    for form in [format!("  {}", pem.replace('\n', "\n  ")), pem.trim().repeat(2), format!("\u{feff}{pem}")] {
        assert!(trusting(&form).is_ok(), "{form}");
    }
}
