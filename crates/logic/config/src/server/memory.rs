//! The node's memory limit, from which all of its memory budgets follow.

use crate::reader::Reader;

/// The memory that a node assumes if nothing tells it how much there is.
const ASSUMED_BYTES: u64 = 4 << 30;

/// The memory that a node may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryConfig {
    /// `klamm.memory.limit.bytes`.
    pub configured_bytes: Option<u64>,
    /// The limit of the cgroup, or else the machine's memory. The server sets it, because this crate can't read it.
    pub detected_bytes: Option<u64>,
}

impl MemoryConfig {
    pub(super) fn read(reader: &Reader<'_>) -> Self {
        let configured = reader.number("klamm.memory.limit.bytes");
        Self {
            configured_bytes: configured.and_then(|bytes| u64::try_from(bytes).ok()),
            detected_bytes: None,
        }
    }

    /// The limit in effect.
    #[must_use]
    pub fn limit_bytes(&self) -> u64 {
        self.configured_bytes.or(self.detected_bytes).unwrap_or(ASSUMED_BYTES)
    }
}
