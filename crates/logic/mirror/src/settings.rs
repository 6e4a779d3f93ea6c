//! A mirror's settings. A broker opens no file and resolves no provider that they name.

use std::fmt::Display;
use std::time::Duration;

use config::security::{ClientSecurity, SaslLogin, Store, TlsConfig, TokenSource};
use config::{ConfigErrors, NoSources, Properties, nearest, shown_key};
use metadata::levels::Level;
use metadata::proto::MirrorSetting;
use metadata::schemas::IGNORE_KEY;
use thiserror::Error;

use crate::{Filter, Pattern};

const BOOTSTRAP_SERVERS: &str = "bootstrap.servers";
const REFRESH: &str = "mirror.metadata.refresh.interval.ms";
/// The keys beside those for security.
pub const KEYS: [&str; 12] = [
    "acls.exclude",
    "acls.include",
    BOOTSTRAP_SERVERS,
    "client.id",
    "groups.exclude",
    "groups.include",
    REFRESH,
    "replication.factor",
    IGNORE_KEY,
    "topic.properties.exclude",
    "topics.exclude",
    "topics.include",
];
/// The values of all other security keys are hidden (MIR-11).
const SHOWN_SECURITY_KEYS: [&str; 3] = ["security.protocol", "sasl.mechanism", "sasl.mechanisms"];
/// All settings together. A bundle of all public authorities has a quarter of it.
const BYTES_MAX: usize = 1 << 20;

/// The checked settings of a mirror.
#[derive(Debug, Clone)]
pub struct MirrorSettings {
    /// Addresses of the source, each as `host:port`.
    pub bootstrap_servers: Vec<String>,
    /// `client.id`, for the source's quotas and logs.
    pub client_id: String,
    /// TLS and SASL.
    pub security: ClientSecurity,
    /// The topics that a start may take.
    pub topics: Filter,
    /// The groups whose offsets are copied.
    pub groups: Filter,
    /// The principals whose ACLs are copied.
    pub acls: Filter,
    /// The keys of the topics' configs that are copied.
    pub topic_properties: Filter,
    /// The subjects and global settings that the schema registry must be able to serve.
    pub schemas: Filter,
    /// `replication.factor` of new topics.
    pub replication_factor: Option<u32>,
    /// How often topics, configs, ACLs and offsets are copied.
    pub refresh_interval: Duration,
}

/// Why settings are refused. No variant shows a secret.
#[derive(Debug, Error)]
pub enum SettingsError {
    /// A key is unknown or missing, or its value is invalid.
    #[error("{key}: {reason}")]
    Invalid {
        /// The key.
        key: String,
        /// What is wrong.
        reason: String,
    },
    /// The keys of TLS or SASL are invalid.
    #[error("{0}")]
    Security(ConfigErrors),
}

impl SettingsError {
    pub(crate) fn invalid(key: &str, reason: impl Display) -> Self {
        Self::Invalid {
            key: shown_key(key).to_string(),
            reason: reason.to_string(),
        }
    }
}

impl MirrorSettings {
    /// Whether a topic may start. Kafka doesn't mark the state of its tiered storage as an internal topic.
    #[must_use]
    pub fn takes_topic(&self, name: &str) -> bool {
        name != "__remote_log_metadata" && self.topics.takes(name)
    }

    /// Checks that every broker of a cluster at `level` can use the settings.
    ///
    /// # Errors
    /// The key that an older broker would refuse.
    pub fn check_level(&self, level: Level) -> Result<(), SettingsError> {
        if level < Level::KERBEROS && matches!(self.security.sasl, Some(SaslLogin::Gssapi(_))) {
            let reason = "GSSAPI needs a finished upgrade: run `klamm cluster upgrade finish`";
            return Err(SettingsError::invalid("sasl.mechanism", reason));
        }
        Ok(())
    }

