//! The defaults for a cluster of one node, which also replaces a broker with its ZooKeeper.

use anyhow::{Result, ensure};
use config::{Endpoint, SecurityProtocol};

use super::image::Image;
use super::variables::{NodeVariables, ports};

pub(super) const VOTERS: &str = "controller.quorum.voters";
pub(super) const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";
const OFFSETS_REPLICAS: &str = "offsets.topic.replication.factor";

const PROTOCOL_MAP: &str = "listener.security.protocol.map";
const AUTHORIZER: &str = "authorizer.class.name";
const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/// The authorizers that keep their ACLs in ZooKeeper. They decide as [`STANDARD_AUTHORIZER`] does.
const ZOOKEEPER_AUTHORIZERS: [&str; 2] = [
    "kafka.security.authorizer.AclAuthorizer",
    "kafka.security.auth.SimpleAclAuthorizer",
];

impl NodeVariables {
    /// Makes a node without a quorum its own controller, where the original image would start it.
    pub(super) fn complete_quorum(&mut self) -> Result<()> {
        let has_quorum = self.get(VOTERS).is_some() || self.get(BOOTSTRAP_SERVERS).is_some();
        let has_zookeeper = self.get("zookeeper.connect").is_some()
            || self
                .variables
                .get("KAFKA_ZOOKEEPER_CONNECT")
                .is_some_and(|address| !address.is_empty());
        if self.get("process.roles").is_some() {
            let own = self.controller_name().and_then(|name| self.listener(&name));
            if let Some(own) = own.filter(|_| !has_quorum && self.image == Image::Bitnami) {
                self.set(BOOTSTRAP_SERVERS, &reachable(own).to_string());
            }
            return Ok(());
        }
        // A broker for ZooKeeper ignores the quorum's keys, unless it migrates to these controllers.
        let migrates = self.get("zookeeper.metadata.migration.enable").as_deref() == Some("true");
        if has_quorum && (!has_zookeeper || migrates) {
            return Ok(());
        }
        if has_zookeeper {
            self.replace_zookeeper();
        }
        self.form_single_node()
    }

    fn replace_zookeeper(&mut self) {
        let note = "ZooKeeper isn't used: this broker is its own controller, and forms a cluster of one node.";
        self.notes.push(note.to_owned());
        if self.get(BOOTSTRAP_SERVERS).is_some() {
            self.set(BOOTSTRAP_SERVERS, "");
        }
        if let Some(class) = self
            .get(AUTHORIZER)
            .filter(|class| ZOOKEEPER_AUTHORIZERS.contains(&class.as_str()))
        {
            self.set(AUTHORIZER, STANDARD_AUTHORIZER);
            self.notes.push(format!(
                "StandardAuthorizer replaces {class}. ACLs in ZooKeeper aren't read."
            ));
        }
    }

    /// Configures a node that has no roles as a broker that is its own controller.
    fn form_single_node(&mut self) -> Result<()> {
        let id = self.node_id().unwrap_or_else(|| "1".to_owned());
        // Refuse a node that seems to be one of several brokers. Without quorum settings, each broker would form a
        // separate cluster with its own data.
        ensure!(
            ["0", "1"].contains(&id.as_str()) && self.get(OFFSETS_REPLICAS).is_none_or(|factor| factor == "1"),
            "node {id} seems to be one of several brokers, but has no controllers (ZooKeeper isn't supported). Set \
             KAFKA_PROCESS_ROLES, KAFKA_CONTROLLER_QUORUM_VOTERS and KAFKA_CONTROLLER_LISTENER_NAMES"
        );
        let name = self.controller_name().unwrap_or_else(|| "CONTROLLER".to_owned());
        let given = self.listener(&name);
        let is_added = given.is_none();
        let endpoint = given.map_or_else(|| self.add_local_listener(&name), reachable);
        self.choose_controller_protocol(&name, is_added)?;
        self.set("node.id", &id);
        self.set("process.roles", "broker,controller");
        self.set(VOTERS, &format!("{id}@{endpoint}"));
        self.set_default("controller.listener.names", &name);
        Ok(())
    }

