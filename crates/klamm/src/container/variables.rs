//! Translates the environment variables of Kafka's container images into those of `klamm server`, and adds the images'
//! defaults.
//!
//! Variables win over the mounted file, and both win over the defaults.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use config::{Endpoint, Properties, SecurityProtocol, properties_from_environment};

/// The container image's data volume. It is the default of `log.dirs`.
pub(super) const DATA_VOLUME: &str = "/var/lib/kafka/data";
/// `KAFKA_LOG_DIRS` as the Dockerfile sets it. The final dot distinguishes this default from a value that the user set.
const MARKED_DATA_VOLUME: &str = "/var/lib/kafka/data/.";

/// Variables that only Bitnami's start scripts read.
const BITNAMI_SWITCHES: [&str; 3] = [
    "ALLOW_PLAINTEXT_LISTENER",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_SKIP_KRAFT_STORAGE_INIT",
];

const VOTERS: &str = "controller.quorum.voters";
const OFFSETS_REPLICAS: &str = "offsets.topic.replication.factor";

/// Removes the final dot from the Dockerfile's `KAFKA_LOG_DIRS`, for a container that runs `klamm server` directly.
pub(crate) fn without_image_mark((name, value): (String, String)) -> (String, String) {
    let is_marked = name == "KAFKA_LOG_DIRS" && value == MARKED_DATA_VOLUME;
    (name, if is_marked { DATA_VOLUME.to_owned() } else { value })
}

/// The files that are mounted into the container.
#[derive(Debug, Default)]
pub(super) struct Mounts {
    /// The entries of `server.properties`.
    pub(super) file: Properties,
    /// Whether `server.properties` is mounted at one of the paths that Bitnami's image uses.
    pub(super) is_bitnamis_file: bool,
    /// Whether [`DATA_VOLUME`] already holds a node's data, that is, a `meta.properties` file.
    pub(super) has_data: bool,
    /// The root of the container's file system.
    pub(super) root: PathBuf,
}

/// The environment for `klamm server`. It has no `Debug`, because variables contain passwords.
#[derive(Default)]
pub(super) struct NodeVariables {
    pub(super) variables: BTreeMap<String, String>,
    /// Whether the configuration was written for ZooKeeper.
    pub(super) replaces_zookeeper: bool,
    /// Whether the node listens on port 9092 in addition to its advertised port (`--keep-default-port`). Docker may
    /// forward the advertised port to port 9092 inside the container.
    pub(super) keeps_default_port: bool,
    /// The names of the TLS and SASL variables that are set but have no effect.
    pub(super) unused: Vec<String>,
    pub(super) mounts: Mounts,
}

impl NodeVariables {
    pub(super) fn new(variables: BTreeMap<String, String>, mounts: Mounts) -> Result<Self> {
        let mut node = Self {
            variables,
            mounts,
            ..Self::default()
        };
        node.variables
            .retain(|name, value| name != "KAFKA_LOG_DIRS" || value != MARKED_DATA_VOLUME);
        let wishes = node.security_wishes();
        let is_bitnami = node.translate_bitnami() || node.mounts.is_bitnamis_file;
        // Treat an empty `KAFKA_ADVERTISED_LISTENERS` as unset. Deployment templates that brokers and controllers share
        // leave it empty for controllers.
        node.variables
            .retain(|name, value| name != "KAFKA_ADVERTISED_LISTENERS" || !value.is_empty());
        let directory = match node.get("log.dir") {
            _ if node.mounts.has_data => DATA_VOLUME.to_owned(),
            Some(directory) => directory,
            None if is_bitnami => "/bitnami/kafka/data".to_owned(),
            None => DATA_VOLUME.to_owned(),
        };
        node.set_default("log.dirs", &directory);
        if is_bitnami {
            node.set_default("controller.listener.names", "CONTROLLER");
            // Apply Bitnami's default of one replica for `__consumer_offsets` only if the quorum has a single voter.
            // Larger clusters keep the safer default of three.
            if node.get(VOTERS).is_some_and(|voters| !voters.contains(',')) {
                node.set_default(OFFSETS_REPLICAS, "1");
            }
        }
        node.derive_listeners();
        let cluster_keys = ["process.roles", VOTERS, "controller.quorum.bootstrap.servers"];
        if cluster_keys.iter().all(|key| node.get(key).is_none()) {
            node.form_single_node()?;
        }
        node.translate_security(wishes)?;
        Ok(node)
    }

    /// The mounted file's properties, overridden by the environment variables.
    pub(super) fn properties(&self) -> Properties {
        let mut properties = self.mounts.file.clone();
        properties.merge(properties_from_environment(&self.variables));
        properties
    }

    pub(super) fn get(&self, key: &str) -> Option<String> {
        self.properties()
            .get(key)
            .map(|value| value.trim().to_owned())
            .filter(|value| !value.is_empty())
    }

    pub(super) fn set(&mut self, key: &str, value: &str) {
        let name = key.replace('_', "__").replace('-', "___").replace('.', "_");
        let name = format!("KAFKA_{}", name.to_ascii_uppercase());
        self.variables.insert(name, value.to_owned());
    }

