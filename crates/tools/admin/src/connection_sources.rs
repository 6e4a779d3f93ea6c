//! Combines the sources of a connection's settings: options, a profile, `--registry` and the properties of `-X`.

use std::time::Duration;

use anyhow::{Context as _, Result};
use config::Properties;

use crate::advice;
use crate::bootstrap_servers::share_an_address;
use crate::command_config::{self, BOOTSTRAP_SERVERS, CommandConfig};
use crate::command_line::ANY_FILE;
use crate::connection::Connection;
use crate::schemas::{URL, is_registry_key, name_registry, registry_properties};
use crate::signed_in::ProfileTokens;

impl Connection {
    /// The connection that a command's options describe, without the settings of the profile.
    pub fn from_options(
        bootstrap_server: Option<String>,
        timeout_ms: u32,
        command_config: Option<CommandConfig>,
        profile: Option<String>,
    ) -> Self {
        Self {
            bootstrap_server,
            command_config,
            has_named_profile: profile.as_ref().is_some_and(|name| !name.is_empty()),
            profile: profile.map(Box::from),
            ..Self::to(String::new(), Duration::from_millis(timeout_ms.into()))
        }
    }

    /// Takes from a profile what the options leave open. `address` is the one that an option, a variable or a file names.
    pub fn with_profile(
        mut self,
        tokens: ProfileTokens,
        properties: &Properties,
        address: Option<&str>,
    ) -> Result<Self> {
        let name = tokens.profile.clone();
        let mut config = match self.command_config.take() {
            Some(given) => given,
            None => CommandConfig::of(properties)
                .and_then(|config| config.signed_in(Some(tokens)))
                .with_context(|| format!("profile {name}"))?,
        };
        let is_its_cluster =
            address.is_none_or(|it| share_an_address(it, properties.get(BOOTSTRAP_SERVERS).unwrap_or_default()));
        if config.properties.get(URL).is_none() && is_its_cluster {
            let given = std::mem::replace(&mut config.properties, registry_properties(properties));
            config.properties.merge(given);
        }
        config.bootstrap = config
            .bootstrap
            .or_else(|| Some(properties.get(BOOTSTRAP_SERVERS)?.trim().to_owned()));
        self.profile = Some(name.into());
        self.command_config = Some(config);
        self.check_address_of_tokens()?;
        Ok(self)
    }

    /// Uses the schema registry at these addresses, which suggested commands then name, too.
    pub fn with_registry(mut self, urls: &str) -> Result<Self> {
        let config = self.command_config.get_or_insert_default();
        name_registry(&mut config.properties, urls).context("--registry")?;
        config.has_registry_option = true;
        advice::refer_to(&self);
        Ok(self)
    }

    /// Takes the settings for TLS, SASL and the registry out of the properties of `-X`. They override those of `--command-config`.
    pub fn take_security(&mut self, properties: &mut Vec<(String, String)>) -> Result<()> {
        // librdkafka goes there, so the command's own requests must, too.
        for (_, servers) in properties
            .iter()
            .filter(|(key, _)| key == BOOTSTRAP_SERVERS || key == "metadata.broker.list")
        {
            self.bootstrap_server = Some(servers.clone());
            self.check_address_of_tokens()?;
            advice::refer_to(self);
        }
        let is_security = |key: &str| is_registry_key(key) || (key != BOOTSTRAP_SERVERS && command_config::reads(key));
        if !properties.iter().any(|(key, _)| is_security(key)) {
            return Ok(());
        }
        let mut before = self.command_config.clone().unwrap_or_default();
        let mut merged = before.properties;
        if let Some((_, urls)) = properties.iter().rfind(|(key, _)| key == URL) {
            name_registry(&mut merged, urls).context(URL)?;
            before.has_registry_option = true;
        }
        for (key, value) in properties.extract_if(.., |(key, _)| is_security(key)) {
            if !is_registry_key(&key) {
                // The value may be a secret, so printed commands can't repeat it.
                before.file = Some(ANY_FILE.into());
            }
            merged.set(key, value);
        }
        self.command_config = Some(CommandConfig {
            bootstrap: before.bootstrap,
            file: before.file,
            has_registry_option: before.has_registry_option,
            ..CommandConfig::of(&merged)
                .and_then(|config| config.signed_in(before.tokens.map(|it| *it)))
                .context("-X")?
        });
        advice::refer_to(self);
        Ok(())
    }
}
