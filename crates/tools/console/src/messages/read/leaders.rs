//! Sends ListOffsets and Fetch to the leaders of one topic.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use admin::error_advice::accepted;
use admin::explain::causes;
use admin::schemas::Decoder;
use client::{
    Admits, EARLIEST, FETCH_WITH_NAMES, Isolation, aborted_in, fetch_partition, fetch_request, fetched_in,
    lacks_records, offsets_in, offsets_request,
};
use futures::{StreamExt as _, stream};
use http_server::{Purpose, Room};
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};
use types::{ErrorCode, Uuid};
use wire::messages::FetchResponse;
use wire::protocol::Request;

use super::chunk::Fetched;
use super::lane::{Ask, Miss};
use crate::problem::{Answer, Problem};
use crate::viewer::Viewer;

/// The wait for a leader's offsets. A frozen broker delays the other partitions for this long.
const OFFSETS_WAIT: Duration = Duration::from_secs(2);
/// The wait for a leader's records.
const FETCH_WAIT: Duration = Duration::from_secs(5);
/// The pause before a request is repeated with new metadata.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// How often offsets are requested from a leader that has failed.
const OFFSETS_ATTEMPTS: usize = 3;
/// The requests in flight. The viewer's pool keeps as many sets of connections open.
const REQUESTS_MAX: usize = 4;
/// The reason for an offline partition.
const NO_LEADER: &str = "offline, without a leader";

/// The result of ListOffsets.
#[derive(Debug, Default)]
pub(crate) struct Listed {
    /// The offset by partition. It is -1 if no record matches.
    pub(crate) offsets: BTreeMap<i32, i64>,
    /// The timestamp of the record at that offset, by partition.
    pub(super) timestamps: BTreeMap<i32, i64>,
    /// Why the other partitions have no offset.
    pub(crate) troubles: BTreeMap<i32, String>,
}

/// The answer for each partition of a round.
pub(super) type Answers = Vec<(Ask, Result<Fetched, Miss>)>;

/// The partitions of a topic with their leaders.
#[derive(Debug, Clone)]
pub(crate) struct Leaders {
    pub(super) decoder: Arc<Decoder>,
    pub(super) viewer: Arc<Viewer>,
    topic: String,
    topic_id: Uuid,
    /// The leader is -1 for an offline partition.
    leaders: BTreeMap<i32, i32>,
}

impl Leaders {
    /// Reads the topic's metadata.
    pub(crate) async fn find(viewer: &Arc<Viewer>, topic: &str) -> Answer<Self> {
        let mut leaders = Self {
            decoder: viewer.decoder().await?,
            viewer: Arc::clone(viewer),
            topic: topic.to_owned(),
            topic_id: Uuid::nil(),
            leaders: BTreeMap::new(),
        };
        // The first attempt may have used a pooled connection to a broker that has stopped since.
        if leaders.refresh().await.is_err() {
            leaders.refresh().await?;
        }
        Ok(leaders)
    }

    /// Reads the metadata again. After an error, the previous leaders stay.
    pub(crate) async fn refresh(&mut self) -> Answer<()> {
        let mut brokers = self.viewer.brokers().await?;
        let names = [self.topic.as_str()];
        let metadata = timeout(OFFSETS_WAIT, brokers.refresh(Some(&names))).await;
        let metadata =
            metadata.map_err(|_| Problem::Unreachable(format!("No response within {OFFSETS_WAIT:?}.")))??;
        for topic in metadata.topics {
            let name = &self.topic;
            if ErrorCode::from_code(topic.error_code) == ErrorCode::UnknownTopicOrPartition {
                return Err(Problem::missing(format!("There is no topic {name}.")));
            }
            accepted(&format!("describing topic {name}"), topic.error_code, None)
                .map_err(|error| Problem::from(error).needing(format!("Describe on topic {name}")))?;
            let partitions = topic.partitions.iter();
            self.leaders = partitions.map(|one| (one.partition_index, one.leader_id.0)).collect();
            self.topic_id = topic.topic_id;
        }
        Ok(())
    }

    /// The topic's id. It changes when the topic is deleted and created again.
    pub(crate) fn topic_id(&self) -> Uuid {
        self.topic_id
    }

    /// The topic's partitions, in ascending order.
    pub(crate) fn partitions(&self) -> Vec<i32> {
        self.leaders.keys().copied().collect()
    }

