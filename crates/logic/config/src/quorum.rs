//! The configuration with which a node finds the metadata quorum.
//!
//! `controller.quorum.voters` lists the initial voters of a new cluster. `controller.quorum.bootstrap.servers` only has
//! addresses at which a node can ask for the current voters (KIP-853). One of the two keys is required. Later changes
//! to the voter set are stored in the metadata log, not in the configuration.

use std::collections::BTreeMap;
use std::time::Duration;

use types::BrokerId;

use crate::listeners::Endpoint;
use crate::reader::Reader;
use crate::server::ProcessRoles;

/// One of the initial voters in `controller.quorum.voters`.
#[derive(Debug, Clone, PartialEq, Eq, derive_more::Display)]
#[display("{id}@{endpoint}")]
pub struct QuorumVoter {
    /// The voter's `node.id`.
    pub id: BrokerId,
    /// The address of the voter's controller listener.
    pub endpoint: Endpoint,
}

/// The keys about the metadata quorum.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QuorumConfig {
    /// `controller.quorum.voters`, ordered by id, each id once.
    pub voters: Vec<QuorumVoter>,
    /// `controller.quorum.bootstrap.servers`.
    pub bootstrap_servers: Vec<Endpoint>,
    /// `controller.quorum.auto.join.enable`: whether a controller adds itself to the voters.
    pub auto_join: bool,
    /// `controller.quorum.fetch.timeout.ms`.
    pub fetch_timeout: Duration,
    /// `controller.quorum.election.timeout.ms`.
    pub election_timeout: Duration,
    /// `controller.quorum.election.backoff.max.ms`.
    pub election_backoff_max: Duration,
    /// A metadata snapshot is written after this many bytes of new metadata records.
    pub snapshot_after_bytes: u64,
    /// The feature levels of a new cluster, if `kafka-storage format` has stored some. No key sets them.
    pub first_features: Option<BTreeMap<String, u16>>,
}

impl QuorumConfig {
    const VOTERS: &'static str = "controller.quorum.voters";
    const SERVERS: &'static str = "controller.quorum.bootstrap.servers";

    pub(crate) fn read(reader: &mut Reader<'_>, node_id: BrokerId, roles: ProcessRoles) -> Self {
        let voters = Self::read_voters(reader);
        let mut bootstrap_servers = Vec::new();
        for text in reader.list(Self::SERVERS) {
            match parse_address(text).filter(|endpoint| endpoint.port != 0) {
                Some(endpoint) => bootstrap_servers.push(endpoint),
                None => reader.invalid(Self::SERVERS, text, "expected host:port, as in localhost:9093"),
            }
        }
        if reader.given(Self::VOTERS).is_none() && reader.given(Self::SERVERS).is_none() {
            reader.missing(
                Self::VOTERS,
                format!(
                    "list the controllers as id@host:port, separated by commas, or set {} to host:port",
                    Self::SERVERS
                ),
            );
        }
        let is_known = ["node.id", "broker.id", "process.roles", Self::VOTERS]
            .iter()
            .all(|key| !reader.is_wrong(key));
        if is_known && !voters.is_empty() {
            check_listed(reader, &voters, node_id, roles);
        }
        let bytes = reader.long("metadata.log.max.record.bytes.between.snapshots");
        Self {
            voters,
            bootstrap_servers,
            auto_join: reader.boolean("controller.quorum.auto.join.enable"),
            fetch_timeout: reader.milliseconds("controller.quorum.fetch.timeout.ms"),
            election_timeout: reader.milliseconds("controller.quorum.election.timeout.ms"),
            election_backoff_max: reader.milliseconds("controller.quorum.election.backoff.max.ms"),
            snapshot_after_bytes: u64::try_from(bytes).unwrap_or(1).max(1),
            first_features: None,
        }
    }

    fn read_voters(reader: &mut Reader<'_>) -> Vec<QuorumVoter> {
        let mut voters: Vec<QuorumVoter> = Vec::new();
        for text in reader.list(Self::VOTERS) {
            let parsed = text.split_once('@').and_then(|(id, address)| {
                let id = id.trim().parse::<i32>().ok().filter(|id| *id >= 0)?;
                Some(QuorumVoter {
                    id: BrokerId(id),
                    endpoint: parse_address(address)?,
                })
            });
            match parsed {
                None => reader.invalid(Self::VOTERS, text, "expected id@host:port, as in 1@localhost:9093"),
                Some(voter) if voters.iter().any(|other| other.id == voter.id) => {
                    reader.invalid(Self::VOTERS, text, format!("the id {} occurs twice", voter.id));
                }
                Some(voter) => voters.push(voter),
            }
        }
        // A connection to 0.0.0.0 reaches this machine. So that address works only if all voters run here.
        let is_here = |voter: &QuorumVoter| voter.endpoint.is_unroutable() || voter.endpoint.is_loopback();
        let are_all_here = voters.iter().all(is_here);
        for voter in voters.iter_mut().filter(|voter| voter.endpoint.is_unroutable()) {
            if are_all_here {
                let loopback = if voter.endpoint.host == "::" {
                    "::1"
                } else {
                    "127.0.0.1"
                };
                loopback.clone_into(&mut voter.endpoint.host);
            } else {
                let expected = "other nodes can't connect to 0.0.0.0; use a name or an address";
                reader.invalid(Self::VOTERS, voter.to_string(), expected);
            }
        }
        voters.sort_unstable_by_key(|voter| voter.id);
        voters
    }
}

/// Parses a controller's address. An empty host is this machine, as in Java.
fn parse_address(text: &str) -> Option<Endpoint> {
    let mut endpoint = Endpoint::parse(text)?;
    if endpoint.host.is_empty() {
        endpoint.host.push_str("localhost");
    }
    Some(endpoint)
}

/// Checks that `controller.quorum.voters` lists this node if and only if it is a controller.
fn check_listed(reader: &mut Reader<'_>, voters: &[QuorumVoter], node_id: BrokerId, roles: ProcessRoles) {
    let listed = voters.iter().any(|voter| voter.id == node_id);
    let expected = if roles.controller && !listed {
        format!(
            "this controller's node.id is {node_id}, which isn't listed: add {node_id}@host:port, or set {} to host:port \
             instead of the list",
            QuorumConfig::SERVERS
        )
    } else if !roles.controller && listed {
        format!(
            "it lists {node_id}, which is this broker's node.id: change the node.id, or add controller to \
             process.roles"
        )
    } else {
        return;
    };
    let given = reader.given(QuorumConfig::VOTERS).unwrap_or_default();
    reader.invalid(QuorumConfig::VOTERS, given, expected);
}