    /// Checks a mirror's settings.
    ///
    /// # Errors
    /// The first key that is wrong.
    pub fn parse(settings: &[MirrorSetting]) -> Result<Self, SettingsError> {
        check_keys(settings)?;
        let properties = properties(settings);
        let value = |key: &str| properties.get(key).unwrap_or_default().trim();
        let pattern = |key: String| Pattern::parse(&key, value(&key));
        let filter = |kind: &str| {
            let (include, exclude) = (pattern(format!("{kind}.include"))?, pattern(format!("{kind}.exclude"))?);
            Ok(Filter { include, exclude })
        };
        let number = |key: &str, min: u32, max: u32| match value(key).parse() {
            Ok(number) if (min..=max).contains(&number) => Ok(Some(number)),
            _ if value(key).is_empty() => Ok(None),
            _ => Err(SettingsError::invalid(
                key,
                format!("must be a number from {min} to {max}"),
            )),
        };
        let (security, _) = ClientSecurity::with_sources(&properties, &NoSources).map_err(SettingsError::Security)?;
        if let Some(key) = key_with_file(&security) {
            return Err(SettingsError::invalid(
                key,
                "a broker opens no file for a mirror: give the content itself",
            ));
        }
        Ok(Self {
            bootstrap_servers: addresses(value(BOOTSTRAP_SERVERS))?,
            client_id: properties.get("client.id").unwrap_or("klamm-mirror").trim().to_owned(),
            security,
            topics: filter("topics")?,
            groups: filter("groups")?,
            acls: filter("acls")?,
            topic_properties: filter("topic.properties")?,
            schemas: Filter {
                exclude: pattern(IGNORE_KEY.to_owned())?,
                ..Filter::default()
            },
            replication_factor: number("replication.factor", 1, 32_767)?,
            refresh_interval: Duration::from_millis(number(REFRESH, 100, 3_600_000)?.unwrap_or(5_000).into()),
        })
    }
}

/// Whether a mirror has this setting.
#[must_use]
pub fn is_mirror_key(key: &str) -> bool {
    KEYS.contains(&key) || ClientSecurity::reads(key)
}

/// The settings without their secrets.
#[must_use]
pub fn shown_settings(settings: &[MirrorSetting]) -> Vec<MirrorSetting> {
    let shown = settings.iter().map(|MirrorSetting { key, value }| {
        let is_shown = KEYS.contains(&key.as_str()) || SHOWN_SECURITY_KEYS.contains(&key.as_str());
        MirrorSetting {
            key: shown_key(key).to_string(),
            value: if is_shown { value } else { "[hidden]" }.to_owned(),
        }
    });
    shown.collect()
}

/// The settings after a change, ordered by key. A change of the address or of a security key drops all stored security
/// keys. Otherwise an operator could have a stored password sent to a server of their own.
#[must_use]
pub fn altered_settings(stored: &[MirrorSetting], changed: &[MirrorSetting], removed: &[String]) -> Vec<MirrorSetting> {
    let mut named = changed.iter().map(|setting| &setting.key).chain(removed);
    let replaces_login = named.any(|key| key == BOOTSTRAP_SERVERS || ClientSecurity::reads(key));
    let is_dropped = |key: &String| removed.contains(key) || (replaces_login && ClientSecurity::reads(key));
    let all = properties(stored.iter().filter(|setting| !is_dropped(&setting.key)).chain(changed));
    all.iter()
        .map(|(key, value)| MirrorSetting {
            key: key.to_owned(),
            value: value.to_owned(),
        })
        .collect()
}

fn properties<'a>(settings: impl IntoIterator<Item = &'a MirrorSetting>) -> Properties {
    settings
        .into_iter()
        .map(|setting| (&setting.key, &setting.value))
        .collect()
}

fn check_keys(settings: &[MirrorSetting]) -> Result<(), SettingsError> {
    let mut bytes = 0;
    for MirrorSetting { key, value } in settings {
        bytes += key.len() + value.len();
        if bytes > BYTES_MAX {
            return Err(SettingsError::invalid(
                key,
                format!("the settings have more than {BYTES_MAX} bytes"),
            ));
        }
        if !is_mirror_key(key) {
            let known = nearest(key, KEYS).map_or_else(|| format!("one of {}", KEYS.join(", ")), str::to_owned);
            return Err(SettingsError::invalid(
                key,
                format!("a mirror has no such setting. Did you mean {known}?"),
            ));
        }
    }
    Ok(())
}

fn addresses(list: &str) -> Result<Vec<String>, SettingsError> {
    let address = |entry: &str| {
        let address = entry.rsplit("://").next().unwrap_or(entry).trim();
        match address.rsplit_once(':') {
            Some((host, port)) if !host.is_empty() && port.parse::<u16>().is_ok() => Ok(address.to_owned()),
            _ => Err(SettingsError::invalid(BOOTSTRAP_SERVERS, "must be a list of HOST:PORT")),
        }
    };
    list.trim_end_matches(',').split(',').map(address).collect()
}

