//! One share-partition that this broker leads: its rules under a lock, with the requests that wait for it.
//!
//! - LED-1: an acknowledgement is answered with success only when its write is committed.
//! - LED-2: the state in memory belongs to one unbroken leadership. Another leader may have changed the stored state.
//! - LED-3: a waiting fetch doesn't poll. It is woken when there are records for it, or when the share-partition ends.
//!
//! The lock may be held while the replica's lock is taken, and never the other way round.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::share_state::SharePartitionKey;
use parking_lot::{Mutex, MutexGuard};
use partition::{ReadRole, ReadView};
use replicas::{Partition, ReadWaiter};
use share::{AckBatch, AckRefusal, AckType, SharePartition, Totals, WriteProgress};
use tokio::sync::{Notify, oneshot};
use types::{ErrorCode, LeaderEpoch, Offset, TimestampMs};

use super::handover::Tenure;
use super::heads::Fetcher;
use super::read_ahead::ReadAhead;
use super::services::{GroupSettings, Services};
use super::unpacked::Unpacked;
use super::waiters::{Waiter, Waiters};

/// Why a partition's acknowledgements have failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AckFailure {
    /// The rules refuse them.
    Refused(AckRefusal),
    /// The partition isn't served here, or the write has failed.
    Code(ErrorCode),
}

impl AckFailure {
    /// The error code for the member.
    pub fn code(self) -> ErrorCode {
        match self {
            Self::Refused(refusal) => refusal.code(),
            Self::Code(code) => code,
        }
    }
}

/// The refusal of acknowledgements for a share-partition that isn't loaded. No member holds a record of it.
pub(super) fn nothing_held(batches: &[AckBatch<'_>]) -> AckRefusal {
    AckRefusal::NotHeld(batches.first().map_or(Offset::ZERO, |batch| batch.first))
}

/// Acknowledgements that are applied, and may still wait for their write.
#[derive(Debug, Default)]
pub struct PendingAck(Option<oneshot::Receiver<Result<(), ErrorCode>>>);

impl PendingAck {
    /// Waits until the acknowledgements are stored (LED-1).
    pub async fn stored(self) -> Result<(), AckFailure> {
        let Some(written) = self.0 else { return Ok(()) };
        let written = written.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower));
        written.map_err(AckFailure::Code)
    }
}

/// The requests that wait for one write.
pub(super) type WriteWaiters = Vec<oneshot::Sender<Result<(), ErrorCode>>>;

/// The rule for a member's records at the end of its session.
pub(super) type TakeBack = fn(&mut SharePartition, &str, TimestampMs);

/// How a share-partition has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    /// A fetch may load it again.
    Unloaded,
    /// It couldn't be loaded. The fetches that waited for it answer with this error.
    Failed(ErrorCode),
}

/// A share-partition of which this broker is the leader.
#[derive(Debug)]
pub(super) struct LedPartition {
    pub(super) key: SharePartitionKey,
    pub(super) services: Arc<Services>,
    /// Tells the task that it has something to do.
    pub(super) prompt: Notify,
    /// Tells the task that the high watermark or the replica's role has changed.
    pub(super) log_changed: ReadWaiter,
    /// Whether it keeps the order of each key. A change of the setting ends the share-partition.
    pub(super) is_ordered: bool,
    /// Held during a read for [`LedState::unpacked`], so that many fetches cause one read.
    pub(super) reading: tokio::sync::Mutex<()>,
    state: Mutex<LedState>,
}

/// What a [`LedPartition`] keeps under its lock.
#[derive(Debug)]
pub(super) struct LedState {
    /// `None` until it is loaded.
    pub(super) share: Option<SharePartition>,
    /// The epoch of the stored state from which `share` was loaded.
    pub(super) state_epoch: Option<i32>,
    pub(super) ending: Option<Ending>,
    pub(super) settings: GroupSettings,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) read_ahead: ReadAhead,
    pub(super) unpacked: Unpacked,
    /// The newest request of `klamm erase` that both caches respect.
    pub(super) erasure: Option<u64>,
    /// With an order of keys: the members among which the keys are shared.
    pub(super) fetchers: BTreeMap<Arc<str>, Fetcher>,
    pub(super) tenure: Tenure,
    /// Whether it only takes acknowledgements, and ends after the last.
    pub(super) is_draining: bool,
    /// Set if it drains after the loss of the leadership. Until then, no member is told.
    pub(super) quiet_until: Option<TimestampMs>,
    pub(super) waiters: Waiters,
    /// Whether `log_changed` is registered with the replica.
    is_watching: bool,
    pub(super) for_write_in_flight: WriteWaiters,
    pub(super) for_next_write: WriteWaiters,
    /// When the task wakes by itself.
    pub(super) timer: TimestampMs,
    /// Whether a fetch has come since the task last cleared this field.
    pub(super) is_used: bool,
    /// Whether no member uses it. The task then unloads it as soon as all is stored.
    pub(super) is_abandoned: bool,
}

