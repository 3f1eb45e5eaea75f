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
        if let Some(segment) = self.segment.upgrade() {
            self.check_start(&segment)?;
        }
        // The bytes from `offset` on that are read, and not checked yet.
        let (mut bytes, mut offset) = (Vec::new(), PAGE);
        let mut number = self.header.first_frame;
        while number < self.end
            && let Some(segment) = self.segment.upgrade()
        {
            let read = read_on(&segment, offset, &mut bytes, PIECE_BYTES)?;
            if read == 0 {
                return Err(differs(&segment, offset));
            }
            drop(segment);
            let mut at = 0;
            while number < self.end
                && let Some(frame) = frame::decode(&bytes, at, self.header.seed)
                && frame.numbers.frame == number
                && at + frame.length <= bytes.len()
            {
                (at, number) = (at + frame.length, number + 1);
            }
            bytes.drain(..at);
            offset += at;
            if !on_piece(read) {
                break;
            }
        }
        Ok(())
    }

    /// Checks that the file still has its name and its first page, and makes reads go to the disk.
    fn check_start(&self, segment: &Segment) -> Result<(), StoreError> {
        let (file, path) = (&segment.file.file, &segment.file.path);
        let fail = |error| read_error("read the log", path, &error);
        if file.metadata().map_err(fail)?.nlink() == 0 {
            return Err(damaged(path, "the file was deleted or replaced".to_owned()));
        }
        uncache(file).map_err(fail)?;
        let mut page = Vec::new();
        read_on(segment, 0, &mut page, PAGE)?;
        if Header::decode(&page) == Some(self.header) { Ok(()) } else { Err(differs(segment, 0)) }
    }
}

/// Adds at most `wanted` bytes to those that were read from `offset` on, and says how many.
fn read_on(
    segment: &Segment,
    offset: usize,
    bytes: &mut Vec<u8>,
    wanted: usize,
) -> Result<usize, StoreError> {
    let known = bytes.len();
    bytes.resize(known + wanted, 0);
    let read = segment.file.file.read_at(&mut bytes[known..], (offset + known) as u64);
    let read = read.map_err(|error| read_error("read the log", &segment.file.path, &error))?;
    bytes.truncate(known + read);
    Ok(read)
}

fn differs(segment: &Segment, offset: usize) -> StoreError {
    damaged(&segment.file.path, format!("from byte {offset} on, it is not what was written"))
}
