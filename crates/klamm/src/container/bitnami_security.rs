//! Translates the variables for certificates and users of Bitnami's Kafka container image into configuration keys. Keys
//! that are already set keep their values.
//!
//! Bitnami's image has a default password for each user. Those passwords are public, so Klamm has no default passwords.

use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use config::SecurityProtocol;
use config::security::{Mechanism, login_module};

use super::image::Image;
use super::variables::{BITNAMIS_FOLDERS, NodeVariables};
use crate::settings::read_secret;

const LOGIN_FILE_OPTION: &str = "-Djava.security.auth.login.config=";
const BROKERS_USER: &str = "user";
const MECHANISMS: &str = "sasl.enabled.mechanisms";
const PLAIN_FROM_SCRAM: &str = "klamm.sasl.plain.from.scram";
const DEFAULT_MECHANISMS: &str = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512";

/// The prefixes of the names of Bitnami's security variables.
const VARIABLES: [&str; 8] = [
    "KAFKA_CERTIFICATE_PASSWORD",
    "KAFKA_CLIENT_PASSWORDS",
    "KAFKA_CLIENT_USERS",
    "KAFKA_CONTROLLER_PASSWORD",
    "KAFKA_CONTROLLER_USER",
    "KAFKA_INTER_BROKER_PASSWORD",
    "KAFKA_INTER_BROKER_USER",
    "KAFKA_TLS_",
];

pub(super) fn is_bitnamis_variable(name: &str) -> bool {
    VARIABLES.iter().any(|start| name.starts_with(start))
}

struct User {
    name: String,
    password: String,
}

/// The SASL login that nodes use on the inter-broker listener or on the controller listener.
struct NodeLogin {
    /// The name of the environment variable that holds the password.
    variable: String,
    mechanism: Option<Mechanism>,
    user: Option<User>,
}

impl NodeVariables {
    /// Removes the variable `name` and returns its value. If the variable `<name>_FILE` holds a path, the content of
    /// that file is returned instead.
    pub(super) fn take(&mut self, name: &str) -> Result<Option<String>> {
        let (mut value, file_variable) = (self.variables.remove(name), format!("{name}_FILE"));
        if let Some(path) = self.variables.remove(&file_variable).filter(|path| !path.is_empty()) {
            value = Some(read_secret(&file_variable, Path::new(&path))?);
        }
        Ok(value.filter(|value| !value.is_empty()))
    }

    /// Gives the controller the user and password of the brokers.
    pub(super) fn share_brokers_user(&mut self) {
        for part in ["USER", "USER_FILE", "PASSWORD", "PASSWORD_FILE"] {
            let default = (part == "USER").then(|| BROKERS_USER.to_owned());
            if let Some(value) = self
                .variables
                .get(&format!("KAFKA_INTER_BROKER_{part}"))
                .cloned()
                .or(default)
            {
                self.variables.insert(format!("KAFKA_CONTROLLER_{part}"), value);
            }
        }
    }

    pub(super) fn find_bitnamis_login_file(&mut self) {
        if let Some(path) = self.mounts.bitnamis_file("kafka_jaas.conf") {
            let options = self.variables.entry("KAFKA_OPTS".to_owned()).or_default();
            if self.image == Image::Bitnami || !options.contains(LOGIN_FILE_OPTION) {
                *options = format!("{options} {LOGIN_FILE_OPTION}{}", path.display());
            }
        }
    }

    pub(super) fn translate_bitnami_tls(&mut self) -> Result<()> {
        let listeners = self.listeners_with(SecurityProtocol::has_tls);
        if listeners.is_empty() {
            return Ok(());
        }
        for name in listeners {
            if let Some(value) = self.take(&format!("KAFKA_TLS_{}_CLIENT_AUTH", name.to_ascii_uppercase()))? {
                self.set_default(&format!("listener.name.{name}.ssl.client.auth"), &value);
            }
        }
        let client_auth = self.take("KAFKA_TLS_CLIENT_AUTH")?;
        self.set_default("ssl.client.auth", client_auth.as_deref().unwrap_or("required"));
        let kind = self
            .take("KAFKA_TLS_TYPE")?
            .unwrap_or_else(|| "JKS".to_owned())
            .to_ascii_lowercase();
        ensure!(
            kind == "jks" || kind == "pem",
            "KAFKA_TLS_TYPE must be JKS or PEM, not {kind:?}"
        );
        if let Some(password) = self.take("KAFKA_CERTIFICATE_PASSWORD")? {
            self.set_default("ssl.key.password", &password);
            if kind == "jks" {
                self.set_default("ssl.keystore.password", &password);
                self.set_default("ssl.truststore.password", &password);
            }
        }
        self.set_stores(&kind)
    }

