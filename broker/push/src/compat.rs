//! These types were released with two auto traits, which the locks of `parking_lot` inside them lack.

use std::panic::{RefUnwindSafe, UnwindSafe};

impl UnwindSafe for crate::Pusher {}
impl RefUnwindSafe for crate::Pusher {}
