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

/// Whether the error was caused by a broken pipe, as when the reader of standard output has exited.
pub fn is_broken_pipe(error: &anyhow::Error) -> bool {
    error
        .chain()
        .filter_map(|cause| cause.downcast_ref::<io::Error>())
        .any(|cause| cause.kind() == io::ErrorKind::BrokenPipe)
}

/// Whether the reader of standard output has exited. No write fails if all output had room in the pipe.
pub fn is_output_closed() -> bool {
    platform::is_reader_gone(io::stdout().as_fd())
}
