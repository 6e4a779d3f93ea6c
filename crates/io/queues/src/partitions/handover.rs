//! How an ordered share-partition passes from one leader to the next.
//!
//! Locks aren't stored. So each load begins with a pause for the records that members may still hold (ORD-2). The pause
//! ends early when the tenure before it is closed (`coordinator::share_state::Tenures`).
//!
//! - TENURE-1: a tenure's number is stored before its first delivery. So no earlier proof applies to it. Once a state
//!   has numbers, that also holds without the order. The lengths of its own and the earlier locks are stored with it.
//! - TENURE-2: a tenure is closed only when it has ended, no member holds a record of it, and its own pause is over or
//!   needless. One without the order is never closed, because a broken connection ends its locks.
//! - TENURE-3: a leader that knows that it is deposed delivers nothing and renews no lock.
//!
//! To get there, a leader *drains*: it only takes acknowledgements. Clients drop their unsent ones when they learn of a
//! new leader. So a broker that stops drains before its leaderships move. An election or a move gives no warning, and
//! the deposed leader then keeps the news from its members for a while.
//!
//! A member's fetch at the new leader proves nothing. franz-go always fetches ahead. Java 4.3 does so while it renews
//! locks, and whenever records arrive between a poll's look at its empty buffer and that poll's `ShareFetchEvent`.

use std::time::Duration;

use coordinator::share_state::{ShareState, Tenures};
use tokio::time::sleep;
use types::{ErrorCode, LeaderEpoch, Offset, TimestampMs};

use super::led_partition::{Ending, LedPartition, LedState};

/// How long a deposed leader names its successor to no member. The first fetch there fences this leader's writes. A
/// member would also refresh its metadata, and drop its acknowledgements for other deposed leaders.
const QUIET_MS: i64 = 1_000;
/// The first and the longest wait before a look for the proof. The first also lets the members arrive, because the
/// earliest one would otherwise take all keys as its share.
const PROOF_WAITS: (Duration, Duration) = (Duration::from_millis(150), Duration::from_secs(2));

/// One load of a share-partition, until its end.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Tenure {
    /// 0 if it has none.
    number: i64,
    /// The number of the tenure before it, or 0.
    previous: i64,
    /// Whether it is proven that no member holds a record of an earlier tenure.
    is_proven: bool,
    /// The records below this offset pause.
    pub(super) pause_below: Option<Offset>,
    /// The group's lock when the tenure began.
    pub(super) lock_ms: i64,
    /// The longest lock that a member may have from an earlier tenure.
    pub(super) earlier_lock_ms: i64,
}

impl LedPartition {
    /// Plans the tenure that begins with this read of the state. `last_reader` is the state's leader epoch before it.
    pub(super) fn plan_tenure(
        &self,
        stored: &ShareState,
        last_reader: Option<LeaderEpoch>,
    ) -> Result<Tenure, ErrorCode> {
        let (services, tenures, epoch) = (&self.services, stored.marks.tenures, stored.leader_epoch);
        let is_numbered = tenures.opened > 0 || self.is_ordered;
        let is_first =
            tenures.opened == 0 && (stored.start_offset < Offset::ZERO || last_reader == Some(LeaderEpoch::NONE));
        let is_proven = is_first || (tenures.opened > 0 && tenures.closed >= tenures.opened);
        // A tenure may outlast the leader epoch in which it has read the state.
        let last_served = services.last_served.lock().get(&self.key.partition).copied();
        let is_reload = last_served.max(last_reader) >= Some(epoch);
        let last_held = LeaderEpoch(if is_reload { i32::MAX } else { epoch.0 - 1 });
        let starts_at_once = !self.is_ordered || is_first || (is_proven && is_reload);
        let pause = (!starts_at_once).then(|| services.end_of_epoch(self.key.partition, last_held));
        Ok(Tenure {
            number: if is_numbered { tenures.next_in(epoch) } else { 0 },
            previous: tenures.opened,
            is_proven,
            pause_below: pause.transpose()?.map(|end| end.end_offset),
            lock_ms: self.lock().settings.rules.lock_ms,
            earlier_lock_ms: if is_proven { 0 } else { tenures.longest_lock_ms() },
        })
    }

