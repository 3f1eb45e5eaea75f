//! These types were released with two auto traits, which the locks of `parking_lot` inside them lack.

use std::panic::{RefUnwindSafe, UnwindSafe};

impl UnwindSafe for crate::Feed {}
impl RefUnwindSafe for crate::Feed {}
impl UnwindSafe for crate::topics::Subscription {}
impl RefUnwindSafe for crate::topics::Subscription {}
impl UnwindSafe for crate::trail::Trail {}
impl RefUnwindSafe for crate::trail::Trail {}
impl UnwindSafe for crate::topics::Topic {}
impl RefUnwindSafe for crate::topics::Topic {}
