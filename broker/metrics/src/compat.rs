//! Adapters for programs that were written for 0.2.0.

use crate::delivery::DeliveryFigures;
use crate::node::{NodeMetrics, NodeReport, Source};

impl NodeMetrics {
    /// As [`NodeMetrics::set_reporter`], for a source that knows nothing of parked copies.
    #[deprecated(since = "0.5.0", note = "use `set_reporter`")]
    pub fn set_source(&self, source: Source) {
        self.set_reporter(Box::new(move || {
            let figures = source();
            Box::pin(async { Some(NodeReport::new(figures.await?, DeliveryFigures::default())) })
        }));
    }
}
