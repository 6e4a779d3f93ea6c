//! Reads the `ssl.*` keys of a listener or a client.

use std::path::Path;

use sasl::Secret;

use super::java::system_property;
use super::view::View;
use super::{ClientAuth, Setting, Store, TlsConfig};
use crate::listeners::{Listener, SecurityProtocol};
use crate::reader::Reader;

/// Keys that select a Java implementation of some part of TLS, each with the values that match Klamm's behavior.
const IMPLEMENTATIONS: [(&str, &[&str]); 3] = [
    ("ssl.keymanager.algorithm", &["SunX509", "NewSunX509", "PKIX"]),
    (
        "ssl.trustmanager.algorithm",
        &["PKIX", "SunPKIX", "SunX509", "X509", "X.509"],
    ),
    ("ssl.provider", &["SunJSSE"]),
];

/// The types of stores that are files. The file's content shows its format. Java also reads JKS under the last two.
const STORE_TYPES: &[&str] = &["JKS", "PKCS12", "PEM", "JCEKS", "CaseExactJKS"];

/// The system property with Java's default truststore.
pub(super) const JAVA_TRUSTSTORE: &str = "javax.net.ssl.trustStore";

impl TlsConfig {
    /// The settings for outgoing connections.
    pub(super) fn read(view: &mut View<'_, '_>) -> Self {
        view.class("ssl.engine.factory.class", &["ssl.DefaultSslEngineFactory"]);
        view.class("security.providers", &[]);
        for (key, known) in IMPLEMENTATIONS {
            if let Some(given) = view.given(key)
                && !known.iter().any(|name| name.eq_ignore_ascii_case(given.value))
            {
                view.invalid(&given, format!("must be {}", known.join(" or ")));
            }
        }
        let config = Self {
            keystore: keystore(view),
            key_password: view.secret("ssl.key.password"),
            truststore: truststore(view),
            protocols: view.list("ssl.enabled.protocols"),
            cipher_suites: view.list("ssl.cipher.suites"),
            skips_host_check: skips_host_check(view),
            ..Self::default()
        };
        for (key, store) in [
            ("ssl.keystore.type", &config.keystore),
            ("ssl.truststore.type", &config.truststore),
        ] {
            // As in Kafka, the type of a store that isn't set doesn't matter.
            if let Some(given) = view.given(key).filter(|_| store.is_some())
                && !STORE_TYPES.iter().any(|name| name.eq_ignore_ascii_case(given.value))
            {
                view.invalid(&given, "must be JKS or PKCS12 or PEM");
            }
        }
        check_java_options(view);
        config
    }

    /// The settings for a listener's incoming connections.
    pub(super) fn read_server(view: &mut View<'_, '_>, listener: &Listener) -> Self {
        let rules = view.given("ssl.principal.mapping.rules").unwrap_or_default();
        let client_auth = client_auth(view, listener.protocol);
        let config = Self {
            client_auth,
            is_truststore_unused: client_auth == ClientAuth::None && !serves_nodes(view.reader, &listener.name),
            principal_mapping_rules: rules.map(str::to_owned),
            allows_dn_changes: view.get("ssl.allow.dn.changes", Reader::boolean),
            allows_san_changes: view.get("ssl.allow.san.changes", Reader::boolean),
            ..Self::read(view)
        };
        if config.keystore.is_none() {
            let expected = format!(
                "the listener {} uses TLS, and needs a JKS, PKCS12 or PEM file with its key and certificate",
                listener.name
            );
            view.reader.missing("ssl.keystore.location", expected);
        }
        config
    }
}

/// Whether other nodes connect to this listener. It then checks their certificates, whatever `ssl.client.auth` says.
fn serves_nodes(reader: &Reader<'_>, listener: &str) -> bool {
    let inter_broker = reader
        .given("inter.broker.listener.name")
        .or_else(|| reader.text("security.inter.broker.protocol"));
    let mut names = reader.list("controller.listener.names").into_iter().chain(inter_broker);
    names.any(|name| name.eq_ignore_ascii_case(listener))
}

/// Reads `ssl.client.auth`. As in Kafka, a SASL_SSL listener honors the key only in the form
/// `listener.name.NAME.ssl.client.auth` (KIP-684).
fn client_auth(view: &mut View<'_, '_>, protocol: SecurityProtocol) -> ClientAuth {
    let key = "ssl.client.auth";
    let given = if protocol.has_sasl() {
        view.own(key)
    } else {
        view.given(key)
    };
    if given.is_none() && view.reader.use_key(key).is_some_and(|value| value != "none") {
        let message = format!("it has no effect on SASL_SSL, as in Kafka: set {}", view.own_key(key));
        view.reader.doubtful(key, message);
    }
    match given.map(|given| given.value.to_ascii_lowercase()).as_deref() {
        None | Some("none") => ClientAuth::None,
        Some("requested") => ClientAuth::Requested,
        Some(_) => ClientAuth::Required,
    }
}

