//! Whether namespaces are held to shares. The service knows the settings and the driver the engine version, and both need the result.

use std::sync::atomic::Ordering;

use cmq_engine::version::TENANTS_SINCE;

use super::inbox::Inbox;
use super::{NodeHandle, Token};
use crate::driver::Driver;
use crate::{Input, Output, World};

impl NodeHandle {
    /// Whether the engine version allows shares and qualified names.
    pub fn has_tenants(&self) -> bool {
        self.inbox.has_tenants()
    }

    /// Switches shares on or off. They wait for [`NodeHandle::has_tenants`].
    pub fn want_shares(&self, wanted: bool) {
        self.inbox.wants_shares.store(wanted, Ordering::Relaxed);
    }

    /// Whether shares are in force.
    pub fn has_shares(&self) -> bool {
        self.inbox.has_shares()
    }
}

impl Inbox {
    /// Runs a turn with the current setting, and publishes the engine version before the turn's replies go out.
    pub(super) fn run_turn(
        &self,
        driver: &mut Driver<Token>,
        inputs: impl IntoIterator<Item = Input<Token>>,
        world: World,
    ) -> Output<Token> {
        driver.set_shares(self.has_shares());
        let output = self.observed(driver, |driver| driver.turn(inputs, world));
        self.engine.store(driver.ruling_engine(), Ordering::Relaxed);
        output
    }

    fn has_tenants(&self) -> bool {
        self.engine.load(Ordering::Relaxed) >= TENANTS_SINCE
    }

    fn has_shares(&self) -> bool {
        self.wants_shares.load(Ordering::Relaxed) && self.has_tenants()
    }
}
