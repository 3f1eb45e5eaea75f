//! What a lost quorum means for the responses of a broker. Its lists come from its own replica, which then stands still.

use anyhow::Result;
use cmq_admin::Cluster;
use serde::Serialize;

use crate::client::Client;
use crate::terminal::note;

/// Why the responding broker has no current state, with the remedy.
pub(crate) fn problem(cluster: &Cluster) -> Option<String> {
    cmq_admin::problems::staleness(cluster).map(|problem| problem.to_string())
}

/// Whether what a broker has just listed may be out of date.
#[derive(Clone, Copy, Default)]
pub(crate) struct Freshness {
    is_stale: bool,
}

#[derive(Serialize)]
struct Marked<'a, T> {
    #[serde(flatten)]
    item: &'a T,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    stale: bool,
}

impl Freshness {
    /// Asks the broker, and warns if its state is stale.
    pub(crate) async fn check(client: &Client) -> Result<Self> {
        let problem = problem(&client.cluster().await?);
        if let Some(problem) = &problem {
            note(format_args!("warning: these counts and states may be stale. {problem}"));
        }
        Ok(Self { is_stale: problem.is_some() })
    }

    pub(crate) fn is_stale(self) -> bool {
        self.is_stale
    }

    /// For the notes of a row.
    pub(crate) fn label(self) -> (bool, &'static str) {
        (self.is_stale, "stale")
    }

    /// The JSON of `items`, with `"stale": true` if they are.
    pub(crate) fn mark<T: Serialize>(self, items: &[T]) -> Vec<impl Serialize> {
        Vec::from_iter(items.iter().map(|item| Marked { item, stale: self.is_stale }))
    }
}