fn key_with_file(security: &ClientSecurity) -> Option<&str> {
    fn of_stores(tls: &TlsConfig) -> Option<&str> {
        let mut stores = tls.keystore.iter().chain(&tls.truststore);
        stores
            .find(|store| matches!(store.value, Store::File { .. }))
            .map(|store| store.key.as_str())
    }
    let of_token = match &security.sasl {
        Some(SaslLogin::OAuthBearer(login)) => match &login.source.value {
            TokenSource::File(_) | TokenSource::SignIn(_) | TokenSource::Renewed(_) => Some(login.source.key.as_str()),
            TokenSource::Endpoint { tls, .. } => of_stores(tls),
            TokenSource::Given(_) | TokenSource::Unsecured(_) => None,
        },
        Some(SaslLogin::Gssapi(login)) => login.key_with_file(),
        Some(SaslLogin::Plain { .. } | SaslLogin::Scram { .. }) | None => None,
    };
    of_token.or_else(|| of_stores(security.tls.as_ref()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOGIN: &str = "bootstrap.servers=SASL_SSL://a:1, [::1]:2\nsecurity.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n\
                         sasl.username=u\nsasl.password=hunter2\n";

    fn settings(text: &str) -> Vec<MirrorSetting> {
        let lines = Properties::parse_lines(text).into_iter();
        lines.map(|(_, key, value)| MirrorSetting { key, value }).collect()
    }

    fn has_password(settings: &[MirrorSetting]) -> bool {
        settings.iter().any(|setting| setting.value == "hunter2")
    }

    #[test]
    fn lists_of_patterns_select_whole_names() {
        let parsed = MirrorSettings::parse(&settings(&format!(
            "{LOGIN}topics.include=a{{1,2}}, b.*\ntopics.exclude=bad"
        )))
        .unwrap();
        assert_eq!(parsed.bootstrap_servers, ["a:1", "[::1]:2"]);
        assert_eq!(
            ["aa", "aaa", "bed", "bad"].map(|name| parsed.topics.takes(name)),
            [true, false, true, false]
        );
        assert!(parsed.groups.takes("any"));
    }

    #[test]
    fn wrong_settings_are_refused_by_their_key() {
        for (line, expected) in [
            ("topic.exclude=a", "Did you mean topics.exclude?"),
            ("groups.include=(", "groups.include"),
            ("bootstrap.servers=host", "HOST:PORT"),
            ("replication.factor=0", "from 1 to"),
            ("ssl.truststore.location=trusted.jks", "opens no file"),
            ("ssl.ca.location=trusted.pem", "opens no file"),
            ("sasl.mechanism=GSSAPI", "keytab.base64: a broker opens no file"),
            (
                "sasl.mechanism=GSSAPI\nsasl.kerberos.principal=a\nsasl.kerberos.keytab=/k",
                "keytab: a broker opens no file",
            ),
            (
                "sasl.mechanism=GSSAPI\nsasl.kerberos.principal=a\nsasl.kerberos.keytab.base64=BQI=",
                "conf: a broker opens no file",
            ),
        ] {
            let error = MirrorSettings::parse(&settings(&format!("{LOGIN}{line}"))).unwrap_err();
            assert!(error.to_string().contains(expected), "{error}");
        }
    }

    #[test]
    fn kerberos_needs_a_finished_upgrade() {
        let kerberos = "sasl.mechanism=GSSAPI\nsasl.kerberos.principal=a\nsasl.kerberos.keytab.base64=BQI=\n\
                        sasl.kerberos.krb5.conf=[realms]";
        let parse = |more: &str| MirrorSettings::parse(&settings(&format!("{LOGIN}{more}"))).unwrap();
        assert!(parse("").check_level(Level::OLDEST).is_ok());
        assert!(parse(kerberos).check_level(Level::OLDEST).is_err());
        assert!(parse(kerberos).check_level(Level::KERBEROS).is_ok());
    }

    #[test]
    fn a_stored_password_is_not_shown_and_not_sent_to_a_new_address() {
        let stored = settings(LOGIN);
        assert!(!has_password(&shown_settings(&stored)));
        assert!(has_password(&altered_settings(
            &stored,
            &settings("groups.exclude=a"),
            &[]
        )));
        for change in ["bootstrap.servers=b:1", "security.protocol=SASL_PLAINTEXT"] {
            assert!(!has_password(&altered_settings(&stored, &settings(change), &[])));
        }
    }
}