    fn set_stores(&mut self, kind: &str) -> Result<()> {
        let given = self.properties();
        let lacks = |keys: [&str; 2]| keys.iter().all(|key| given.get(key).is_none());
        if lacks(["ssl.keystore.location", "ssl.keystore.key"]) {
            if kind == "jks" {
                self.set_store("ssl.keystore.location", "kafka.keystore.jks")?;
            } else {
                self.set_store("ssl.keystore.key", "kafka.keystore.key")?;
                self.set_store("ssl.keystore.certificate.chain", "kafka.keystore.pem")?;
            }
        }
        if lacks(["ssl.truststore.location", "ssl.truststore.certificates"]) {
            match self.take("KAFKA_TLS_TRUSTSTORE_FILE")? {
                Some(path) => self.set("ssl.truststore.location", &path),
                None => self.set_store("ssl.truststore.location", &format!("kafka.truststore.{kind}"))?,
            }
        }
        Ok(())
    }

    fn set_store(&mut self, key: &str, file: &str) -> Result<()> {
        let missing = || {
            format!(
                "a TLS listener needs the file /{}/certs/{file}, or the setting {key}",
                BITNAMIS_FOLDERS[0]
            )
        };
        let path = self
            .mounts
            .bitnamis_file(&format!("certs/{file}"))
            .with_context(missing)?;
        self.set_from_file(key, &path, key)
    }

    pub(super) fn translate_bitnami_sasl(&mut self) -> Result<()> {
        let listeners = self.listeners_with(SecurityProtocol::has_sasl);
        // A node without SASL listeners needs no SASL settings. The exception is a dedicated controller, which creates
        // the SCRAM users for the brokers' listeners.
        if listeners.is_empty() && self.get("process.roles").as_deref() != Some("controller") {
            return Ok(());
        }
        let clients = self.client_users()?;
        let broker = self.node_login(
            "KAFKA_INTER_BROKER",
            BROKERS_USER,
            "sasl.mechanism.inter.broker.protocol",
        )?;
        let controller = self.node_login(
            "KAFKA_CONTROLLER",
            "controller_user",
            "sasl.mechanism.controller.protocol",
        )?;
        self.add_scram_users(&clients, &broker)?;
        let inter_broker = self.inter_broker_name();
        let controllers = self.get("controller.listener.names").unwrap_or_default();
        for name in listeners {
            if controllers
                .split(',')
                .any(|known| known.trim().eq_ignore_ascii_case(&name))
            {
                let is_own = self
                    .get("process.roles")
                    .is_some_and(|roles| roles.contains("controller"));
                if let Some(mechanism) = controller.mechanism.filter(|_| is_own) {
                    self.set_default(&format!("listener.name.{name}.{MECHANISMS}"), mechanism.name());
                }
                self.set_jaas(&name, controller.mechanism.as_slice(), &[], Some(&controller))?;
            } else {
                self.set_default(MECHANISMS, DEFAULT_MECHANISMS);
                let is_inter_broker = inter_broker.eq_ignore_ascii_case(&name);
                let mechanisms = self.mechanisms(&format!("listener.name.{name}.{MECHANISMS}"));
                self.set_jaas(&name, &mechanisms, &clients, is_inter_broker.then_some(&broker))?;
            }
        }
        Ok(())
    }

    fn mechanisms(&self, key: &str) -> Vec<Mechanism> {
        let names = self.get(key).or_else(|| self.get(MECHANISMS));
        let names = names.as_deref().unwrap_or(DEFAULT_MECHANISMS).split(',');
        names.filter_map(|name| Mechanism::named(name.trim())).collect()
    }

    fn client_users(&mut self) -> Result<Vec<User>> {
        let entries = |list: Option<String>| -> Vec<String> {
            let list = list.unwrap_or_default().replace([',', ';'], " ");
            list.split_whitespace().map(str::to_owned).collect()
        };
        let passwords = self.take("KAFKA_CLIENT_PASSWORDS")?;
        let default_name = passwords.as_ref().map(|_| "user".to_owned());
        let (names, passwords) = (
            entries(self.take("KAFKA_CLIENT_USERS")?.or(default_name)),
            entries(passwords),
        );
        ensure!(
            names.len() == passwords.len(),
            "KAFKA_CLIENT_PASSWORDS needs one password for each user in KAFKA_CLIENT_USERS, but has {} for {} user(s)",
            passwords.len(),
            names.len()
        );
        Ok(names
            .into_iter()
            .zip(passwords)
            .map(|(name, password)| User { name, password })
            .collect())
    }

