//! Frames on a connection. Small ones pass a large one on its way: on a slow link, a heartbeat that waited for it would cost an election.
//!
//! ```text
//! head | piece | (PASSES frame)* GOES_ON piece | (PASSES frame)* GOES_ON piece …
//! ```
//! All pieces except the last have [`PIECE_BYTES`]. A frame that passes is never cut. Time limits are for pieces, so a link may be slow.

use std::io;
use std::time::Duration;

use bytes::BytesMut;
use cmq_replication::PeerMessage;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader, BufWriter};
use tokio::time::timeout;

use super::link::invalid;
use super::wire::{self, FRAME_BYTES_MAX, HEAD_BYTES};

/// Bytes of a frame after which others may pass it. With its marks, a piece fits into the buffer.
pub const PIECE_BYTES: usize = 63 << 10;
const BUFFER_BYTES: usize = 64 << 10;
/// Time in which a connection must take a piece, or it is given up.
pub const WRITTEN_WITHIN: Duration = Duration::from_secs(3);
/// Time for each piece of a frame that has begun. With a damaged length, it would swallow the later frames.
///
/// Beyond it: the broker closes the connection.
pub const PIECE_WITHIN: Duration = Duration::from_secs(10);
const PASSES: u8 = 0xA5;
const GOES_ON: u8 = 0x5A;

/// The sending end.
pub(super) struct FrameWriter<W>(BufWriter<W>);

impl<W: AsyncWrite + Unpin> FrameWriter<W> {
    pub(super) fn new(stream: W) -> Self {
        Self(BufWriter::with_capacity(BUFFER_BYTES, stream))
    }

    /// Sends messages. Between the pieces of a large one, it sends those that `urgent` gives.
    pub(super) async fn send(
        &mut self,
        messages: Vec<PeerMessage>,
        mut urgent: impl FnMut() -> Vec<PeerMessage>,
    ) -> io::Result<()> {
        for message in messages {
            let mut left = HEAD_BYTES + PIECE_BYTES;
            for mut part in wire::encode(message) {
                while part.len() > left {
                    self.write(&part.split_to(left)).await?;
                    self.let_pass(urgent()).await?;
                    left = PIECE_BYTES;
                }
                left -= part.len();
                self.write(&part).await?;
            }
        }
        timeout(WRITTEN_WITHIN, self.0.flush()).await?
    }

    async fn let_pass(&mut self, messages: Vec<PeerMessage>) -> io::Result<()> {
        for message in messages {
            self.write(&[PASSES]).await?;
            for part in wire::encode(message) {
                self.write(&part).await?;
            }
        }
        self.write(&[GOES_ON]).await
    }

    async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        timeout(WRITTEN_WITHIN, self.0.write_all(bytes)).await?
    }
}

/// A frame of which the first bytes are there.
struct Begun {
    bytes: BytesMut,
    filled: usize,
    crc: u32,
}

/// The receiving end.
pub(super) struct FrameReader<R> {
    stream: BufReader<R>,
    begun: Option<Begun>,
}

impl<R: AsyncRead + Unpin> FrameReader<R> {
    pub(super) fn new(stream: R) -> Self {
        Self { stream: BufReader::with_capacity(BUFFER_BYTES, stream), begun: None }
    }

    /// Whether a large frame has begun, and is not complete yet.
    pub(super) fn is_within_frame(&self) -> bool {
        self.begun.is_some()
    }

    /// Whether the next message is here already.
    pub(super) fn has_next(&self) -> bool {
        let is_whole = |(head, rest): (&[u8], &[u8])| wire::head(head).0 <= rest.len().min(PIECE_BYTES);
        self.begun.is_none() && self.stream.buffer().split_at_checked(HEAD_BYTES).is_some_and(is_whole)
    }

