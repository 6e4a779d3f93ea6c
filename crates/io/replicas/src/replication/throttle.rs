//! Replication throttles (KIP-73), and the throttle for future replicas (KIP-113).
//!
//! They limit the bandwidth of replicas that catch up. The rate is the sum over all of a broker's throttled replicas.
//!
//! - The leader (`leader.replication.throttled.rate`) delays sending records.
//! - The follower (`follower.replication.throttled.rate`) pauses replication until its average rate is below the limit.
//!   The leader sends a replica with this throttle one message at a time, so that the follower discards few bytes when
//!   it pauses.
//!
//! A replica that the balancer adds has the throttle of `move_throttle` instead.
//!
//! THR-1: a throttle never delays a replica in the maximal ISR, because the high watermark waits for that replica.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use config::BrokerDefaults;
use metadata::MetadataImage;
use parking_lot::Mutex;
use quota::{TokenBucket, Windows};
use rpc::proto::Push;
use tokio::time::Instant;
use types::{BrokerId, Offset, TimestampMs};

use super::move_throttle::MoveThrottle;
use crate::manager::ReplicaManager;
use crate::partition::Partition;

/// By default, a throttle allows a burst of one second's worth of bytes without a delay.
const BURST: Windows = Windows {
    count: 1,
    length_ms: 1_000,
};
/// The burst of a leader for the balancer's moves. A second's worth would copy most of a small replica at full speed, and
/// delay producers. The receiver keeps the longer burst, because each of its pauses costs a new request.
pub(super) const MOVE_BURST: Windows = Windows {
    count: 1,
    length_ms: 20,
};
/// Interval at which a throttled replica is checked again. By then the configured rate may have changed, or the replica
/// may have joined the ISR.
const SLICE: Duration = Duration::from_millis(100);

/// Kafka's default rate. From here on, a throttle counts nothing.
const UNLIMITED: u64 = i64::MAX.unsigned_abs();

/// A bandwidth limit for leader replication, follower replication, moves between data directories, or the log cleaner.
#[derive(Debug)]
pub(crate) struct Throttle {
    /// The configuration key of the rate, in bytes per second.
    rate_key: &'static str,
    rate: AtomicU64,
    burst: Windows,
    since: Instant,
    bucket: Mutex<TokenBucket>,
}

impl Throttle {
    pub(crate) fn new(rate_key: &'static str) -> Self {
        Self::with_burst(rate_key, BURST)
    }

    pub(super) fn with_burst(rate_key: &'static str, burst: Windows) -> Self {
        Self {
            rate_key,
            burst,
            rate: AtomicU64::new(UNLIMITED),
            since: Instant::now(),
            bucket: Mutex::default(),
        }
    }

    pub(crate) fn configure(&self, configs: &BrokerDefaults) {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "the cast turns invalid rates into 0, and too large ones into the maximum"
        )]
        let rate = |text: &str| {
            text.trim()
                .parse()
                .ok()
                .or_else(|| Some(text.trim().parse::<f64>().ok()? as u64))
        };
        let rate = configs.text(self.rate_key).and_then(rate);
        self.set_rate(rate.unwrap_or(UNLIMITED));
    }

    pub(super) fn set_rate(&self, bytes_per_second: u64) {
        self.rate.store(bytes_per_second, Ordering::Relaxed);
    }

    pub(crate) fn bytes_per_second(&self) -> u64 {
        self.rate.load(Ordering::Relaxed)
    }

    #[expect(clippy::cast_precision_loss, reason = "very large rates needn't be exact")]
    fn limit(&self) -> Option<f64> {
        let rate = self.rate.load(Ordering::Relaxed);
        (rate < UNLIMITED).then_some(rate as f64)
    }

    /// Monotonic time since this throttle was created. The wall clock isn't used, because setting it back would stop
    /// replication.
    fn now(&self) -> TimestampMs {
        TimestampMs(i64::try_from(self.since.elapsed().as_millis()).unwrap_or(i64::MAX))
    }

    /// How long to wait before checking the throttle again; `None` if data may be transferred now.
    pub(crate) fn wait(&self) -> Option<Duration> {
        let debt_ms = self.bucket.lock().debt_ms(self.burst, self.now(), self.limit()?);
        let debt = Duration::from_millis(u64::try_from(debt_ms).unwrap_or(0));
        (!debt.is_zero()).then(|| debt.min(SLICE))
    }

    async fn pass(&self, bytes: usize) {
        self.take(bytes);
        while let Some(wait) = self.wait() {
            tokio::time::sleep(wait).await;
        }
    }

    /// Counts transferred bytes towards the rate.
    pub(crate) fn take(&self, bytes: usize) {
        if let Some(limit) = self.limit() {
            #[expect(clippy::cast_precision_loss, reason = "far below 2^53 bytes")]
            let used = bytes as f64;
            self.bucket.lock().take(self.burst, self.now(), limit, used);
        }
    }
}

