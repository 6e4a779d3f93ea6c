//! Encodes Fetch responses without copying their records.
//!
//! The codec would copy all record batches into one buffer. This encoder writes only the other fields into a buffer.
//! The frame alternates between slices of that buffer and the record slices from the log (WIRE-3):
//!
//! ```text
//! | size, header, topic, partition 0, records length | batches ... | tags, partition 1, records length | batches ... |
//!   slice of one buffer                                log's bytes   slice of one buffer                 log's bytes
//! ```
//!
//! - FETCH-1: in each version, the concatenated slices equal the bytes that the codec would write (a test compares
//!   them).
//! - FETCH-2: an empty record set has length 0 and is never null, because consumers treat null as a corrupt response.

use bytes::{BufMut, Bytes};
use types::{BrokerId, EpochEnd, ErrorCode, LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicId, TopicName};

use crate::apis::{response_header_version, served_api};
use crate::chain::Chain;
use crate::messages::ApiKey;
use crate::response::{EncodeError, ResponseFrame, frame_size, put_header};
use crate::varint;

const API_KEY: i16 = ApiKey::Fetch as i16;

/// A Fetch response (key 1) of any supported version. Fields that a version lacks aren't encoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchResponse {
    /// The throttle time in milliseconds.
    pub throttle_time_ms: i32,
    /// The error of the whole request (v7 and up). It usually concerns the fetch session.
    pub error: ErrorCode,
    /// The fetch session, 0 for none (v7 and up, KIP-227).
    pub session_id: i32,
    /// The topics, in the order of the request.
    pub topics: Vec<FetchTopic>,
    /// The addresses of the leaders in [`FetchPartition::current_leader`] (v16 and up, KIP-951).
    pub node_endpoints: Vec<FetchNodeEndpoint>,
}

/// A topic's partitions in a Fetch response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchTopic {
    /// The name, encoded up to v12.
    pub name: TopicName,
    /// The id, encoded from v13 on (KIP-516).
    pub id: TopicId,
    /// The partitions, in the order of the request.
    pub partitions: Vec<FetchPartition>,
}

/// The response for one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchPartition {
    /// The partition's index in its topic.
    pub index: PartitionIndex,
    /// The partition's error code, or `ErrorCode::None`.
    pub error: ErrorCode,
    /// The high watermark, exclusive; -1 with an error.
    pub high_watermark: Offset,
    /// The last stable offset, exclusive; -1 with an error.
    pub last_stable_offset: Offset,
    /// The log start offset (v5 and up); -1 with an error.
    pub log_start_offset: Offset,
    /// The aborted transactions. `None` is null, which Kafka returns for `read_uncommitted` and with errors.
    pub aborted_transactions: Option<Vec<FetchAbortedTransaction>>,
    /// The replica that the consumer should fetch from (v11 and up, KIP-392).
    pub preferred_read_replica: Option<BrokerId>,
    /// Set if the follower's log diverges: the largest leader epoch that both logs may share, and its end offset in
    /// the leader's log (v12 and up, KIP-595).
    pub diverging_epoch: Option<EpochEnd>,
    /// The current leader, if the error tells the client to use another broker (v12 and up, KIP-951).
    pub current_leader: Option<FetchLeader>,
    /// The record batches in offset order, one or more in each slice. Only the last batch may be incomplete.
    pub records: Vec<Bytes>,
    /// Records that follow `records`, and that the sender reads only when their turn comes.
    pub deferred: Option<FetchDeferred>,
}

/// Records for which the encoded response has only a place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FetchDeferred {
    /// The number by which the sender finds the records.
    pub number: u32,
    /// Their exact size.
    pub size_bytes: u32,
}

impl FetchPartition {
    /// A response without records, as Kafka returns it for an error.
    #[must_use]
    pub fn of_error(index: PartitionIndex, error: ErrorCode) -> Self {
        Self {
            index,
            error,
            high_watermark: Offset(-1),
            last_stable_offset: Offset(-1),
            log_start_offset: Offset(-1),
            aborted_transactions: None,
            preferred_read_replica: None,
            diverging_epoch: None,
            current_leader: None,
            records: Vec::new(),
            deferred: None,
        }
    }

