//! The server loop on real sockets, with a handler that does as the path says.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cmq_base::testing::SOON;
use http_body_util::BodyExt;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::*;

/// More than the buffers of two sockets hold.
const LARGE_ANSWER_BYTES: usize = 64 << 20;

#[derive(Clone, Default)]
struct Obedient(Arc<State>);

#[derive(Default)]
struct State {
    /// Ends one call of `/wait`.
    release: Notify,
    waiting: AtomicUsize,
}

/// Counts itself as long as it lives.
struct Waiting<'a>(&'a AtomicUsize);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

impl Handler for Obedient {
    type Form = ();
    type Body = Full<Bytes>;

    async fn handle(self, caller: Caller, request: Request<Incoming>) -> Response {
        match request.uri().path() {
            "/panic" => panic!("as asked"),
            "/large" => text(StatusCode::OK, vec![b'x'; LARGE_ANSWER_BYTES]),
            "/wait" => {
                self.0.waiting.fetch_add(1, Ordering::SeqCst);
                let _waiting = Waiting(&self.0.waiting);
                self.0.release.notified().await;
                text(StatusCode::OK, "waited")
            }
            _ => {
                let by = Instant::now() + limits::BODY_WITHIN;
                let (head, mut body) = request.into_parts();
                let body = body::read(&head, &mut body, 1 << 20, by, &caller).await;
                text(StatusCode::OK, body.map(|(body, _)| body).unwrap_or_default())
            }
        }
    }

    fn form(&self, _request: &Request<Incoming>) {}

    fn busy(&self, (): ()) -> Response {
        text(StatusCode::OK, "busy")
    }

    fn panicked(&self, (): ()) -> Response {
        text(StatusCode::INTERNAL_SERVER_ERROR, "panicked")
    }
}

struct Server {
    address: SocketAddr,
    handler: Obedient,
    metrics: PortMetrics,
    stop: watch::Sender<bool>,
    serving: JoinHandle<()>,
}

impl Server {
    async fn start(limits: Limits) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (handler, metrics) = (Obedient::default(), PortMetrics::detached());
        let (stop, stopped) = watch::channel(false);
        let serving = tokio::spawn(serve(listener, handler.clone(), limits, metrics.clone(), None, stopped));
        Self { address, handler, metrics, stop, serving }
    }

    async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.address).await.unwrap()
    }

    /// Returns when exactly so many calls wait.
    async fn waiting(&self, calls: usize) {
        timeout(SOON, async {
            while self.handler.0.waiting.load(Ordering::SeqCst) != calls {
                sleep(Duration::from_millis(1)).await;
            }
        })
        .await
        .expect("as many calls should wait");
    }
}

async fn send(stream: &mut TcpStream, request: &str) {
    stream.write_all(request.as_bytes()).await.unwrap();
}

/// Reads until the text is complete with `end`; fails when the peer closes before.
async fn read_until(stream: &mut TcpStream, end: &str) -> String {
    let mut read = Vec::new();
    timeout(SOON, async {
        while !read.ends_with(end.as_bytes()) {
            let mut more = [0; 4096];
            let bytes = stream.read(&mut more).await.unwrap();
            assert!(bytes > 0, "closed after {}", String::from_utf8_lossy(&read));
            read.extend_from_slice(&more[..bytes]);
        }
    })
    .await
    .expect("the answer should come");
    String::from_utf8(read).unwrap()
}

/// What comes until the peer closes.
async fn read_to_end(stream: &mut TcpStream) -> String {
    let mut read = Vec::new();
    timeout(SOON, stream.read_to_end(&mut read)).await.expect("the peer should close").unwrap();
    String::from_utf8(read).unwrap()
}