    pub(super) fn set_default(&mut self, key: &str, value: &str) {
        if self.get(key).is_none() {
            self.set(key, value);
        }
    }

    /// Renames the variables of Bitnami's image to `KAFKA_*` variables. Returns whether it renamed or removed any.
    fn translate_bitnami(&mut self) -> bool {
        let given = self.variables.clone();
        for (name, value) in &given {
            if let Some(rest) = name.strip_prefix("KAFKA_CFG_") {
                self.variables.remove(name);
                // In variable names, `_` means a dot and `__` an underscore. Bitnami writes `SASL_SSL` and
                // `SASL_PLAINTEXT` with one `_`, so double it to keep the underscore.
                let rest = rest
                    .replace("SASL_SSL", "SASL__SSL")
                    .replace("SASL_PLAINTEXT", "SASL__PLAINTEXT");
                self.variables.insert(format!("KAFKA_{rest}"), value.clone());
            }
        }
        self.variables
            .retain(|name, _| !BITNAMI_SWITCHES.contains(&name.as_str()));
        if let Some(id) = self.variables.remove("KAFKA_KRAFT_CLUSTER_ID") {
            self.set_default("cluster.id", &id);
        }
        self.variables != given
    }

    /// Sets `listeners` if it is missing: the node listens on each advertised port, on all interfaces. A controller
    /// also listens on its port in the list of voters.
    fn derive_listeners(&mut self) {
        if self.get("listeners").is_some() {
            return;
        }
        let roles = self.get("process.roles").unwrap_or_default();
        let advertised = self.get("advertised.listeners").unwrap_or_default();
        let mut listeners: Vec<String> = ports(&advertised)
            .map(|(name, port)| format!("{name}://:{port}"))
            .collect();
        self.keeps_default_port = roles == "broker"
            && listeners.len() == 1
            && ports(&advertised).all(|(name, port)| name.eq_ignore_ascii_case("PLAINTEXT") && port != 9092);
        if listeners.is_empty() && roles != "controller" {
            listeners.push("PLAINTEXT://:9092".to_owned());
        }
        if let Some((name, port)) = self.controller_listener()
            && roles.contains("controller")
            && ports(&advertised).all(|(other, _)| other != name)
        {
            listeners.push(format!("{name}://:{port}"));
        }
        if roles.is_empty() {
            self.set_default("advertised.listeners", "PLAINTEXT://localhost:9092");
        }
        self.set("listeners", &listeners.join(","));
    }

    fn node_id(&self) -> Option<String> {
        self.get("node.id").or_else(|| self.get("broker.id"))
    }

    pub(super) fn controller_name(&self) -> Option<String> {
        let names = self.get("controller.listener.names")?;
        Some(names.split(',').next()?.trim().to_owned())
    }

    fn controller_listener(&self) -> Option<(String, u16)> {
        let (voters, prefix) = (self.get(VOTERS)?, format!("{}@", self.node_id()?));
        let address = voters.split(',').find_map(|voter| voter.trim().strip_prefix(&prefix))?;
        Some((self.controller_name()?, Endpoint::parse(address)?.port))
    }

    fn refuses_anonymous(&self) -> bool {
        let has = |key: &str, part: &str| self.get(key).is_some_and(|value| value.contains(part));
        has("authorizer.class.name", "Authorizer")
            && !has("allow.everyone.if.no.acl.found", "true")
            && !has("super.users", "User:ANONYMOUS")
    }

    /// Configures a node that has neither roles nor quorum settings as a cluster of one: a broker that is its own
    /// controller.
    fn form_single_node(&mut self) -> Result<()> {
        let id = self.node_id().unwrap_or_else(|| "1".to_owned());
        self.replaces_zookeeper =
            self.variables.contains_key("KAFKA_ZOOKEEPER_CONNECT") || self.get("zookeeper.connect").is_some();
        self.set_default(OFFSETS_REPLICAS, "1");
        // Refuse a node that seems to be one of several brokers. Without quorum settings, each broker would form a
        // separate cluster with its own data.
        ensure!(
            ["0", "1"].contains(&id.as_str()) && self.get(OFFSETS_REPLICAS).as_deref() == Some("1"),
            "node {id} seems to be one of several brokers, but has no controllers (ZooKeeper isn't supported). Set \
             KAFKA_PROCESS_ROLES, KAFKA_CONTROLLER_QUORUM_VOTERS and KAFKA_CONTROLLER_LISTENER_NAMES"
        );
        let name = self.controller_name().unwrap_or_else(|| "CONTROLLER".to_owned());
        let listeners = self.get("listeners").unwrap_or_default();
        let given = ports(&listeners)
            .find(|(other, _)| *other == name)
            .map(|(_, port)| port);
        let is_free = |port: &u16| ports(&listeners).all(|(_, taken)| taken != *port);
        let port = given.or_else(|| (9093..u16::MAX).find(is_free)).unwrap_or_default();
        if given.is_none() {
            self.set("listeners", &format!("{listeners},{name}://localhost:{port}"));
        }
        let map_key = "listener.security.protocol.map";
        // If any listener has TLS or SASL, the protocol map needs an entry for the controller listener. PLAINTEXT is
        // acceptable if this function added the controller listener itself, because that listener binds only to
        // localhost.
        let is_secured = !self
            .listeners_with(|protocol| protocol != SecurityProtocol::Plaintext)
            .is_empty();
        if given.is_none() && is_secured {
            self.set_default(
                map_key,
                "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
            );
        }
        if let Some(map) = self.get(map_key).filter(|map| !map.contains(&format!("{name}:"))) {
            let needs_login = is_secured && (given.is_some() || self.refuses_anonymous());
            ensure!(
                !needs_login,
                "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP needs an entry for the controller's listener {name}. With an authorizer, \
                 choose a protocol with which this node logs in as a super user"
            );
            self.set(map_key, &format!("{map},{name}:PLAINTEXT"));
        }
        self.set("node.id", &id);
        self.set("process.roles", "broker,controller");
        self.set(VOTERS, &format!("{id}@localhost:{port}"));
        self.set_default("controller.listener.names", &name);
        Ok(())
    }
}

