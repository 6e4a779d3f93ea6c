//! A client that sends single requests in Kafka's protocol. The administrator and the checks of replicas use it, because
//! they need whole batches and the outcome of each request, which librdkafka hides.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::error_advice::accepted;
use admin::groups::{EARLIEST, LATEST, TopicPartition, offsets_at};
use admin::message_fields::topic_name;
use anyhow::{Context as _, Error, Result, bail};
use history::{Event, Property};
use records::{Batch, Tail, batches};
use terminal::duration::deadline_in;
use terminal::program::runtime;
use tokio::runtime::Runtime;
use types::Uuid;
use wire::messages::FetchRequest;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::protocol::Request;

/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(100);
/// The newest version of Fetch and Produce that names topics. Newer versions have ids only.
pub(crate) const VERSION_WITH_NAMES: i16 = 12;
/// The first version of Fetch with topic ids.
const FETCH_VERSION_WITH_IDS: i16 = 13;
/// The size limit of a Fetch response.
const FETCH_BYTES: i32 = 1 << 20;

/// A connection to each broker. After a failed request, all connections are opened anew.
#[derive(Debug)]
pub(crate) struct Probe {
    brokers: Option<Brokers>,
    runtime: Runtime,
    pub(crate) connection: Connection,
}

/// A topic, as one broker knows it.
#[derive(Debug)]
pub(crate) struct TopicState {
    pub(crate) id: Uuid,
    pub(crate) partitions: BTreeMap<i32, PartitionState>,
}

/// A partition, as one broker knows it.
#[derive(Debug, Clone)]
pub(crate) struct PartitionState {
    pub(crate) leader: i32,
    pub(crate) replicas: Vec<i32>,
}

/// An answer that breaks a promise. Unlike other errors, it is never retried.
#[derive(Debug, thiserror::Error)]
#[error("{1}")]
pub(crate) struct Violation(pub(crate) Property, pub(crate) String);

impl Probe {
    pub(crate) fn new(connection: Connection) -> Result<Self> {
        Ok(Self {
            brokers: None,
            runtime: runtime()?,
            connection,
        })
    }

    /// Runs `requests` on the connections.
    pub(crate) fn ask<T>(&mut self, requests: impl AsyncFnOnce(&mut Brokers) -> Result<T>) -> Result<T> {
        let mut brokers = match self.brokers.take() {
            Some(brokers) => brokers,
            None => self.runtime.block_on(Brokers::reach(&self.connection))?,
        };
        let answer = self.runtime.block_on(requests(&mut brokers))?;
        self.brokers = Some(brokers);
        Ok(answer)
    }

    /// Sends a request that any broker can answer.
    pub(crate) fn call_any<R: Request + Sync>(&mut self, request: &R) -> Result<R::Response> {
        self.ask(async |brokers| brokers.call_any(request).await)
    }

    /// Describes a topic. A missing topic is an error.
    pub(crate) fn topic(&mut self, name: &str) -> Result<TopicState> {
        self.ask(async |brokers| {
            let topic = brokers.refresh(Some(&[name])).await?.topics.pop();
            let topic = topic.with_context(|| format!("the response doesn't contain topic {name}"))?;
            accepted(&format!("describing topic {name}"), topic.error_code, None)?;
            let partitions = topic.partitions.iter().map(|partition| {
                let (leader, replicas) = (
                    partition.leader_id.0,
                    partition.replica_nodes.iter().map(|node| node.0).collect(),
                );
                (partition.partition_index, PartitionState { leader, replicas })
            });
            Ok(TopicState {
                id: topic.topic_id,
                partitions: partitions.collect(),
            })
        })
    }

    /// Describes a partition. A missing partition is an error.
    pub(crate) fn partition(&mut self, (topic, index): &TopicPartition) -> Result<PartitionState> {
        let found = self.topic(topic)?.partitions.remove(index);
        found.with_context(|| format!("{topic}-{index} doesn't exist"))
    }

