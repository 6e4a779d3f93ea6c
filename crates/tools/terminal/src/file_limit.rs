//! Raises this process's limit on open files, which also limits its connections.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// `OPEN_MAX` of macOS. Its hard limit is usually "unlimited", but its kernel doesn't grant that.
const IN_PLACE_OF_UNLIMITED: u64 = 10_240;

/// Raises the soft limit on open files to the hard limit. The usual soft limit of 1,024 is too low, because each
/// partition needs several files and each client needs a socket.
pub fn raise_file_limit() {
    let _ = setrlimit(Resource::Nofile, raised(getrlimit(Resource::Nofile)));
    tracing::debug!(target: "admin::file_limit", files = ?getrlimit(Resource::Nofile).current, "running with this limit of open files");
}

fn raised(Rlimit { current, maximum }: Rlimit) -> Rlimit {
    let current = current.map(|current| current.max(maximum.unwrap_or(IN_PLACE_OF_UNLIMITED)));
    Rlimit { current, maximum }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_rises_also_without_a_hard_limit_and_never_falls() {
        let soft = |current, maximum| raised(Rlimit { current, maximum }).current;
        assert_eq!(soft(Some(1024), Some(4096)), Some(4096));
        assert_eq!(soft(Some(256), None), Some(10_240));
        assert_eq!(soft(Some(65_536), None), Some(65_536));
        assert_eq!(soft(None, None), None);
    }
}
