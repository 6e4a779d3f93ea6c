//! Standard output of the tools that change a cluster.
//!
//! They print between their requests. If the reader has gone, as `| grep -q` does, the remaining changes must still be
//! made (TOOL-4). Java ignores such errors, too.

use anyhow::Result;
use terminal::output;
use terminal::program::is_broken_pipe;

pub(crate) fn write_line(line: &str) -> Result<()> {
    unless_closed(output::write_line(line))
}

pub(crate) fn write_bytes(bytes: impl AsRef<[u8]>) -> Result<()> {
    unless_closed(output::write_bytes(bytes))
}

fn unless_closed(written: Result<()>) -> Result<()> {
    written.or_else(|error| if is_broken_pipe(&error) { Ok(()) } else { Err(error) })
}
