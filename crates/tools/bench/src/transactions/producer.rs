//! A transactional producer. It sends the same requests as Kafka's Java client, with the protocol of KIP-98 or KIP-890.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use client::{Client, Connector};
use futures::future::try_join_all;
use types::{ProducerIdAndEpoch, TimestampMs, TransactionVersion};
use wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use wire::messages::txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};
use wire::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, GroupId, InitProducerIdRequest, ProduceRequest,
    TopicName, TransactionalId, TxnOffsetCommitRequest,
};
use wire::protocol::StrBytes;

use super::batches::Template;
use crate::coordinator::{GROUP, TRANSACTION, connect, connect_to_coordinator};
use crate::retry::{GIVE_UP_AFTER, call, first_error};

/// The Java client's default of `transaction.timeout.ms`.
const TRANSACTION_TIMEOUT_MS: i32 = 60_000;
/// The last version of AddPartitionsToTxn for clients.
const ADD_PARTITIONS_VERSION: i16 = 3;
/// The first version of each request that uses the transaction protocol of KIP-890.
const PRODUCE_V2_FROM: i16 = 12;
const OFFSET_COMMIT_V2_FROM: i16 = 5;
const END_V2_FROM: i16 = 5;

/// The topic, record batches and settings that all producers of a run share.
pub(super) struct Load {
    /// The name of the consumer group whose offsets are committed. It is also the prefix of the transactional ids.
    pub(super) name: StrBytes,
    pub(super) topic: TopicName,
    /// The address of each partition's leader.
    pub(super) leaders: Vec<String>,
    /// The batches of one transaction.
    pub(super) batches: Vec<Template>,
    pub(super) version: TransactionVersion,
    pub(super) with_offsets: bool,
    pub(super) connector: Connector,
}

impl Load {
    /// The highest version of a request that the selected transaction protocol allows. `v2_from` is the request's first
    /// KIP-890 version.
    fn newest(&self, v2_from: i16) -> i16 {
        match self.version {
            TransactionVersion::V1 => v2_from - 1,
            TransactionVersion::V2 => v2_from,
        }
    }
}

/// A producer with its own connections.
pub(super) struct Producer<'a> {
    load: &'a Load,
    id: TransactionalId,
    instance: ProducerIdAndEpoch,
    coordinator: Client,
    group_coordinator: Option<Client>,
    leaders: BTreeMap<&'a str, Client>,
    sequences: BTreeMap<usize, i32>,
    /// Selects the partition of the next batch. Batches go to the partitions in turn.
    turn: usize,
    /// The partition whose offset this producer commits, and the offset.
    consumed: (i32, i64),
}

