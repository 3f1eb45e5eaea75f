//! What an unread answer of HTTP/2 keeps beside its bytes: a stream and a task. They are many times as large as a short answer,
//! and its call has given its place back already.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use pin_project_lite::pin_project;

use super::callers::{Caller, Resource, Taken};

/// What a stream takes with a short answer, about. Longer ones are counted as answers too.
const STREAM_BYTES: usize = 5 << 10;

pin_project! {
    /// The body of an answer. Its stream is counted until the client has read the first chunk, which is all of most answers.
    pub(super) struct Unread<B> {
        #[pin]
        body: B,
        stream: Option<Taken>,
    }
}

impl<B> Unread<B> {
    /// Counts nothing without a caller. Where the memory is used up, the answer is sent anyway: it may confirm a change.
    pub(super) fn new(body: B, caller: Option<&Caller>) -> Self {
        Self { body, stream: caller.map(|caller| caller.take_anyway(Resource::StreamBytes, STREAM_BYTES)) }
    }
}

impl<B: Body<Data = Bytes>> Body for Unread<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let this = self.project();
        // hyper drops the body before the client has read it, but not the chunk.
        let hold = |chunk: Bytes| match this.stream.take() {
            Some(stream) => stream.hold(chunk),
            None => chunk,
        };
        this.body.poll_frame(cx).map_ok(|frame| frame.map_data(hold))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