#[tokio::test]
async fn answers_in_turn_on_one_connection() {
    let server = Server::start(Limits::default()).await;
    let mut stream = server.connect().await;
    for body in ["one", "two!"] {
        let request = format!("POST / HTTP/1.1\r\nhost: h\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        send(&mut stream, &request).await;
        let answer = read_until(&mut stream, body).await;
        assert!(answer.starts_with("HTTP/1.1 200 OK\r\n"), "{answer}");
        assert!(answer.contains(&format!("content-length: {}\r\n", body.len())), "{answer}");
        assert!(!answer.contains("transfer-encoding"), "{answer}");
    }
    // Three at once, without waiting for answers.
    let request = "POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 1\r\n\r\n";
    send(&mut stream, &format!("{request}a{request}b{request}c")).await;
    let answers = read_until(&mut stream, "c").await;
    assert_eq!(answers.matches("HTTP/1.1 200 OK").count(), 3, "{answers}");
    assert_eq!(server.metrics.accepted.get(), 1);
}

#[tokio::test]
async fn speaks_http2() {
    let server = Server::start(Limits::default()).await;
    let io = TokioIo::new(server.connect().await);
    let (mut sender, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), io).await.unwrap();
    let connection = tokio::spawn(connection);
    let request = |path: &str, body: &str| {
        let body = Full::new(Bytes::copy_from_slice(body.as_bytes()));
        Request::post(format!("http://h{path}")).body(body).unwrap()
    };
    let waiting = tokio::spawn(sender.send_request(request("/wait", "")));
    server.waiting(1).await;
    for (path, body, status) in [("/", "over http/2", 200), ("/panic", "", 500)] {
        let answer = sender.send_request(request(path, body)).await.unwrap();
        assert_eq!(answer.status(), status, "{path}");
    }
    server.stop.send(true).unwrap();
    server.handler.0.release.notify_one();
    let answer =
        timeout(SOON, waiting).await.expect("the call in flight should be answered").unwrap().unwrap();
    assert_eq!(answer.into_body().collect().await.unwrap().to_bytes(), "waited");
    timeout(SOON, server.serving).await.expect("the server should end").unwrap();
    timeout(SOON, connection).await.expect("the connection should be closed").unwrap().unwrap();
}

#[tokio::test]
async fn a_method_that_comes_in_pieces_is_no_http2() {
    let server = Server::start(Limits::default()).await;
    let mut stream = server.connect().await;
    for piece in ["P", "O", "ST / HTTP/1.1\r\nhost: h\r\ncontent-le", "ngth: 2\r\n\r\nok"] {
        send(&mut stream, piece).await;
        sleep(Duration::from_millis(5)).await;
    }
    read_until(&mut stream, "ok").await;
}

#[tokio::test]
async fn a_panic_is_one_callers_error() {
    let server = Server::start(Limits::default()).await;
    let mut stream = server.connect().await;
    send(&mut stream, "GET /panic HTTP/1.1\r\nhost: h\r\n\r\n").await;
    let answer = read_until(&mut stream, "panicked").await;
    assert!(answer.starts_with("HTTP/1.1 500 "), "{answer}");
    send(&mut stream, "POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 2\r\n\r\nok").await;
    read_until(&mut stream, "ok").await;
    assert_eq!(server.metrics.panics.get(), 1);
}

#[tokio::test]
async fn nonsense_is_refused_and_the_port_lives() {
    let server = Server::start(Limits::default()).await;
    let long_line = format!("GET /{} HTTP/1.1\r\nhost: h\r\n\r\n", "x".repeat(limits::BUFFER_BYTES_MAX));
    let many_headers = format!("GET / HTTP/1.1\r\n{}\r\n", "a: b\r\n".repeat(limits::HEADERS_MAX + 1));
    for nonsense in [
        "\0\0\0\0\r\n\r\n",
        "PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n",
        "GET / HTTP/9\r\n\r\n",
        "POST / HTTP/1.1\r\ncontent-length: 1\r\ncontent-length: 2\r\n\r\nab",
        long_line.as_str(),
        many_headers.as_str(),
    ] {
        let mut stream = server.connect().await;
        let _ = stream.write_all(nonsense.as_bytes()).await;
        let mut rest = Vec::new();
        let _ = timeout(SOON, stream.read_to_end(&mut rest)).await.expect("the peer should close");
        let rest = String::from_utf8_lossy(&rest);
        assert!(!rest.starts_with("HTTP/1.1 2"), "{rest}");
        if nonsense == many_headers {
            assert!(rest.starts_with("HTTP/1.1 431 "), "{rest}");
        }
    }
    let mut stream = server.connect().await;
    send(&mut stream, "POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 2\r\n\r\nok").await;
    read_until(&mut stream, "ok").await;
}

