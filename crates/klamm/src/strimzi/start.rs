//! The steps before the start of a node that Strimzi runs.

use config::security::ClientAuth;

use super::{metadata_volume, plugins};

/// Refuses settings that can't work.
pub(crate) fn check(config: &config::ServerConfig) -> anyhow::Result<()> {
    let has_jmx = std::env::var_os("STRIMZI_JMX_ENABLED").is_some_and(|value| value == "true");
    let refusals = plugins::refusals(config.defaults.file(), has_jmx);
    anyhow::ensure!(refusals.is_empty(), "{}", refusals.join("\n"));
    // A controller's TLS listener serves no client without a certificate (ADMIN-1), and neither does the agent.
    let (listeners, security) = (&config.listeners, &config.security);
    let between_nodes = listeners.controller_names.iter().chain([&listeners.inter_broker]);
    let mut served = between_nodes.filter_map(|name| security.listeners.get(name)?.tls.as_ref());
    let has_truststore = security
        .to_controllers
        .tls
        .as_ref()
        .is_none_or(|tls| tls.truststore.is_some());
    anyhow::ensure!(
        has_truststore && served.all(|tls| tls.client_auth == ClientAuth::Required),
        "with TLS between nodes, the operator must log in with a certificate of the cluster's CA: in the annotation \
         strimzi.io/internal-cluster-security, set authentication.type to strimzi-mtls, or encryption.type to none"
    );
    Ok(())
}

/// Brings the metadata log to the volume that the operator has chosen.
pub(crate) fn prepare(config: &config::ServerConfig) -> anyhow::Result<()> {
    if config.roles.controller {
        metadata_volume::follow(&config.log_dirs, &config.metadata_log_dir)?;
    }
    Ok(())
}