    /// Waits for the next message that is complete. After an error, or if it is dropped, the connection is of no more use.
    pub(super) async fn next(&mut self) -> io::Result<PeerMessage> {
        loop {
            let (mut frame, piece) = match self.begun.take() {
                None => (self.head().await?, PIECE_BYTES),
                Some(large) => match timeout(PIECE_WITHIN, self.stream.read_u8()).await?? {
                    GOES_ON => (large, PIECE_BYTES),
                    PASSES => {
                        self.begun = Some(large);
                        (timeout(PIECE_WITHIN, self.head()).await??, FRAME_BYTES_MAX)
                    }
                    other => return Err(invalid(format!("the byte {other} between the pieces of a frame"))),
                },
            };
            let end = frame.bytes.len().min(frame.filled + piece);
            timeout(PIECE_WITHIN, self.stream.read_exact(&mut frame.bytes[frame.filled..end])).await??;
            if end == frame.bytes.len() {
                return wire::decode(&frame.bytes.freeze(), frame.crc).map_err(invalid);
            }
            self.begun = Some(Begun { filled: end, ..frame });
        }
    }

    async fn head(&mut self) -> io::Result<Begun> {
        let mut head = [0; HEAD_BYTES];
        self.stream.read_exact(&mut head).await?;
        let (length, crc) = wire::head(&head);
        if length > FRAME_BYTES_MAX {
            return Err(invalid(format!("a frame of {length} bytes")));
        }
        Ok(Begun { bytes: BytesMut::zeroed(length), filled: 0, crc })
    }
}

#[cfg(test)]
mod tests {
    use cmq_replication::backup::relay::{Relay, Word};
    use cmq_replication::{GroupId, PeerBody};
    use tokio::io::duplex;
    use tokio::time::sleep;

    use super::*;

    fn block(bytes: usize) -> PeerMessage {
        let word = Word::Block(0, (0..bytes).map(|at| (at % 251) as u8).collect());
        PeerMessage { group: GroupId(1), body: PeerBody::Relay(Box::new(Relay { id: 1, word })) }
    }

    fn frame(message: PeerMessage) -> Vec<u8> {
        wire::encode(message).concat()
    }

    /// Checks that blocks of these sizes arrive, and nothing else.
    async fn assert_arrive(bytes: &[u8], sizes: &[usize]) {
        let mut reader = FrameReader::new(bytes);
        for size in sizes {
            assert!(frame(reader.next().await.unwrap()) == frame(block(*size)), "{size} of {sizes:?}");
        }
        assert_eq!(reader.next().await.unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    }

    #[tokio::test]
    async fn urgent_messages_pass_after_each_piece_except_the_last() {
        let beside = frame(block(PIECE_BYTES)).len() - HEAD_BYTES - PIECE_BYTES;
        for (length, stops) in
            [(PIECE_BYTES, 0), (PIECE_BYTES + 1, 1), (2 * PIECE_BYTES, 1), (3 * PIECE_BYTES - 1, 2)]
        {
            let (mut bytes, size) = (Vec::new(), length - beside);
            let urgent = || vec![block(1), block(2 * PIECE_BYTES)];
            FrameWriter::new(&mut bytes).send(vec![block(size), block(3)], urgent).await.unwrap();
            assert_arrive(&bytes, &[[1, 2 * PIECE_BYTES].repeat(stops), vec![size, 3]].concat()).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_large_frame_gets_through_a_slow_link() {
        let ((near, mut before), (mut behind, far)) = (duplex(1 << 10), duplex(1 << 10));
        let link = async {
            let mut bytes = [0; 1 << 10];
            while let count @ 1.. = before.read(&mut bytes).await.unwrap() {
                behind.write_all(&bytes[..count]).await.unwrap();
                sleep(Duration::from_millis(20)).await;
            }
        };
        let send = async { FrameWriter::new(near).send(vec![block(1 << 20)], Vec::new).await.unwrap() };
        let mut reader = FrameReader::new(far);
        let (read, ..) = tokio::join!(reader.next(), link, send);
        assert!(frame(read.unwrap()) == frame(block(1 << 20)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_on_which_a_frame_stops_is_given_up_by_both_sides() {
        let ((near, far), large) = (duplex(2 * PIECE_BYTES), vec![block(1 << 20)]);
        let mut writer = FrameWriter::new(near);
        assert_eq!(writer.send(large, Vec::new).await.unwrap_err().kind(), io::ErrorKind::TimedOut);
        let read = timeout(Duration::from_secs(60), FrameReader::new(far).next()).await.expect("it waits on");
        assert_eq!(read.unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
