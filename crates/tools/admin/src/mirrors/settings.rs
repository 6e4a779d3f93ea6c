//! `--mirror-config`: an ordinary `client.properties`, which may also have the mirror's own keys.

use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use config::security::ClientSecurity;
use config::{Properties, nearest, shown_key};
use metadata::proto::MirrorSetting;
use mirror::{MIRROR_KEYS, is_mirror_key};

use super::{MirrorStatus, portable_security};
use crate::bootstrap_servers::addresses;
use crate::client_properties::read_client_properties;
use crate::command_config::{self, CommandConfig};
use crate::connection::Connection;
use crate::notices::note;

const SERVERS: &str = "bootstrap.servers";
const PROTOCOL: &str = "security.protocol";
/// A typo in the first word of these keys would silently drop a protection.
const PROTECTIONS: [&str; 3] = [PROTOCOL, "ssl.keystore.location", "ssl.truststore.location"];
/// Keys of clients that only look like a mirror's.
const LOOKALIKES: [&str; 3] = [
    "bootstrap.controllers",
    "topic.metadata.refresh.interval.ms",
    "topic.metadata.refresh.fast.interval.ms",
];

/// The settings that an operator has given for a mirror.
#[derive(Debug)]
pub struct GivenSettings(Properties);

impl GivenSettings {
    /// Reads the file. The pairs of `set` and the address `from` override it.
    pub fn read(file: Option<&Path>, set: &[(String, String)], from: Option<&str>) -> Result<Self> {
        let mut properties = Properties::new();
        if let Some(file) = file {
            properties = mirror_keys_of(read_client_properties(file)?).with_context(|| file.display().to_string())?;
        }
        for (key, value) in set {
            properties.set(key, value);
        }
        if let Some(servers) = from.or(properties.get(SERVERS)).map(addresses) {
            properties.set(SERVERS, servers.join(","));
        }
        Ok(Self(properties))
    }

    /// The source's bootstrap servers, if they are given.
    pub fn source(&self) -> Option<&str> {
        self.0.get(SERVERS)
    }

    /// The settings for a broker, with the content of files in place of their names.
    pub fn portable(&self) -> Result<Vec<MirrorSetting>> {
        let own = self.0.iter().filter(|(key, _)| !ClientSecurity::reads(key));
        let mut settings: Vec<_> = own
            .map(|(key, value)| MirrorSetting {
                key: key.to_owned(),
                value: value.trim().to_owned(),
            })
            .collect();
        if settings.len() < self.0.len() {
            settings.extend(portable_security(&CommandConfig::of(&self.0)?.security)?);
        }
        Ok(settings)
    }

    /// Refuses a change that would drop the mirror's login by accident, or that removes an unknown key.
    pub fn check_change(&self, mirror: &MirrorStatus, removed: &[String]) -> Result<()> {
        if let Some(key) = removed.iter().find(|key| !is_mirror_key(key)) {
            bail!("--unset {}: a mirror has no such setting", shown_key(key));
        }
        let mut named = self
            .0
            .iter()
            .map(|(key, _)| key)
            .chain(removed.iter().map(String::as_str));
        ensure!(
            !named.any(command_config::reads) || !self.lacks_login_of(mirror),
            "a new address or security setting replaces the whole login, so that a stored password never goes to another server\n\
             give all security settings with --mirror-config, or drop them with --set security.protocol=PLAINTEXT"
        );
        Ok(())
    }

    /// The command's own connection to the mirror's source, with the timeout of `own`. `from` replaces the address.
    pub fn connection_to(&self, mirror: &MirrorStatus, from: Option<&str>, own: &Connection) -> Result<Connection> {
        ensure!(
            from.is_some() || !self.lacks_login_of(mirror),
            "this command connects to the source itself, and brokers don't give out the mirror's login: add --mirror-config FILE"
        );
        Connection::to(from.unwrap_or(&mirror.source).to_owned(), own.timeout()).with_security(&self.0)
    }

    fn lacks_login_of(&self, mirror: &MirrorStatus) -> bool {
        let is_secured = mirror
            .settings
            .get(PROTOCOL)
            .is_some_and(|protocol| !protocol.eq_ignore_ascii_case("PLAINTEXT"));
        is_secured && self.0.get(PROTOCOL).is_none()
    }
}

/// Drops the keys of producers and consumers, with a note.
fn mirror_keys_of(mut properties: Properties) -> Result<Properties> {
    if let Some(servers) = properties
        .remove("metadata.broker.list")
        .filter(|_| properties.get(SERVERS).is_none())
    {
        properties.set(SERVERS, servers);
    }
    let mut dropped = Vec::new();
    for (key, _) in properties.iter().filter(|(key, _)| !is_mirror_key(key)) {
        if let Some(meant) = meant_by(&key.to_ascii_lowercase()) {
            bail!(
                "{}: a mirror has no such setting. Did you mean {meant}?",
                shown_key(key)
            );
        }
        dropped.push(shown_key(key));
    }
    if !dropped.is_empty() {
        note(&format!("note: a mirror doesn't use {}", dropped.join(", ")));
    }
    Ok(properties.iter().filter(|(key, _)| is_mirror_key(key)).collect())
}

/// The key that an unknown one probably stands for. Without it, the mirror would copy other things than it should.
fn meant_by(key: &str) -> Option<&'static str> {
    match key {
        // These are MirrorMaker's names.
        "topics" => Some("topics.include"),
        "groups" => Some("groups.include"),
        "topics.blacklist" => Some("topics.exclude"),
        "groups.blacklist" => Some("groups.exclude"),
        _ if LOOKALIKES.contains(&key) => None,
        // A key such as `producer.ssl.truststore.location` belongs to another client.
        _ => {
            nearest(key, MIRROR_KEYS.into_iter().chain(PROTECTIONS)).filter(|near| !key.ends_with(&format!(".{near}")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_of_ordinary_clients_are_dropped() {
        let text = "group.id=a\nacks=all\nclient.rack=b\ngroup.protocol=consumer\ntopic.metadata.refresh.interval.ms=5\n\
                    client.dns.lookup=c\nproducer.ssl.truststore.location=d\nmetadata.broker.list=e:1\ntopics.exclude=f";
        let kept = mirror_keys_of(Properties::parse(text)).unwrap();
        assert_eq!(Vec::from_iter(kept.iter()), [(SERVERS, "e:1"), ("topics.exclude", "f")]);
    }

    #[test]
    fn a_near_miss_is_an_error() {
        for (key, meant) in [
            ("topic.exclude", "topics.exclude"),
            ("topics", "topics.include"),
            ("secuirty.protocol", PROTOCOL),
            ("BOOTSTRAP_SERVERS", SERVERS),
        ] {
            let error = mirror_keys_of(Properties::parse(&format!("{key}=x"))).unwrap_err();
            assert!(
                error.to_string().ends_with(&format!("Did you mean {meant}?")),
                "{error}"
            );
        }
    }
}
