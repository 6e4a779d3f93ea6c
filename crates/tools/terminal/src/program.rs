//! Creates the async runtime for a command, and recognises errors from a closed output pipe.

use std::io;
use std::os::fd::AsFd as _;

use admin::{advice, notices};
use anyhow::Context as _;
use tokio::runtime::Runtime;

use crate::output::note;

/// Declares that this process runs one command. The notes of procedures then go to standard error, and messages name
/// the command's cluster.
pub fn begin() {
    advice::enable();
    notices::listen(note);
}

/// Creates a single-threaded runtime. It starts faster than a multi-threaded one and is enough for a command.
pub fn runtime() -> anyhow::Result<Runtime> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("can't start the async runtime")
}

/// Whether a write failed because the reader of standard output has exited. The error of a broken connection has the same
/// kind, but only as the source of a client's error. It must not end a command with success.
pub fn is_broken_pipe(error: &anyhow::Error) -> bool {
    let cause = error.downcast_ref::<io::Error>();
    cause.is_some_and(|cause| cause.kind() == io::ErrorKind::BrokenPipe)
}

/// Whether the reader of standard output has exited. No write fails if all output had room in the pipe.
pub fn is_output_closed() -> bool {
    platform::is_reader_gone(io::stdout().as_fd())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broken_connection_is_no_closed_output() {
        let broken = || io::Error::from(io::ErrorKind::BrokenPipe);
        assert!(is_broken_pipe(&anyhow::Error::new(broken()).context("printing failed")));
        assert!(!is_broken_pipe(&wire::FrameError::Io(broken()).into()));
    }
}
