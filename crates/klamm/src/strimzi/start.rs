//! The steps before the start of a node that Strimzi runs.

use super::{metadata_volume, plugins};

/// Refuses settings that can't work.
pub(crate) fn check(config: &config::ServerConfig) -> anyhow::Result<()> {
    let has_jmx = std::env::var_os("STRIMZI_JMX_ENABLED").is_some_and(|value| value == "true");
    let refusals = plugins::refusals(config.defaults.file(), config.bucket.is_some(), has_jmx);
    anyhow::ensure!(refusals.is_empty(), "{}", refusals.join("\n"));
    Ok(())
}

/// Brings the metadata log to the volume that the operator has chosen.
pub(crate) fn prepare(config: &config::ServerConfig) -> anyhow::Result<()> {
    if config.roles.controller {
        metadata_volume::follow(&config.log_dirs, &config.metadata_log_dir)?;
    }
    Ok(())
}
