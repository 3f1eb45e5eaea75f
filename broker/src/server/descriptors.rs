//! Open files, of which every connection takes one.

use cmq_net::http::limits::CONNECTIONS_MAX;

use super::failure::Failure;

/// Descriptors that are not for clients: log and tables, the other ports, listeners, and what the runtime needs.
///
/// Beyond it: clients get the rest of `ulimit -n`. The broker does not start if none is left.
pub const DESCRIPTORS_KEPT: usize = 1_024;
/// `OPEN_MAX` of macOS, which reports no hard limit but may refuse a soft limit above this.
const OPEN_MAX: u64 = 10_240;

/// Raises the limit, for shells often allow 1,024 where the system allows many more. Gives the limit.
pub(super) fn raise_limit() -> u64 {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let limit = getrlimit(Resource::Nofile);
    let current = limit.maximum.or(limit.current.map(|current| current.max(OPEN_MAX)));
    let raised = Rlimit { current, maximum: limit.maximum };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Connections that the process has descriptors for, at most [`CONNECTIONS_MAX`]: one more is told to come back, where a
/// lack of descriptors would leave it without a word.
pub(super) fn connections(descriptors: u64) -> Result<usize, Failure> {
    let left = usize::try_from(descriptors).unwrap_or(usize::MAX).saturating_sub(DESCRIPTORS_KEPT);
    let connections = left.min(CONNECTIONS_MAX);
    if connections == 0 {
        return Err(Failure::Descriptors(descriptors));
    }
    if connections < CONNECTIONS_MAX {
        tracing::warn!(
            descriptors,
            connections,
            "open files limit the connections of clients; for more, raise `ulimit -n`"
        );
    }
    Ok(connections)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_get_the_descriptors_that_are_left() {
        for (descriptors, wanted) in
            [(0, 0), (1_024, 0), (4_096, 3_072), (1 << 20, 20_000), (u64::MAX, 20_000)]
        {
            assert_eq!(connections(descriptors).unwrap_or(0), wanted, "{descriptors}");
        }
    }
}