impl<'a> Producer<'a> {
    /// Connects to the leaders and coordinators, and gets a producer id.
    pub(super) async fn start(load: &'a Load, number: usize) -> Result<Self> {
        let mut leaders = BTreeMap::new();
        for address in &load.leaders {
            if !leaders.contains_key(address.as_str()) {
                leaders.insert(address.as_str(), connect(&load.connector, address).await?);
            }
        }
        let any = leaders.values_mut().next().context("the topic has no partitions")?;
        let id = TransactionalId(StrBytes::from_string(format!("{}-{number}", load.name)));
        let mut coordinator = connect_to_coordinator(&load.connector, any, TRANSACTION, &id.0).await?;
        let group_coordinator = if load.with_offsets {
            Some(connect_to_coordinator(&load.connector, any, GROUP, &load.name).await?)
        } else {
            None
        };
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(id.clone()))
            .with_transaction_timeout_ms(TRANSACTION_TIMEOUT_MS);
        let given = call(&mut coordinator, "InitProducerId", &request, i16::MAX, |response| {
            response.error_code
        })
        .await?;
        Ok(Self {
            load,
            id,
            instance: ProducerIdAndEpoch::new(given.producer_id.0, given.producer_epoch),
            coordinator,
            group_coordinator,
            leaders,
            sequences: BTreeMap::new(),
            turn: number,
            consumed: (i32::try_from(number % load.leaders.len())?, 0),
        })
    }

    /// Writes and commits one transaction. Returns the latency of its EndTxn request.
    pub(super) async fn transact(&mut self) -> Result<Duration> {
        let load = self.load;
        if load.version == TransactionVersion::V1 {
            self.add_partitions().await?;
        }
        for batches in load.batches.chunks(load.leaders.len()) {
            self.produce(batches).await?;
        }
        self.commit_offset().await?;
        let began = Instant::now();
        self.commit().await?;
        Ok(began.elapsed())
    }

    async fn add_partitions(&mut self) -> Result<()> {
        let count = self.load.leaders.len();
        let turns = (self.turn..).take(self.load.batches.len().min(count));
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(self.load.topic.clone())
            .with_partitions(
                turns
                    .map(|turn| i32::try_from(turn % count))
                    .collect::<Result<_, _>>()?,
            );
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.id.clone())
            .with_v3_and_below_producer_id(self.instance.id.0.into())
            .with_v3_and_below_producer_epoch(self.instance.epoch.0)
            .with_v3_and_below_topics(vec![topic]);
        call(
            &mut self.coordinator,
            "AddPartitionsToTxn",
            &request,
            ADD_PARTITIONS_VERSION,
            |response| {
                let topics = response.results_by_topic_v3_and_below.iter();
                let partitions = topics.flat_map(|topic| &topic.results_by_partition);
                first_error(partitions.map(|partition| partition.partition_error_code))
            },
        )
        .await
        .map(drop)
    }

    /// Writes the batches to the partitions in turn. The requests to the different leaders run concurrently.
    async fn produce(&mut self, batches: &[Template]) -> Result<()> {
        let load = self.load;
        let now = TimestampMs(i64::try_from(std::time::UNIX_EPOCH.elapsed()?.as_millis())?);
        let mut by_leader: BTreeMap<&str, Vec<PartitionProduceData>> = BTreeMap::new();
        for template in batches {
            let partition = self.turn % load.leaders.len();
            self.turn += 1;
            let batch = template.batch(self.instance, self.sequences.entry(partition).or_default(), now)?;
            let data = PartitionProduceData::default()
                .with_index(i32::try_from(partition)?)
                .with_records(Some(batch));
            by_leader.entry(&load.leaders[partition]).or_default().push(data);
        }
        let calls = self.leaders.iter_mut().filter_map(|(address, client)| {
            let topic = TopicProduceData::default()
                .with_name(load.topic.clone())
                .with_partition_data(by_leader.remove(address)?);
            let request = ProduceRequest::default()
                .with_transactional_id(Some(self.id.clone()))
                .with_acks(-1)
                .with_timeout_ms(i32::try_from(GIVE_UP_AFTER.as_millis()).unwrap_or(i32::MAX))
                .with_topic_data(vec![topic]);
            Some(async move {
                call(client, "Produce", &request, load.newest(PRODUCE_V2_FROM), |response| {
                    let partitions = response.responses.iter().flat_map(|topic| &topic.partition_responses);
                    first_error(partitions.map(|partition| partition.error_code))
                })
                .await
            })
        });
        try_join_all(calls).await.map(drop)
    }

    async fn commit_offset(&mut self) -> Result<()> {
        let Some(group_coordinator) = &mut self.group_coordinator else {
            return Ok(());
        };
        let group = GroupId(self.load.name.clone());
        if self.load.version == TransactionVersion::V1 {
            let request = AddOffsetsToTxnRequest::default()
                .with_transactional_id(self.id.clone())
                .with_producer_id(self.instance.id.0.into())
                .with_producer_epoch(self.instance.epoch.0)
                .with_group_id(group.clone());
            call(
                &mut self.coordinator,
                "AddOffsetsToTxn",
                &request,
                i16::MAX,
                |response| response.error_code,
            )
            .await?;
        }
        self.consumed.1 += 1;
        let partition = TxnOffsetCommitRequestPartition::default()
            .with_partition_index(self.consumed.0)
            .with_committed_offset(self.consumed.1);
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(self.load.topic.clone())
            .with_partitions(vec![partition]);
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.instance.id.0.into())
            .with_producer_epoch(self.instance.epoch.0)
            .with_group_id(group)
            .with_topics(vec![topic]);
        let version = self.load.newest(OFFSET_COMMIT_V2_FROM);
        call(group_coordinator, "TxnOffsetCommit", &request, version, |response| {
            let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            first_error(partitions.map(|partition| partition.error_code))
        })
        .await
        .map(drop)
    }

    async fn commit(&mut self) -> Result<()> {
        let request = EndTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(self.instance.id.0.into())
            .with_producer_epoch(self.instance.epoch.0)
            .with_committed(true);
        let version = self.load.newest(END_V2_FROM);
        let next = call(&mut self.coordinator, "EndTxn", &request, version, |response| {
            response.error_code
        })
        .await?;
        if self.load.version == TransactionVersion::V2 {
            self.instance = ProducerIdAndEpoch::new(next.producer_id.0, next.producer_epoch);
            self.sequences.clear();
        }
        Ok(())
    }
}