    fn node_login(&mut self, start: &str, default_name: &str, mechanism_key: &str) -> Result<NodeLogin> {
        let name = self
            .take(&format!("{start}_USER"))?
            .unwrap_or_else(|| default_name.to_owned());
        let variable = format!("{start}_PASSWORD");
        Ok(NodeLogin {
            mechanism: self.get(mechanism_key).and_then(|name| Mechanism::named(&name)),
            user: self.take(&variable)?.map(|password| User { name, password }),
            variable,
        })
    }

    /// Adds the SCRAM users of clients and brokers to `klamm.bootstrap.scram`. The user for the controllers' listener
    /// is left out, because the node adds that user itself.
    fn add_scram_users(&mut self, clients: &[User], broker: &NodeLogin) -> Result<()> {
        let mechanisms = self.mechanisms(MECHANISMS).into_iter();
        let mut entries: Vec<String> = mechanisms
            .flat_map(|mechanism| clients.iter().map(move |user| (mechanism, user)))
            .chain(broker.mechanism.zip(broker.user.as_ref()))
            .filter(|(mechanism, _)| matches!(mechanism, Mechanism::Scram(_)))
            .map(|(mechanism, User { name, password })| {
                format!("{}=[name=\"{name}\",password=\"{password}\"]", mechanism.name())
            })
            .collect();
        if !entries.is_empty() {
            let key = "klamm.bootstrap.scram";
            entries.extend(self.take("KLAMM_BOOTSTRAP_SCRAM")?.or_else(|| self.get(key)));
            self.set(key, &entries.join(","));
        }
        Ok(())
    }

    /// Lets PLAIN check the clients' SCRAM credentials, if a listener with these mechanisms has them. A password in the
    /// JAAS entry would stay valid after `klamm user passwd` or `delete`. Returns whether PLAIN does so.
    fn check_plain_with_scram(&mut self, mechanisms: &[Mechanism]) -> bool {
        let is_stored = |it: &Mechanism| matches!(it, Mechanism::Scram(_)) && self.mechanisms(MECHANISMS).contains(it);
        if !mechanisms.iter().any(is_stored) {
            return false;
        }
        self.set_default(PLAIN_FROM_SCRAM, "true");
        self.get(PLAIN_FROM_SCRAM)
            .is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    fn set_jaas(
        &mut self,
        listener: &str,
        mechanisms: &[Mechanism],
        clients: &[User],
        login: Option<&NodeLogin>,
    ) -> Result<()> {
        if self.mounts.bitnamis_file("kafka_jaas.conf").is_some() {
            return Ok(());
        }
        let has_file = self.variables.values().any(|value| value.contains(LOGIN_FILE_OPTION));
        let own = login.and_then(|login| login.user.as_ref());
        for &mechanism in mechanisms
            .iter()
            .filter(|mechanism| !matches!(mechanism, Mechanism::OAuthBearer | Mechanism::Gssapi))
        {
            let key = format!(
                "listener.name.{listener}.{}.sasl.jaas.config",
                mechanism.name().to_ascii_lowercase()
            );
            if self.get(&key).is_some() || has_file && own.is_none() && clients.is_empty() {
                continue;
            }
            if let Some(login) = login.filter(|login| login.mechanism == Some(mechanism) && own.is_none()) {
                bail!(
                    "{} is missing: nodes need it for the listener {listener}, and it has no default",
                    login.variable
                );
            }
            let mut options = String::new();
            if let Some(User { name, password }) = own {
                options.extend([option("username", name), option("password", password)]);
            }
            if mechanism == Mechanism::Plain {
                let is_listed = clients.is_empty() || !self.check_plain_with_scram(mechanisms);
                let users = clients.iter().filter(|_| is_listed).chain(own);
                options.extend(users.map(|user| option(&format!("user_{}", user.name), &user.password)));
            }
            self.set(&key, &format!("{} required{options};", login_module(mechanism)));
        }
        Ok(())
    }
}

fn option(name: &str, value: &str) -> String {
    let [name, value] = [name, value].map(|text| text.replace('\\', "\\\\").replace('"', "\\\""));
    format!(" \"{name}\"=\"{value}\"")
}