fn skips_host_check(view: &mut View<'_, '_>) -> bool {
    let Some(written) = view.written("ssl.endpoint.identification.algorithm") else {
        return false;
    };
    // An empty value turns host name verification off. A client may also use `none`, which is librdkafka's value for
    // turning it off.
    let skips = written.value.is_empty() || view.listener.is_none() && written.value.eq_ignore_ascii_case("none");
    if !skips && !written.value.eq_ignore_ascii_case("https") {
        let message = "host names are checked as with https: only an empty value skips the check";
        view.reader.doubtful(&written.key, message);
    }
    skips
}

fn keystore(view: &mut View<'_, '_>) -> Option<Setting<Store>> {
    let (key_name, chain_name) = ("ssl.keystore.key", "ssl.keystore.certificate.chain");
    let key = pem(view, key_name, "ssl.key.pem").or_else(|| pem_file(view, "ssl.key.location"));
    let chain = pem(view, chain_name, "ssl.certificate.pem").or_else(|| pem_file(view, "ssl.certificate.location"));
    let inline = match (key, chain) {
        (Some(key), Some(chain)) => Some(key.map(|key| format!("{key}\n{}", chain.value))),
        (Some(key), None) => {
            view.reader
                .missing(chain_name, format!("{} needs its certificate", key.key));
            Some(key)
        }
        (None, Some(chain)) => {
            view.reader
                .missing(key_name, format!("{} needs its private key", chain.key));
            Some(chain)
        }
        (None, None) => None,
    };
    let location = view.given("ssl.keystore.location");
    store(view, inline, location, "ssl.keystore.password")
}

fn truststore(view: &mut View<'_, '_>) -> Option<Setting<Store>> {
    let inline = pem(view, "ssl.truststore.certificates", "ssl.ca.pem");
    let location = view.given("ssl.truststore.location");
    // The value `probe` isn't a path. It tells librdkafka to use the system's CA certificates.
    let location = location.or_else(|| view.of_client("ssl.ca.location").filter(|given| given.value != "probe"));
    store(view, inline, location, "ssl.truststore.password").or_else(|| java_truststore(view))
}

/// Java's default truststore, from `KAFKA_OPTS`. Listeners don't use it, because they reload their stores from the
/// node's properties alone.
fn java_truststore(view: &View<'_, '_>) -> Option<Setting<Store>> {
    let path = system_property(view.sources, JAVA_TRUSTSTORE).filter(|_| view.listener.is_none())?;
    let password = system_property(view.sources, "javax.net.ssl.trustStorePassword");
    Some(Setting {
        key: format!("-D{JAVA_TRUSTSTORE}"),
        value: Store::File {
            path: path.into(),
            password: password.map(Secret::new),
        },
    })
}

/// Checks `KAFKA_OPTS` for Java options that restrict TLS, and reports those that Klamm can't apply.
fn check_java_options(view: &mut View<'_, '_>) {
    let key = "com.sun.net.ssl.checkRevocation";
    if let Some(value) = system_property(view.sources, key).filter(|value| value.eq_ignore_ascii_case("true")) {
        let expected = "Klamm doesn't check whether a certificate is revoked: remove the option from KAFKA_OPTS";
        view.reader.invalid(&format!("-D{key}"), value, expected);
    }
    let key = "java.security.properties";
    if system_property(view.sources, key).is_some() {
        let message = "the file isn't read: restrict TLS with ssl.enabled.protocols and ssl.cipher.suites";
        view.reader.doubtful(&format!("-D{key}"), message);
    }
}

fn store(
    view: &mut View<'_, '_>,
    inline: Option<Setting<String>>,
    location: Option<Setting<&str>>,
    password_key: &str,
) -> Option<Setting<Store>> {
    let Some(location) = location else {
        return inline.map(|inline| inline.map(|text| Store::Pem(Secret::new(text))));
    };
    if let Some(inline) = inline {
        view.invalid(
            &location,
            format!("{} is set, too: leave one of them out, or make it empty", inline.key),
        );
    }
    let password = view.secret(password_key);
    Some(location.map(|path| Store::File {
        path: path.into(),
        password,
    }))
}

fn pem(view: &mut View<'_, '_>, key: &str, librdkafka_key: &str) -> Option<Setting<String>> {
    let given = view.given(key).or_else(|| view.of_client(librdkafka_key))?;
    if !given.value.contains("-----END ") {
        let expected =
            "expected PEM from BEGIN to END; in a properties file, end each line but the last with a backslash";
        view.invalid_secret(&given.key, expected);
    }
    Some(given.map(str::to_owned))
}

/// Reads the PEM file whose path is in a librdkafka property, such as `ssl.key.location`. librdkafka keeps the private
/// key and the certificate in separate files.
fn pem_file(view: &mut View<'_, '_>, key: &str) -> Option<Setting<String>> {
    let given = view.of_client(key)?;
    let bytes = view.sources.bytes(Path::new(given.value));
    let text = bytes.map(|bytes| crate::decode_lossy(&bytes).into_owned());
    let text = text.map_err(|reason| view.invalid(&given, format!("can't read the file: {reason}")));
    Some(given.map(|_| text.unwrap_or_default()))
}
