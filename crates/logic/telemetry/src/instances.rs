//! The clients that push telemetry to this broker. The rules are those of Kafka's `ClientMetricsManager`.

use std::collections::HashMap;
use std::sync::Arc;

use config::client_metrics::ClientMetricsSubscription;
use types::{ClientInstanceId, ErrorCode, TimestampMs};

use crate::samples::Sample;
use crate::subscription::{ClientDescription, Subscription};

/// The maximum number of clients that a broker tracks, as in Kafka. At the limit, the least recently seen clients are
/// removed first.
const INSTANCES_MAX: usize = 16_384;
/// The limit on the estimated memory of all clients' metrics, in bytes.
pub const KEPT_BYTES_MAX: usize = 32 << 20;
/// When the limit on clients or on memory is reached, clients are removed until only 7/8 of that limit is in use.
/// Without this margin, every further push would have to search for the oldest client.
const EIGHTHS_KEPT: usize = 7;
/// The estimated memory of one metric sample, not counting its name and labels.
const SAMPLE_BYTES: usize = 128;
/// A client is removed after three push intervals without a request, or after this time if that is longer.
const REMOVED_AFTER_MS: i64 = 60_000;
/// The highest valid compression id (zstd). Telemetry uses the same ids as record batches.
const LAST_CODEC: i8 = 4;

/// A PushTelemetry request without its metrics payload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Push {
    /// The client instance id in the request.
    pub instance_id: ClientInstanceId,
    /// The subscription id that the client last received.
    pub subscription_id: i32,
    /// Whether the client is closing and won't push again.
    pub terminating: bool,
    /// The compression, as in record batches: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.
    pub codec: i8,
    /// The size of the compressed payload.
    pub bytes: usize,
}

#[derive(Debug)]
struct Instance {
    client: ClientDescription,
    subscription: Subscription,
    /// The value of `ClientInstances::version` when this client's `subscription` was computed. That counter rises
    /// whenever [`ClientInstances::subscriptions`] is replaced.
    version: u64,
    last_seen: TimestampMs,
    last_request: Option<TimestampMs>,
    last_push: Option<TimestampMs>,
    terminating: bool,
    /// Set if the last refused push had an unknown subscription id or an unsupported codec. The client may then send
    /// one GetTelemetrySubscriptions without waiting for its push interval.
    must_resubscribe: bool,
    samples: Arc<[Sample]>,
    /// Estimated memory of the samples.
    bytes: usize,
}

/// A client and its latest metrics.
#[derive(Debug, Clone)]
pub struct ClientSamples {
    /// The client instance id (KIP-714).
    pub instance: ClientInstanceId,
    /// The client's name, software and address.
    pub client: ClientDescription,
    /// The metrics of its last push.
    pub samples: Arc<[Sample]>,
}

/// The clients that push telemetry to this broker, and the cluster's client metrics subscriptions.
#[derive(Debug, Default)]
pub struct ClientInstances {
    subscriptions: Vec<ClientMetricsSubscription>,
    version: u64,
    instances: HashMap<ClientInstanceId, Instance>,
    kept_bytes: usize,
}

impl ClientInstances {
    /// Replaces the cluster's subscriptions. Each client's merged subscription is recomputed at its next request.
    pub fn set_subscriptions(&mut self, subscriptions: Vec<ClientMetricsSubscription>) {
        self.subscriptions = subscriptions;
        self.version += 1;
    }

