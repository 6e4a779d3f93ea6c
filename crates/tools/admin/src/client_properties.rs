//! Reads client properties, and replaces their placeholders with values from environment variables and files.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use config::{Properties, ProviderSources, resolve_providers};

use crate::notices::note;
use crate::text_files::read_properties;

/// Reads a properties file and replaces its variables, as Kafka's clients do.
pub fn read_client_properties(path: &Path) -> Result<Properties> {
    let resolved = resolve_providers(&read_properties(path)?, &Machine);
    let (resolved, warnings) = resolved.with_context(|| path.display().to_string())?;
    for warning in warnings {
        note(&format!("warning: {warning}"));
    }
    let is_for_client = |key: &str| !key.starts_with("config.providers");
    Ok(resolved.iter().filter(|(key, _)| is_for_client(key)).collect())
}

/// Supplies the environment variables and files that placeholders in a properties file refer to.
#[derive(Debug)]
pub struct Machine;

impl ProviderSources for Machine {
    #[expect(
        clippy::disallowed_methods,
        reason = "a tool reads the environment of the user who runs it"
    )]
    fn variable(&self, name: &str) -> Option<String> {
        std::env::var(name).ok()
    }

    fn real_path(&self, path: &Path) -> Option<PathBuf> {
        path.canonicalize().ok()
    }

    fn bytes(&self, path: &Path) -> Result<Vec<u8>, String> {
        std::fs::read(path).map_err(|error| error.to_string())
    }
}