    /// The size of all records.
    #[must_use]
    pub fn records_bytes(&self) -> usize {
        let deferred = self.deferred.map_or(0, |deferred| deferred.size_bytes as usize);
        deferred + self.records.iter().map(Bytes::len).sum::<usize>()
    }
}

/// An aborted transaction. Consumers skip its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FetchAbortedTransaction {
    /// The producer id of the aborted transaction.
    pub producer_id: ProducerId,
    /// The offset of the transaction's first record in this partition.
    pub first_offset: Offset,
}

/// The current leader and its epoch, as far as this broker knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FetchLeader {
    /// The leader; -1 for none.
    pub leader_id: BrokerId,
    /// The leader epoch.
    pub leader_epoch: LeaderEpoch,
}

/// The address of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchNodeEndpoint {
    /// The broker's node id.
    pub node_id: BrokerId,
    /// The broker's advertised host on the client's listener.
    pub host: String,
    /// The broker's advertised port on the client's listener.
    pub port: i32,
    /// The broker's `broker.rack`.
    pub rack: Option<String>,
}

impl FetchResponse {
    /// Encodes the response, with size prefix and header, as a chain of slices.
    ///
    /// # Errors
    /// [`EncodeError::UnsupportedVersion`] for an unsupported version, [`EncodeError::TooLong`] if the frame or one
    /// partition's records exceed 2 GiB, and [`EncodeError::StringTooLong`] for a name above 32767 bytes.
    pub fn encode(&self, version: i16, correlation_id: i32) -> Result<ResponseFrame, EncodeError> {
        let unsupported = EncodeError::UnsupportedVersion {
            api_key: API_KEY,
            version,
        };
        if !served_api(API_KEY).is_some_and(|api| api.serves(version)) {
            return Err(unsupported);
        }
        let header_version = response_header_version(API_KEY, version).ok_or(unsupported)?;
        let mut out = Encoder::new(version, self.fields_bytes_estimate());
        put_header(&mut out.chain.fields, header_version, correlation_id);
        out.response(self)?;
        out.chain.into_frame(API_KEY)
    }

    /// Estimates the size of the response without its records. The estimate errs on the high side, because a second
    /// allocation costs more than some spare bytes.
    fn fields_bytes_estimate(&self) -> usize {
        let topics = self.topics.iter().map(|topic| {
            let aborted = topic
                .partitions
                .iter()
                .filter_map(|partition| partition.aborted_transactions.as_ref());
            let aborted: usize = aborted.map(|list| list.len() * 17).sum();
            32 + topic.name.as_str().len() + topic.partitions.len() * 96 + aborted
        });
        64 + topics.sum::<usize>() + self.node_endpoints.len() * 128
    }
}

/// Writes a Fetch response of one version.
struct Encoder {
    version: i16,
    flexible: bool,
    chain: Chain,
}

impl Encoder {
    fn new(version: i16, fields_bytes: usize) -> Self {
        Self {
            version,
            flexible: version >= 12,
            chain: Chain::new(fields_bytes),
        }
    }

    fn response(&mut self, response: &FetchResponse) -> Result<(), EncodeError> {
        self.chain.fields.put_i32(response.throttle_time_ms);
        if self.version >= 7 {
            self.chain.fields.put_i16(response.error.code());
            self.chain.fields.put_i32(response.session_id);
        }
        self.array_length(response.topics.len())?;
        for topic in &response.topics {
            self.topic(topic)?;
        }
        if self.version >= 16 && !response.node_endpoints.is_empty() {
            varint::put(&mut self.chain.fields, 1);
            self.node_endpoints(&response.node_endpoints)
        } else {
            self.no_tagged_fields();
            Ok(())
        }
    }

    fn topic(&mut self, topic: &FetchTopic) -> Result<(), EncodeError> {
        if self.version <= 12 {
            self.string(topic.name.as_str())?;
        } else {
            self.chain.fields.put_slice(topic.id.0.as_bytes());
        }
        self.array_length(topic.partitions.len())?;
        for partition in &topic.partitions {
            self.partition(partition)?;
        }
        self.no_tagged_fields();
        Ok(())
    }

