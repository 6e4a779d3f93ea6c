//! Plans and stores a request to erase the records of keys.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context as _, Error, Result, ensure};
use bytes::Bytes;
use metadata::ERASED_KEYS_MAX;
use metadata::proto::erase_call::Call;
use metadata::proto::{EraseCall, EraseReply, EraseRequest, ErasureDescription};
use tokio::time::{Instant, sleep};
use types::ErrorCode;
use wire::OwnCall as _;

use super::calls::{ask_any, call_about, describe, reply_in};
use crate::brokers::Brokers;
use crate::error_advice::{Refusal, is_refused_with};
use crate::notices::Gauge;
use crate::partitions::leaders;
use crate::words::thousands;

/// All keys travel in one call, and in one batch of tombstones.
const KEY_BYTES_MAX: usize = 4 << 20;
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// What is known about one partition.
#[derive(Debug, Default)]
struct Counted {
    leader: i32,
    next_offset: i64,
    records: u64,
    /// The positions of the keys that have a record.
    found: BTreeSet<u32>,
}

/// A request that isn't stored yet.
#[derive(Debug)]
pub struct Erasing {
    topic: String,
    keys: Vec<Bytes>,
    /// The topic, and the deleted ones of its name.
    pub description: ErasureDescription,
    partitions: BTreeMap<i32, Counted>,
}

impl Erasing {
    /// Checks the permission, the topic and the limits. It changes nothing.
    pub async fn begin(brokers: &mut Brokers, topic: &str, keys: BTreeSet<Vec<u8>>) -> Result<Self> {
        ensure!(
            !topic.is_empty() && !keys.is_empty(),
            "give a topic and at least one key"
        );
        ensure!(
            keys.len() <= ERASED_KEYS_MAX && keys.iter().map(Vec::len).sum::<usize>() <= KEY_BYTES_MAX,
            "one request takes {ERASED_KEYS_MAX} keys with {} MiB in all: split the list",
            KEY_BYTES_MAX >> 20
        );
        let mut erasing = Self {
            topic: topic.to_owned(),
            keys: keys.into_iter().map(Bytes::from).collect(),
            description: ErasureDescription::default(),
            partitions: BTreeMap::new(),
        };
        let call = erasing.call(Call::Describe(true), erasing.keys.clone());
        erasing.description = describe(brokers, &erasing.what(), &call).await?;
        Ok(erasing)
    }

    /// The number of different keys.
    pub fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// The number of counted records.
    pub fn records(&self) -> u64 {
        self.partitions.values().map(|counted| counted.records).sum()
    }

    /// The number of keys with a counted record.
    pub fn found_keys(&self) -> usize {
        BTreeSet::from_iter(self.partitions.values().flat_map(|counted| &counted.found)).len()
    }

    /// Whether the request writes tombstones. A mirrored topic gets those of its source.
    pub fn writes_tombstones(&self) -> bool {
        self.description.is_compacted && !self.description.is_mirrored
    }

    /// Has the leaders count the keys' records. A later call counts only the new ones.
    pub async fn count(&mut self, brokers: &mut Brokers, progress: &mut dyn Gauge) -> Result<()> {
        self.find_leaders(brokers).await?;
        let indexes = Vec::from_iter(self.partitions.keys().copied());
        for (done, &index) in indexes.iter().enumerate() {
            // Producers may write faster than the count reads.
            let mut first_end = None;
            loop {
                let from = self.partitions.get(&index).map_or(0, |counted| counted.next_offset);
                let call = self.call(Call::CountFrom(from), self.keys.clone());
                let count = self.ask_leader(brokers, index, call).await?.count;
                let count = count.context("the broker's reply is incomplete")?;
                let counted = self.partitions.entry(index).or_default();
                counted.next_offset = count.next_offset;
                counted.records += count.records;
                counted.found.extend(count.found);
                let (end, records) = (*first_end.get_or_insert(count.end_offset), self.records());
                let share = (count.next_offset as f64 / end.max(1) as f64).min(1.0);
                progress.advance((done as f64 + share) / indexes.len() as f64, 0, &|_| {
                    format!("counting, {} records found", thousands(records))
                });
                if count.next_offset >= end {
                    break;
                }
            }
        }
        progress.finish();
        Ok(())
    }

