//! The scalars that a document has at one path, and the search for those that meet a condition.
//!
//! The first conditions compare each scalar. Once that has cost about as much as sorting them, the column builds an [`Index`], and
//! further conditions look up in it. An index only proposes candidates: the condition itself always decides.

use std::cell::{Cell, OnceCell};
use std::ops::{ControlFlow, Range};

use super::condition::Condition;
use super::document::{Document, NodeId, Scalar};
use super::index::{Form, Index, Keys};

/// Steps for each entry of an index after which it is built.
const STEPS_PER_ENTRY: usize = 4;
/// Steps that are cheaper than any index.
const STEPS_MIN: usize = 256;

#[derive(Debug, Default)]
pub(super) struct Column {
    leaves: Vec<NodeId>,
    text_bytes: usize,
    steps: Cell<usize>,
    distinct: OnceCell<Box<Distinct>>,
}

/// The leaves, grouped by their scalars.
#[derive(Debug)]
struct Distinct {
    leaves: Vec<NodeId>,
    /// Where each group begins, and where the last one ends.
    bounds: Vec<u32>,
    indexes: [OnceCell<Index>; Form::COUNT],
}

impl Column {
    pub(super) fn push(&mut self, document: &Document, leaf: NodeId) {
        self.leaves.push(leaf);
        if let Scalar::Text(text) = document.scalar(leaf) {
            self.text_bytes += text.len();
        }
    }

    pub(super) fn leaves(&self) -> &[NodeId] {
        &self.leaves
    }

    /// Shows `visit` the leaves that meet a condition, in groups and in any order, until it breaks.
    pub(super) fn search(
        &self,
        document: &Document,
        condition: &Condition,
        mut visit: impl FnMut(&[NodeId]) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let mut check = |group: &[NodeId]| {
            let scalar = document.scalar(group[0]);
            let steps = condition.steps_for(scalar);
            self.steps.set(self.steps.get() + steps);
            document.count_steps(steps);
            if condition.accepts(scalar) { visit(group) } else { ControlFlow::Continue(()) }
        };
        if !self.has_paid_for(self.leaves.len()) {
            return self.leaves.chunks(1).try_for_each(check);
        }
        let distinct = self.distinct.get_or_init(|| Box::new(Distinct::new(document, &self.leaves)));
        let check = |group: usize| check(distinct.group(group));
        if let Some((index, covered)) = distinct.covered(document, condition) {
            return gaps(covered, index.len()).flat_map(|gap| index.groups(gap)).try_for_each(check);
        }
        let usable = |keys: &Keys| keys.form != Form::Infix || self.has_paid_for(self.text_bytes);
        let found = condition.necessary_keys().into_iter().filter(usable).map(|keys| {
            let index = distinct.index(document, keys.form);
            (keys.form, index, index.find(&keys))
        });
        match found.min_by_key(|(.., entries)| entries.len()).filter(|(.., it)| it.len() < distinct.len()) {
            Some((Form::Infix, index, entries)) => {
                // A text has an entry for each of its positions.
                document.count_steps(entries.len());
                let mut groups = Vec::from_iter(index.groups(entries));
                groups.sort_unstable();
                groups.dedup();
                groups.into_iter().try_for_each(check)
            }
            Some((_, index, entries)) => index.groups(entries).try_for_each(check),
            None => (0..distinct.len()).try_for_each(check),
        }
    }

    #[cfg(test)]
    pub(super) fn pay_for_all_indexes(&self) {
        self.steps.set(usize::MAX / 2);
    }

    fn has_paid_for(&self, entries: usize) -> bool {
        self.steps.get() > STEPS_MIN + STEPS_PER_ENTRY * entries
    }
}

impl Distinct {
    fn new(document: &Document, leaves: &[NodeId]) -> Self {
        let mut leaves = leaves.to_vec();
        leaves.sort_unstable_by_key(|leaf| document.scalar(*leaf));
        let groups = leaves.chunk_by(|one, next| document.scalar(*one) == document.scalar(*next));
        let mut bounds = vec![0];
        for group in groups {
            bounds.push(bounds[bounds.len() - 1] + group.len() as u32);
        }
        Self { leaves, bounds, indexes: Default::default() }
    }

    fn len(&self) -> usize {
        self.bounds.len() - 1
    }

    fn group(&self, at: usize) -> &[NodeId] {
        &self.leaves[self.bounds[at] as usize..self.bounds[at + 1] as usize]
    }

    fn index(&self, document: &Document, form: Form) -> &Index {
        let scalars = (0..self.len()).map(|at| document.scalar(self.group(at)[0]));
        self.indexes[form as usize].get_or_init(|| Index::new(form, scalars))
    }

    /// The entries of one index that the patterns of an `anything-but` surely exclude.
    fn covered(&self, document: &Document, condition: &Condition) -> Option<(&Index, Vec<Range<usize>>)> {
        let mut excluded = condition.excluded_keys().peekable();
        let form = excluded.peek()?.form;
        let index = self.index(document, form);
        Some((index, excluded.filter(|keys| keys.form == form).map(|keys| index.find(&keys)).collect()))
    }
}

/// The parts of `0..end` that no range covers.
fn gaps(mut covered: Vec<Range<usize>>, end: usize) -> impl Iterator<Item = Range<usize>> {
    covered.push(end..end);
    covered.sort_unstable_by_key(|range| range.start);
    covered.into_iter().scan(0, |from: &mut usize, range| {
        let gap = *from..range.start.max(*from);
        *from = range.end.max(*from);
        Some(gap)
    })
}
