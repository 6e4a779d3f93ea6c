//! Collects the events of one request or one report, up to a limit.

use std::collections::BTreeMap;

use crate::proto::{ClusterEvent, EventKind};

/// The most events of one kind in a batch. So one large request doesn't push out all earlier events of its kind.
pub const BATCH_EVENTS_MAX: usize = 100;

/// Events that aren't stored yet. Those above the limit are only counted.
#[derive(Debug, Default)]
pub struct EventBatch {
    events: Vec<ClusterEvent>,
    /// The number of events, and the time of the last one.
    counts: BTreeMap<EventKind, (usize, i64)>,
}

impl EventBatch {
    /// Adds or counts an event.
    pub fn push(&mut self, event: ClusterEvent) {
        let seen = self.counts.entry(event.kind()).or_default();
        *seen = (seen.0.saturating_add(1), event.time_ms);
        if seen.0 <= BATCH_EVENTS_MAX {
            self.events.push(event);
        }
    }

    /// The events, and one more for each kind that has exceeded the limit.
    #[must_use]
    pub fn into_events(mut self) -> Vec<ClusterEvent> {
        for (kind, (count, time_ms)) in self.counts {
            if count > BATCH_EVENTS_MAX {
                let text = format!("{} more of this kind, too many to list", count - BATCH_EVENTS_MAX);
                self.events.push(ClusterEvent {
                    time_ms,
                    ..ClusterEvent::new(kind, text)
                });
            }
        }
        self.events
    }
}
