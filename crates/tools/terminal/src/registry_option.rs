//! `--registry`.

use admin::connection::Connection;
use anyhow::Result;
use clap::Args;

/// The option that names a registry.
#[derive(Debug, Args)]
pub struct RegistryOption {
    /// A schema registry, or several of its addresses with commas [default: schema.registry.url in --command-config or
    /// the profile, or else the cluster's own]
    #[arg(long, value_name = "URL")]
    registry: Option<String>,
}

impl RegistryOption {
    /// Whether the option is on the command line.
    pub fn is_given(&self) -> bool {
        self.registry.is_some()
    }

    /// The connection with this registry, which suggested commands then name, too.
    pub fn applied_to(&self, connection: &Connection) -> Result<Connection> {
        match &self.registry {
            Some(urls) => connection.clone().with_registry(urls),
            None => Ok(connection.clone()),
        }
    }
}