    /// The offsets from the log start offset to the high watermark.
    pub(crate) fn offsets(&mut self, place: &TopicPartition) -> Result<Range<i64>> {
        let leaders = BTreeMap::from([(place.clone(), self.partition(place)?.leader)]);
        let mut offset = |timestamp| {
            self.ask(
                async |brokers| match offsets_at(brokers, &leaders, [place], timestamp).await?.remove(place) {
                    Some(Ok(Some(offset))) => Ok(offset),
                    Some(Err(code)) => bail!("ListOffsets for {}-{} fails with error {code}", place.0, place.1),
                    Some(Ok(None)) | None => bail!("{}-{} has no leader", place.0, place.1),
                },
            )
        };
        Ok(offset(EARLIEST)?..offset(LATEST)?)
    }

    /// Fetches at least one batch from the leader, beginning with the batch that holds `offset`, and checks the CRCs.
    pub(crate) fn fetch(&mut self, place: &TopicPartition, offset: i64) -> Result<Vec<Batch>> {
        self.fetch_by_id(place, Uuid::nil(), offset)
    }

    /// As [`Self::fetch`], but a broker that has another topic of this name refuses. With the nil id, the name decides.
    pub(crate) fn fetch_by_id(&mut self, place: &TopicPartition, id: Uuid, offset: i64) -> Result<Vec<Batch>> {
        let version = if id.is_nil() {
            VERSION_WITH_NAMES
        } else {
            FETCH_VERSION_WITH_IDS
        };
        let leader = self.partition(place)?.leader;
        let partition = FetchPartition::default()
            .with_partition(place.1)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(FETCH_BYTES);
        let topic = FetchTopic::default()
            .with_topic(topic_name(&place.0))
            .with_topic_id(id)
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_replica_id((-1).into())
            .with_max_bytes(FETCH_BYTES)
            .with_topics(vec![topic]);
        let what = format!(
            "fetching {}-{} at offset {offset} from broker {leader}",
            place.0, place.1
        );
        let bytes = self.ask(async |brokers| {
            let response = brokers.call_up_to(leader, &request, version).await?;
            let partition = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
            let partition = partition.with_context(|| format!("{what}: the response has no partition"))?;
            accepted(&what, partition.error_code, None)?;
            Ok(partition.records.unwrap_or_default())
        })?;
        let checked = batches(&bytes, Tail::MayBeTruncated).map(|batch| {
            let batch = batch?;
            batch.check_crc().map(|()| batch)
        });
        match checked.collect::<Result<Vec<Batch>, _>>() {
            Ok(fetched) if fetched.is_empty() => bail!("{what} returns no batch"),
            Ok(fetched) => Ok(fetched),
            Err(error) => bail!(Violation(
                Property::Ack4,
                format!("{what} returns a damaged batch: {error}")
            )),
        }
    }
}

/// Repeats `attempt` until it succeeds. Returns its last error after a [`Violation`], once `within` has passed, or when
/// `stop` returns true.
pub(crate) fn until<T>(
    within: Duration,
    mut stop: impl FnMut() -> bool,
    mut attempt: impl FnMut() -> Result<T>,
) -> Result<T> {
    let (began, deadline) = (Instant::now(), deadline_in(within));
    loop {
        match attempt() {
            Ok(done) => return Ok(done),
            Err(error) if error.is::<Violation>() => return Err(error),
            Err(error) if stop() || deadline.is_some_and(|deadline| Instant::now() > deadline) => {
                return Err(error.context(format!("after {} s", began.elapsed().as_secs())));
            }
            Err(_) => std::thread::park_timeout(PAUSE),
        }
    }
}

/// The history's event for a failed check. An error that isn't a [`Violation`] means that a time limit has passed.
pub(crate) fn failure(when: &str, error: &Error) -> Event {
    let what = format!("{when}: {error:#}");
    match error.downcast_ref() {
        Some(&Violation(property, _)) => Event::Violated { property, what },
        None => Event::Stalled { what },
    }
}
