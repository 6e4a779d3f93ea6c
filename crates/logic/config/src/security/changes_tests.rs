//! Changes of a listener's stores at run time.

use std::path::{Path, PathBuf};

use super::{Secret, Store, TlsConfig};
use crate::describe::describe_broker;
use crate::{BrokerDefaults, BrokerScope, Properties, ProviderSources, ServerConfig};

const NODE: &str = "process.roles=broker\nnode.id=1\nlog.dirs=/a\ncontroller.quorum.voters=2@c:3\n\
    listeners=OUT://:1\ncontroller.listener.names=C\ninter.broker.listener.name=OUT\n\
    listener.security.protocol.map=OUT:SSL,C:PLAINTEXT\nssl.keystore.location=/k\n";
const TRUSTSTORE: &str = "ssl.truststore.location=/t\nssl.truststore.password=p";
const PROVIDER: &str = "config.providers=file\n\
    config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n";

/// A machine with the file `/secrets`, and this value of `KAFKA_OPTS`.
struct Machine(&'static str);

impl ProviderSources for Machine {
    fn variable(&self, name: &str) -> Option<String> {
        (name == "KAFKA_OPTS").then(|| self.0.to_owned())
    }

    fn real_path(&self, path: &Path) -> Option<PathBuf> {
        Some(path.to_owned())
    }

    fn bytes(&self, path: &Path) -> Result<Vec<u8>, String> {
        let text = (path == Path::new("/secrets")).then(|| "word=geheim\nnone=\npem=-----END X-----".into());
        text.ok_or_else(|| "no such file".to_owned())
    }
}

/// Parses dynamic values. `@` stands for the prefix of the listener's TLS keys.
fn values(lines: &str) -> Properties {
    Properties::parse(&lines.replace('@', "listener.name.out.ssl."))
}

fn configs(file: &str, stored: &str) -> BrokerDefaults {
    BrokerDefaults::new(Properties::parse(&format!("{NODE}{file}"))).with_dynamic([], values(stored).iter())
}

fn change(file: &str, stored: &str, next: &str) -> Result<(), String> {
    let checked = configs(file, stored).check_change(BrokerScope::Broker, values(next).iter());
    checked.map_err(|error| error.to_string())
}

fn settings(configs: &BrokerDefaults, options: &'static str) -> Result<TlsConfig, String> {
    let node = ServerConfig::from_properties(configs.file()).unwrap().0;
    TlsConfig::of_listener(configs, &node.listeners.broker[0], &Machine(options)).map_err(|errors| errors.to_string())
}

fn file(path: &str, password: Option<&str>) -> Store {
    let (path, password) = (path.into(), password.map(Secret::new));
    Store::File { path, password }
}

#[test]
fn a_change_never_weakens_the_truststore() {
    let inline = "ssl.truststore.certificates=-----END X-----";
    for (file, stored, next, reason) in [
        (TRUSTSTORE, "", "@truststore.location=", "public"),
        (
            TRUSTSTORE,
            "@truststore.location=/u",
            "@truststore.location=\\ ",
            "public",
        ),
        (inline, "", "@truststore.certificates=", "public"),
        ("", "", "@truststore.location=", "public"),
        ("", "@truststore.location=/u", "", "public"),
        (TRUSTSTORE, "", "@truststore.password=", "integrity"),
        (TRUSTSTORE, "", "@keystore.location=", "missing"),
    ] {
        let refusal = change(file, stored, next).expect_err(next);
        assert!(refusal.contains(reason), "{next}: {refusal}");
    }
    for (stored, next) in [
        ("@truststore.location=/u", ""),
        ("@truststore.location=", ""),
        ("@truststore.location=", "@truststore.location=\nlog.retention.ms=5"),
        ("", "@truststore.location=\n@truststore.certificates=-----END X-----"),
        ("", "@truststore.location=/pem\n@truststore.password="),
    ] {
        assert_eq!(change(TRUSTSTORE, stored, next), Ok(()), "{next}");
    }
}

#[test]
fn a_stored_empty_location_leaves_the_truststore_of_the_file() {
    let settings = settings(&configs(TRUSTSTORE, "@truststore.location="), "").unwrap();
    assert_eq!(settings.truststore.unwrap().value, file("/t", Some("p")));
}

#[test]
fn providers_replace_the_variables_of_dynamic_secrets() {
    let password = "@keystore.password=${file:/secrets:word}\n@truststore.certificates=${file:/secrets:pem}";
    let both = format!("{PROVIDER}{password}");
    assert_eq!(change("", "", &both), Ok(()));
    for configs in [configs("", &both), configs(PROVIDER, password)] {
        let resolved = settings(&configs, "").unwrap();
        assert_eq!(resolved.keystore.unwrap().value, file("/k", Some("geheim")));
        assert_eq!(
            resolved.truststore.unwrap().value,
            Store::Pem(Secret::new("-----END X-----"))
        );
        let refusal = settings(&configs, "-Dorg.apache.kafka.automatic.config.providers=none").unwrap_err();
        assert!(refusal.contains("doesn't allow"), "{refusal}");
    }
    let described = describe_broker(&configs("", &both));
    assert!(
        described
            .iter()
            .any(|entry| entry.name == "config.providers.file.class")
    );
    for (variable, reason) in [
        ("${file:/secrets:other}", "has no key"),
        ("${file:/secrets:none}", "is empty"),
        ("${file:/gone:word}", "no such file"),
    ] {
        let refusal = settings(&configs(PROVIDER, &format!("@key.password={variable}")), "").unwrap_err();
        assert!(refusal.contains(reason), "{refusal}");
    }
    let inside = "@truststore.certificates=-----BEGIN X-----${file:/secrets:word}";
    let refusal = settings(&configs(PROVIDER, inside), "").unwrap_err();
    assert!(refusal.contains("the whole PEM text"), "{refusal}");
    let other = "config.providers=own\n\
        config.providers.own.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
        @keystore.password=${own:/secrets:word}";
    let keystore = settings(&configs(PROVIDER, other), "")
        .ok()
        .and_then(|found| found.keystore);
    assert!(keystore.is_none_or(|keystore| keystore.value != file("/k", Some("geheim"))));
    let location = settings(&configs(PROVIDER, "@keystore.location=${file:/secrets:word}"), "").unwrap();
    assert_eq!(location.keystore.unwrap().value, file("${file:/secrets:word}", None));
}