/// A broker's bandwidth limits for replication and for moves between data directories.
#[derive(Debug)]
pub(crate) struct Throttles {
    sending: Throttle,
    taking: Throttle,
    moves_out: MoveThrottle,
    moves_in: MoveThrottle,
    mirroring: Throttle,
    uploading: Throttle,
    downloading: Throttle,
    /// The throttle for future replicas, which move between this broker's data directories.
    pub(crate) moving: Throttle,
}

impl Default for Throttles {
    fn default() -> Self {
        Self {
            sending: Throttle::new("leader.replication.throttled.rate"),
            taking: Throttle::new("follower.replication.throttled.rate"),
            moves_out: MoveThrottle::new(MOVE_BURST),
            moves_in: MoveThrottle::new(BURST),
            mirroring: Throttle::new("mirror.replication.throttled.rate"),
            uploading: Throttle::new("remote.log.manager.copy.max.bytes.per.second"),
            downloading: Throttle::new("remote.log.manager.fetch.max.bytes.per.second"),
            moving: Throttle::new("replica.alter.log.dirs.io.max.bytes.per.second"),
        }
    }
}

impl Throttles {
    /// Reads the balancer's moves from and to the broker `local`.
    pub(crate) fn follow_moves(&self, image: &MetadataImage, local: BrokerId) {
        self.moves_out.follow(image, |leader, _| leader == Some(local));
        self.moves_in.follow(image, |_, replica| replica == local);
    }

    /// Reads the rates from the broker's configuration.
    pub(crate) fn configure(&self, configs: &BrokerDefaults) {
        for throttle in [
            &self.sending,
            &self.taking,
            &self.mirroring,
            &self.uploading,
            &self.downloading,
            &self.moving,
        ] {
            throttle.configure(configs);
        }
    }
}

/// Whether the leader may send more to a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sending {
    /// The leader may send, and no throttle applies.
    Free,
    /// The leader may send, and the bytes count towards the throttle.
    Counted,
    /// The leader may send, and the push belongs to a move of the balancer.
    Moved,
    /// The leader must wait this long, or until the follower sends an acknowledgement.
    Held(Duration),
}

impl ReplicaManager {
    /// Whether the leader may send more records of `partition` to the broker `replica`. `in_flight` returns the bytes
    /// that this follower hasn't acknowledged yet.
    pub(crate) fn sending(&self, partition: &Partition, replica: BrokerId, in_flight: impl Fn() -> usize) -> Sending {
        let moves = &self.throttles.moves_out;
        match moves.applies_to((partition.id(), replica)) {
            None => {}
            Some(_) if partition.counts(replica) => return Sending::Free,
            Some(false) => return Sending::Moved,
            Some(true) if in_flight() > 0 => return Sending::Held(SLICE),
            Some(true) => return moves.wait().map_or(Sending::Moved, Sending::Held),
        }
        let throttled = partition.throttled(self.shared().local, replica);
        if !(throttled.by_leader || throttled.by_follower) || partition.counts(replica) {
            return Sending::Free;
        }
        if throttled.by_follower && in_flight() > 0 {
            return Sending::Held(SLICE);
        }
        if !throttled.by_leader {
            return Sending::Free;
        }
        self.throttles.sending.wait().map_or(Sending::Counted, Sending::Held)
    }

    /// Counts bytes that a mirror has fetched, and waits until the mirrors may fetch again.
    pub async fn throttle_mirror(&self, bytes: usize) {
        self.throttles.mirroring.pass(bytes).await;
    }

    /// Counts bytes for the bucket, and waits until they may be uploaded.
    pub async fn throttle_bucket_copy(&self, bytes: usize) {
        self.throttles.uploading.pass(bytes).await;
    }

