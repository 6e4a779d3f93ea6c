//! A group's settings that decide what happens to its records.

/// The shortest wait of a record that returns although it has reached the delivery limit.
const OVER_LIMIT_DELAY_MS: i64 = 1_000;
/// Without the order, that wait grows with each further delivery, up to this many times. The oldest available record
/// goes first and alone, so a few failing ones would otherwise take every fetch.
const OVER_LIMIT_STEPS: i64 = 30;

/// The settings of one share group. All but the order may change at any time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ShareRules {
    /// How long a member holds a record (`share.record.lock.duration.ms`).
    pub lock_ms: i64,
    /// How often a record is delivered at most (`share.delivery.count.limit`).
    pub delivery_limit: i16,
    /// Whether the operator has set that limit, for the group or the broker.
    pub is_limit_set: bool,
    /// The bound of the window, in offsets or, with the order, in unfinished records (`share.partition.max.record.locks`).
    pub window: i64,
    /// Whether members may renew their locks (`share.renew.acknowledge.enable`).
    pub may_renew: bool,
    /// Whether the group has a dead-letter topic.
    pub has_dead_letters: bool,
    /// How long a returned record waits for each delivery that it has had (`klamm.share.retry.delay.ms`).
    pub retry_delay_ms: i64,
    /// The longest wait of a returned record (`klamm.share.retry.delay.max.ms`).
    pub retry_delay_max_ms: i64,
    /// Whether the records of each key are delivered one at a time, in order (`klamm.share.order`).
    pub is_ordered: bool,
    /// With the order, how long records wait that a member may still hold (`klamm.share.order.handover.ms`), if it is set.
    pub handover_ms: Option<i64>,
}

impl ShareRules {
    /// The length of a handover, if members may have locks of up to `granted_ms`.
    #[must_use]
    pub fn pause_ms(&self, granted_ms: i64) -> i64 {
        self.handover_ms.unwrap_or(self.lock_ms.max(granted_ms))
    }

    /// How long a record waits that was returned after this number of deliveries.
    pub(crate) fn retry_delay_after(&self, deliveries: i16) -> i64 {
        let steps = match i64::from(deliveries) - i64::from(self.delivery_limit) {
            0.. if self.is_ordered => 1,
            beyond @ 0.. if !self.gives_up_after(deliveries) => OVER_LIMIT_STEPS.min(beyond + 1),
            _ => 0,
        };
        self.retry_delay_ms
            .saturating_mul(deliveries.into())
            .min(self.retry_delay_max_ms)
            .max(steps * OVER_LIMIT_DELAY_MS)
    }

    /// Whether a record is given up that was returned after this number of deliveries. That needs a dead-letter
    /// topic, or a limit that the operator has set. With the order it always needs the topic, because the key's next
    /// record would hide the loss.
    pub(crate) fn gives_up_after(&self, deliveries: i16) -> bool {
        deliveries >= self.delivery_limit && (self.has_dead_letters || (self.is_limit_set && !self.is_ordered))
    }

    /// After this number of deliveries, a record may be poison, and is delivered with fewer neighbours. It is half the
    /// limit, as in Kafka.
    pub(crate) fn suspect_after(&self) -> i16 {
        (self.delivery_limit - self.delivery_limit / 2).max(2)
    }

    /// Whether a record with this number of deliveries is delivered alone, because it is the last time. With the order
    /// every suspect is alone, because its companions are scattered and can't be halved.
    pub(crate) fn delivers_alone_after(&self, deliveries: i16) -> bool {
        (deliveries > 0 && deliveries >= self.delivery_limit - 1)
            || (self.is_ordered && deliveries >= self.suspect_after())
    }
}
