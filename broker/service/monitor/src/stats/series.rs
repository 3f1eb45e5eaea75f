//! The points of a chart, packed: a byte for an idle one, about eight for a busy one.

use cmq_engine::codec::{Reader, Writer};

/// What a point holds. The first two are levels; the others count what happened since the point before.
#[derive(Clone, Copy, Debug)]
pub(super) enum Column {
    Backlog,
    OldestAgeSeconds,
    Sent,
    Received,
    Deleted,
    Expired,
    DeadLettered,
    Purges,
}

/// By [`Column`].
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Point(pub(super) [u32; 8]);

impl Point {
    pub(super) fn get(&self, column: Column) -> u32 {
        self.0[column as usize]
    }

    /// Two queues at the same time.
    pub(super) fn plus(self, other: Self) -> Self {
        self.merged(other, &[Column::OldestAgeSeconds])
    }

    /// Two times of the same queue. Peaks stay visible.
    pub(super) fn then(self, later: Self) -> Self {
        self.merged(later, &[Column::Backlog, Column::OldestAgeSeconds])
    }

    fn merged(self, other: Self, maxima: &[Column]) -> Self {
        let mut merged = Self(std::array::from_fn(|at| self.0[at].saturating_add(other.0[at])));
        for column in maxima {
            merged.0[*column as usize] = self.get(*column).max(other.get(*column));
        }
        merged
    }

    /// A bit for each column that is not zero, and then those columns.
    fn encode(self) -> Vec<u8> {
        let mut out = Writer::default();
        out.u8(self.0.iter().rev().fold(0, |mask, value| mask << 1 | u8::from(*value > 0)));
        self.0.into_iter().filter(|value| *value > 0).for_each(|value| _ = out.int(value.into()));
        out.bytes
    }

    fn decode(from: &mut Reader<'_>) -> Option<Self> {
        let (mask, mut point) = (from.u8().ok()?, Self::default());
        for (_, value) in point.0.iter_mut().enumerate().filter(|(at, _)| mask >> at & 1 == 1) {
            *value = from.int32().ok()?;
        }
        Some(point)
    }
}

/// The newest points. Zeros before the first activity are implied, so an idle queue stores none.
#[derive(Debug, Default)]
pub(super) struct Series {
    bytes: Box<[u8]>,
    len: usize,
}

impl Series {
    pub(super) fn push(&mut self, point: Point, points_max: usize) {
        if self.len == 0 && point == Point::default() {
            return;
        }
        let mut kept = Reader::new(&self.bytes, "a series");
        if self.len == points_max {
            Point::decode(&mut kept);
        }
        self.bytes = [kept.rest(), &point.encode()].concat().into();
        self.len = points_max.min(self.len + 1);
    }

    /// The points, each with the number of newer ones.
    pub(super) fn points(&self) -> impl Iterator<Item = (usize, Point)> {
        let mut from = Reader::new(&self.bytes, "a series");
        (0..self.len).rev().map_while(move |newer| Some((newer, Point::decode(&mut from)?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_series_stays_small() {
        let (mut series, busy) = (Series::default(), Point([5_000, 30, 600, 600, 600, 0, 0, 1]));
        series.push(Point::default(), 144);
        assert!(series.bytes.is_empty());
        (0..1_000).for_each(|_| series.push(busy, 144));
        assert_eq!(series.bytes.len(), 144 * 11);
        assert!(series.points().eq((0..144).rev().map(|newer| (newer, busy))));
    }
}
