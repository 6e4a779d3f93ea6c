//! The timers of the transaction coordinator. They complete transactions, decide waiting requests, abort transactions
//! that time out, and remove expired transactional ids.
//!
//! Each transactional id has at most one timer. It is set to the id's next deadline, so a timeout is exact to the
//! millisecond.

use std::sync::Arc;

use types::{ErrorCode, ProducerId, TimestampMs};

use super::record::record;
use super::shard::{Entry, Step};
use super::{TransactionResponse, TransactionShard, TransactionState};

/// A deadline in the past, for work that is due at once.
const AT_ONCE: TimestampMs = TimestampMs(0);
/// The maximum number of transactional ids whose expired timers one tick handles. Their records form one batch.
const IDS_A_TICK: usize = 128;

impl TransactionShard {
    /// Sets the timer of a transactional id. Call it after every change of the id's entry.
    pub(super) fn schedule(&mut self, id: &Arc<str>) {
        let Some(entry) = self.entries.get_mut(id) else { return };
        let id_expiration_ms = self.config.id_expiration_ms.saturating_sub(self.wall.agreed_ms);
        let due = entry.next_work(id_expiration_ms, self.first_producer_id);
        if let Some(before) = std::mem::replace(&mut entry.due, due) {
            self.timers.remove(&(before, Arc::clone(id)));
        }
        self.timers.extend(due.map(|due| (due, Arc::clone(id))));
    }

    pub(super) fn run_timers(&mut self, step: &mut Step) {
        let due = self
            .timers
            .iter()
            .take_while(|(at, _)| *at <= step.now)
            .take(IDS_A_TICK);
        for id in due.map(|(_, id)| Arc::clone(id)).collect::<Vec<_>>() {
            self.work(&id, step);
            self.schedule(&id);
        }
    }

    /// Does the work that is due for one transactional id. It writes at most one record, because that record must be
    /// replayed before the next decision.
    fn work(&mut self, id: &str, step: &mut Step) {
        let Some(entry) = self.entries.get_mut(id) else { return };
        let (now, state, had_requests) = (step.now, entry.metadata.state, !entry.waiting.is_empty());
        while let Some(late) = entry.waiting.pop_front_if(|waiting| waiting.until <= now) {
            step.effects.reply(
                late.token,
                TransactionResponse::Refused(ErrorCode::ConcurrentTransactions),
            );
        }
        if state.is_prepared() {
            if entry.metadata.partitions.is_empty() {
                step.write(id, entry.metadata.completed());
            }
        } else if had_requests {
            if let Some(waiting) = entry.waiting.pop_front() {
                self.execute(waiting, step);
            }
        } else if state == TransactionState::Ongoing {
            let fenced = entry.metadata.fenced(step.version());
            entry.last_raise = Some((entry.metadata.producer, fenced.producer));
            step.write(id, fenced);
        } else {
            step.effects.records.push(record(id, None));
        }
    }
}

impl Entry {
    fn next_work(&self, id_expiration_ms: i64, first_producer_id: ProducerId) -> Option<TimestampMs> {
        let metadata = &self.metadata;
        if metadata.state.is_prepared() && !metadata.partitions.is_empty() {
            self.waiting.front().map(|waiting| waiting.until)
        } else if metadata.state.is_prepared() || !self.waiting.is_empty() || metadata.producer.id < first_producer_id {
            Some(AT_ONCE)
        } else if metadata.state == TransactionState::Ongoing {
            // A timeout of `i32::MAX` stands for a two-phase commit, which never times out (KIP-939).
            (metadata.timeout_ms < i32::MAX).then(|| self.began.plus_ms(metadata.timeout_ms.into()))
        } else {
            Some(metadata.updated.plus_ms(id_expiration_ms))
        }
    }
}
