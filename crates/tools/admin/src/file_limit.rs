//! Raises this process's limit on open files, which also limits its connections.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Raises the soft limit on open files to the hard limit. The usual soft limit of 1,024 is too low, because each
/// partition needs several files and each client needs a socket.
pub fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    if limit.current < limit.maximum {
        let _ = setrlimit(
            Resource::Nofile,
            Rlimit {
                current: limit.maximum,
                maximum: limit.maximum,
            },
        );
    }
    tracing::debug!(files = ?getrlimit(Resource::Nofile).current, "running with this limit of open files");
}
