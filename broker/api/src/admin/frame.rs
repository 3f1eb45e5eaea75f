//! What takes a request to its handler: who calls, whether they may, and how the reply leaves. It imports no handler.
//!
//! Start at `port`, which takes a request through `guard` to its `route`, and charges its `cost` to the `budget`.

mod assets;
mod audit;
mod budget;
mod call;
mod console;
mod cost;
mod error;
mod guard;
mod key;
mod long_call;
mod person;
mod port;
mod query;
mod readiness;
mod reply;
mod route;
mod team;

pub use assets::Assets;
pub(crate) use budget::Charge;
pub(crate) use call::{Call, Object, object_of};
pub(crate) use console::{Backups, Own};
pub use console::{Console, ConsoleOptions, ConsolePort, Settings, VolumeState};
pub(crate) use error::{ApiError, encode, json, shortened, shortened_to};
pub(crate) use guard::{Guard, Principal};
pub use key::ConsoleKey;
pub(crate) use key::bearer_token;
pub(crate) use port::Port;
pub(crate) use query::{CURSOR, LIMIT, Parameter, Query, SEARCH, TEXT_MAX, Values, cursor_after};
pub use readiness::{NotReady, Readiness};
pub(crate) use reply::{Body, Reply, Respond};
#[cfg(test)]
pub(crate) use route::LARGE_BODY_BYTES_MAX;
#[cfg(any(test, feature = "fuzzing"))]
pub(super) use route::find;
pub(crate) use route::{BODY_BYTES_MAX, Need, PREFIX, Route};
pub(crate) use team::not_for_teams;
