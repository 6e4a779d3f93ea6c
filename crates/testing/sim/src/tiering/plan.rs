//! The settings of a run with a bucket. Runs are short, so segments roll, go up and expire within a second.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::mirror;
use crate::world::{Scenario, Workload};

/// `klamm.bucket.keep.ms`.
pub(crate) const KEEP_MS: i64 = 3_600_000;
pub(super) const RETENTION_MS: i64 = 3_000;
pub(super) const RETENTION_BYTES: usize = 3_000;
pub(crate) const TIERED: [(&str, &str); 2] = [("remote.storage.enable", "true"), ("local.retention.ms", "400")];

/// What limits the producers' topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Retention {
    Endless,
    Time,
    Size,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Plan {
    /// `klamm.bucket.copy`.
    pub(super) copies: bool,
    /// Whether the producers' topic is tiered now.
    pub(super) is_tiered: bool,
    pub(super) retention: Retention,
    /// Unclean elections tear transactions, as in Kafka. So a run has either.
    pub(super) has_transactions: bool,
}

impl Scenario {
    /// The scenario for this seed, with a bucket. A fourth node makes room for reassignments.
    #[must_use]
    pub fn with_bucket(seed: u64) -> Self {
        Self {
            workload: Workload::Bucket,
            nodes: if seed.is_multiple_of(4) { 4 } else { 3 },
            partitions: 2,
            chaos_ms: 1_000,
            churn: false,
            ..Self::from_seed(seed)
        }
    }
}

impl Plan {
    pub(super) fn from_seed(seed: u64) -> Self {
        let mut dice = StdRng::seed_from_u64(!seed);
        let copies = dice.random_ratio(5, 6);
        Self {
            copies,
            is_tiered: !copies || dice.random_ratio(2, 3),
            retention: match dice.random_range(0..5) {
                0 => Retention::Time,
                1 => Retention::Size,
                _ => Retention::Endless,
            },
            has_transactions: dice.random_ratio(2, 3),
        }
    }

    pub(super) fn settings(self, restore: &str) -> String {
        // A node that is cut off while the clocks jump keeps the old time, and would refuse the producers' timestamps.
        format!(
            "{}klamm.bucket.url=file:///bucket\n\
             klamm.bucket.copy={}\n\
             klamm.bucket.keep.ms={KEEP_MS}\n\
             klamm.bucket.restore={restore}\n\
             klamm.bucket.point.interval.ms=300\n\
             remote.log.manager.task.interval.ms=200\n\
             log.message.timestamp.after.max.ms=9223372036854775807\n\
             remote.fetch.max.wait.ms=200\n\
             remote.list.offsets.request.timeout.ms=400\n",
            mirror::SETTINGS,
            self.copies
        )
    }

    /// The configs of the producers' topic.
    pub(super) fn events(self) -> Vec<(&'static str, String)> {
        let mut configs = vec![match self.retention {
            Retention::Endless => ("retention.ms", "-1".to_owned()),
            Retention::Time => ("retention.ms", RETENTION_MS.to_string()),
            Retention::Size => ("retention.bytes", RETENTION_BYTES.to_string()),
        }];
        if self.is_tiered {
            configs.extend(TIERED.map(|(key, value)| (key, value.to_owned())));
        }
        configs
    }

    /// The configs of the compacted topic.
    pub(super) fn table() -> Vec<(&'static str, String)> {
        let configs = mirror::COMPACTED.into_iter().chain([("delete.retention.ms", "300")]);
        configs.map(|(key, value)| (key, value.to_owned())).collect()
    }
}
