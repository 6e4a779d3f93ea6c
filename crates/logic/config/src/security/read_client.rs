//! Reads a client's security settings. It accepts the key names of both Kafka's Java client and librdkafka.

use super::view::View;
use super::{ClientSecurity, SaslLogin, TlsConfig};
use crate::broker_keys::{broker_key, broker_keys};
use crate::error::{ConfigErrors, Warning};
use crate::listeners::SecurityProtocol;
use crate::nearest::nearest;
use crate::reader::Reader;
use crate::sources::properties::Properties;
use crate::sources::providers::ProviderSources;
use crate::without_effect::is_default;

/// The supported security keys that only clients have, and brokers don't.
const CLIENT_KEYS: &[&str] = &[
    "sasl.mechanism",
    "sasl.mechanisms",
    "sasl.oauthbearer.client.id",
    "sasl.oauthbearer.client.secret",
    "sasl.oauthbearer.extensions",
    "sasl.oauthbearer.header.urlencode",
    "sasl.password",
    "sasl.username",
    "security.protocol",
    "ssl.ca.location",
    "ssl.ca.pem",
    "ssl.certificate.location",
    "ssl.certificate.pem",
    "ssl.key.location",
    "ssl.key.pem",
];

/// librdkafka keys for which Klamm supports only one value, each with that value.
const FIXED: [(&str, &str); 3] = [
    ("enable.ssl.certificate.verification", "true"),
    ("enable.sasl.oauthbearer.unsecure.jwt", "false"),
    ("sasl.oauthbearer.method", "oidc"),
];

impl ClientSecurity {
    /// Whether a client's configuration key is about security, and is therefore handled by this module. The module
    /// applies such a key, refuses it, or warns about it.
    #[must_use]
    pub fn reads(key: &str) -> bool {
        let starts = ["security.", "ssl.", "sasl.", "enable.ssl.", "enable.sasl.", "https.ca."];
        starts.iter().any(|start| key.starts_with(start))
    }

    /// Reads a client's properties. Tools pass `admin::client_properties::Machine` as `sources`, which provides:
    ///
    /// - the section `KafkaClient` of the file in `KAFKA_OPTS=-Djava.security.auth.login.config=FILE`, if
    ///   `sasl.jaas.config` isn't set
    /// - the files in librdkafka's `ssl.key.location` and `ssl.certificate.location`
    ///
    /// # Errors
    /// All keys that are wrong, missing or not supported.
    pub fn with_sources(
        properties: &Properties,
        sources: &dyn ProviderSources,
    ) -> Result<(Self, Vec<Warning>), ConfigErrors> {
        let mut reader = Reader::unchecked(properties);
        let view = &mut View::new(&mut reader, sources);
        let protocol = view.given("security.protocol").and_then(|given| {
            let protocol = SecurityProtocol::parse(given.value);
            if protocol.is_none() {
                view.invalid(&given, "must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
            }
            protocol
        });
        let security = Self::read(view, protocol.unwrap_or_default(), "sasl.mechanism");
        // Unused security keys aren't errors for a PLAINTEXT client, because properties files often contain leftover
        // settings. The exception is an unknown `security.*` key, which may be a misspelt `security.protocol`.
        let is_plaintext = protocol.is_none_or(|it| it == SecurityProtocol::Plaintext);
        for (key, supported) in FIXED.iter().filter(|_| !is_plaintext) {
            if let Some(given) = view
                .given(key)
                .filter(|given| !given.value.eq_ignore_ascii_case(supported))
            {
                view.invalid(&given, format!("only {supported} is supported"));
            }
        }
        check_unused(view, is_plaintext);
        let (security, warnings) = reader.finish(security);
        Ok((security?, warnings))
    }

    /// Reads the TLS and SASL settings that `protocol` needs. `mechanism_key` is the key that selects the SASL
    /// mechanism.
    pub(super) fn read(view: &mut View<'_, '_>, protocol: SecurityProtocol, mechanism_key: &str) -> Self {
        Self {
            tls: protocol.has_tls().then(|| TlsConfig::read(view)),
            sasl: protocol
                .has_sasl()
                .then(|| SaslLogin::read(view, mechanism_key))
                .flatten(),
        }
    }
}

/// Adds an error or a warning for each security key that is set but wasn't used. An unknown key is an error, because
/// ignoring it could drop a protection that the user asked for, such as `ssl.crl.location`.
fn check_unused(view: &mut View<'_, '_>, is_plaintext: bool) {
    let mut idle = Vec::new();
    for (key, value) in view
        .reader
        .unused()
        .into_iter()
        .filter(|(key, _)| ClientSecurity::reads(key))
    {
        match broker_key(key) {
            Some(row) if is_default(row, value) => {}
            None if !CLIENT_KEYS.contains(&key) && (!is_plaintext || key.starts_with("security.")) => {
                let known = CLIENT_KEYS.iter().copied().chain(broker_keys().map(|row| row.name));
                let hint = nearest(key, known).map(|near| format!("; the nearest supported key is {near}"));
                view.invalid_secret(key, format!("this key isn't supported{}", hint.unwrap_or_default()));
            }
            Some(_) | None => idle.push(key),
        }
    }
    if !idle.is_empty() {
        view.reader.warnings.push(Warning::NotActedOn {
            keys: idle.join(", "),
            instead: "not used by a client with this security.protocol and sasl.mechanism",
        });
    }
}
