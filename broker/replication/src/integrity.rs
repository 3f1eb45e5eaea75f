//! Finds data that cannot be trusted, before a node votes with it.
//!
//! Checksums find corrupt rows (`corruption`), state hashes find a replica that has diverged (`hashes`), and the other members notice
//! a volume that has lost the end of its log ([`tails`]). The node then fails with a [`Fatal`](crate::Fatal) and rejoins empty: its
//! volume gets another number, the others give its slot to that volume, and it joins like any new member. Its old data is deleted once
//! it hears a leader in every group, because each group has then admitted it by a quorum that did without that data.

pub(crate) mod corruption;
pub(crate) mod hashes;
pub mod tails;
