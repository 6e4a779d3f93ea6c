use std::fs;

use config::security::{ClientAuth, SaslLogin, Secret, SecurityConfig, Store, Verifier};
use config::{ServerConfig, refuse_unknown_keys};

use super::*;
use crate::container::variables::Mounts;

const SASL: &str = "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1 KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_PLAINTEXT \
    KAFKA_CFG_ADVERTISED_LISTENERS=SASL_PLAINTEXT://a:1 KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-256";
const TLS: &str = "KAFKA_ADVERTISED_LISTENERS=SSL://a:1 KAFKA_INTER_BROKER_LISTENER_NAME=SSL";

/// Translates the variables in `line`, with `files` mounted in a temporary folder. `ROOT` in a value is replaced by
/// that folder's path.
fn translate(line: &str, files: &[(&str, &str)]) -> Result<NodeVariables> {
    let root = tempfile::tempdir()?;
    for (name, text) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap())?;
        fs::write(path, text)?;
    }
    let pairs = line.split_whitespace().filter_map(|pair| pair.split_once('='));
    let variables = pairs.map(|(name, value)| (name.into(), value.replace("ROOT", root.path().to_str().unwrap())));
    let variables = variables.collect();
    let mounts = Mounts::new(root.path(), &variables);
    let mut node = NodeVariables::new(variables, mounts);
    node.translate()?;
    Ok(node)
}

fn security(line: &str, files: &[(&str, &str)]) -> SecurityConfig {
    let (config, warnings) = ServerConfig::from_properties(&translate(line, files).unwrap().properties()).unwrap();
    refuse_unknown_keys(warnings).unwrap();
    config.security
}

#[test]
fn apaches_variables_name_files_with_stores_and_passwords() {
    let line = format!(
        "{TLS} KAFKA_SSL_KEYSTORE_FILENAME=a.jks KAFKA_SSL_KEYSTORE_CREDENTIALS=a KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM="
    );
    let tls = security(&line, &[("etc/kafka/secrets/a", "\u{feff}secret\r\n")])
        .to_brokers
        .tls
        .unwrap();
    let Store::File { path, password } = tls.keystore.unwrap().value else {
        panic!("no file")
    };
    assert!(path.ends_with("etc/kafka/secrets/a.jks") && tls.skips_host_check);
    assert_eq!(password, Some(Secret::new("secret")));
}

#[test]
fn bitnamis_certificates_are_found_and_required_of_clients() {
    let files = [
        ("bitnami/kafka/config/certs/kafka.keystore.key", "-----END KEY"),
        ("bitnami/kafka/config/certs/kafka.keystore.pem", "-----END CERTIFICATE"),
        ("opt/bitnami/kafka/config/certs/kafka.truststore.pem", ""),
    ];
    for (more, expected) in [
        ("", ClientAuth::Required),
        ("KAFKA_TLS_SSL_CLIENT_AUTH=none", ClientAuth::None),
    ] {
        let config = security(&format!("{TLS} KAFKA_TLS_TYPE=PEM {more}"), &files);
        let tls = config.listeners["SSL"].tls.clone().unwrap();
        assert_eq!(
            tls.keystore.unwrap().value,
            Store::Pem(Secret::new("-----END KEY\n-----END CERTIFICATE"))
        );
        assert_eq!((tls.client_auth, tls.truststore.is_some()), (expected, true));
    }
}

#[test]
fn bitnamis_clients_become_scram_users_and_are_listed_for_plain_only_without_scram() {
    let line = format!(
        "{SASL} KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT \
         KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_CONNECTIONS_MAX_REAUTH_MS=5 KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN \
         KAFKA_CLIENT_USERS=a@b,c KAFKA_CLIENT_PASSWORDS_FILE=ROOT/passwords KAFKA_INTER_BROKER_PASSWORD=3,3 \
         KAFKA_CONTROLLER_PASSWORD=4 KLAMM_BOOTSTRAP_SCRAM=SCRAM-SHA-512=[name=d,password=5]"
    );
    let files = [("passwords", "1\"\\;2\n")];
    let config = security(&line, &files);
    let users = |pairs: &[(&str, &str)]| {
        Verifier::Plain(
            pairs
                .iter()
                .map(|&(name, password)| (name.into(), Secret::new(password)))
                .collect(),
        )
    };
    let plain = |listener: &str| &config.listeners[listener].mechanisms[0];
    assert_eq!(plain("SASL_PLAINTEXT").verifier, users(&[("user", "3,3")]));
    assert!(config.plain_from_scram);
    for choice in [
        "KAFKA_CFG_KLAMM_SASL_PLAIN_FROM_SCRAM=false",
        "KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN",
    ] {
        let listed = security(&format!("{line} {choice}"), &files);
        assert_eq!(
            listed.listeners["SASL_PLAINTEXT"].mechanisms[0].verifier,
            users(&[("a@b", "1\"\\"), ("c", "2"), ("user", "3,3")])
        );
    }
    assert!(plain("SASL_PLAINTEXT").max_session.is_some());
    assert_eq!(plain("CONTROLLER").verifier, users(&[("controller_user", "4")]));
    assert!(
        config
            .first_users
            .iter()
            .map(|user| &user.name)
            .eq(["a@b", "c", "a@b", "c", "user", "d"])
    );
    assert!(matches!(config.to_brokers.sasl, Some(SaslLogin::Scram { user, .. }) if user == "user"));
}

