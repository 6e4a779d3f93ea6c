//! The state and the settings that all simulated clients share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use records::{Tail, batches};
use types::Offset;

use crate::clock::wall_time;
use crate::epochs::Epochs;
use crate::fabric::NodeId;
use crate::history::History;
use crate::network::SimNetwork;
use crate::transactions::Ledger;

/// The topic of the producers.
pub(crate) const TOPIC: &str = "events";
/// The consumer group.
pub(crate) const GROUP: &str = "readers";
/// The members' session timeout.
pub(crate) const SESSION_MS: i32 = 3_000;
/// The members' rebalance timeout.
pub(crate) const REBALANCE_MS: i32 = 3_000;
/// Timeout in produce requests.
pub(crate) const COMMIT_MS: i32 = 1_500;
/// Longest wait in fetch requests.
pub(crate) const FETCH_WAIT_MS: i32 = 250;
/// Timeout in requests that create topics.
pub(crate) const CREATE_MS: i32 = 2_000;
/// The type of an unclean election in ElectLeaders.
pub(crate) const UNCLEAN_ELECTION: i8 = 1;

/// State that all clients share.
#[derive(Debug, Clone)]
pub(crate) struct Clients {
    pub(crate) network: SimNetwork,
    /// Clients begin with the brokers from `first_broker` to `nodes`.
    pub(crate) first_broker: NodeId,
    pub(crate) nodes: NodeId,
    /// That of the topics that clients create.
    pub(crate) replication_factor: i16,
    /// Whether clients avoid the broker that has failed last, as real ones do. Runs that limit a stall need this.
    pub(crate) avoid_failed_broker: bool,
    /// Whether producers use few keys, and also null keys, headers and compression.
    pub(crate) has_few_keys: bool,
    pub(crate) history: History,
    pub(crate) ledger: Arc<Mutex<Ledger>>,
    pub(crate) epochs: Arc<Mutex<Epochs>>,
    /// Set when the producers must stop.
    pub(crate) stop: Arc<AtomicBool>,
    /// Set while the producers must begin no batch. They still retry the earlier ones.
    pub(crate) quiet: Arc<AtomicBool>,
    /// Set if a policy may refuse producers.
    pub(crate) has_policy: Arc<AtomicBool>,
    /// The number of producers that are still running.
    pub(crate) writing: Arc<AtomicUsize>,
}

impl Clients {
    pub(crate) fn stopping(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    pub(crate) fn is_quiet(&self) -> bool {
        self.quiet.load(Ordering::Relaxed)
    }

    /// Whether the run expects POLICY_VIOLATION. If so, it counts one.
    pub(crate) fn accepts_policy_refusal(&self) -> bool {
        let has_policy = self.has_policy.load(Ordering::Relaxed);
        if has_policy {
            self.count_fault("refusal by a policy");
        }
        has_policy
    }

    /// The simulated milliseconds since the run began. Only a client's task may call this.
    pub(crate) fn now_ms(&self) -> u64 {
        let began = wall_time(0);
        self.network.now().0.abs_diff(began.0)
    }

    /// Counts a client's fault, or an action of an administrator, for the run's statistics.
    pub(crate) fn count_fault(&self, kind: &'static str) {
        *self.ledger.lock().faults.entry(kind).or_default() += 1;
    }
}

/// The records of whole batches, as (offset, value).
pub(crate) fn values_of(bytes: &Bytes) -> Vec<(Offset, String)> {
    let mut values = Vec::new();
    for batch in batches(bytes, Tail::MayBeTruncated).flatten() {
        let Ok(records) = batch.records() else { continue };
        for record in records.flatten() {
            let value = record.value.as_deref().unwrap_or_default();
            values.push((record.offset, String::from_utf8_lossy(value).into_owned()));
        }
    }
    values
}
