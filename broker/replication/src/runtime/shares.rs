//! Whether namespaces are held to shares. The service decides it, and the driver needs it too.

use std::sync::atomic::Ordering;

use super::inbox::Inbox;
use super::{NodeHandle, Token};
use crate::driver::Driver;
use crate::{Input, Output, World};

impl NodeHandle {
    /// Switches shares on or off.
    pub fn set_shares(&self, has_shares: bool) {
        self.inbox.has_shares.store(has_shares, Ordering::Relaxed);
    }

    /// Whether shares are in force.
    pub fn has_shares(&self) -> bool {
        self.inbox.has_shares.load(Ordering::Relaxed)
    }
}

impl Inbox {
    /// Runs a turn with the current setting.
    pub(super) fn run_turn(
        &self,
        driver: &mut Driver<Token>,
        inputs: impl IntoIterator<Item = Input<Token>>,
        world: World,
    ) -> Output<Token> {
        driver.set_shares(self.has_shares.load(Ordering::Relaxed));
        self.observed(driver, |driver| driver.turn(inputs, world))
    }
}