const OK: &str = "POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 2\r\n\r\nok";

#[tokio::test]
async fn one_connection_too_many_takes_the_place_of_an_idle_one() {
    let server = Server::start(Limits { connections: 3, ..Limits::default() }).await;
    let (mut silent, mut half, mut used) =
        (server.connect().await, server.connect().await, server.connect().await);
    send(&mut half, "POST / HTTP/1.1\r\n").await;
    send(&mut used, OK).await;
    read_until(&mut used, "ok").await;
    for closed in [&mut silent, &mut half] {
        let mut next = server.connect().await;
        send(&mut next, "GET /wait HTTP/1.1\r\nhost: h\r\n\r\n").await;
        // Closing with unread bytes resets the connection.
        let _ = timeout(SOON, closed.read_to_end(&mut Vec::new())).await.expect("the peer should close");
        std::mem::forget(next);
    }
    server.waiting(2).await;
    send(&mut used, "GET /wait HTTP/1.1\r\nhost: h\r\n\r\n").await;
    server.waiting(3).await;

    // Nobody who is being served has to give way.
    let answer = read_to_end(&mut server.connect().await).await;
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    assert!(head.starts_with("HTTP/1.1 503 "), "{answer}");
    assert!(head.contains(&format!("content-length: {}", body.len())), "{answer}");
    assert_eq!((server.metrics.refused.get(), server.metrics.closed.get()), (1, 2));
    server.handler.0.release.notify_waiters();
    read_until(&mut used, "waited").await;
}

#[tokio::test]
async fn a_call_with_a_long_head_keeps_its_connection() {
    let server = Server::start(Limits { connections: 1, ..Limits::default() }).await;
    let mut served = server.connect().await;
    send(&mut served, &format!("GET /wait HTTP/1.1\r\nhost: h\r\nmore: {}\r\n\r\n", "x".repeat(10_000)))
        .await;
    server.waiting(1).await;
    sleep(limits::MOVES_WITHIN + Duration::from_millis(50)).await;
    let _other = server.connect().await;
    sleep(Duration::from_millis(50)).await;
    server.handler.0.release.notify_one();
    read_until(&mut served, "waited").await;
}

#[tokio::test]
async fn memory_and_calls_of_those_who_move_nothing_go_to_others() {
    let limits = Limits { calls: 2, request_bytes: 100_000, ..Limits::default() };
    let server = Server::start(limits).await;
    let mut heads = Vec::new();
    for _ in 0..10 {
        let mut stream = server.connect().await;
        send(&mut stream, &format!("GET /{}", "x".repeat(9_990))).await;
        heads.push(stream);
    }
    let (mut bodies, half) = (Vec::new(), "POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 2\r\n\r\no");
    for _ in 0..2 {
        let mut stream = server.connect().await;
        send(&mut stream, half).await;
        bodies.push(stream);
    }
    let sent = 10 * 9_995 + 2 * half.len() as u64;
    cmq_base::testing::until("the last byte", || server.metrics.bytes_in.get() == sent).await;
    sleep(limits::MOVES_WITHIN + Duration::from_millis(50)).await;
    let mut other = server.connect().await;
    let long = format!("GET /{} HTTP/1.1\r\nhost: h\r\n\r\n", "x".repeat(20_000));
    for _ in 0..20 {
        send(&mut other, &long).await;
        let answer = read_until(&mut other, "\r\n\r\n").await;
        assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
    }
    assert!((2..=4).contains(&server.metrics.closed.get()), "{}", server.metrics.closed.get());
}

#[tokio::test]
async fn one_call_too_many_is_told_so_and_the_connection_stays() {
    let server = Server::start(Limits { calls: 1, ..Limits::default() }).await;
    let mut waiting = server.connect().await;
    send(&mut waiting, "GET /wait HTTP/1.1\r\nhost: h\r\n\r\n").await;
    server.waiting(1).await;
    let mut other = server.connect().await;
    send(&mut other, "GET / HTTP/1.1\r\nhost: h\r\n\r\n").await;
    read_until(&mut other, "busy").await;
    server.handler.0.release.notify_one();
    read_until(&mut waiting, "waited").await;
    send(&mut other, "POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 2\r\n\r\nok").await;
    read_until(&mut other, "ok").await;
}