    /// Counts bytes that consumers want from the bucket, and waits until they may be read.
    pub async fn throttle_bucket_fetch(&self, bytes: usize) {
        self.throttles.downloading.pass(bytes).await;
    }

    /// Counts a push towards the throttle that has let it pass.
    pub(crate) fn sent(&self, sending: Sending, partition: &Partition, replica: BrokerId, push: &Push) {
        match sending {
            Sending::Counted => self.throttles.sending.take(push.records.len()),
            Sending::Moved => self.throttles.moves_out.count((partition.id(), replica), push),
            Sending::Free | Sending::Held(_) => {}
        }
    }

    /// Counts batches from the leader towards the follower throttle. Returns how long to pause, see
    /// [`Self::must_wait`].
    pub(crate) fn taken(&self, partition: &Partition, push: &Push, log_end: Offset) -> Option<Duration> {
        let local = self.shared().local;
        let is_moved = self.throttles.moves_in.applies_to((partition.id(), local)).is_some();
        if !is_moved && !partition.throttled(local, local).by_follower {
            return None;
        }
        // A replica that has reached the high watermark may be in the ISR, even if this broker's metadata doesn't show
        // that yet. So it isn't throttled (THR-1).
        partition.set_behind(log_end.0 < push.high_watermark);
        if is_moved {
            self.throttles.moves_in.count((partition.id(), local), push);
        } else if push.base_offset < push.high_watermark {
            self.throttles.taking.take(push.records.len());
        }
        self.must_wait(partition)
    }

    /// How long the follower throttle or a repair pauses replication of this partition, or `None` if it needn't pause.
    pub(crate) fn must_wait(&self, partition: &Partition) -> Option<Duration> {
        if self.shared().damage.steps_back(partition.id()) {
            // The end of the repair starts replication at once.
            return Some(Duration::from_secs(1));
        }
        let local = self.shared().local;
        if let Some(applies) = self.throttles.moves_in.applies_to((partition.id(), local)) {
            // A small replica arrives in one push, so it must wait before its first request.
            let is_behind = partition.is_behind() || partition.gauges().size_bytes == 0;
            return self.throttles.moves_in.wait().filter(|_| applies && is_behind);
        }
        if !partition.throttled(local, local).by_follower || !partition.is_behind() {
            return None;
        }
        self.throttles.taking.wait()
    }
}

#[cfg(test)]
mod tests {
    use config::Properties;

    use super::*;

    #[test]
    fn a_rate_that_is_not_configured_has_its_default() {
        let limit = |key| {
            let throttle = Throttle::new(key);
            throttle.configure(&BrokerDefaults::new(Properties::parse("")));
            throttle.limit()
        };
        assert_eq!(limit("klamm.log.scrub.bytes.per.second"), Some(4_194_304.0));
        assert_eq!(limit("leader.replication.throttled.rate"), None);
        assert_eq!(limit("log.cleaner.io.max.bytes.per.second"), None);
    }

    #[tokio::test(start_paused = true)]
    async fn bytes_pass_at_the_rate_after_a_second_of_them() {
        let rate = |text: &str| BrokerDefaults::new(Properties::parse(&format!("any={text}")));
        let throttle = Throttle::new("any");
        throttle.take(1 << 40);
        assert_eq!(throttle.wait(), None);
        throttle.configure(&rate("1000"));
        let begin = Instant::now();
        let mut taken = 0;
        while taken < 50_000 {
            while let Some(wait) = throttle.wait() {
                assert!(wait <= SLICE);
                tokio::time::sleep(wait).await;
            }
            throttle.take(3_000);
            taken += 3_000;
        }
        // The loop ends right after the last 3,000 bytes are counted, so the elapsed time includes no wait for them.
        let seconds = begin.elapsed().as_secs_f64();
        assert!((46.9..48.2).contains(&seconds), "{seconds}");
        // A higher rate shortens the wait. With no rate set, there is no wait.
        throttle.configure(&rate("1000000000"));
        assert!(throttle.wait().is_some_and(|wait| wait <= Duration::from_millis(1)));
        throttle.configure(&rate("0"));
        throttle.take(1);
        tokio::time::sleep(Duration::from_secs(3_600)).await;
        assert_eq!(throttle.wait(), Some(SLICE));
        throttle.configure(&BrokerDefaults::default());
        assert_eq!(throttle.wait(), None);
    }
}
