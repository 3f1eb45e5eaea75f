//! Reads a life from the disk while the log is in use, and finds what would make the next open fail.

use std::os::unix::fs::{FileExt, MetadataExt};
use std::sync::{Arc, Weak};

use super::super::StoreError;
use super::super::files::{read_error, uncache};
use super::super::scrub::{OnPiece, PIECE_BYTES};
use super::Log;
use super::frame::{self, PAGE};
use super::segment::{Header, Segment, damaged};

/// What was written of a life at some moment. It does not keep the file from its next life.
pub(in super::super) struct WrittenLife {
    segment: Weak<Segment>,
    header: Header,
    /// Number of the frame behind its last one.
    end: u64,
}

impl Log {
    /// What is written so far of the lives in use, which are given oldest first.
    pub(in super::super) fn written(&self, lives: &[Arc<Segment>]) -> Vec<WrittenLife> {
        let ends = lives.iter().skip(1).map(|next| next.header.first_frame).chain([self.frame]);
        let life =
            |(segment, end)| WrittenLife { segment: Arc::downgrade(segment), header: segment.header, end };
        lives.iter().zip(ends).map(life).collect()
    }
}

impl WrittenLife {
    /// Nothing is wrong with a life that has ended meanwhile.
    ///
    /// # Errors
    /// When its first page or a frame is damaged, or cannot be read.
    pub(in super::super) fn check(&self, on_piece: OnPiece<'_>) -> Result<(), StoreError> {
        // The bytes from `offset` on that are read, and not checked yet.
        let (mut bytes, mut offset) = (Vec::new(), 0);
        let mut number = self.header.first_frame;
        while let Some(segment) = self.segment.upgrade() {
            let (file, path) = (&segment.file.file, &segment.file.path);
            let fail = |error| read_error("read the log", path, &error);
            let known = bytes.len();
            if offset + known == 0 {
                if file.metadata().map_err(fail)?.nlink() == 0 {
                    return Err(damaged(path, "the file was deleted or replaced".to_owned()));
                }
                uncache(file).map_err(fail)?;
            }
            bytes.resize(known + PIECE_BYTES, 0);
            let read = file.read_at(&mut bytes[known..], (offset + known) as u64).map_err(fail)?;
            bytes.truncate(known + read);
            let mut at = 0;
            if offset == 0 && bytes.len() >= PAGE && Header::decode(&bytes) == Some(self.header) {
                at = PAGE;
            }
            while offset + at > 0
                && number < self.end
                && let Some(frame) = frame::decode(&bytes, at, self.header.seed)
                && frame.numbers.frame == number
                && at + frame.length <= bytes.len()
            {
                (at, number) = (at + frame.length, number + 1);
            }
            bytes.drain(..at);
            offset += at;
            let is_done = offset > 0 && number == self.end;
            if read == 0 && !is_done {
                return Err(damaged(path, format!("from byte {offset} on, it is not what was written")));
            }
            drop(segment);
            if !on_piece(read) || is_done {
                break;
            }
        }
        Ok(())
    }
}