#[tokio::test]
async fn who_leaves_refusals_unread_makes_room() {
    // With memory for some of them, and for none.
    for answer_bytes in [10_000, 0] {
        let server = Server::start(Limits { calls: 0, answer_bytes, ..Limits::default() }).await;
        let mut unread = Vec::new();
        for _ in 0..2 {
            let io = TokioIo::new(server.connect().await);
            let mut builder = hyper::client::conn::http2::Builder::new(TokioExecutor::new());
            let (mut sender, connection) = builder.initial_stream_window_size(0).handshake(io).await.unwrap();
            tokio::spawn(connection);
            for _ in 0..10 {
                let request = Request::get("http://h/").body(Full::<Bytes>::default()).unwrap();
                unread.push((sender.send_request(request).await.unwrap(), sender.clone()));
            }
            sleep(limits::MOVES_WITHIN + Duration::from_millis(50)).await;
        }
        assert_eq!(server.metrics.closed.get(), 1, "{answer_bytes} bytes");
    }
}

#[tokio::test]
async fn a_client_that_goes_away_ends_its_call() {
    let server = Server::start(Limits::default()).await;
    let mut stream = server.connect().await;
    send(&mut stream, "GET /wait HTTP/1.1\r\nhost: h\r\n\r\n").await;
    server.waiting(1).await;
    drop(stream);
    server.waiting(0).await;
}

#[tokio::test]
async fn the_stop_waits_for_calls_in_flight() {
    let server = Server::start(Limits::default()).await;
    let (mut idle, mut busy) = (server.connect().await, server.connect().await);
    send(&mut idle, "POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 2\r\n\r\nok").await;
    read_until(&mut idle, "ok").await;
    send(&mut busy, "GET /wait HTTP/1.1\r\nhost: h\r\n\r\n").await;
    server.waiting(1).await;

    server.stop.send(true).unwrap();
    assert_eq!(read_to_end(&mut idle).await, "", "an idle connection is closed at once");
    timeout(SOON, async { while TcpStream::connect(server.address).await.is_ok() {} })
        .await
        .expect("no connection should be taken any more");
    assert!(!server.serving.is_finished());
    server.handler.0.release.notify_one();
    let answer = read_to_end(&mut busy).await;
    assert!(answer.ends_with("waited") && answer.contains("connection: close\r\n"), "{answer}");
    timeout(SOON, server.serving).await.expect("the server should end").unwrap();
}

#[tokio::test]
async fn half_a_preface_of_http2_holds_up_neither_its_place_nor_the_stop() {
    for stops in [true, false] {
        let server = Server::start(Limits { stop_within: 10 * SOON, ..Limits::default() }).await;
        let mut half = server.connect().await;
        send(&mut half, "PRI").await;
        let settings = timeout(SOON, half.read(&mut [0; 64])).await.expect("the server should begin");
        assert!(settings.unwrap() > 0);
        if stops {
            server.stop.send(true).unwrap();
        } else {
            tokio::time::pause();
            tokio::time::advance(limits::NEXT_REQUEST_WITHIN + Duration::from_secs(1)).await;
            tokio::time::resume();
        }
        let within = limits::NEXT_REQUEST_WITHIN / 2;
        let _ = timeout(within, half.read_to_end(&mut Vec::new())).await.expect("the peer should close");
    }
}

#[tokio::test]
async fn the_stop_does_not_wait_for_ever() {
    let limits = Limits { stop_within: Duration::from_millis(50), ..Limits::default() };
    let server = Server::start(limits).await;
    let mut stuck = server.connect().await;
    send(&mut stuck, "GET /wait HTTP/1.1\r\nhost: h\r\n\r\n").await;
    server.waiting(1).await;
    drop(server.stop);
    timeout(SOON, server.serving).await.expect("the server should end").unwrap();
}

