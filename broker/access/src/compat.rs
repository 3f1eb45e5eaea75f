//! These types were released with two auto traits, which the locks of `parking_lot` inside them lack.

use std::panic::{RefUnwindSafe, UnwindSafe};

impl UnwindSafe for crate::Access {}
impl RefUnwindSafe for crate::Access {}
impl UnwindSafe for crate::audit::Audit {}
impl RefUnwindSafe for crate::audit::Audit {}
impl UnwindSafe for crate::audit::Record {}
impl RefUnwindSafe for crate::audit::Record {}
impl UnwindSafe for crate::known_forms::KnownForms {}
impl RefUnwindSafe for crate::known_forms::KnownForms {}