    /// Handles GetTelemetrySubscriptions.
    ///
    /// # Errors
    /// THROTTLING_QUOTA_EXCEEDED if the client asks again within its push interval, and its subscription hasn't
    /// changed.
    pub fn get_subscription(
        &mut self,
        now: TimestampMs,
        instance_id: ClientInstanceId,
        client: &ClientDescription,
    ) -> Result<Subscription, ErrorCode> {
        let instance = self.instance(now, instance_id, client);
        let last = instance.last_request.max(instance.last_push);
        if !instance.must_resubscribe && !has_passed(last, instance.subscription.interval_ms, now) {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        instance.last_request = Some(now);
        instance.must_resubscribe = false;
        Ok(instance.subscription.clone())
    }

    /// Validates a PushTelemetry request. If the push is accepted, the caller stores its metrics with
    /// [`ClientInstances::keep`].
    ///
    /// # Errors
    /// INVALID_REQUEST after a terminating push or without a client instance id, THROTTLING_QUOTA_EXCEEDED,
    /// UNKNOWN_SUBSCRIPTION_ID, UNSUPPORTED_COMPRESSION_TYPE, and TELEMETRY_TOO_LARGE above `max_bytes`.
    pub fn push(
        &mut self,
        now: TimestampMs,
        push: &Push,
        client: &ClientDescription,
        max_bytes: usize,
    ) -> Result<(), ErrorCode> {
        if push.instance_id == ClientInstanceId::ZERO {
            return Err(ErrorCode::InvalidRequest);
        }
        let instance = self.instance(now, push.instance_id, client);
        let outcome = instance.check(now, push, max_bytes);
        instance.terminating = push.terminating;
        if let Err(error) = &outcome {
            let again = [ErrorCode::UnknownSubscriptionId, ErrorCode::UnsupportedCompressionType];
            instance.must_resubscribe = again.contains(error);
        }
        outcome
    }

    /// Replaces the client's metrics by those of its latest push.
    pub fn keep(&mut self, instance_id: ClientInstanceId, samples: Vec<Sample>) {
        let Some(instance) = self.instances.get_mut(&instance_id) else {
            return;
        };
        let bytes = samples.iter().map(bytes_of).sum();
        self.kept_bytes = self.kept_bytes.saturating_sub(instance.bytes).saturating_add(bytes);
        (instance.samples, instance.bytes) = (samples.into(), bytes);
        if self.kept_bytes > KEPT_BYTES_MAX {
            let left = KEPT_BYTES_MAX / 8 * EIGHTHS_KEPT;
            self.remove_oldest(|instances| instances.kept_bytes <= left, |instance| instance.bytes > 0);
        }
    }

    /// Removes clients that have stopped sending requests, and returns the metrics of the remaining clients.
    pub fn client_samples(&mut self, now: TimestampMs) -> Vec<ClientSamples> {
        self.remove_silent(now);
        let shown = self.instances.iter().filter(|(_, instance)| instance.bytes > 0);
        shown
            .map(|(id, instance)| ClientSamples {
                instance: *id,
                client: instance.client.clone(),
                samples: Arc::clone(&instance.samples),
            })
            .collect()
    }

    fn instance(&mut self, now: TimestampMs, id: ClientInstanceId, client: &ClientDescription) -> &mut Instance {
        if !self.instances.contains_key(&id) && self.instances.len() >= INSTANCES_MAX {
            self.remove_silent(now);
            let left = INSTANCES_MAX / 8 * EIGHTHS_KEPT;
            if self.instances.len() >= INSTANCES_MAX {
                self.remove_oldest(|instances| instances.instances.len() <= left, |_| true);
            }
        }
        let (version, subscriptions) = (self.version, &self.subscriptions);
        let subscription = || Subscription::of(subscriptions, id, client);
        let instance = self.instances.entry(id).or_insert_with(|| Instance {
            client: client.clone(),
            subscription: subscription(),
            version,
            last_seen: now,
            last_request: None,
            last_push: None,
            terminating: false,
            must_resubscribe: false,
            samples: Arc::default(),
            bytes: 0,
        });
        instance.last_seen = now;
        if instance.version != version {
            // The cluster's metrics subscriptions have changed, so the next push may fail with UNKNOWN_SUBSCRIPTION_ID.
            // Reset the throttling, so that the client can fetch its new subscription at once.
            instance.subscription = subscription();
            instance.version = version;
            (instance.last_request, instance.last_push) = (None, None);
            instance.terminating = false;
        }
        instance
    }

    fn remove_silent(&mut self, now: TimestampMs) {
        let kept = &mut self.kept_bytes;
        self.instances.retain(|_, instance| {
            let remembered = REMOVED_AFTER_MS.max(3 * i64::from(instance.subscription.interval_ms));
            let stays = now.since(instance.last_seen) < remembered;
            if !stays {
                *kept = kept.saturating_sub(instance.bytes);
            }
            stays
        });
    }

    /// Removes clients that match `of_kind`, the least recently seen first, until `is_enough` returns true.
    fn remove_oldest(&mut self, is_enough: impl Fn(&Self) -> bool, of_kind: impl Fn(&Instance) -> bool) {
        let kind = self.instances.iter().filter(|(_, instance)| of_kind(instance));
        let mut oldest: Vec<(TimestampMs, ClientInstanceId)> =
            kind.map(|(id, instance)| (instance.last_seen, *id)).collect();
        oldest.sort_unstable();
        for (_, id) in oldest {
            if is_enough(self) {
                return;
            }
            if let Some(instance) = self.instances.remove(&id) {
                self.kept_bytes = self.kept_bytes.saturating_sub(instance.bytes);
            }
        }
    }
}

fn bytes_of(sample: &Sample) -> usize {
    let texts = sample.labels.iter().map(|(name, text)| name.len() + text.len() + 48);
    SAMPLE_BYTES + sample.name.len() + texts.sum::<usize>()
}

impl Instance {
    fn check(&mut self, now: TimestampMs, push: &Push, max_bytes: usize) -> Result<(), ErrorCode> {
        if self.terminating {
            return Err(ErrorCode::InvalidRequest);
        }
        // The first push after GetTelemetrySubscriptions may come at any time: clients choose a random delay to spread
        // the load.
        let in_time =
            self.last_request > self.last_push || has_passed(self.last_push, self.subscription.interval_ms, now);
        if in_time {
            self.last_push = Some(now);
        } else if !push.terminating {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        if push.subscription_id != self.subscription.id {
            return Err(ErrorCode::UnknownSubscriptionId);
        }
        if !(0..=LAST_CODEC).contains(&push.codec) {
            return Err(ErrorCode::UnsupportedCompressionType);
        }
        if push.bytes > max_bytes {
            return Err(ErrorCode::TelemetryTooLarge);
        }
        Ok(())
    }
}

fn has_passed(since: Option<TimestampMs>, interval_ms: i32, now: TimestampMs) -> bool {
    since.is_none_or(|since| now.since(since) >= i64::from(interval_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_BYTES: usize = 1_000;

    fn subscription(configs: &[(&str, &str)]) -> ClientMetricsSubscription {
        ClientMetricsSubscription::parse(configs.iter().copied()).unwrap()
    }

    fn java() -> ClientDescription {
        ClientDescription {
            client_id: "app".to_owned(),
            software_name: "apache-kafka-java".to_owned(),
            ..ClientDescription::default()
        }
    }

    fn id(number: u128) -> ClientInstanceId {
        ClientInstanceId(types::Uuid::from_u128(number))
    }

    fn push(number: u128, subscription: &Subscription) -> Push {
        Push {
            instance_id: id(number),
            subscription_id: subscription.id,
            terminating: false,
            codec: 4,
            bytes: 10,
        }
    }

    fn sample() -> Sample {
        Sample {
            name: "kafka_client_a".to_owned(),
            labels: Vec::new(),
            value: 1.0,
        }
    }

    fn subscribed_to_all_metrics() -> ClientInstances {
        let mut instances = ClientInstances::default();
        instances.set_subscriptions(vec![subscription(&[("metrics", "*"), ("interval.ms", "1000")])]);
        instances
    }

    #[test]
    fn a_client_gets_all_subscriptions_that_match_it() {
        let mut instances = ClientInstances::default();
        let nothing = instances.get_subscription(TimestampMs(0), id(1), &java()).unwrap();
        assert_eq!((nothing.interval_ms, nothing.metrics.len()), (300_000, 0));
        instances.set_subscriptions(vec![
            subscription(&[("metrics", "b,a"), ("interval.ms", "5000")]),
            subscription(&[("metrics", "c"), ("match", "client_software_name=.*java")]),
            subscription(&[("metrics", "*"), ("match", "client_id=other")]),
        ]);
        let some = instances.get_subscription(TimestampMs(1), id(1), &java()).unwrap();
        assert_eq!(
            (some.interval_ms, some.metrics),
            (5_000, vec!["a".into(), "b".into(), "c".into()])
        );
        let other = ClientDescription {
            client_id: "other".to_owned(),
            ..java()
        };
        let all = instances.get_subscription(TimestampMs(1), id(2), &other).unwrap();
        assert_eq!(all.metrics, ["*"]);
    }

    #[test]
    fn every_broker_gives_a_subscription_the_same_id() {
        let of = |number| {
            subscribed_to_all_metrics()
                .get_subscription(TimestampMs(0), id(number), &java())
                .unwrap()
                .id
        };
        assert_eq!(of(1), of(1));
        assert_ne!(of(1), of(2));
    }

    #[test]
    fn a_request_before_the_end_of_the_interval_is_throttled() {
        let mut instances = subscribed_to_all_metrics();
        let subscribed = instances.get_subscription(TimestampMs(0), id(1), &java()).unwrap();
        let throttled = Err(ErrorCode::ThrottlingQuotaExceeded);
        assert_eq!(
            instances.get_subscription(TimestampMs(999), id(1), &java()).err(),
            throttled.err()
        );
        let mut push_at = |ms, terminating| {
            let push = Push {
                terminating,
                ..push(1, &subscribed)
            };
            instances.push(TimestampMs(ms), &push, &java(), MAX_BYTES)
        };
        assert_eq!(push_at(1, false), Ok(()), "the first is free");
        assert_eq!(push_at(1_000, false), throttled);
        assert_eq!(push_at(1_001, false), Ok(()));
        assert_eq!(push_at(1_002, true), Ok(()), "a terminating push may come early");
        assert_eq!(push_at(9_000, false), Err(ErrorCode::InvalidRequest));
    }

    #[test]
    fn each_invalid_push_has_its_error_code() {
        let mut instances = subscribed_to_all_metrics();
        let subscribed = instances.get_subscription(TimestampMs(0), id(1), &java()).unwrap();
        let right = push(1, &subscribed);
        let mut now = 0;
        let mut error = |push: Push| {
            now += 10_000;
            instances.push(TimestampMs(now), &push, &java(), MAX_BYTES).err()
        };
        let stranger = Push {
            instance_id: ClientInstanceId::ZERO,
            ..right
        };
        assert_eq!(error(stranger), Some(ErrorCode::InvalidRequest));
        let large = Push {
            bytes: MAX_BYTES + 1,
            ..right
        };
        assert_eq!(error(large), Some(ErrorCode::TelemetryTooLarge));
        let foreign = Push { codec: 5, ..right };
        assert_eq!(error(foreign), Some(ErrorCode::UnsupportedCompressionType));
        let old = Push {
            subscription_id: right.subscription_id.wrapping_add(1),
            ..right
        };
        assert_eq!(error(old), Some(ErrorCode::UnknownSubscriptionId));
        // After UNKNOWN_SUBSCRIPTION_ID the client may fetch its subscription at once.
        assert!(instances.get_subscription(TimestampMs(40_001), id(1), &java()).is_ok());
    }

    #[test]
    fn a_client_that_pushes_learns_of_changed_subscriptions() {
        let mut instances = subscribed_to_all_metrics();
        let before = instances.get_subscription(TimestampMs(0), id(1), &java()).unwrap();
        instances.set_subscriptions(vec![subscription(&[("metrics", "a")])]);
        let refused = instances.push(TimestampMs(1), &push(1, &before), &java(), MAX_BYTES);
        assert_eq!(refused, Err(ErrorCode::UnknownSubscriptionId));
        assert_eq!(
            instances
                .get_subscription(TimestampMs(2), id(1), &java())
                .unwrap()
                .metrics,
            ["a"]
        );
    }

    #[test]
    fn silent_clients_are_removed_and_memory_is_bounded() {
        let mut instances = subscribed_to_all_metrics();
        let half = KEPT_BYTES_MAX / 2 / bytes_of(&sample());
        for number in 1..=3 {
            let now = TimestampMs(i64::try_from(number).unwrap());
            instances.get_subscription(now, id(number), &java()).unwrap();
            instances.keep(id(number), vec![sample(); half]);
        }
        // Two clients together use more than 7/8 of the memory limit, so eviction leaves only the newest client.
        let shown: Vec<ClientInstanceId> = instances
            .client_samples(TimestampMs(3))
            .iter()
            .map(|shown| shown.instance)
            .collect();
        assert_eq!(shown, [id(3)]);
        instances.keep(id(3), vec![sample()]);
        assert_eq!(instances.kept_bytes, bytes_of(&sample()));
        assert_eq!(instances.client_samples(TimestampMs(60_002)).len(), 1);
        assert_eq!(instances.client_samples(TimestampMs(60_003)).len(), 0);
        assert_eq!(instances.kept_bytes, 0);
    }

    #[test]
    fn with_too_many_clients_the_most_recently_seen_stay() {
        let mut instances = subscribed_to_all_metrics();
        for number in 1..=20_000 {
            let _ = instances.get_subscription(TimestampMs(i64::try_from(number).unwrap()), id(number), &java());
            assert!(instances.instances.len() <= INSTANCES_MAX);
        }
        assert!(instances.instances.contains_key(&id(20_000)) && !instances.instances.contains_key(&id(1)));
    }
}
