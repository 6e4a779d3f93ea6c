//! The names of the variables of Bitnami's image, and their translation into those of `klamm server`.

use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};

use super::bitnami_security::is_bitnamis_variable;
use super::single_node::{BOOTSTRAP_SERVERS, VOTERS};
use super::variables::NodeVariables;

/// The settings that Bitnami's image also reads without `CFG_`. That form wins.
const WITHOUT_CFG: [&str; 32] = [
    "ADVERTISED_LISTENERS",
    "AUTO_CREATE_TOPICS_ENABLE",
    "BROKER_ID",
    "CLUSTER_ID",
    "CONTROLLER_QUORUM_VOTERS",
    "DEFAULT_REPLICATION_FACTOR",
    "DELETE_TOPIC_ENABLE",
    "INTER_BROKER_LISTENER_NAME",
    "LISTENERS",
    "LISTENER_SECURITY_PROTOCOL_MAP",
    "LOG_DIRS",
    "LOG_FLUSH_INTERVAL_MESSAGES",
    "LOG_FLUSH_INTERVAL_MS",
    "LOG_MESSAGE_FORMAT_VERSION",
    "LOG_RETENTION_BYTES",
    "LOG_RETENTION_HOURS",
    "LOG_SEGMENT_BYTES",
    "MESSAGE_MAX_BYTES",
    "NODE_ID",
    "NUM_IO_THREADS",
    "NUM_NETWORK_THREADS",
    "NUM_PARTITIONS",
    "NUM_RECOVERY_THREADS_PER_DATA_DIR",
    "OFFSETS_TOPIC_REPLICATION_FACTOR",
    "PROCESS_ROLES",
    "SOCKET_RECEIVE_BUFFER_BYTES",
    "SOCKET_REQUEST_MAX_BYTES",
    "SOCKET_SEND_BUFFER_BYTES",
    "SSL_ENDPOINT_IDENTIFICATION_ALGORITHM",
    "TRANSACTION_STATE_LOG_MIN_ISR",
    "TRANSACTION_STATE_LOG_REPLICATION_FACTOR",
    "ZOOKEEPER_CONNECTION_TIMEOUT_MS",
];

/// Older names, each with the variable that it overwrites.
const OLDER_NAMES: [(&str, &str); 5] = [
    ("KAFKA_BROKER_PASSWORD", "KAFKA_CLIENT_PASSWORDS"),
    ("KAFKA_BROKER_USER", "KAFKA_CLIENT_USERS"),
    ("KAFKA_LOGS_DIRS", "KAFKA_CFG_LOG_DIRS"),
    ("KAFKA_MAX_MESSAGE_BYTES", "KAFKA_CFG_MESSAGE_MAX_BYTES"),
    ("KAFKA_SEGMENT_BYTES", "KAFKA_CFG_LOG_SEGMENT_BYTES"),
];

/// Variables with a shell command, each with the key that its output sets.
const COMMANDS: [(&str, &str); 4] = [
    ("BROKER_ID_COMMAND", "broker.id"),
    ("KAFKA_BROKER_ID_COMMAND", "broker.id"),
    ("KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", VOTERS),
    ("KAFKA_NODE_ID_COMMAND", "node.id"),
];

/// The settings that may be in a file, which the variable with `_FILE` names.
const FROM_FILES: [&str; 4] = [
    "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS",
    "KAFKA_CFG_SASL_ENABLED_MECHANISMS",
    "KAFKA_CLUSTER_ID",
    "KAFKA_OPTS",
];

/// The prefixes of the variables for the image's start scripts. None of them is a configuration key.
const FOR_SCRIPTS: [&str; 16] = [
    "ALLOW_PLAINTEXT_LISTENER",
    "KAFKA_CLIENT_LISTENER",
    "KAFKA_CLIENT_SASL_MECHANISM",
    "KAFKA_CLUSTER_ID_FILE",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_INITIAL_CONTROLLERS",
    "KAFKA_KRAFT_CLUSTER_ID",
    "KAFKA_KRAFT_VERSION",
    "KAFKA_MOUNTED_CONF_DIR",
    "KAFKA_OPTS_FILE",
    "KAFKA_SKIP_KRAFT_STORAGE_INIT",
    "KAFKA_ZOOKEEPER_CONNECT_TIMEOUT_MS",
    "KAFKA_ZOOKEEPER_PASSWORD",
    "KAFKA_ZOOKEEPER_PROTOCOL",
    "KAFKA_ZOOKEEPER_TLS_",
    "KAFKA_ZOOKEEPER_USER",
];

