//! `klamm verify --check`: checks a stored history.

use std::path::Path;

use anyhow::Result;

use super::history_file::{HISTORY_FILE, read_history};
use super::recorder::Recorded;

/// Reads and checks a history. `path` is either a history file or the `--out` folder of an earlier run.
pub(super) fn read(path: &Path) -> Result<Recorded> {
    let file = if path.is_dir() {
        path.join(HISTORY_FILE)
    } else {
        path.to_owned()
    };
    let mut recorded = Recorded::new();
    read_history(&file, |entry| recorded.record(entry))?;
    Ok(recorded)
}
