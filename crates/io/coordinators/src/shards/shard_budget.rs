//! Counts a shard in the memory for client state, and refuses the requests whose state doesn't fit.
//!
//! An estimate visits the whole shard, so it is made only some time after a change. Meanwhile each admitted request adds
//! its own guess. A new estimate replaces the guesses as soon as they reach an eighth of the shard.

use std::sync::Arc;
use std::time::Duration;

use coordinator::{CoordinatorShard, Growth};
use replicas::{ClientMemory, CountedState, StateKind};
use tokio::time::Instant;

/// The time from a change to the next estimate, for each [`PAUSE_BYTES`] of the shard.
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_BYTES: usize = 8 << 20;

#[derive(Debug)]
pub(super) struct ShardBudget {
    memory: Arc<ClientMemory>,
    /// The kind of `entries`.
    kind: StateKind,
    entries: CountedState,
    members: CountedState,
    guessed_bytes: usize,
    /// When the next estimate is due. `None` if the shard hasn't changed since the last one.
    pub(super) due_at: Option<Instant>,
}

impl ShardBudget {
    pub(super) fn new(memory: Arc<ClientMemory>, kind: StateKind) -> Self {
        Self {
            entries: memory.count(kind, 0),
            members: memory.count(StateKind::Members, 0),
            memory,
            kind,
            guessed_bytes: 0,
            due_at: None,
        }
    }

    /// Takes the memory for a request, or returns the response that refuses it.
    pub(super) fn admit<Shard: CoordinatorShard>(
        &mut self,
        shard: &Shard,
        request: &Shard::Request,
    ) -> Result<(), Shard::Response> {
        let Some(Growth {
            memory,
            is_known,
            refusal,
        }) = shard.growth(request)
        else {
            return Ok(());
        };
        if self.guessed_bytes > self.bytes() / 8 {
            self.estimate(shard);
        }
        for (kind, bytes) in [(self.kind, memory.entries), (StateKind::Members, memory.members)] {
            if bytes > 0 && !self.memory.has_room(kind, is_known) {
                self.memory.count_refusal(kind);
                return Err(refusal);
            }
        }
        self.entries.set(self.entries.bytes() + memory.entries);
        self.members.set(self.members.bytes() + memory.members);
        self.guessed_bytes += memory.entries + memory.members;
        Ok(())
    }

    /// Notes that the shard may have changed.
    pub(super) fn on_change(&mut self) {
        let pauses = u32::try_from(1 + self.bytes() / PAUSE_BYTES).unwrap_or(1);
        self.due_at.get_or_insert_with(|| Instant::now() + PAUSE * pauses);
    }

    pub(super) fn estimate(&mut self, shard: &impl CoordinatorShard) {
        let memory = shard.memory();
        self.entries.set(memory.entries);
        self.members.set(memory.members);
        (self.guessed_bytes, self.due_at) = (0, None);
    }

    fn bytes(&self) -> usize {
        self.entries.bytes() + self.members.bytes()
    }
}
