//! These types were released with two auto traits, which the locks of `parking_lot` inside them lack.

use std::panic::{RefUnwindSafe, UnwindSafe};

impl UnwindSafe for crate::Cluster {}
impl RefUnwindSafe for crate::Cluster {}
impl UnwindSafe for crate::Contacts {}
impl RefUnwindSafe for crate::Contacts {}
impl UnwindSafe for crate::Members {}
impl RefUnwindSafe for crate::Members {}
impl UnwindSafe for crate::Outbox {}
impl RefUnwindSafe for crate::Outbox {}