/// Whether only Bitnami's image reads this variable.
pub(super) fn is_bitnamis(name: &str) -> bool {
    name.starts_with("KAFKA_CFG_")
        || is_bitnamis_variable(name)
        || is_for_scripts(name)
        || OLDER_NAMES.iter().chain(&COMMANDS).any(|(known, _)| *known == name)
}

/// Whether all images read this variable.
pub(super) fn is_shared(name: &str) -> bool {
    name.strip_prefix("KAFKA_")
        .is_some_and(|rest| WITHOUT_CFG.contains(&rest))
}

fn is_for_scripts(name: &str) -> bool {
    FOR_SCRIPTS.iter().any(|start| name.starts_with(start))
}

impl NodeVariables {
    /// Renames the variables of Bitnami's image to `KAFKA_*` variables, except for those of TLS and SASL.
    pub(super) fn translate_bitnami_names(&mut self) -> Result<()> {
        for (older, name) in OLDER_NAMES {
            if let Some(value) = self.variables.remove(older).filter(|value| !value.is_empty()) {
                self.variables.insert(name.to_owned(), value);
            }
        }
        for name in FROM_FILES {
            if let Some(value) = self.take(name)? {
                self.variables.insert(name.to_owned(), value);
            }
        }
        // The commands run first, because they may use the other variables under their given names.
        let outputs = self.run_commands()?;
        self.remove_cfg();
        for (key, output) in outputs {
            self.set(key, &output);
        }
        if let Some(id) = self.take("KAFKA_KRAFT_CLUSTER_ID")? {
            self.set_default("cluster.id", &id);
        }
        if let Some(controllers) = self.take("KAFKA_INITIAL_CONTROLLERS")?
            && self.get(VOTERS).is_none()
        {
            self.set_default(BOOTSTRAP_SERVERS, &addresses(&controllers));
        }
        self.variables.retain(|name, _| !is_for_scripts(name));
        Ok(())
    }

    fn remove_cfg(&mut self) {
        for (name, value) in self.variables.clone() {
            let Some(rest) = name.strip_prefix("KAFKA_CFG_") else {
                continue;
            };
            self.variables.remove(&name);
            // In variable names, `_` means a dot and `__` an underscore. Bitnami writes `SASL_SSL` and
            // `SASL_PLAINTEXT` with one `_`, so double it to keep the underscore.
            let rest = rest
                .replace("SASL_SSL", "SASL__SSL")
                .replace("SASL_PLAINTEXT", "SASL__PLAINTEXT");
            let without_cfg = self.variables.entry(format!("KAFKA_{rest}")).or_default();
            if without_cfg.is_empty() {
                *without_cfg = value;
            }
        }
    }

    /// Runs and removes the variables of [`COMMANDS`]. Returns each key with its value.
    fn run_commands(&mut self) -> Result<Vec<(&'static str, String)>> {
        let mut outputs = Vec::new();
        for (name, key) in COMMANDS {
            let Some(script) = self.variables.remove(name).filter(|script| !script.is_empty()) else {
                continue;
            };
            let done = Command::new("bash")
                .args(["-c", &script])
                .envs(&self.variables)
                .stderr(Stdio::inherit())
                .output()
                .with_context(|| format!("{name}: can't start bash"))?;
            ensure!(done.status.success(), "{name} failed with {}", done.status);
            outputs.push((key, String::from_utf8_lossy(&done.stdout).trim().to_owned()));
        }
        Ok(outputs)
    }

    /// Sets the names of the listeners that Bitnami's image assumes.
    pub(super) fn name_bitnamis_listeners(&mut self) {
        self.set_default("controller.listener.names", "CONTROLLER");
        let has = |name| self.listener(name).is_some();
        if has("INTERNAL") && !has("PLAINTEXT") && self.get("security.inter.broker.protocol").is_none() {
            self.set_default("inter.broker.listener.name", "INTERNAL");
        }
    }
}

/// The addresses in a list of `ID@HOST:PORT:DIRECTORY_ID`.
fn addresses(controllers: &str) -> String {
    let entries = controllers.split(',').map(|entry| {
        let rest = entry.split_once('@').map_or(entry, |(_, rest)| rest);
        rest.rsplit_once(':').map_or(rest, |(address, _)| address)
    });
    entries.collect::<Vec<_>>().join(",")
}
