//! Requests to the registry of a node.

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, Visitor, wait_until};
use serde_json::{Value, json};

pub(super) const LISTENER: &str = "klamm.schema.registry.listener";
pub(super) const SECONDS: u64 = 60;

/// Brokers that serve the registry on free ports.
pub(super) fn with_registry(brokers: usize) -> ClusterBuilder {
    ClusterBuilder::new(brokers).property(LISTENER, "127.0.0.1:0")
}

/// An Avro record with one optional field. All these schemas are compatible.
pub(super) fn record_with(field: &str) -> String {
    json!({"type": "record", "name": "Order", "fields": [{"name": field, "type": "int", "default": 0}]}).to_string()
}

/// The registry's port, until its node restarts.
pub(super) struct Rest {
    /// As `host:port`.
    pub(super) address: String,
}

impl Rest {
    pub(super) fn of(cluster: &Cluster, id: i32) -> Self {
        let node = cluster.nodes().iter().find(|node| node.id() == id).unwrap();
        node.wait_until_ready(SECONDS).unwrap();
        node.wait_for_log("schema_registry=http", SECONDS).unwrap();
        let log = node.log();
        let (_, rest) = log.rsplit_once("schema_registry=http").unwrap();
        let address = rest.split_once("://").unwrap().1.split_whitespace().next();
        Self {
            address: address.unwrap().to_owned(),
        }
    }

    /// Sends a request once.
    pub(super) fn send(&self, method: &str, path: &str, body: &str) -> (u16, Value) {
        let reply = Visitor::of(&self.address).send(method, path, &[], body).unwrap();
        (reply.status, serde_json::from_str(&reply.body).unwrap())
    }

    /// Repeats a request after 503, as clients do. Every other answer is final.
    pub(super) fn ask(&self, method: &str, path: &str, body: &str) -> (u16, Value) {
        let answer = wait_until(&format!("an answer to {method} {path}"), SECONDS, || {
            let (status, body) = self.send(method, path, body);
            ensure!(status != 503, "{body}");
            Ok(Some((status, body)))
        });
        answer.unwrap()
    }

    pub(super) fn get(&self, path: &str) -> (u16, Value) {
        self.ask("GET", path, "")
    }

    /// Registers an Avro schema, and returns its id.
    pub(super) fn register(&self, subject: &str, schema: &str) -> i64 {
        let body = json!({"schema": schema}).to_string();
        let (status, answer) = self.ask("POST", &format!("/subjects/{subject}/versions"), &body);
        assert_eq!(status, 200, "{answer}");
        answer["id"].as_i64().unwrap()
    }
}
