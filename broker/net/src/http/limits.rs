//! The bounds of an HTTP port.

use std::time::Duration;

use super::callers::Amounts;

/// Connections of the client port.
///
/// Beyond it: the broker closes connections that make no progress, or else responds with status 503. An idle connection takes about 14 KiB,
/// or 26 KiB with TLS.
pub const CONNECTIONS_MAX: usize = 20_000;
/// Calls of the client port.
///
/// Beyond it: the broker closes connections that make no progress, or else the caller gets a retryable error.
pub const CALLS_MAX: usize = 40_000;
/// Bytes of a request's body at most: a message of 1 MiB with every byte escaped, and room for the other parameters.
///
/// Beyond it: the broker refuses the call, in CMQ with code 4000, module 10420.
pub const BODY_BYTES_MAX: usize = 8 << 20;
/// Bytes of a refused body that are read and thrown away, so that its sender gets to see the answer.
///
/// Beyond it: the broker closes the connection.
pub const DRAINED_BYTES_MAX: usize = 4 * BODY_BYTES_MAX;
/// Bytes that hyper sets aside for the requests of a connection, and lets grow only for one that needs more. A small body is
/// a slice of such a buffer.
pub const READ_BUFFER_BYTES: usize = 8 << 10;
/// Bytes of a connection's buffer at most; a request line with its headers must fit.
///
/// Beyond it: the caller gets status 414 or 431, and the broker closes the connection.
pub const BUFFER_BYTES_MAX: usize = 64 << 10;
/// Headers of a request at most: hyper's own bound. Where it is told one, it clears room for as many with each request.
///
/// Beyond it: the caller gets status 431, and the broker closes the connection.
pub const HEADERS_MAX: usize = 100;
/// Bytes of all headers of a request on HTTP/2 at most.
///
/// Beyond it: the caller gets status 431.
pub const HEADER_LIST_BYTES_MAX: u32 = 32 << 10;
/// Calls at once on one connection of HTTP/2.
///
/// Beyond it: the client's library waits.
pub const STREAMS_MAX: u32 = 128;
/// An answer of at most so many bytes is sent even where the memory for answers is used up. There may be [`STREAMS_MAX`] of
/// them on a connection, so it has to be small.
pub const ANSWER_ALWAYS_BYTES_MAX: usize = 2 << 10;
/// Streams that a peer may reset before the broker has answered them, before the connection is closed. It is also closed after so many
/// streams with protocol errors, in its whole life: their resets take memory until the peer reads them.
pub const RESETS_MAX: usize = 64;
/// Bytes of bodies that one stream of HTTP/2 may have on the way.
///
/// Beyond it: the client's library waits.
pub const STREAM_WINDOW_BYTES: u32 = 256 << 10;
/// Bytes of bodies that one connection of HTTP/2 may have on the way.
pub const CONNECTION_WINDOW_BYTES: u32 = 1 << 20;
/// Bytes of answers that wait for one stream of HTTP/2.
pub const STREAM_SEND_BYTES_MAX: usize = 256 << 10;

/// Where others need what a client holds, an eighth of it must have moved within this time, or its connection is closed.
pub const MOVES_WITHIN: Duration = Duration::from_millis(250);
/// A client that reads a 32nd of its answers keeps them for so long. The messages of an answer that is cut off are hidden and counted, and
/// nobody has seen them.
pub const ANSWERS_MOVE_WITHIN: Duration = Duration::from_secs(1);
/// How long a new connection may take to agree on TLS, from its first moment.
///
/// Beyond it: the broker closes the connection.
pub const HANDSHAKE_WITHIN: Duration = Duration::from_secs(10);
/// How long a new connection may take to its first bytes.
///
/// Beyond it: the broker closes the connection.
pub const FIRST_BYTES_WITHIN: Duration = Duration::from_secs(30);
/// How long a connection may be idle between requests, and a request's head may take. Longer than clients and proxies keep idle
/// connections, so that they do not write into one that closes. Google's load balancer keeps them for a fixed 600 s.
///
/// Beyond it: the broker closes the connection.
pub const NEXT_REQUEST_WITHIN: Duration = Duration::from_secs(620);
/// How long a request's body may take.
///
/// Beyond it: the broker refuses the call, in CMQ with code 4000, module 10420.
pub const BODY_WITHIN: Duration = Duration::from_secs(60);
/// How long a client may leave an answer unread before the connection is closed.
pub const READS_ANSWER_WITHIN: Duration = Duration::from_secs(60);
/// [`READS_ANSWER_WITHIN`] on the admin port. `cmq-broker backup` reads nothing while it retries an upload to S3.
pub const READS_ADMIN_ANSWER_WITHIN: Duration = Duration::from_secs(480);
/// How often an idle connection of HTTP/2 is asked whether it lives, and how long it may take to say so.
pub const PING_EVERY: Duration = Duration::from_secs(60);
/// Pause after a failure to take a connection, which is most often a lack of file descriptors.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The bounds of a port that depend on the machine or on what the port is for.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Connections at once. One more is told to come back later.
    pub connections: usize,
    /// Calls at once, on all connections. One more is refused as one to be repeated. One connection of HTTP/1 has one.
    pub calls: usize,
    /// Bytes of all requests that are being received or worked on: bodies, and heads longer than [`READ_BUFFER_BYTES`]. A call
    /// above it is refused as one to be repeated.
    pub request_bytes: usize,
    /// Bytes of all answers that are not read yet. Their streams of HTTP/2 may take half as much on top.
    pub answer_bytes: usize,
    /// How long calls in flight may take after the stop.
    pub stop_within: Duration,
    /// How long a write may make no progress before the connection is closed.
    pub write_timeout: Duration,
}

impl Default for Limits {
    /// For the client port of a broker with default flags.
    fn default() -> Self {
        let stop_within = Duration::from_secs(20);
        Self {
            connections: CONNECTIONS_MAX,
            calls: CALLS_MAX,
            request_bytes: 64 << 20,
            answer_bytes: 64 << 20,
            stop_within,
            write_timeout: READS_ANSWER_WITHIN,
        }
    }
}

impl Limits {
    pub(super) fn amounts(&self) -> Amounts {
        [self.connections, self.calls, self.request_bytes, self.answer_bytes, self.answer_bytes / 2]
    }
}
/// Bytes from which a body waits for memory, when that is short.
pub const LARGE_BODY_BYTES: usize = 32 << 10;
/// The longest time for which a large body waits while half of the memory for requests is in use. It is then read if it fits.
pub const LARGE_BODY_WAIT: Duration = Duration::from_secs(10);
