//! What Strimzi's Cluster Operator expects of a node, beside Kafka's protocol. The scripts in
//! `deploy/docker/root/opt/kafka` are its entry points, and start `klamm server --strimzi`.

mod agent;
mod metadata_volume;
mod plugins;

pub(crate) use agent::AgentPorts;

/// Refuses settings that can't work, and brings the metadata log to the volume that the operator has chosen.
pub(crate) fn prepare(config: &config::ServerConfig) -> anyhow::Result<()> {
    let has_jmx = std::env::var_os("STRIMZI_JMX_ENABLED").is_some_and(|value| value == "true");
    let refusals = plugins::refusals(config.defaults.file(), config.bucket.is_some(), has_jmx);
    anyhow::ensure!(refusals.is_empty(), "{}", refusals.join("\n"));
    if config.roles.controller {
        metadata_volume::follow(&config.log_dirs, &config.metadata_log_dir)?;
    }
    Ok(())
}
