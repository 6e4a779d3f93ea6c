//! A resource that is scarce on a node, in the words of `klamm cluster describe` and the console.
//!
//! It is no problem that needs care. The cluster works and recovers by itself, and scripts rely on the exit code.

use metadata::proto::ScarceResource;
use serde::Serialize;

use super::row::Row;
use crate::printable::printable;

/// A resource for which a node's clients wait.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Scarcity {
    resource: String,
    reason: String,
    heaviest_clients: Vec<Row>,
}

impl From<ScarceResource> for Scarcity {
    fn from(scarce: ScarceResource) -> Self {
        Self {
            resource: scarce.resource,
            reason: scarce.reason,
            heaviest_clients: scarce.heaviest.into_iter().map(Row::from).collect(),
        }
    }
}

impl Scarcity {
    /// What follows "node 1", as in "is short of CPU: it uses 1.9 of 2 cores".
    pub fn statement(&self) -> String {
        let resource = match self.resource.as_str() {
            "cpu" => "CPU",
            "disk" => "disk throughput",
            "network" => "network bandwidth",
            "logins" => "capacity for logins",
            other => other,
        };
        printable(&format!("is short of {resource}: {}", self.reason)).into_owned()
    }

    /// The heaviest clients, as in "backfill of user etl, web of user shop".
    pub fn clients(&self) -> String {
        let names = Vec::from_iter(
            self.heaviest_clients
                .iter()
                .map(|row| row.names.cells().join(" of user ")),
        );
        if names.is_empty() {
            "none in the last seconds".to_owned()
        } else {
            names.join(", ")
        }
    }
}