    /// TENURE-1.
    pub(super) async fn open_tenure(&self, tenure: Tenure, stored: &ShareState) -> Result<(), ErrorCode> {
        if tenure.number == 0 {
            return Ok(());
        }
        let mut write = ShareState {
            batches: Vec::new(),
            ..*stored
        };
        write.marks.tenures = tenure.opening();
        self.services.state.write(&self.key, write).await
    }

    /// Waits until the tenure before this one is closed. Returns false if the pause runs its full time.
    pub(super) async fn await_proof(&self) -> bool {
        let (tenure, mut wait) = (self.lock().tenure, PROOF_WAITS.0);
        let is_closed = |stored: ShareState| stored.marks.tenures.closed >= tenure.previous;
        while tenure.previous > 0 && self.inspect(|share| share.is_handing_over()) == Some(true) {
            sleep(wait).await;
            wait = (wait + wait / 4).min(PROOF_WAITS.1);
            if tenure.is_proven
                || self
                    .services
                    .state
                    .summary(&self.key)
                    .await
                    .ok()
                    .flatten()
                    .is_some_and(is_closed)
            {
                return true;
            }
        }
        false
    }

    /// Stores the proof, if the ended share-partition has one (TENURE-2).
    pub(super) async fn close_tenure(&self) {
        let (tenure, is_closed) = {
            let state = self.lock();
            let unheld = state
                .share
                .as_ref()
                .filter(|share| self.is_ordered && share.acquired_records() == 0);
            (
                state.tenure,
                unheld.is_some_and(|share| state.tenure.is_proven || !share.is_handing_over()),
            )
        };
        if is_closed
            && tenure.number > 0
            && let Err(error) = self.services.state.close(&self.key, tenure.number).await
        {
            tracing::debug!(share_partition = %self.key, ?error, "a tenure could not be closed");
        }
    }

    /// The leadership is lost or interrupted. Drains if that can shorten a pause, and otherwise ends.
    pub(super) fn on_deposed(&self, state: &mut LedState) {
        if state.quiet_until.is_some() {
            return;
        }
        // Only its leader knows the epoch with which the state of a mirrored log is written.
        let is_mirrored = || self.services.state.marks(&self.key, None).changed_in_mirror.is_some();
        if !self.is_ordered || state.tenure.number == 0 || state.settings.rules.handover_ms == Some(0) || is_mirrored()
        {
            return self.end(state, Ending::Unloaded);
        }
        (state.is_draining, state.quiet_until) = (true, Some(self.services.now().plus_ms(QUIET_MS)));
        state.unpacked.clear();
        state.waiters.wake_all();
        self.prompt.notify_one();
    }

    /// Whether the member shouldn't learn of a new leader yet.
    pub(super) fn keeps_quiet_to(&self, member: &str) -> bool {
        let state = &mut *self.lock();
        self.check_replica(state);
        let deposed = state.quiet_until.zip(state.serving());
        deposed.is_some_and(|(until, share)| self.services.now() < until || share.held_by(member) > 0)
    }
}

impl Tenure {
    fn opening(&self) -> Tenures {
        Tenures {
            opened: self.number,
            closed: 0,
            lock_ms: self.lock_ms,
            earlier_lock_ms: self.earlier_lock_ms,
        }
    }

    /// Whether an earlier try of the same load has stored this tenure's number, and has missed the answer.
    pub(super) fn is_opened_in(&self, stored: &ShareState) -> bool {
        self.number > 0 && self.number == stored.marks.tenures.opened
    }
}

impl LedState {
    /// What the next write says about the locks that members may have. Without the order, it says nothing.
    pub(super) fn tenures(&self) -> Tenures {
        let Some(share) = self
            .share
            .as_ref()
            .filter(|it| it.is_ordered() && self.tenure.number > 0)
        else {
            return Tenures::default();
        };
        let mut tenures = self.tenure.opening();
        tenures.lock_ms = share.longest_lock_ms();
        if !share.is_handing_over() {
            tenures.earlier_lock_ms = 0;
        }
        tenures
    }

    /// Whether a draining share-partition has nothing left to wait for.
    pub(super) fn is_drained(&self, now: TimestampMs) -> bool {
        self.is_draining
            && self.quiet_until.is_none_or(|until| until <= now)
            && self.for_write_in_flight.is_empty()
            && self.for_next_write.is_empty()
            && self.share.as_ref().is_some_and(|share| share.acquired_records() == 0)
    }
}
