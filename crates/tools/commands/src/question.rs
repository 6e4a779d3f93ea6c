//! Asks the operator before a step that can't be undone.

use std::io::{self, IsTerminal as _};

use anyhow::{Result, bail};
use terminal::output::note;

/// Whether the operator answers yes. `None` without a terminal.
pub(crate) fn ask(question: &str) -> Result<Option<bool>> {
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return Ok(None);
    }
    note(&format!("{question} (y/n)"));
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(Some(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")))
}

/// Fails unless the operator answers yes on a terminal.
pub(crate) fn confirm(question: &str) -> Result<()> {
    match ask(question)? {
        Some(true) => Ok(()),
        Some(false) => bail!("nothing was changed"),
        None => bail!("nothing was changed, because there is no terminal to ask on: add --yes to accept this"),
    }
}
