//! What tests and benchmarks of the real process share: start a broker, call it, keep a ledger of its messages.
//!
//! It knows the broker's command line, log and protocols, and nothing of its code.

pub mod admin;
pub mod blocking;
pub mod cmq;
pub mod endpoint;
pub mod error;
pub mod history;
pub mod http;
pub mod ledger;
pub mod process;
pub mod session;
pub mod sns;
pub mod sqs;
pub mod tally;