    /// The offset of each partition's first record at or after `timestamp`, which may be one of the special values.
    pub(crate) async fn offsets(&mut self, partitions: Vec<i32>, timestamp: i64, isolation: Isolation) -> Listed {
        let mut listed = Listed::default();
        let mut wanted = partitions;
        for attempt in 1..=OFFSETS_ATTEMPTS {
            let mut led: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
            for partition in std::mem::take(&mut wanted) {
                led.entry(self.leader_of(partition)).or_default().push(partition);
            }
            let mut calls = Vec::new();
            for (leader, partitions) in led {
                calls.push(self.offsets_from(leader, partitions, timestamp, isolation));
            }
            let answers: Vec<_> = stream::iter(calls).buffer_unordered(REQUESTS_MAX).collect().await;
            for (partition, answer) in answers.into_iter().flatten() {
                match answer {
                    Ok((offset, timestamp)) => {
                        listed.offsets.insert(partition, offset);
                        listed.timestamps.insert(partition, timestamp);
                    }
                    Err(Miss::Passing(reason)) if attempt < OFFSETS_ATTEMPTS && reason != NO_LEADER => {
                        wanted.push(partition);
                    }
                    Err(miss) => listed.troubles.extend([(partition, miss.to_string())]),
                }
            }
            if wanted.is_empty() {
                break;
            }
            self.pause_and_refresh().await;
        }
        listed
    }

    /// Fetches from all leaders. The error is a refusal that concerns the whole topic.
    ///
    /// A broker's first batch may exceed what is asked for. So `room` follows the responses, and ends with their size.
    pub(super) async fn fetch(&mut self, asks: Vec<Ask>, room: &Room) -> Answer<Answers> {
        let received_bytes = Mutex::new(0);
        let admits = |bytes: usize| {
            let mut received = received_bytes.lock();
            let is_admitted = room.try_grow(*received + bytes);
            *received += if is_admitted { bytes } else { 0 };
            is_admitted
        };
        let mut requests: BTreeMap<(i32, bool), Vec<Ask>> = BTreeMap::new();
        for ask in asks {
            let leader = self.leader_of(ask.partition);
            requests.entry((leader, ask.is_stable)).or_default().push(ask);
        }
        let mut calls = Vec::new();
        for ((leader, is_stable), asks) in requests {
            calls.push(self.fetch_from(leader, asks, is_stable, &admits));
        }
        let results: Vec<_> = stream::iter(calls).buffer_unordered(REQUESTS_MAX).collect().await;
        room.set(*received_bytes.lock());
        let mut answers = Answers::new();
        for result in results {
            answers.extend(result?);
        }
        if answers
            .iter()
            .any(|(_, answer)| matches!(answer, Err(Miss::Passing(_))))
        {
            self.pause_and_refresh().await;
        }
        for (ask, answer) in &mut answers {
            if let Err(Miss::StartsAt(start)) = answer {
                let listed = self
                    .offsets(vec![ask.partition], EARLIEST, Isolation::Uncommitted)
                    .await;
                *start = listed.offsets.get(&ask.partition).copied().unwrap_or(-1);
            }
        }
        Ok(answers)
    }

    fn leader_of(&self, partition: i32) -> i32 {
        self.leaders.get(&partition).copied().unwrap_or(-1)
    }

    async fn pause_and_refresh(&mut self) {
        sleep(RETRY_PAUSE).await;
        // If this fails, so does the next request, which reports the reason.
        self.refresh().await.ok();
    }

    async fn offsets_from(
        &self,
        leader: i32,
        partitions: Vec<i32>,
        timestamp: i64,
        isolation: Isolation,
    ) -> BTreeMap<i32, Result<(i64, i64), Miss>> {
        let asked = Vec::from_iter(partitions.iter().map(|index| (self.topic.as_str(), *index, None)));
        let request = offsets_request(asked, timestamp, isolation).with_timeout_ms(OFFSETS_WAIT.as_millis() as i32);
        let response = self.call(leader, &request, i16::MAX, OFFSETS_WAIT, None).await;
        let miss = response.as_ref().err().cloned().unwrap_or_else(|| left_out(leader));
        let mut answers: BTreeMap<_, _> = partitions.iter().map(|index| (*index, Err(miss.clone()))).collect();
        for (_, partition) in response.iter().flat_map(offsets_in) {
            if let Some(answer) = answers.get_mut(&partition.partition_index) {
                *answer = match ErrorCode::from_code(partition.error_code) {
                    ErrorCode::None => Ok((partition.offset, partition.timestamp)),
                    error => Err(refused(leader, error)),
                };
            }
        }
        answers
    }