    fn partition(&mut self, partition: &FetchPartition) -> Result<(), EncodeError> {
        self.chain.fields.put_i32(partition.index.0);
        self.chain.fields.put_i16(partition.error.code());
        self.chain.fields.put_i64(partition.high_watermark.0);
        self.chain.fields.put_i64(partition.last_stable_offset.0);
        if self.version >= 5 {
            self.chain.fields.put_i64(partition.log_start_offset.0);
        }
        match &partition.aborted_transactions {
            Some(aborted) => {
                self.array_length(aborted.len())?;
                for transaction in aborted {
                    self.chain.fields.put_i64(transaction.producer_id.0);
                    self.chain.fields.put_i64(transaction.first_offset.0);
                    self.no_tagged_fields();
                }
            }
            None if self.flexible => self.chain.fields.put_u8(0),
            None => self.chain.fields.put_i32(-1),
        }
        if self.version >= 11 {
            self.chain
                .fields
                .put_i32(partition.preferred_read_replica.map_or(-1, |replica| replica.0));
        }
        self.records(partition)?;
        if self.flexible {
            self.partition_tags(partition);
        }
        Ok(())
    }

    fn records(&mut self, partition: &FetchPartition) -> Result<(), EncodeError> {
        self.array_length(partition.records_bytes())?;
        self.chain.put_records(&partition.records);
        if let Some(deferred) = partition.deferred {
            self.chain.put_place(deferred.size_bytes as usize);
        }
        Ok(())
    }

    fn partition_tags(&mut self, partition: &FetchPartition) {
        let tags = [partition.diverging_epoch.is_some(), partition.current_leader.is_some()];
        varint::put(&mut self.chain.fields, tags.into_iter().map(u32::from).sum());
        if let Some(end) = partition.diverging_epoch {
            self.tag(0, 4 + 8 + 1);
            self.chain.fields.put_i32(end.epoch.0);
            self.chain.fields.put_i64(end.end_offset.0);
            self.no_tagged_fields();
        }
        if let Some(leader) = partition.current_leader {
            self.tag(1, 4 + 4 + 1);
            self.chain.fields.put_i32(leader.leader_id.0);
            self.chain.fields.put_i32(leader.leader_epoch.0);
            self.no_tagged_fields();
        }
    }

    /// Writes the leaders' endpoints as tagged field 0. They are encoded separately first, because their size precedes
    /// them.
    fn node_endpoints(&mut self, endpoints: &[FetchNodeEndpoint]) -> Result<(), EncodeError> {
        let mut value = Self::new(self.version, endpoints.len() * 64);
        value.array_length(endpoints.len())?;
        for endpoint in endpoints {
            value.chain.fields.put_i32(endpoint.node_id.0);
            value.string(&endpoint.host)?;
            value.chain.fields.put_i32(endpoint.port);
            match &endpoint.rack {
                Some(rack) => value.string(rack)?,
                None => value.chain.fields.put_u8(0),
            }
            value.no_tagged_fields();
        }
        self.tag(0, value.chain.fields.len());
        self.chain.fields.put_slice(&value.chain.fields);
        Ok(())
    }

    fn tag(&mut self, tag: u32, length: usize) {
        varint::put(&mut self.chain.fields, tag);
        varint::put(&mut self.chain.fields, u32::try_from(length).unwrap_or(u32::MAX));
    }

    fn no_tagged_fields(&mut self) {
        if self.flexible {
            self.chain.fields.put_u8(0);
        }
    }

    /// Writes the length of an array or of bytes: an int32, or in flexible versions a varint of length + 1.
    fn array_length(&mut self, length: usize) -> Result<(), EncodeError> {
        let length = frame_size(API_KEY, length)?;
        if self.flexible {
            varint::put(&mut self.chain.fields, length.unsigned_abs() + 1);
        } else {
            self.chain.fields.put_i32(length);
        }
        Ok(())
    }

    fn string(&mut self, text: &str) -> Result<(), EncodeError> {
        let length = i16::try_from(text.len()).map_err(|_| EncodeError::StringTooLong {
            api_key: API_KEY,
            length_bytes: text.len(),
        })?;
        if self.flexible {
            varint::put(&mut self.chain.fields, u32::from(length.unsigned_abs()) + 1);
        } else {
            self.chain.fields.put_i16(length);
        }
        self.chain.fields.put_slice(text.as_bytes());
        Ok(())
    }
}

#[cfg(test)]
#[path = "fetch_response_tests.rs"]
mod tests;
