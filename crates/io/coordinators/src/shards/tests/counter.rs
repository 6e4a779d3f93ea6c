//! A test coordinator that keeps a counter. Its log records the counter's total after each change.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use coordinator::{
    CoordinatorRecord, CoordinatorResponse, CoordinatorShard, Effects, RecordError, Reply, ReplyToken, refused_replies,
};
use prometheus_client::metrics::counter::Counter as MetricCounter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use types::{ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicName};

use super::{FakeLog, LedShard};
use crate::shards::coordinator_kind::CoordinatorKind;
use crate::shards::image_view::ImageView;
use crate::shards::shard_metrics::LoadMetrics;

/// How long a `WaitFor` request waits for its total before it times out.
const PATIENCE_MS: i64 = 60_000;

#[derive(Debug)]
enum CounterRequest {
    Add(i64),
    /// Responds once this total is committed.
    WaitFor(i64),
}

#[derive(Debug, PartialEq, Eq)]
struct Total {
    total: i64,
    leader_epoch: LeaderEpoch,
    error: ErrorCode,
}

impl CoordinatorResponse for Total {
    fn with_error(self, error: ErrorCode) -> Self {
        Self { error, ..self }
    }
}

/// A request that waits for a total.
#[derive(Debug)]
struct Parked {
    token: ReplyToken,
    total: i64,
    until: TimestampMs,
}

#[derive(Debug)]
struct CounterShard {
    leader_epoch: LeaderEpoch,
    total: i64,
    last_offset: Option<Offset>,
    parked: Vec<Parked>,
}

type CounterEffects = Effects<Total, ()>;

impl CounterShard {
    fn response(&self, error: ErrorCode) -> Total {
        Total {
            total: self.total,
            leader_epoch: self.leader_epoch,
            error,
        }
    }

    /// Responds to the parked requests that `is_done` selects.
    fn release(&mut self, error: ErrorCode, is_done: impl Fn(&Parked) -> bool) -> CounterEffects {
        let mut effects = CounterEffects::default();
        for done in self.parked.extract_if(.., |parked| is_done(parked)).collect::<Vec<_>>() {
            effects.reply(done.token, self.response(error));
        }
        effects
    }
}

impl CoordinatorShard for CounterShard {
    type Request = CounterRequest;
    type Response = Total;
    type Undo = ();
    type Cluster = ();
    type Topic = TopicName;

    fn replay(&mut self, _key: &[u8], value: Option<&[u8]>, offset: Offset) -> Result<(), RecordError> {
        self.last_offset = Some(offset);
        let total = value
            .unwrap_or_default()
            .try_into()
            .map_err(|_| RecordError::Truncated)?;
        self.total = i64::from_be_bytes(total);
        Ok(())
    }

    fn on_load_finished(&mut self, _now: TimestampMs, (): &()) -> CounterEffects {
        CounterEffects::default()
    }

    fn decide(&mut self, now: TimestampMs, token: ReplyToken, request: CounterRequest, (): &()) -> CounterEffects {
        let mut effects = CounterEffects::default();
        match request {
            CounterRequest::Add(number) => {
                let total = self.total + number;
                effects.records.push(CoordinatorRecord {
                    key: Bytes::from_static(b"total"),
                    value: Some(Bytes::copy_from_slice(&total.to_be_bytes())),
                });
                let response = self.response(ErrorCode::None);
                effects.reply_committed(token, Total { total, ..response });
            }
            CounterRequest::WaitFor(total) => self.parked.push(Parked {
                token,
                total,
                until: now.plus_ms(PATIENCE_MS),
            }),
        }
        effects
    }

    fn tick(&mut self, now: TimestampMs, (): &()) -> CounterEffects {
        self.release(ErrorCode::RequestTimedOut, |parked| parked.until <= now)
    }

    fn next_deadline(&self) -> Option<TimestampMs> {
        self.parked.iter().map(|parked| parked.until).min()
    }

    fn last_offset(&self) -> Option<Offset> {
        self.last_offset
    }

    fn on_committed(&mut self, _now: TimestampMs, high_watermark: Offset) -> CounterEffects {
        let is_committed = self.last_offset.is_some_and(|offset| offset < high_watermark);
        let total = self.total;
        self.release(ErrorCode::None, |parked| is_committed && parked.total <= total)
    }

    fn on_append_failed(
        &mut self,
        _now: TimestampMs,
        failed: CounterEffects,
        error: ErrorCode,
        (): &(),
    ) -> CounterEffects {
        CounterEffects {
            replies: refused_replies(failed.replies, error),
            ..CounterEffects::default()
        }
    }

    fn missing_topics(&self, (): &()) -> Vec<TopicName> {
        Vec::new()
    }

    /// Resets the counter to 0 whenever a topic is deleted.
    fn on_topics_deleted(&self, _topics: &[TopicName]) -> Vec<CoordinatorRecord> {
        vec![CoordinatorRecord {
            key: Bytes::from_static(b"total"),
            value: Some(Bytes::copy_from_slice(&0_i64.to_be_bytes())),
        }]
    }

    fn on_unload(&mut self) -> Vec<Reply<Total>> {
        self.release(ErrorCode::NotCoordinator, |_| true).replies
    }

    fn memory(&self) -> coordinator::ShardMemory {
        coordinator::ShardMemory::default()
    }

