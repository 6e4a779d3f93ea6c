//! `--command-config`: the properties of a Kafka client, from which every command takes its TLS and SASL settings.

use std::path::Path;

use anyhow::{Context as _, Result};
use client::Connector;
use config::Properties;
use config::security::ClientSecurity;

use crate::client_properties::{Machine, read_client_properties};
use crate::command_line::ANY_FILE;
use crate::explain::explain;
use crate::notices::note;
use crate::schemas::is_registry_key;
use crate::signed_in::ProfileTokens;

/// The environment variable that names the properties file if `--command-config` isn't given.
pub const VARIABLE: &str = "KLAMM_COMMAND_CONFIG";
pub(crate) const BOOTSTRAP_SERVERS: &str = "bootstrap.servers";

/// The TLS and SASL settings and the bootstrap servers from a `--command-config` file.
#[derive(Debug, Clone, Default)]
pub struct CommandConfig {
    pub(crate) connector: Connector,
    pub(crate) security: Box<ClientSecurity>,
    /// `bootstrap.servers`.
    pub bootstrap: Option<String>,
    /// All properties, with their placeholders replaced.
    pub properties: Properties,
    /// The value of `--command-config` for printed commands.
    pub(crate) file: Option<Box<str>>,
    /// Whether an option has named the registry, so that the file or profile doesn't lead to it.
    pub(crate) has_registry_option: bool,
    /// Set if the login uses the tokens of a profile.
    pub(crate) tokens: Option<Box<ProfileTokens>>,
}

/// Reads the properties from `file`, or else from the file in `KLAMM_COMMAND_CONFIG`. Empty if neither is given.
pub fn read(file: Option<&Path>) -> Result<Properties> {
    match (file, std::env::var_os(VARIABLE).filter(|path| !path.is_empty())) {
        (Some(file), _) => read_client_properties(file),
        (None, Some(file)) => read_client_properties(Path::new(&file)).context(VARIABLE),
        (None, None) => Ok(Properties::new()),
    }
}

/// Whether this client property is one of the connection settings that `CommandConfig` reads.
pub fn reads(key: &str) -> bool {
    key == BOOTSTRAP_SERVERS || ClientSecurity::reads(key)
}

/// A name of the file that also works in another directory. A pipe, as from `<(…)`, can't be read again.
fn lasting_name(file: &str) -> String {
    match std::path::absolute(file) {
        Ok(path) if path.is_file() && file != "/dev/stdin" => path.display().to_string(),
        Ok(_) => ANY_FILE.to_owned(),
        Err(_) => file.to_owned(),
    }
}

impl CommandConfig {
    /// Checks the properties. Loads the key store, the trust store, and the JAAS file that `KAFKA_OPTS` names.
    pub fn of(properties: &Properties) -> Result<Self> {
        let (security, warnings) = ClientSecurity::with_sources(properties, &Machine)?;
        for warning in warnings {
            note(&format!("warning: {warning}"));
        }
        Ok(Self {
            connector: Connector::new(&security)?,
            security: Box::new(security),
            bootstrap: properties
                .get(BOOTSTRAP_SERVERS)
                .map(|servers| servers.trim().to_owned()),
            properties: properties.clone(),
            file: None,
            has_registry_option: false,
            tokens: None,
        })
    }

    /// Reads the file that `--command-config` names in Klamm's own commands. An empty name means PLAINTEXT.
    pub fn parse(file: &str) -> Result<Self, String> {
        let named = |config| Self {
            file: Some(lasting_name(file).into()),
            ..config
        };
        if file.is_empty() {
            return Ok(named(Self::default()));
        }
        let properties = read(Some(Path::new(file))).map_err(|error| explain(&error))?;
        let config = Self::of(&properties).map_err(|error| explain(&error))?;
        let ignored: Vec<&str> = properties
            .iter()
            .map(|(key, _)| key)
            .filter(|key| !reads(key) && !is_registry_key(key))
            .map(config::shown_key)
            .collect();
        if !ignored.is_empty() {
            note(&format!(
                "warning: this command ignores {} in {file}",
                ignored.join(", ")
            ));
        }
        Ok(named(config))
    }
}
