//! The task of one share-partition. It loads the state, and then does what the rules ask for: it writes changes, sends
//! dead letters, and ends locks and delays. It returns when the share-partition has ended.
//!
//! The task also compares its epochs with the stored ones now and then. Without a write, nothing else would show that
//! the offsets were altered while this broker couldn't be reached.

use std::cell::LazyCell;
use std::ops::Range;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

use coordinator::share_state::{ShareState, StateBatch, StateMarks, Tenures};
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use metadata::levels::Level;
use share::{DeadLetter, SharePartition, StoredState};
use tokio::time::{sleep, sleep_until};
use types::{ErrorCode, LeaderEpoch, Offset, TimestampMs};

use super::led_partition::{Ending, LedPartition, LedState};
use super::loading::{Epochs, RETRY_PAUSE};
use super::services::millis;
use crate::dead_letters::{DeadLetterCause, DeadRecords};

/// How often the task checks the stored epochs, and whether any member still fetches.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// The outcome of a call that the task has started.
enum Outcome {
    Written(Result<(), ErrorCode>),
    LettersCommitted(Range<Offset>),
    Checked { is_outdated: bool },
    PauseOver { is_proven: bool },
    BrokerStops,
}

/// The task of a loaded share-partition.
struct Task<'a> {
    led: &'a LedPartition,
    epochs: Epochs,
    calls: FuturesUnordered<BoxFuture<'a, Outcome>>,
    next_check: TimestampMs,
}

/// Serves a share-partition until it ends.
pub(super) async fn run(led: &LedPartition) {
    let stopping = led.is_ordered.then(|| led.services.stopping.subscribe());
    if stopping.as_ref().is_some_and(|stopping| *stopping.borrow()) {
        // The fetches wait here for the next leader.
        drop(stopping);
        unwanted(led).await;
        return led.unload();
    }
    let loaded = tokio::select! {
        biased;
        () = unwanted(led) => return led.unload(),
        loaded = led.load() => loaded,
    };
    match loaded {
        Ok(epochs) => {
            let task = Task {
                led,
                epochs,
                calls: FuturesUnordered::new(),
                next_check: led.services.now().plus_ms(millis(CHECK_INTERVAL)),
            };
            if let Some(mut stopping) = stopping.clone() {
                task.calls.push(Box::pin(async move {
                    let _ = stopping.wait_for(|stops| *stops).await;
                    Outcome::BrokerStops
                }));
                task.calls.push(Box::pin(async move {
                    let is_proven = led.await_proof().await;
                    Outcome::PauseOver { is_proven }
                }));
            }
            task.serve().await;
            led.close_tenure().await;
        }
        Err(error) => {
            tracing::debug!(share_partition = %led.key, ?error, "a share-partition could not be loaded");
            led.end(&mut led.lock(), Ending::Failed(error));
        }
    }
}

/// Waits until a share-partition that is loading has ended, or no member has fetched from it for a long time.
async fn unwanted(led: &LedPartition) {
    loop {
        tokio::select! {
            biased;
            () = led.prompt.notified() => {}
            () = sleep(CHECK_INTERVAL) => {
                let mut state = led.lock();
                if !std::mem::take(&mut state.is_used) && !state.has_waiters() {
                    return;
                }
            }
        }
        if led.ending().is_some() {
            return;
        }
    }
}

impl<'a> Task<'a> {
    async fn serve(mut self) {
        let led = self.led;
        let mut timer = pin!(sleep_until(led.services.instant(self.next_check)));
        let mut outcome = None;
        while let Some(due) = self.turn(outcome.take()) {
            let due = led.services.instant(due);
            if timer.deadline() != due {
                timer.as_mut().reset(due);
            }
            tokio::select! {
                biased;
                Some(done) = self.calls.next() => outcome = Some(done),
                () = led.log_changed.woken() => led.on_log_change(),
                () = led.prompt.notified() => {}
                () = &mut timer => {}
            }
        }
    }

    /// Applies an outcome, and starts all calls that are due. Returns the time of the next turn, or `None` at the end.
    fn turn(&mut self, outcome: Option<Outcome>) -> Option<TimestampMs> {
        let (led, now) = (self.led, self.led.services.now());
        let state = &mut *led.lock();
        let may_have_records = outcome.is_some() || state.timer <= now;
        match outcome {
            Some(Outcome::Written(written)) => self.on_written(state, written),
            Some(Outcome::LettersCommitted(offsets)) => state.serving()?.on_dead_letters_committed(&offsets),
            Some(Outcome::Checked { is_outdated: true }) if !state.is_draining => led.end(state, Ending::Unloaded),
            Some(Outcome::PauseOver { is_proven: true }) => state.serving()?.end_handover(),
            Some(Outcome::BrokerStops) => state.is_draining = true,
            Some(Outcome::Checked { .. } | Outcome::PauseOver { .. }) | None => {}
        }
        if self.next_check <= now {
            self.next_check = now.plus_ms(millis(CHECK_INTERVAL));
            self.check(state);
        }
        if state.timer <= now {
            state.timer = self.next_check;
            state.serving()?.on_tick(now);
        }
        // A deposed leader may be fenced, so it writes only what a member waits for.
        if (state.quiet_until.is_none() || !state.for_next_write.is_empty())
            && let Some(write) = state.serving()?.begin_write()
        {
            state.for_write_in_flight = std::mem::take(&mut state.for_next_write);
            self.calls.push(self.write(write, state.leader_epoch, state.tenures()));
        }
        if !state.is_draining {
            for letter in state.serving()?.take_dead_letters() {
                self.calls.push(self.send(letter));
            }
        }
        if may_have_records {
            led.wake_if_ready(state);
        }
        if state.is_drained(now) || (state.is_abandoned && state.serving().is_some_and(|share| share.is_at_rest())) {
            led.end(state, Ending::Unloaded);
        }
        // The timer is only ever set earlier. Most locks end by an acknowledgement, and that costs no timer work.
        let due = [
            state.serving()?.next_due(),
            state.quiet_until.filter(|until| *until > now),
        ];
        state.timer = due.into_iter().flatten().fold(state.timer, Ord::min);
        Some(state.timer)
    }

