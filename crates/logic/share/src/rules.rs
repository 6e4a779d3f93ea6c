//! A group's settings that decide what happens to its records.

/// The settings of one share group. They may change at any time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ShareRules {
    /// How long a member holds a record (`share.record.lock.duration.ms`).
    pub lock_ms: i64,
    /// How often a record is delivered at most (`share.delivery.count.limit`).
    pub delivery_limit: i16,
    /// The bound of the window, in offsets (`share.partition.max.record.locks`).
    pub window: i64,
    /// Whether members may renew their locks (`share.renew.acknowledge.enable`).
    pub may_renew: bool,
    /// Whether the group has a dead-letter topic.
    pub has_dead_letters: bool,
    /// How long a returned record waits for each delivery that it has had (`klamm.share.retry.delay.ms`).
    pub retry_delay_ms: i64,
    /// The longest wait of a returned record (`klamm.share.retry.delay.max.ms`).
    pub retry_delay_max_ms: i64,
}

impl ShareRules {
    /// How long a record waits that was returned after this number of deliveries.
    pub(crate) fn retry_delay_after(&self, deliveries: i16) -> i64 {
        self.retry_delay_ms
            .saturating_mul(deliveries.into())
            .min(self.retry_delay_max_ms)
    }

    /// After this number of deliveries, a record may be poison, and is delivered with fewer neighbours. It is half the
    /// limit, as in Kafka.
    pub(crate) fn suspect_after(&self) -> i16 {
        (self.delivery_limit - self.delivery_limit / 2).max(2)
    }

    /// Whether a record with this number of deliveries is delivered alone, because it is the last time.
    pub(crate) fn delivers_alone_after(&self, deliveries: i16) -> bool {
        deliveries > 0 && deliveries >= self.delivery_limit - 1
    }
}