#[tokio::test]
async fn a_connection_that_asks_nothing_is_closed() {
    let server = Server::start(Limits::default()).await;
    let silent = server.connect().await;
    let mut half = server.connect().await;
    send(&mut half, "P").await;
    let mut asked = server.connect().await;
    send(&mut asked, "GET /wait HTTP/1.1\r\nhost: h\r\n\r\n").await;
    server.waiting(1).await;
    tokio::time::pause();
    tokio::time::advance(limits::FIRST_BYTES_WITHIN + Duration::from_secs(1)).await;
    tokio::time::resume();
    for mut closed in [silent, half] {
        let mut rest = Vec::new();
        // Closing with unread bytes resets the connection, which is an error here and good enough.
        let _ = timeout(SOON, closed.read_to_end(&mut rest)).await.expect("the peer should close");
        assert!(rest.is_empty(), "{rest:?}");
    }
    server.waiting(1).await;
    server.handler.0.release.notify_one();
    read_until(&mut asked, "waited").await;
}

#[tokio::test]
async fn an_answer_that_is_not_read_ends_its_connection_only() {
    let server = Server::start(Limits::default()).await;
    let mut unread = server.connect().await;
    send(&mut unread, "GET /large HTTP/1.1\r\nhost: h\r\n\r\n").await;
    let mut written = 0;
    timeout(SOON, async {
        while written == 0 || written != server.metrics.bytes_out.get() {
            written = server.metrics.bytes_out.get();
            sleep(Duration::from_millis(50)).await;
        }
    })
    .await
    .expect("the buffers should be full some time");
    tokio::time::pause();
    tokio::time::advance(limits::READS_ANSWER_WITHIN + Duration::from_secs(1)).await;
    tokio::time::resume();
    let mut other = server.connect().await;
    send(&mut other, "POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 2\r\n\r\nok").await;
    read_until(&mut other, "ok").await;
    let mut rest = Vec::new();
    // Closing with bytes unsent may reset the connection.
    let _ = timeout(SOON, unread.read_to_end(&mut rest)).await.expect("the peer should close");
    assert!(rest.len() < LARGE_ANSWER_BYTES, "{} bytes", rest.len());
}

#[tokio::test]
async fn a_load_balancer_can_reuse_a_connection_after_ten_idle_minutes() {
    let server = Server::start(Limits::default()).await;
    let mut stream = server.connect().await;
    for _ in 0..2 {
        send(&mut stream, "POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 2\r\n\r\nok").await;
        read_until(&mut stream, "ok").await;
        tokio::time::pause();
        sleep(Duration::from_secs(600)).await;
        tokio::time::resume();
    }
}

#[tokio::test]
async fn a_request_that_stops_half_way_is_given_up() {
    let server = Server::start(Limits::default()).await;
    let mut stream = server.connect().await;
    send(&mut stream, "POST / HTTP/1.1\r\nhost: h\r\ncontent-length: 2\r\n\r\nok").await;
    read_until(&mut stream, "ok").await;
    send(&mut stream, "POST / HTTP/1.1\r\nhos").await;
    sleep(Duration::from_millis(50)).await;
    tokio::time::pause();
    tokio::time::advance(limits::NEXT_REQUEST_WITHIN + Duration::from_secs(1)).await;
    tokio::time::resume();
    let mut rest = Vec::new();
    timeout(SOON, stream.read_to_end(&mut rest)).await.expect("the peer should close").unwrap();
}

/// HTTP/2 has no `100 Continue` here, so the body comes anyway. curl loses an answer whose stream is reset under it.
#[tokio::test]
async fn a_refused_body_of_http2_is_read_in_spite_of_expect() {
    let server = Server::start(Limits::default()).await;
    let io = TokioIo::new(server.connect().await);
    let (mut sender, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), io).await.unwrap();
    tokio::spawn(connection);
    let body = Full::new(Bytes::from(vec![b'x'; 2 << 20]));
    let request = Request::post("http://h/").header("expect", "100-continue").body(body).unwrap();
    timeout(SOON, sender.send_request(request)).await.expect("the answer should come").unwrap();
    assert!(server.metrics.bytes_in.get() >= 2 << 20, "{} bytes", server.metrics.bytes_in.get());
}
