//! The wire protocols: requests to typed calls, outcomes to bytes. No queue logic.
//!
//! Start at [`client`], which tells SQS, SNS and CMQ apart, and at the list in `sqs/action.rs`. [`admin`] serves operators and the console.

pub mod admin;
pub mod client;
pub mod cmq;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;

mod caller;
mod escape;
mod gate;
#[cfg(test)]
mod golden_tests;
mod pages;
mod percent;
mod route;
mod rules;
#[cfg(test)]
mod scope_tests;
mod sns;
mod sqs;
mod tags;
#[cfg(test)]
mod testing;