/// The names and ports in a list of listeners. Invalid entries are skipped here, and reported when the node starts.
pub(super) fn ports(listeners: &str) -> impl Iterator<Item = (&str, u16)> {
    listeners.split(',').filter_map(|listener| {
        let (name, address) = listener.trim().split_once("://")?;
        Some((name, Endpoint::parse(address)?.port))
    })
}

#[cfg(test)]
mod tests {
    use anyhow::bail;
    use config::ServerConfig;

    use super::*;

    const BROKER: &str = "KAFKA_NODE_ID=2 KAFKA_PROCESS_ROLES=broker KAFKA_CONTROLLER_QUORUM_VOTERS=1@c:1 KAFKA_CONTROLLER_LISTENER_NAMES=C";

    /// Translates the variables in `line` for a test. Fails if they don't give a valid node configuration.
    fn node(line: &str, mounts: Mounts) -> Result<NodeVariables> {
        let line = format!("KAFKA_LOG_DIRS={MARKED_DATA_VOLUME} {line}");
        let pairs = line.split_whitespace().filter_map(|pair| pair.split_once('='));
        let node = NodeVariables::new(pairs.map(|(name, value)| (name.into(), value.into())).collect(), mounts)?;
        match ServerConfig::from_properties(&node.properties()) {
            Ok(_) => Ok(node),
            Err(errors) => bail!("{errors:?}"),
        }
    }

    fn value(line: &str, key: &str) -> String {
        node(line, Mounts::default()).unwrap().get(key).unwrap()
    }

    #[test]
    fn without_variables_a_single_node_serves_localhost() {
        assert_eq!(value("", "advertised.listeners"), "PLAINTEXT://localhost:9092");
        assert_eq!(value("", "log.dirs"), DATA_VOLUME);
        assert_eq!(value("", OFFSETS_REPLICAS), "1");
    }

    #[test]
    fn listeners_follow_from_the_advertised_ones_and_the_voters() {
        let broker = format!("{BROKER} KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://[::1]:7");
        assert_eq!(value(&broker, "listeners"), "PLAINTEXT://:7");
        assert!(node(&broker, Mounts::default()).unwrap().keeps_default_port);
        let combined = format!("{broker} KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller");
        assert_eq!(value(&combined, "listeners"), "PLAINTEXT://:7,C://:1");
    }

    #[test]
    fn the_file_wins_over_the_images_directory_but_not_over_the_users() {
        for (line, expected) in [("", "/file"), ("KAFKA_LOG_DIRS=/var/lib/kafka/data", DATA_VOLUME)] {
            let mounts = Mounts {
                file: Properties::parse("log.dirs=/file"),
                ..Mounts::default()
            };
            assert_eq!(node(line, mounts).unwrap().get("log.dirs").unwrap(), expected);
        }
    }

    #[test]
    fn bitnamis_variables_choose_its_directory_unless_the_volume_has_data() {
        let line = "KAFKA_CFG_NUM_PARTITIONS=4 KAFKA_KRAFT_CLUSTER_ID=abc";
        assert_eq!(value(line, "num.partitions"), "4");
        assert_eq!(value(line, "cluster.id"), "abc");
        assert_eq!(value(line, "log.dirs"), "/bitnami/kafka/data");
        let used = Mounts {
            has_data: true,
            ..Mounts::default()
        };
        assert_eq!(node(line, used).unwrap().get("log.dirs").unwrap(), DATA_VOLUME);
    }

    #[test]
    fn only_a_single_broker_can_do_without_its_zookeeper() {
        let line = "KAFKA_ZOOKEEPER_CONNECT=z:2181 KAFKA_LISTENERS=PLAINTEXT://:9093 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT";
        assert_eq!(value(line, VOTERS), "1@localhost:9094");
        for more in ["KAFKA_BROKER_ID=2", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3"] {
            assert!(node(&format!("{line} {more}"), Mounts::default()).is_err(), "{more}");
        }
    }
}
