//! Translates the TLS and SASL variables of Apache's and Confluent's images. `bitnami_security` translates Bitnami's.
//!
//! As in those images, the variables apply only to listeners with TLS or SASL. An unused variable causes a warning.

use std::path::Path;

use anyhow::{Result, ensure};
use config::SecurityProtocol;

use super::bitnami_security::is_bitnamis_variable;
use super::image::Image;
use super::variables::{NodeVariables, ports};
use crate::settings::read_secret;

const SECRETS: &str = "etc/kafka/secrets";

/// Variables whose value is the name of a file in [`SECRETS`], each with the configuration key that it sets. A location
/// key is set to the file's path, and a password key to the file's content.
const SECRET_FILES: [(&str, &str); 5] = [
    ("KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"),
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
    ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"),
];

/// Whether the start scripts of an image turn this variable into TLS or SASL settings.
pub(super) fn is_security_variable(name: &str) -> bool {
    is_bitnamis_variable(name) || SECRET_FILES.iter().any(|(known, _)| *known == name)
}

impl NodeVariables {
    pub(super) fn forbids_plaintext(&self) -> bool {
        let allows_plaintext = self.variables.get("ALLOW_PLAINTEXT_LISTENER");
        allows_plaintext.is_some_and(|value| ["no", "false"].contains(&value.as_str()))
    }

    /// Replaces the TLS and SASL variables by configuration keys. Call it after all listeners are set.
    pub(super) fn translate_security(&mut self, forbids_plaintext: bool) -> Result<()> {
        let has_tls = !self.listeners_with(SecurityProtocol::has_tls).is_empty();
        ensure!(
            !forbids_plaintext || has_tls || !self.listeners_with(SecurityProtocol::has_sasl).is_empty(),
            "ALLOW_PLAINTEXT_LISTENER is off, so TLS or SASL is required, but all listeners are PLAINTEXT. Change \
             KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP, or remove the variable"
        );
        if has_tls {
            self.translate_secret_files()?;
        }
        self.find_bitnamis_login_file();
        // Bitnami's image applies no security defaults if a `server.properties` is mounted.
        if self.image == Image::Bitnami && self.mounts.file_image.is_none() {
            self.translate_bitnami_tls()?;
            self.translate_bitnami_sasl()?;
        }
        let mut unused = Vec::new();
        self.variables.retain(|name, value| {
            if is_security_variable(name) && !value.is_empty() {
                unused.push(name.clone());
            }
            !is_security_variable(name)
        });
        if !unused.is_empty() {
            self.notes.push(format!(
                "warning: set without effect: {} (no TLS or SASL listener uses them, or other settings override them)",
                unused.join(", ")
            ));
        }
        Ok(())
    }

    fn translate_secret_files(&mut self) -> Result<()> {
        // If an advertised listener contains `SSL://`, the `SECRET_FILES` variables overwrite keys that are already
        // set, as in the images' scripts. Without such a listener, they only set missing keys.
        let overwrites = self
            .get("advertised.listeners")
            .is_some_and(|list| list.contains("SSL://"));
        for (variable, key) in SECRET_FILES {
            if (overwrites || self.get(key).is_none())
                && let Some(name) = self.variables.remove(variable).filter(|name| !name.is_empty())
            {
                let path = self.mounts.root.join(format!("{SECRETS}/{name}"));
                self.set_from_file(key, &path, variable)?;
            }
        }
        Ok(())
    }

    /// Sets `key` to the file's path if it ends with `.location`, and to the file's content otherwise. An error message
    /// starts with `subject`.
    pub(super) fn set_from_file(&mut self, key: &str, path: &Path, subject: &str) -> Result<()> {
        let value = if key.ends_with(".location") {
            path.display().to_string()
        } else {
            read_secret(subject, path)?
        };
        self.set(key, &value);
        Ok(())
    }

    /// The lower-case names of the listeners that the node opens or connects to. `fits` filters them by security
    /// protocol.
    pub(super) fn listeners_with(&self, fits: fn(SecurityProtocol) -> bool) -> Vec<String> {
        let lower = |key| self.get(key).unwrap_or_default().to_ascii_lowercase();
        let mut names: Vec<String> = ports(&lower("listeners")).map(|(name, _)| name.to_owned()).collect();
        let controller = self.controller_name().map(|name| name.to_ascii_lowercase());
        names.extend(controller.filter(|name| !names.contains(name)));
        let map = lower("listener.security.protocol.map");
        names.retain(|name| {
            let mut entries = map.split(',').filter_map(|entry| entry.split_once(':'));
            let entry = entries.find(|(known, _)| known.trim() == name);
            SecurityProtocol::parse(entry.map_or(name, |(_, protocol)| protocol.trim())).is_some_and(fits)
        });
        names
    }
}

#[cfg(test)]
#[path = "security_tests.rs"]
mod tests;