    fn add_local_listener(&mut self, name: &str) -> Endpoint {
        let listeners = self.get("listeners").unwrap_or_default();
        let is_free = |port: &u16| ports(&listeners).all(|(_, taken)| taken != *port);
        let endpoint = Endpoint {
            host: "localhost".to_owned(),
            port: (9093..u16::MAX).find(is_free).unwrap_or_default(),
        };
        self.set("listeners", &format!("{listeners},{name}://{endpoint}"));
        endpoint
    }

    /// Adds the controller's listener to the protocol map. PLAINTEXT is acceptable for an added listener, because that
    /// binds only to localhost.
    fn choose_controller_protocol(&mut self, name: &str, is_added: bool) -> Result<()> {
        let secured = self.listeners_with(|protocol| protocol != SecurityProtocol::Plaintext);
        let is_secured = |listener: &str| secured.contains(&listener.to_ascii_lowercase());
        if is_added && !secured.is_empty() {
            let defaults = "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL";
            self.set_default(PROTOCOL_MAP, defaults);
        }
        let Some(map) = self.get(PROTOCOL_MAP) else {
            return Ok(());
        };
        let entries = || map.split(',').filter_map(|entry| entry.trim().split_once(':'));
        let protocol_of = |listener: &str| entries().find(|(known, _)| known.eq_ignore_ascii_case(listener));
        let brokers = self.inter_broker_name();
        if self.refuses_anonymous()
            && is_secured(&brokers)
            && !is_secured(name)
            && let Some((_, protocol)) = protocol_of(&brokers)
        {
            let others = entries().filter(|(known, _)| !known.eq_ignore_ascii_case(name));
            let all: Vec<String> = others
                .chain([(name, protocol)])
                .map(|(listener, protocol)| format!("{listener}:{protocol}"))
                .collect();
            self.set(PROTOCOL_MAP, &all.join(","));
            self.log_in_as_broker(name, &brokers, is_added);
        } else if protocol_of(name).is_none() {
            ensure!(
                secured.is_empty() || is_added && !self.refuses_anonymous(),
                "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP needs an entry for the controller's listener {name}. With an authorizer, \
                 choose a protocol with which this node logs in as a super user"
            );
            self.set(PROTOCOL_MAP, &format!("{map},{name}:PLAINTEXT"));
        }
        Ok(())
    }

    /// Gives the controller's listener the TLS and SASL settings of the brokers' listener. The broker then reaches its
    /// controller as the user that the authorizer already knows.
    fn log_in_as_broker(&mut self, name: &str, brokers: &str, is_added: bool) {
        let [own, other] = [name, brokers].map(|listener| format!("listener.name.{}.", listener.to_ascii_lowercase()));
        for (key, value) in self.properties().iter() {
            if let Some(rest) = key
                .strip_prefix(&other)
                .filter(|rest| rest.contains("ssl.") || rest.contains("sasl."))
            {
                self.set_default(&format!("{own}{rest}"), value);
            }
        }
        if let Some(mechanism) = self.get("sasl.mechanism.inter.broker.protocol") {
            self.set_default("sasl.mechanism.controller.protocol", &mechanism);
        }
        if is_added
            && self
                .listeners_with(SecurityProtocol::has_tls)
                .contains(&name.to_ascii_lowercase())
        {
            // The certificate is for the advertised name, and this connection stays on localhost.
            self.set(&format!("{own}ssl.endpoint.identification.algorithm"), "");
        }
        if self.image == Image::Bitnami {
            self.share_brokers_user();
        }
    }

    fn refuses_anonymous(&self) -> bool {
        let has = |key: &str, part: &str| self.get(key).is_some_and(|value| value.contains(part));
        has(AUTHORIZER, "Authorizer")
            && !has("allow.everyone.if.no.acl.found", "true")
            && !has("super.users", "User:ANONYMOUS")
    }
}

/// The address at which a program in the container reaches this listener.
pub(super) fn reachable(mut endpoint: Endpoint) -> Endpoint {
    if endpoint.host.is_empty() || endpoint.is_unroutable() {
        "localhost".clone_into(&mut endpoint.host);
    }
    endpoint
}