    fn entry_count(&self) -> usize {
        1
    }
}

#[derive(Debug, Default)]
struct CounterKind {
    entries: Gauge,
}

impl CoordinatorKind for CounterKind {
    type Shard = CounterShard;

    const TOPIC: &'static str = "__counter";

    fn new_shard(&self, leader_epoch: LeaderEpoch) -> CounterShard {
        CounterShard {
            leader_epoch,
            total: 0,
            last_offset: None,
            parked: Vec::new(),
        }
    }

    fn cluster(_image: &ImageView) -> &() {
        &()
    }

    fn commit_timeout(&self) -> Duration {
        Duration::from_secs(5)
    }

    fn metrics(&self) -> LoadMetrics {
        LoadMetrics {
            loading: Gauge::default(),
            load_seconds: Histogram::new([1.0]),
            loaded_records: MetricCounter::default(),
            entries: self.entries.clone(),
        }
    }
}

async fn counter(log: &Arc<FakeLog>, leader_epoch: i32) -> LedShard<CounterKind> {
    let shard = LedShard::begin(CounterKind::default(), log, leader_epoch, &[]);
    shard.active().await;
    shard
}

fn total(total: i64, leader_epoch: i32, error: ErrorCode) -> Total {
    Total {
        total,
        leader_epoch: LeaderEpoch(leader_epoch),
        error,
    }
}

#[tokio::test(start_paused = true)]
async fn a_response_waits_for_its_records_and_releases_the_requests_parked_for_them() {
    let log = Arc::default();
    let shard = counter(&log, 3).await;
    let mut parked = shard.send(CounterRequest::WaitFor(5)).await;
    let mut added = shard.write(CounterRequest::Add(5)).await;
    assert!(
        added.try_recv().is_err() && parked.try_recv().is_err(),
        "nothing is committed"
    );
    log.commit_all();
    assert_eq!(added.await.unwrap(), total(5, 3, ErrorCode::None));
    assert_eq!(parked.await.unwrap(), total(5, 3, ErrorCode::None));
}

#[tokio::test(start_paused = true)]
async fn the_shards_timer_runs_without_requests() {
    let shard = counter(&Arc::default(), 0).await;
    let parked = shard.send(CounterRequest::WaitFor(1)).await;
    let began = tokio::time::Instant::now();
    assert_eq!(parked.await.unwrap(), total(0, 0, ErrorCode::RequestTimedOut));
    assert_eq!(began.elapsed(), Duration::from_secs(60));
}

#[tokio::test(start_paused = true)]
async fn the_next_leadership_continues_from_the_log_in_its_own_epoch() {
    let log = Arc::default();
    let first = counter(&log, 0).await;
    let parked = first.send(CounterRequest::WaitFor(100)).await;
    let added = first.write(CounterRequest::Add(5)).await;
    log.depose();
    assert_eq!(added.await.unwrap(), total(5, 0, ErrorCode::NotCoordinator));
    assert_eq!(parked.await.unwrap(), total(5, 0, ErrorCode::NotCoordinator));
    first.task.await.unwrap();
    log.elect();
    log.commit_all();
    let second = counter(&log, 1).await;
    let added = second.write(CounterRequest::Add(2)).await;
    log.commit_all();
    assert_eq!(added.await.unwrap(), total(7, 1, ErrorCode::None));
}

#[tokio::test(start_paused = true)]
async fn a_refused_append_leaves_no_trace_and_its_error_is_the_shards_choice() {
    let log = Arc::default();
    let shard = counter(&log, 0).await;
    log.refuse(ErrorCode::NotEnoughReplicas);
    let refused = shard.send(CounterRequest::Add(5)).await;
    assert_eq!(refused.await.unwrap(), total(5, 0, ErrorCode::NotEnoughReplicas));
    log.refuse(None);
    let added = shard.write(CounterRequest::Add(2)).await;
    log.commit_all();
    assert_eq!(added.await.unwrap(), total(2, 0, ErrorCode::None));
}

#[tokio::test(start_paused = true)]
async fn a_deleted_topic_is_removed_from_the_log_before_the_next_request_is_decided() {
    let log = Arc::default();
    let shard = counter(&log, 0).await;
    drop(shard.write(CounterRequest::Add(5)).await);
    log.refuse(ErrorCode::NotEnoughReplicas);
    shard.handle.on_topics_deleted(&[TopicName::new("t")]);
    log.refused().await;
    log.refuse(None);
    let added = shard.write(CounterRequest::Add(2)).await;
    log.commit_all();
    assert_eq!(added.await.unwrap(), total(2, 0, ErrorCode::None));
}

#[tokio::test(start_paused = true)]
async fn a_paused_shard_appends_nothing_and_continues_afterwards() {
    let log = Arc::default();
    let shard = counter(&log, 0).await;
    for deletes_topic in [false, true] {
        let (closed, end) = (shard.gate.close().await, log.end());
        let _response = if deletes_topic {
            shard.handle.on_topics_deleted(&[TopicName::new("t")]);
            None
        } else {
            Some(shard.send(CounterRequest::Add(5)).await)
        };
        tokio::time::sleep(Duration::from_millis(100)).await;
        assert_eq!(log.end(), end);
        drop(closed);
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert!(log.end() > end);
    }
}