impl LedPartition {
    /// A share-partition that its task is about to load.
    pub(super) fn new(key: SharePartitionKey, leader_epoch: LeaderEpoch, services: Arc<Services>) -> Self {
        let state = LedState {
            share: None,
            state_epoch: None,
            ending: None,
            settings: services.settings(&key.group_id),
            leader_epoch,
            read_ahead: ReadAhead::new(Arc::clone(&services.read_ahead_bytes)),
            unpacked: Unpacked::new(Arc::clone(&services.read_ahead_bytes)),
            erasure: None,
            fetchers: BTreeMap::new(),
            tenure: Tenure::default(),
            is_draining: false,
            quiet_until: None,
            waiters: Waiters::default(),
            is_watching: false,
            for_write_in_flight: Vec::new(),
            for_next_write: Vec::new(),
            timer: TimestampMs(0),
            is_used: true,
            is_abandoned: false,
        };
        Self {
            key,
            services,
            prompt: Notify::new(),
            log_changed: ReadWaiter::default(),
            is_ordered: state.settings.rules.is_ordered,
            reading: tokio::sync::Mutex::default(),
            state: Mutex::new(state),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, LedState> {
        self.state.lock()
    }

    pub(super) fn ending(&self) -> Option<Ending> {
        self.lock().ending
    }

    /// Looks at the rules, if they are loaded.
    pub(super) fn inspect<T>(&self, look: impl FnOnce(&SharePartition) -> T) -> Option<T> {
        self.lock().serving().map(|share| look(share))
    }

    /// What has happened to records since the last call.
    pub(super) fn take_totals(&self) -> Totals {
        let mut state = self.lock();
        state
            .share
            .as_mut()
            .map(SharePartition::take_totals)
            .unwrap_or_default()
    }

    /// Applies a member's acknowledgements. `None` if the share-partition has ended, or can't renew (TENURE-3).
    pub(super) fn acknowledge(&self, member: &str, batches: &[AckBatch<'_>]) -> Option<Result<PendingAck, AckRefusal>> {
        let mut state = self.lock();
        let renews = |batch: &AckBatch<'_>| batch.types.contains(&(AckType::Renew as i8));
        if state.ending.is_some() || (state.quiet_until.is_some() && batches.iter().any(renews)) {
            return None;
        }
        let progress = match &mut state.share {
            Some(share) => share.acknowledge(member, batches, self.services.now()),
            None => Err(nothing_held(batches)),
        };
        let pending = progress.map(|progress| {
            PendingAck(progress.map(|progress| {
                let (sender, receiver) = oneshot::channel();
                match progress {
                    WriteProgress::InFlight => state.for_write_in_flight.push(sender),
                    WriteProgress::Next => state.for_next_write.push(sender),
                }
                receiver
            }))
        });
        self.prompt_if_needed(&mut state);
        self.wake_if_ready(&mut state);
        Some(pending)
    }

    /// Takes back the records of a member whose session has ended.
    pub(super) fn on_session_end(&self, member: &str, take_back: TakeBack, was_last: bool) {
        let mut state = self.lock();
        state.is_abandoned |= was_last;
        state.fetchers.remove(member);
        if let Some(share) = state.serving() {
            take_back(share, member, self.services.now());
        }
        self.prompt_if_needed(&mut state);
    }

    /// Follows new metadata: the group's settings, and the partition's leadership.
    pub(super) fn on_image(&self, settings: GroupSettings, has_partition_changed: bool) {
        let mut state = self.lock();
        let old = std::mem::replace(&mut state.settings, settings);
        // Both settings decide which keys the rules know.
        if self.is_ordered != settings.rules.is_ordered || (self.is_ordered && old.isolation != settings.isolation) {
            return self.end(&mut state, Ending::Unloaded);
        }
        if old.isolation != settings.isolation {
            state.read_ahead.clear();
        }
        if let Some(share) = &mut state.share {
            share.set_rules(settings.rules);
        }
        if has_partition_changed {
            self.check_replica(&mut state);
        }
        if old != settings {
            self.prompt_if_needed(&mut state);
            self.wake_if_ready(&mut state);
        }
    }

    /// The replica's high watermark or role has changed.
    pub(super) fn on_log_change(&self) {
        let mut state = self.lock();
        state.is_watching = false;
        self.wake_if_ready(&mut state);
    }

    /// Queues a fetch. It must look for records once more after this call, and before it waits.
    pub(super) fn add_waiter(&self, waiter: &Waiter, replica: &Partition) {
        let mut state = self.lock();
        if state.ending.is_some() {
            waiter.wake.notify_one();
            return;
        }
        state.waiters.add(waiter);
        self.watch(&mut state, replica);
    }

    /// Removes a fetch from the queue, and passes its turn on (WAITERS-1).
    pub(super) fn remove_waiter(&self, waiter: &Waiter) {
        let mut state = self.lock();
        state.waiters.remove(waiter);
        self.wake_if_ready(&mut state);
    }

    /// Starts serving. All waiting fetches are woken, because some of them wait for nothing else.
    pub(super) fn on_loaded(&self, tenure: Tenure, load: impl FnOnce(share::ShareRules) -> SharePartition) {
        let mut state = self.lock();
        // The next load may have taken the same number, so this tenure must not be closed.
        if state.ending.is_some() {
            return;
        }
        // The lock may have been lengthened since the tenure has stored it.
        let mut stored_rules = state.settings.rules;
        stored_rules.lock_ms = tenure.lock_ms;
        let (mut share, now) = (load(stored_rules), self.services.now());
        share.set_rules(state.settings.rules);
        share.resume_delays(now);
        if let Some(end) = tenure.pause_below {
            share.begin_handover(end, tenure.earlier_lock_ms, now);
        }
        (state.share, state.tenure) = (Some(share), tenure);
        state.waiters.wake_all();
    }

    /// Stops serving. Acknowledgements that wait for their write are answered with NOT_LEADER_OR_FOLLOWER.
    pub(super) fn end(&self, state: &mut LedState, ending: Ending) {
        if state.serving().is_some() {
            let mut last_served = self.services.last_served.lock();
            let epoch = last_served.entry(self.key.partition).or_insert(state.leader_epoch);
            *epoch = state.leader_epoch.max(*epoch);
        }
        state.ending.get_or_insert(ending);
        state.waiters.wake_all();
        state.for_write_in_flight.clear();
        state.for_next_write.clear();
        state.read_ahead.clear();
        state.unpacked.clear();
        self.prompt.notify_one();
    }

    /// Ends the share-partition, so that the next fetch reads the stored state again.
    pub(super) fn unload(&self) {
        self.end(&mut self.lock(), Ending::Unloaded);
    }

    /// The replica's offsets. Stops the deliveries if the leadership was lost or interrupted (LED-2).
    pub(super) fn view(&self, state: &mut LedState, replica: &Partition) -> Option<ReadView> {
        let view = replica.read_view();
        // In the very next epoch, no other broker can have led in between. So the members keep their records.
        let is_unbroken = matches!(view.leader_epoch.0.checked_sub(state.leader_epoch.0), Some(0 | 1));
        // A mirror truncates the log between two epochs of one leader.
        let may_be_cut = view.leader_epoch != state.leader_epoch && replica.mirrored_log(view.leader_epoch).is_some();
        if view.role == ReadRole::Follower || !is_unbroken || may_be_cut || state.quiet_until.is_some() {
            self.on_deposed(state);
            return None;
        }
        state.leader_epoch = view.leader_epoch;
        Some(view)
    }

    /// Wakes the task if there is a write to begin, an earlier timer, or a reason to unload.
    pub(super) fn prompt_if_needed(&self, state: &mut LedState) {
        let (timer, is_abandoned) = (state.timer, state.is_abandoned);
        let has_work =
            |share: &mut SharePartition| share.wants_write() || share.next_due().is_some_and(|due| due < timer);
        if is_abandoned || state.serving().is_some_and(has_work) {
            self.prompt.notify_one();
        }
    }

    /// Wakes the next waiting fetch if there are records for it (LED-3).
    pub(super) fn wake_if_ready(&self, state: &mut LedState) {
        if state.waiters.is_empty() || state.is_draining {
            return;
        }
        let Some(view) = self.check_replica(state) else { return };
        let visible_end = view.visible_end(state.settings.isolation);
        let Some(share) = &state.share else { return };
        let next = if !self.is_ordered {
            share.wanted(1).map(|wanted| wanted.start)
        } else if share.has_heads() {
            let fetchers = state.fetchers.len();
            return state.waiters.wake_next(|member| share.share_left(member, fetchers) > 0);
        } else {
            share.unread()
        };
        if next.is_some_and(|next| next < visible_end) {
            state.waiters.wake_next(|_| true);
        }
    }

    /// As [`Self::view`]. For waiting fetches, it first registers for changes, so that it can't miss one.
    pub(super) fn check_replica(&self, state: &mut LedState) -> Option<ReadView> {
        let Ok(replica) = self.services.replica(self.key.partition) else {
            self.on_deposed(state);
            return None;
        };
        self.watch(state, &replica);
        self.view(state, &replica)
    }

    fn watch(&self, state: &mut LedState, replica: &Partition) {
        if !state.is_watching && !state.waiters.is_empty() {
            state.is_watching = true;
            replica.wake_on_change(&self.log_changed);
        }
    }
}

impl LedState {
    /// The rules, if they are loaded and haven't ended.
    pub(super) fn serving(&mut self) -> Option<&mut SharePartition> {
        self.share.as_mut().filter(|_| self.ending.is_none())
    }

    /// Whether a fetch waits.
    pub(super) fn has_waiters(&self) -> bool {
        !self.waiters.is_empty()
    }
}
