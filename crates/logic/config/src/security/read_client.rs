//! Reads a client's security settings. It accepts the key names of both Kafka's Java client and librdkafka.

use super::kerberos::KEYTAB;
use super::view::View;
use super::{ClientSecurity, KerberosLogin, SaslLogin, TlsConfig};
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
    KEYTAB,
    KerberosLogin::CONF_KEY,
    KerberosLogin::KEYTAB_KEY,
    KerberosLogin::PRINCIPAL_KEY,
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

/// librdkafka keys that restrict TLS in a way that Klamm can't. They end a client that uses TLS.
const TLS_PROTECTIONS: &[&str] = &[
    "ssl.crl.location",
    "ssl.curves.list",
    "ssl.engine.location",
    "ssl.providers",
    "ssl.sigalgs.list",
];
/// librdkafka keys that name the authorities of the identity provider. They end a client that uses OAUTHBEARER.
const OAUTH_PROTECTIONS: &[&str] = &["https.ca.location", "https.ca.pem"];

/// librdkafka keys for which Klamm supports only one value, each with that value. The other values protect less.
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
    /// All keys that are wrong or missing, or that ask for a protection which Klamm lacks.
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
        for (key, supported) in FIXED.iter().filter(|_| security != Self::default()) {
            if view
                .given(key)
                .is_some_and(|given| !given.value.eq_ignore_ascii_case(supported))
            {
                view.reader
                    .doubtful(key, format!("only {supported} is supported, and is used"));
            }
        }
        check_unused(view, &security);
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

/// Names each security key that is set but wasn't used. It is an error only if ignoring the key would drop a protection.
fn check_unused(view: &mut View<'_, '_>, security: &ClientSecurity) {
    let has_oauth = matches!(security.sasl, Some(SaslLogin::OAuthBearer(_)));
    let mut idle = Vec::new();
    for (key, value) in view
        .reader
        .unused()
        .into_iter()
        .filter(|(key, _)| ClientSecurity::reads(key))
    {
        match broker_key(key) {
            Some(row) if is_default(row, value) => {}
            None if security.tls.is_some() && TLS_PROTECTIONS.contains(&key) => {
                view.invalid_secret(
                    key,
                    "Klamm doesn't have this protection: leave the setting out to connect without it",
                );
            }
            None if has_oauth && OAUTH_PROTECTIONS.contains(&key) => {
                view.invalid_secret(
                    key,
                    "use the option ssl.truststore.location in sasl.jaas.config instead",
                );
            }
            None if !CLIENT_KEYS.contains(&key) && FIXED.iter().all(|(fixed, _)| *fixed != key) => {
                let known = CLIENT_KEYS.iter().copied().chain(broker_keys().map(|row| row.name));
                let nearest = nearest(key, known);
                let is_unprotected = security.tls.is_none() && security.sasl.is_none();
                if is_unprotected && nearest == Some("security.protocol") {
                    view.invalid_secret(
                        key,
                        "unknown setting, and the connection would be PLAINTEXT: did you mean security.protocol?",
                    );
                } else {
                    view.reader.warnings.push(Warning::UnknownKey {
                        key: key.to_owned(),
                        nearest: nearest.map(str::to_owned),
                    });
                }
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
