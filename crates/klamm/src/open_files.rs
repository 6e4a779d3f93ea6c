//! Divides the process's limit of open files, so that neither logs nor connections can use up the descriptors of the
//! rest. docs/reference/sizing.md has the figures for common limits.

use rustix::process::{Resource, getrlimit};

/// The number of descriptors for each use. What is left is for the metadata log, for outgoing connections, and for files
/// that are open during one operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileShares {
    /// Files that logs keep open.
    pub(crate) logs: usize,
    /// Connections to the broker's listeners.
    pub(crate) clients: usize,
    /// Further connections to the broker from other nodes. The controller's listeners get twice as many.
    pub(crate) nodes: usize,
    /// Connections to the HTTP endpoints. As many more may ask at once.
    pub(crate) http: usize,
    /// Connections of browsers to the console. They come out of what is left, because most nodes serve none.
    pub(crate) console: usize,
}

impl FileShares {
    /// The shares of this process's current limit.
    pub(crate) fn of_process() -> Self {
        let limit = getrlimit(Resource::Nofile).current;
        Self::of(
            limit
                .and_then(|limit| usize::try_from(limit).ok())
                .unwrap_or(usize::MAX),
        )
    }

    /// The part of `clients` that a schema registry takes. Its connections are short, because clients cache schemas.
    pub(crate) fn registry(&self) -> usize {
        (self.clients / 4).min(2_048)
    }

    fn of(limit: usize) -> Self {
        let (logs, nodes, http) = (limit / 4, (limit / 32).clamp(16, 512), (limit / 128).clamp(4, 64));
        let rest = (limit / 8).clamp(96, 1024);
        Self {
            logs,
            clients: limit.saturating_sub(logs + 3 * nodes + 2 * http + rest).max(16),
            nodes,
            http,
            console: rest / 4,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shares_are_those_of_the_manual() {
        for (limit, logs, clients) in [(256, 64, 40), (1024, 256, 528), (65_536, 16_384, 46_464)] {
            let shares = FileShares::of(limit);
            assert_eq!((shares.logs, shares.clients), (logs, clients));
        }
    }
}
