//! Builds one event, and bounds its size.

use types::TimestampMs;

use crate::proto::{ClusterEvent, EventKind};

pub(crate) const TEXT_BYTES_MAX: usize = 512;
/// Enough for every topic's name.
pub(crate) const NAME_BYTES_MAX: usize = 256;
const PARTITIONS_MAX: usize = 3;

impl ClusterEvent {
    /// An event of the whole cluster that no client has asked for.
    #[must_use]
    pub fn new(kind: EventKind, text: impl Into<String>) -> Self {
        Self {
            kind: kind.into(),
            text: text.into(),
            ..Self::default()
        }
    }

    /// Marks a fault, or a loss.
    #[must_use]
    pub fn warning(mut self) -> Self {
        self.is_warning = true;
        self
    }

    /// Shows the event only to clients with a permission on this topic.
    #[must_use]
    pub fn of_topic(mut self, topic: &str) -> Self {
        self.topic = Some(topic.to_owned());
        self
    }

    /// Shows the event only to clients with a permission on this group.
    #[must_use]
    pub fn of_group(mut self, group: &str) -> Self {
        self.group = Some(group.to_owned());
        self
    }

    /// The event as it is stored: with its time, and within the limits of EVENT-2.
    #[must_use]
    pub fn at(mut self, time: TimestampMs) -> Self {
        self.time_ms = time.0;
        self.partitions.truncate(PARTITIONS_MAX);
        shorten(&mut self.text, TEXT_BYTES_MAX);
        let resources = self.topic.iter_mut().chain(&mut self.group);
        for name in resources.chain([&mut self.principal, &mut self.host]) {
            shorten(name, NAME_BYTES_MAX);
        }
        self
    }
}

/// For example "1 partition" or "6 partitions".
#[must_use]
pub fn partition_count(count: usize) -> String {
    format!("{count} partition{}", if count == 1 { "" } else { "s" })
}

/// Removes the middle of a long text, because its end often names the resource.
pub(crate) fn shorten(text: &mut String, bytes_max: usize) {
    if text.len() > bytes_max {
        let half = (bytes_max - '…'.len_utf8()) / 2;
        let head = (0..=half).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0);
        let tail = (text.len() - half..text.len()).find(|at| text.is_char_boundary(*at));
        let tail = tail.unwrap_or(text.len());
        text.replace_range(head..tail, "…");
    }
}
