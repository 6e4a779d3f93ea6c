//! The rules of a policy, and its verdict, in words.

use crate::proto::{Policy, PolicyFullness};

impl Policy {
    /// The rules as the options of `klamm policy set` name them, with plain numbers.
    #[must_use]
    pub fn rules(&self) -> Vec<(&'static str, String)> {
        let limits = [
            ("min-replicas", self.min_replicas.map(u64::from)),
            ("min-insync-replicas", self.min_insync_replicas.map(u64::from)),
            ("max-partitions", self.max_partitions.map(u64::from)),
            ("max-total-partitions", self.max_total_partitions.map(u64::from)),
            ("max-retention", self.max_retention_ms),
            ("max-bytes", self.max_bytes),
        ];
        let limits = limits.into_iter().filter_map(|(name, limit)| {
            let unit = if name == "max-retention" { "ms" } else { "" };
            Some((name, format!("{}{unit}", limit?)))
        });
        let forbidden = self
            .forbidden_settings
            .iter()
            .map(|setting| ("forbid", setting.clone()));
        limits.chain(forbidden).collect()
    }

    /// Why a producer's batch is refused while the policy is full.
    #[must_use]
    pub fn refusal(&self) -> String {
        format!(
            "the policy for {}* allows its topics {} bytes together, and they have reached that: delete records or topics, \
             or ask for a higher limit",
            self.prefix,
            self.max_bytes.unwrap_or_default()
        )
    }
}

impl PolicyFullness {
    /// The text of its event.
    pub(crate) fn text(&self) -> String {
        let (prefix, stored, most) = (&self.prefix, self.stored_bytes, self.max_bytes);
        match self.is_full {
            true if self.refuses_tombstones(most) => {
                format!(
                    "the policy for {prefix}* refuses producers: its topics store {stored} of {most} bytes, too many even for tombstones"
                )
            }
            true => format!("the policy for {prefix}* refuses producers: its topics store {stored} of {most} bytes"),
            false => format!("the policy for {prefix}* admits producers again"),
        }
    }
}