#[test]
fn bitnamis_login_file_replaces_the_users() {
    let node = translate(SASL, &[("bitnami/kafka/config/kafka_jaas.conf", "")]).unwrap();
    assert!(node.variables["KAFKA_OPTS"].ends_with("/kafka_jaas.conf"));
    assert!(node.variables.keys().all(|name| !name.contains("JAAS")));
}

#[test]
fn variables_that_no_listener_uses_are_named_and_change_nothing() {
    for (image, unused) in [
        ("", "KAFKA_SSL_KEY_CREDENTIALS"),
        ("KAFKA_ENABLE_KRAFT=yes", "KAFKA_CLIENT_USERS"),
    ] {
        let node = translate(&format!("{image} {unused}=missing"), &[]).unwrap();
        assert!(
            node.notes
                .last()
                .unwrap()
                .contains(&format!("without effect: {unused} "))
        );
        assert_eq!(node.variables, translate(image, &[]).unwrap().variables);
    }
}

#[test]
fn a_leftover_of_bitnami_doesnt_require_certificates_of_clients() {
    let line = format!("{TLS} KAFKA_SSL_KEYSTORE_FILENAME=a.jks KAFKA_SSL_KEYSTORE_PASSWORD=b");
    for leftover in [
        "KAFKA_CFG_NUM_PARTITIONS=2",
        "KAFKA_TLS_TYPE=JKS",
        "KAFKA_CFG_SSL_CLIENT_AUTH=required",
    ] {
        let config = security(&format!("{line} {leftover}"), &[]);
        assert_eq!(
            config.listeners["SSL"].tls.clone().unwrap().client_auth,
            ClientAuth::None
        );
    }
}

#[test]
fn bitnamis_older_names_create_users() {
    let line = format!("{SASL} KAFKA_INTER_BROKER_PASSWORD=1 KAFKA_BROKER_USER=app KAFKA_BROKER_PASSWORD=2");
    assert!(security(&line, &[]).first_users.iter().any(|user| user.name == "app"));
}

#[test]
fn in_place_of_zookeeper_a_broker_logs_in_to_its_controller_as_its_own_user() {
    let bitnami = format!(
        "{SASL} KAFKA_INTER_BROKER_PASSWORD=1 KAFKA_CFG_ZOOKEEPER_CONNECT=z:1 KAFKA_CFG_SUPER_USERS=User:user \
         KAFKA_CFG_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer"
    );
    let config = security(&bitnami, &[]);
    assert!(config.authorizer.is_some());
    assert!(matches!(config.to_controllers.sasl, Some(SaslLogin::Scram { user, .. }) if user == "user"));

    let confluent = format!(
        "{TLS} KAFKA_SSL_KEYSTORE_FILENAME=a.jks KAFKA_SSL_KEYSTORE_PASSWORD=b KAFKA_ZOOKEEPER_CONNECT=z:1 \
         KAFKA_SSL_TRUSTSTORE_LOCATION=/t.jks \
         KAFKA_LISTENER_NAME_SSL_SSL_CLIENT_AUTH=required KAFKA_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer"
    );
    let config = security(&confluent, &[]);
    assert_eq!(
        config.listeners["CONTROLLER"].tls.clone().unwrap().client_auth,
        ClientAuth::Required
    );
    assert!(config.to_controllers.tls.unwrap().skips_host_check);
    assert!(!config.to_brokers.tls.unwrap().skips_host_check);
}

#[test]
fn a_mistake_names_its_variable_or_file() {
    for (base, more, expected) in [
        ("", "ALLOW_PLAINTEXT_LISTENER=no", "ALLOW_PLAINTEXT_LISTENER"),
        (SASL, "", "KAFKA_INTER_BROKER_PASSWORD"),
        (SASL, "KAFKA_CLIENT_USERS=a", "KAFKA_CLIENT_PASSWORDS"),
        (TLS, "KAFKA_SSL_KEY_CREDENTIALS=missing", "KAFKA_SSL_KEY_CREDENTIALS"),
        (TLS, "KAFKA_CERTIFICATE_PASSWORD=a", "certs/kafka.keystore.jks"),
    ] {
        let error = translate(&format!("{base} {more}"), &[]).err().unwrap().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