    fn on_written(&self, state: &mut LedState, written: Result<(), ErrorCode>) {
        let answer = written.map_err(|error| match error {
            ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => ErrorCode::NotLeaderOrFollower,
            ErrorCode::UnknownTopicOrPartition => error,
            _ => ErrorCode::CoordinatorNotAvailable,
        });
        for waiter in state.for_write_in_flight.drain(..) {
            let _ = waiter.send(answer);
        }
        if let Err(error) = written {
            tracing::debug!(share_partition = %self.led.key, ?error, "a write of a share-partition's state failed");
            self.led.services.failed_writes.fetch_add(1, Ordering::Relaxed);
        }
        let end_write = match answer {
            Ok(()) => SharePartition::on_write_committed,
            Err(ErrorCode::CoordinatorNotAvailable) => SharePartition::on_write_failed,
            Err(_) if written == Err(ErrorCode::FencedLeaderEpoch) => {
                self.led.on_deposed(state);
                SharePartition::on_write_failed
            }
            Err(_) => return self.led.end(state, Ending::Unloaded),
        };
        state.serving().map(end_write);
    }

    /// Frees what no member uses, and starts the comparison of the epochs.
    fn check(&self, state: &mut LedState) {
        let (led, epochs) = (self.led, self.epochs);
        state.is_abandoned |= !std::mem::take(&mut state.is_used) && !state.has_waiters();
        state.read_ahead.clear();
        state.unpacked.clear();
        let holds = |member: &str| state.share.as_ref().is_some_and(|share| share.held_by(member) > 0);
        state
            .fetchers
            .retain(|member, it| it.fetched_at.elapsed() < CHECK_INTERVAL || holds(member));
        led.check_replica(state);
        self.calls.push(Box::pin(async move {
            let is_outdated = led.services.state.summary(&led.key).await.is_ok_and(|stored| {
                stored.is_none_or(|stored| stored.state_epoch != epochs.state || stored.leader_epoch > epochs.leader)
            });
            Outcome::Checked { is_outdated }
        }));
    }

    fn write(&self, write: StoredState, led_in: LeaderEpoch, tenures: Tenures) -> BoxFuture<'a, Outcome> {
        let led = self.led;
        let stores_times = led.services.replicas.shared().image.load().level() >= Level::RETRY_TIMES;
        let shift_ms = LazyCell::new(|| led.services.wall_shift_ms());
        let batches = write.batches.iter().map(|batch| StateBatch {
            first_offset: batch.first,
            last_offset: batch.last,
            delivery_state: batch.state.code(),
            delivery_count: batch.delivery_count,
            retry_at: batch.retry_at.filter(|_| stores_times).map(|at| at.plus_ms(*shift_ms)),
        });
        // A mirrored log has the source's epochs, which are lower than its leader's.
        let last = led.services.end_of_epoch(led.key.partition, led_in);
        let log_epoch = last.map_or(led_in, |last| last.epoch);
        let write = ShareState {
            state_epoch: self.epochs.state,
            leader_epoch: self.epochs.leader,
            start_offset: write.start_offset,
            delivery_complete_count: write.delivery_complete_count,
            batches: batches.collect(),
            marks: StateMarks {
                tenures,
                ..led.services.state.marks(&led.key, Some(log_epoch))
            },
        };
        Box::pin(async move {
            let written = led.services.state.write(&led.key, write).await;
            if written.is_err() {
                sleep(RETRY_PAUSE).await;
            }
            Outcome::Written(written)
        })
    }

    fn send(&self, letter: DeadLetter) -> BoxFuture<'a, Outcome> {
        let led = self.led;
        let records = DeadRecords {
            key: led.key.clone(),
            first_offset: letter.offsets.start,
            last_offset: letter.offsets.end.plus(-1),
            delivery_count: letter.delivery_count,
            cause: match letter.cause {
                share::DeadLetterCause::Rejected => DeadLetterCause::Rejected,
                share::DeadLetterCause::DeliveryLimit => DeadLetterCause::DeliveryLimit,
            },
        };
        Box::pin(async move {
            led.services.dead_letters.write(records).await;
            Outcome::LettersCommitted(letter.offsets)
        })
    }
}
