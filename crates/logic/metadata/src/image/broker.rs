//! The registration of a broker (KIP-631).
//!
//! META-6: only the registered broker epoch is valid. Requests and records with another epoch are refused.

use std::collections::BTreeSet;

use config::SecurityProtocol;
use types::{BrokerEpoch, BrokerId, DirectoryId, TopicIdPartition, Uuid};

use crate::proto;
use crate::record::{ReplayError, partition_from, uuid_bytes, uuid_from};

/// Kafka's number for a security protocol.
#[must_use]
pub fn security_protocol_code(protocol: SecurityProtocol) -> i16 {
    match protocol {
        SecurityProtocol::Plaintext => 0,
        SecurityProtocol::Ssl => 1,
        SecurityProtocol::SaslPlaintext => 2,
        SecurityProtocol::SaslSsl => 3,
    }
}

/// The security protocol with this number.
fn security_protocol_from_code(code: i32) -> Option<SecurityProtocol> {
    match code {
        0 => Some(SecurityProtocol::Plaintext),
        1 => Some(SecurityProtocol::Ssl),
        2 => Some(SecurityProtocol::SaslPlaintext),
        3 => Some(SecurityProtocol::SaslSsl),
        _ => None,
    }
}

/// An advertised listener of a broker.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BrokerListener {
    /// The name, usually in upper case.
    pub name: String,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: u16,
    /// The security protocol.
    pub security_protocol: SecurityProtocol,
}

/// The committed state of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerRegistration {
    /// The broker.
    pub id: BrokerId,
    /// The broker epoch: the offset in the metadata log at which the broker's current process registered.
    pub epoch: BrokerEpoch,
    /// The id of the broker's process. Each start has a new one.
    pub incarnation_id: Uuid,
    /// The advertised listeners.
    pub listeners: Vec<BrokerListener>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// The ids of the broker's log directories.
    pub directories: Vec<DirectoryId>,
    /// Whether the broker is fenced, because it has no session or hasn't caught up with the metadata. A fenced broker
    /// can't lead or join an ISR.
    pub fenced: bool,
    /// Whether the broker is handing its partitions' leadership to other brokers before it stops.
    pub in_controlled_shutdown: bool,
    /// The features that the broker supports.
    pub features: Vec<proto::SupportedFeature>,
    /// Replicas in offline log directories. They can't lead or join an ISR.
    pub offline_replicas: BTreeSet<TopicIdPartition>,
    /// Replicas in full log directories. They can be read, but accept no records until their directory has free space
    /// again.
    pub full_replicas: BTreeSet<TopicIdPartition>,
    /// Whether the broker's inter-broker address refuses connections. Such a broker only leads partitions that no other
    /// replica can lead (META-10).
    pub unreachable: bool,
}

impl BrokerRegistration {
    /// Whether the broker can lead and join ISRs. It is neither fenced nor in controlled shutdown.
    #[must_use]
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// The listener with this name, ignoring case.
    #[must_use]
    pub fn listener(&self, name: &str) -> Option<&BrokerListener> {
        self.listeners
            .iter()
            .find(|listener| listener.name.eq_ignore_ascii_case(name))
    }

    /// Parses the record of a registration.
    ///
    /// # Errors
    /// An id isn't 16 bytes long, or a listener has an invalid port or protocol.
    pub fn from_record(record: &proto::RegisterBroker) -> Result<Self, ReplayError> {
        let listeners = record
            .listeners
            .iter()
            .map(listener_from)
            .collect::<Result<Vec<_>, _>>()?;
        let directories = directories_from(&record.directory_ids)?;
        Ok(Self {
            id: BrokerId(record.broker_id),
            epoch: BrokerEpoch(record.broker_epoch),
            incarnation_id: uuid_from(&record.incarnation_id)?,
            listeners,
            rack: record.rack.clone(),
            directories,
            fenced: record.fenced,
            in_controlled_shutdown: record.in_controlled_shutdown,
            features: record.features.clone(),
            offline_replicas: replicas_from(&record.offline_replicas)?,
            full_replicas: replicas_from(&record.full_replicas)?,
            unreachable: record.unreachable,
        })
    }

    /// The record for this registration.
    #[must_use]
    pub fn to_record(&self) -> proto::RegisterBroker {
        proto::RegisterBroker {
            broker_id: self.id.0,
            broker_epoch: self.epoch.0,
            incarnation_id: uuid_bytes(self.incarnation_id),
            listeners: self.listeners.iter().map(listener_record).collect(),
            rack: self.rack.clone(),
            directory_ids: self.directories.iter().map(|id| uuid_bytes(id.0)).collect(),
            fenced: self.fenced,
            in_controlled_shutdown: self.in_controlled_shutdown,
            features: self.features.clone(),
            offline_replicas: replica_records(&self.offline_replicas),
            full_replicas: replica_records(&self.full_replicas),
            unreachable: self.unreachable,
        }
    }

    /// Applies a committed change.
    ///
    /// # Errors
    /// An id in the record isn't 16 bytes long. The registration stays unchanged.
    pub(super) fn apply(&mut self, change: &proto::BrokerChange) -> Result<(), ReplayError> {
        let offline = replicas_from(&change.offline_replicas)?;
        let full = replicas_from(&change.full_replicas)?;
        let not_full = replicas_from(&change.not_full_replicas)?;
        let directories = change
            .directories
            .as_ref()
            .map(|directories| directories_from(&directories.ids))
            .transpose()?;
        self.fenced = change.fenced.unwrap_or(self.fenced);
        self.in_controlled_shutdown = change.in_controlled_shutdown.unwrap_or(self.in_controlled_shutdown);
        self.unreachable = change.unreachable.unwrap_or(self.unreachable);
        if let Some(directories) = directories {
            self.directories = directories;
        }
        self.offline_replicas.extend(offline);
        self.full_replicas.retain(|id| !not_full.contains(id));
        self.full_replicas.extend(full);
        Ok(())
    }
}

fn directories_from(ids: &[bytes::Bytes]) -> Result<Vec<DirectoryId>, ReplayError> {
    ids.iter().map(|id| uuid_from(id).map(DirectoryId)).collect()
}

fn replicas_from(replicas: &[proto::ReplicaOf]) -> Result<BTreeSet<TopicIdPartition>, ReplayError> {
    replicas
        .iter()
        .map(|replica| partition_from(&replica.topic_id, replica.index))
        .collect()
}

pub(crate) fn replica_records(replicas: &BTreeSet<TopicIdPartition>) -> Vec<proto::ReplicaOf> {
    let record = |id: &TopicIdPartition| proto::ReplicaOf {
        topic_id: uuid_bytes(id.topic_id.0),
        index: id.partition.0,
    };
    replicas.iter().map(record).collect()
}

fn listener_from(listener: &proto::Listener) -> Result<BrokerListener, ReplayError> {
    let port = u16::try_from(listener.port).map_err(|_| ReplayError::InvalidListener(listener.name.clone()))?;
    let security_protocol = security_protocol_from_code(listener.security_protocol)
        .ok_or_else(|| ReplayError::InvalidListener(listener.name.clone()))?;
    Ok(BrokerListener {
        name: listener.name.clone(),
        host: listener.host.clone(),
        port,
        security_protocol,
    })
}

fn listener_record(listener: &BrokerListener) -> proto::Listener {
    proto::Listener {
        name: listener.name.clone(),
        host: listener.host.clone(),
        port: u32::from(listener.port),
        security_protocol: i32::from(security_protocol_code(listener.security_protocol)),
    }
}