    async fn fetch_from(&self, leader: i32, asks: Vec<Ask>, is_stable: bool, admits: Admits<'_>) -> Answer<Answers> {
        let bytes = |count: usize| i32::try_from(count).unwrap_or(i32::MAX);
        let asked = |ask: &Ask| fetch_partition(ask.partition, ask.from, bytes(ask.max_bytes));
        let isolation = if is_stable {
            Isolation::Committed
        } else {
            Isolation::Uncommitted
        };
        let request = fetch_request(&self.topic, asks.iter().map(asked).collect(), isolation);
        let refused_bytes = AtomicUsize::new(0);
        let admits = |bytes: usize| {
            refused_bytes.store(if admits(bytes) { 0 } else { bytes }, Ordering::Relaxed);
            refused_bytes.load(Ordering::Relaxed) == 0
        };
        let response = self
            .call(leader, &request, FETCH_WITH_NAMES, FETCH_WAIT, Some(&admits))
            .await;
        let refused_bytes = refused_bytes.load(Ordering::Relaxed);
        let shortage = self.viewer.share.memory.shortage(Purpose::Fetched, refused_bytes);
        let (mut first, others) = match response {
            Ok(response) => return self.answers_in(response, leader, asks),
            // Only the first partition of a request gets more than it has asked for.
            Err(_) if shortage.is_lasting() => {
                let reason = format!("the next batch is too large. {shortage}");
                (Some(Miss::Lasting(reason)), Miss::Crowded(0))
            }
            Err(_) if refused_bytes > 0 => (None, Miss::Crowded(refused_bytes)),
            Err(miss) => (None, miss),
        };
        let missed = |ask| (ask, Err(first.take().unwrap_or_else(|| others.clone())));
        Ok(asks.into_iter().map(missed).collect())
    }

    fn answers_in(&self, response: FetchResponse, leader: i32, asks: Vec<Ask>) -> Answer<Answers> {
        // Until a partition has returned records, the broker ignores the limits of the request. If another partition
        // has records, it doesn't wait for those in tiered storage.
        let is_empty = lacks_records(&response);
        let is_throttled = response.throttle_time_ms > 0;
        let mut partitions: BTreeMap<_, _> = fetched_in(response).map(|one| (one.partition_index, one)).collect();
        let mut answers = Answers::new();
        for ask in asks {
            let Some(partition) = partitions.remove(&ask.partition) else {
                let throttled = Miss::Passing(format!("broker {leader} throttles this user, because of a quota"));
                answers.push((ask, Err(if is_throttled { throttled } else { left_out(leader) })));
                continue;
            };
            let aborted = ask.is_stable.then(|| aborted_in(&partition));
            let bytes = partition.records.unwrap_or_default();
            let answer = match ErrorCode::from_code(partition.error_code) {
                ErrorCode::None if is_empty => Err(Miss::Passing(format!(
                    "broker {leader} returns no records at offset {}",
                    ask.from
                ))),
                ErrorCode::None => Ok(Fetched { bytes, aborted }),
                ErrorCode::TopicAuthorizationFailed => {
                    return Err(Problem::denied(format!("Read on topic {}", self.topic)));
                }
                ErrorCode::OffsetOutOfRange => Err(Miss::StartsAt(-1)),
                error => Err(refused(leader, error)),
            };
            answers.push((ask, answer));
        }
        Ok(answers)
    }

    async fn call<R: Request + Sync>(
        &self,
        leader: i32,
        request: &R,
        version_max: i16,
        wait: Duration,
        admits: Option<Admits<'_>>,
    ) -> Result<R::Response, Miss> {
        if leader < 0 {
            return Err(Miss::Passing(NO_LEADER.to_owned()));
        }
        let brokers = self.viewer.brokers().await;
        let mut brokers = brokers.map_err(|problem| Miss::Lasting(problem.to_string()))?;
        match timeout(wait, brokers.call_admitting(leader, request, version_max, admits)).await {
            Ok(response) => response.map_err(|error| Miss::Passing(causes(&error))),
            Err(_) => Err(Miss::Lasting(format!(
                "broker {leader} did not respond within {wait:?}"
            ))),
        }
    }
}

fn refused(leader: i32, error: ErrorCode) -> Miss {
    Miss::Passing(format!("broker {leader} responds with {}", error.name()))
}

fn left_out(leader: i32) -> Miss {
    Miss::Passing(format!("missing in the response of broker {leader}"))
}