    /// Writes the tombstones, and stores the request for the records before them. Returns its id.
    pub async fn store(&mut self, brokers: &mut Brokers, progress: &mut dyn Gauge) -> Result<u64> {
        if self.writes_tombstones() {
            self.count(brokers, progress).await?;
        }
        let deadline = Instant::now() + brokers.timeout();
        loop {
            match self.try_to_store(brokers).await {
                Err(error) if is_refused_with(&error, ErrorCode::FencedLeaderEpoch) && Instant::now() < deadline => {
                    sleep(RETRY_PAUSE).await;
                }
                stored => return stored.context("the request may not be stored: repeat the command"),
            }
        }
    }

    async fn try_to_store(&mut self, brokers: &mut Brokers) -> Result<u64> {
        self.find_leaders(brokers).await?;
        let mut ends = Vec::new();
        for index in Vec::from_iter(self.partitions.keys().copied()) {
            let counted = self.partitions.get(&index).filter(|_| self.writes_tombstones());
            let found = counted.into_iter().flat_map(|counted| &counted.found);
            let keys = Vec::from_iter(found.filter_map(|at| self.keys.get(*at as usize)).cloned());
            let call = self.call(Call::Seal(true), keys);
            let end = self.ask_leader(brokers, index, call).await?.end;
            ends.push(end.context("the broker's reply is incomplete")?);
        }
        let request = EraseRequest {
            ends,
            ..EraseRequest::default()
        };
        let call = self.call(Call::Store(request), self.keys.clone());
        Ok(ask_any(brokers, &self.what(), &call).await?.id)
    }

    async fn find_leaders(&mut self, brokers: &mut Brokers) -> Result<()> {
        if !self.description.topic_id.is_empty() {
            let metadata = brokers.refresh(Some(&[self.topic.as_str()])).await?;
            for ((_, index), leader) in leaders(&metadata) {
                self.partitions.entry(index).or_default().leader = leader;
            }
        }
        Ok(())
    }

    /// Follows the partition's leader until the command's timeout.
    async fn ask_leader(&mut self, brokers: &mut Brokers, partition: i32, call: EraseCall) -> Result<EraseReply> {
        let (request, deadline) = (
            EraseCall { partition, ..call }.request(),
            Instant::now() + brokers.timeout(),
        );
        loop {
            let leader = self.partitions.get(&partition).map_or(-1, |counted| counted.leader);
            let response = brokers.call(leader, &request).await;
            match response.and_then(|response| reply_in(&self.what(), &response)) {
                Err(error) if is_passing(&error) && Instant::now() < deadline => {
                    sleep(RETRY_PAUSE).await;
                    // The next attempt reports a cluster that stays out of reach.
                    let _ = self.find_leaders(brokers).await;
                }
                reply => return reply.with_context(|| format!("partition {partition} needs a leader that answers")),
            }
        }
    }

    fn call(&self, call: Call, keys: Vec<Bytes>) -> EraseCall {
        EraseCall {
            topic_id: self.description.topic_id.clone(),
            keys,
            ..call_about(&self.topic, call)
        }
    }

    fn what(&self) -> String {
        format!("erasing records of topic {}", self.topic)
    }
}

fn is_passing(error: &Error) -> bool {
    let passing = [
        ErrorCode::NotLeaderOrFollower,
        ErrorCode::FencedLeaderEpoch,
        ErrorCode::UnknownLeaderEpoch,
        ErrorCode::RequestTimedOut,
        ErrorCode::NotEnoughReplicas,
        ErrorCode::OffsetOutOfRange,
        ErrorCode::KafkaStorageError,
    ];
    !error.is::<Refusal>() || passing.into_iter().any(|code| is_refused_with(error, code))
}
