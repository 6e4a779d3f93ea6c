//! Checks that a cluster without clients and faults is idle. A retry loop shows in its messages, writes or log lines.

use std::sync::Arc;

use parking_lot::Mutex;
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Event, Level, Metadata, Subscriber};

use crate::invariants::Violation;
use crate::world::World;

/// The length of a measured interval.
const QUIET_MS: u64 = 1_000;
/// The number of intervals of which one must be quiet. Retention and compaction may still have work in the first ones.
const INTERVALS: usize = 10;
/// The limits for all nodes together in one interval. Heartbeats take about 40 messages, probes and clocks
/// about 50, and checkpoints about 160 changes.
const MESSAGES_MAX: u64 = 130;
const DISK_CHANGES_MAX: u64 = 300;

/// Collects the log lines that an operator sees by default.
#[derive(Debug, Clone, Default)]
struct Lines(Arc<Mutex<Vec<String>>>);

impl Subscriber for Lines {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        // Other threads run other simulations, with other subscribers.
        Interest::sometimes()
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && *metadata.level() <= Level::INFO && !metadata.target().starts_with("openraft")
    }

    fn max_level_hint(&self) -> Option<tracing::level_filters::LevelFilter> {
        Some(Level::INFO.into())
    }

    fn event(&self, event: &Event<'_>) {
        let mut line = event.metadata().target().to_owned();
        event.record(&mut |field: &Field, value: &dyn std::fmt::Debug| line += &format!(" {field}={value:?}"));
        self.0.lock().push(line);
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

impl World {
    /// Waits for an interval without log lines, and with few messages and changes to the disks.
    pub(super) fn wait_until_idle(&mut self) -> Result<(), Violation> {
        let count = |world: &Self| {
            let changes = world.hosts.values().map(|host| host.disk.calls_made());
            (world.fabric.messages(), changes.sum::<u64>())
        };
        let mut busy = String::new();
        for _ in 0..INTERVALS {
            let (before, lines) = (count(self), Lines::default());
            tracing::subscriber::with_default(lines.clone(), || self.run_for(QUIET_MS))?;
            let (after, lines) = (count(self), lines.0.lock());
            let (messages, changes) = (after.0 - before.0, after.1.saturating_sub(before.1));
            busy = format!(
                "{messages} messages, {changes} changes to disks and {} log lines in {QUIET_MS} ms: {:?}",
                lines.len(),
                lines.first()
            );
            if messages <= MESSAGES_MAX && changes <= DISK_CHANGES_MAX && lines.is_empty() {
                return Ok(());
            }
        }
        Err(Violation::new("REST", format!("the nodes aren't idle: {busy}")))
    }
}
