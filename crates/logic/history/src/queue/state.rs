//! What the checks keep about each record of the share group.

use std::collections::BTreeMap;

use super::event::{AckOutcome, AckType, Delivery, QueueEvent};
use crate::checks::order::Order;
use crate::checks::{shr_2, shr_3};
use crate::ledger::MalformedHistory;
use crate::totals::QueueTotals;
use crate::violations::Violations;

/// The first confirmed accept or reject of a record.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Finish {
    pub(crate) member: u16,
    pub(crate) asked_us: u64,
    pub(crate) confirmed_us: u64,
}

/// The state of one record.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Slot {
    /// Whether the record has a dead letter, or an accept that wasn't refused.
    pub(crate) is_accounted_for: bool,
    pub(crate) finish: Option<Finish>,
    /// The delivery count of the last confirmed release, and the time of the confirmation.
    pub(crate) released_count: u16,
    pub(crate) released_us: u64,
}

/// The share group in one partition.
#[derive(Debug, Default)]
pub(crate) struct SharePartition {
    /// The index is the offset.
    pub(crate) slots: Vec<Slot>,
    /// The start offset after the test run.
    pub(crate) passed: u64,
    /// The offset after the highest one that a member has acquired.
    acquired_end: u64,
    /// The first offsets of the acknowledged writes that no member has reached, with the times of the acknowledgements.
    waiting: BTreeMap<u64, u64>,
    order: Order,
}

/// The share group.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    delivery_limit: u16,
    /// Only known for an ordered queue.
    lock_ms: u32,
    pub(crate) partitions: Vec<SharePartition>,
    /// The number of faults that have begun.
    faults: usize,
}

impl Queue {
    pub(crate) fn new(partitions: usize) -> Self {
        Self {
            partitions: (0..partitions).map(|_| SharePartition::default()).collect(),
            ..Self::default()
        }
    }

    pub(crate) fn on_fault(&mut self) {
        self.faults += 1;
    }

    /// Notes that a producer's records from this offset on are acknowledged, and so wait for a member.
    pub(crate) fn on_written(&mut self, partition: u32, offset: u64, us: u64) {
        let has_members = self.delivery_limit > 0;
        let partition = self.partitions.get_mut(partition as usize);
        if let Some(partition) = partition.filter(|it| has_members && offset >= it.acquired_end) {
            partition.waiting.insert(offset, us);
        }
    }

    /// Adds an event. An offset above `offset_max` is refused, so that a damaged file can't allocate all memory.
    pub(crate) fn record(
        &mut self,
        (us, event): (u64, QueueEvent),
        offset_max: u64,
        totals: &mut QueueTotals,
        violations: &mut Violations,
    ) -> Result<(), MalformedHistory> {
        match event {
            QueueEvent::Begin { delivery_limit } => self.delivery_limit = delivery_limit,
            QueueEvent::Ordered { lock_ms } => {
                self.lock_ms = lock_ms;
                totals.order.get_or_insert_default();
            }
            QueueEvent::Acquired(delivery) => {
                totals.acquired += u64::from(delivery.count);
                totals.redelivered += u64::from(delivery.count) * u64::from(delivery.delivery_count > 1);
                shr_3::on_acquired(delivery, self.delivery_limit, violations);
                let slots = self.slots(delivery.partition, delivery.offset, delivery.count, offset_max)?;
                for (offset, slot) in (delivery.offset..).zip(slots) {
                    shr_2::on_acquired(slot, Delivery { offset, ..delivery }, violations);
                    shr_3::check_count(slot, Delivery { offset, ..delivery }, violations);
                }
                self.end_waits(delivery, us, totals)?;
                let lock_ms = self.lock_ms;
                self.partition(delivery.partition)?.order.on_acquired(delivery, lock_ms);
            }
            QueueEvent::Acknowledged(delivery, ack_type, outcome) => {
                let Delivery { partition, offset, .. } = delivery;
                let slots = self.slots(partition, offset, delivery.count, offset_max)?;
                for (offset, slot) in (offset..).zip(slots) {
                    slot.is_accounted_for |= ack_type == AckType::Accept && outcome != AckOutcome::Refused;
                    if outcome == AckOutcome::Confirmed {
                        let delivery = Delivery { offset, ..delivery };
                        shr_2::on_confirmed(slot, delivery, ack_type, us, violations);
                        shr_3::on_confirmed(slot, delivery, ack_type, us);
                    }
                }
                let order = &mut self.partition(partition)?.order;
                order.on_acknowledged(delivery, ack_type, outcome);
                *totals.counter(ack_type, outcome) += u64::from(delivery.count);
            }
            QueueEvent::MemberKilled(_) => totals.member_kills += 1,
            QueueEvent::DeadLetter { partition, offset } => {
                totals.dead_letters += 1;
                self.partition(partition)?.order.on_dead_letter(offset);
                for slot in self.slots(partition, offset, 1, offset_max)? {
                    slot.is_accounted_for = true;
                }
            }
            QueueEvent::Passed { partition, offset } => {
                self.slots(partition, offset, 0, offset_max)?;
                self.partition(partition)?.passed = offset;
                if let Some(totals) = &mut totals.order {
                    std::mem::take(&mut self.partition(partition)?.order).check(partition, totals, violations);
                }
            }
        }
        Ok(())
    }

    fn end_waits(&mut self, delivery: Delivery, us: u64, totals: &mut QueueTotals) -> Result<(), MalformedHistory> {
        let partition = self.partition(delivery.partition)?;
        let end = delivery.offset.saturating_add(delivery.count.into());
        partition.acquired_end = partition.acquired_end.max(end);
        let later = partition.waiting.split_off(&end);
        let since_us = std::mem::replace(&mut partition.waiting, later).into_values().min();
        let wait_ms = us.saturating_sub(since_us.unwrap_or(us)) / 1_000;
        totals.longest_wait_ms = totals.longest_wait_ms.max(wait_ms);
        totals.wait_by_fault_ms.resize(self.faults, 0);
        if let Some(longest) = totals.wait_by_fault_ms.last_mut() {
            *longest = wait_ms.max(*longest);
        }
        Ok(())
    }

    fn slots(&mut self, partition: u32, first: u64, count: u32, most: u64) -> Result<&mut [Slot], MalformedHistory> {
        let end = first.saturating_add(count.into());
        let end = usize::try_from(end).ok().filter(|_| end <= most);
        let end = end.ok_or(MalformedHistory::TooMuch(first))?;
        let slots = &mut self.partition(partition)?.slots;
        slots.resize(end.max(slots.len()), Slot::default());
        Ok(slots.get_mut(end - count as usize..end).unwrap_or_default())
    }

    fn partition(&mut self, partition: u32) -> Result<&mut SharePartition, MalformedHistory> {
        let found = self.partitions.get_mut(partition as usize);
        found.ok_or(crate::ledger::unknown("partition", partition))
    }
}

#[cfg(test)]
mod tests {
    use super::super::script::{entry, ledger};
    use super::*;

    #[test]
    fn a_record_waits_from_its_write_to_its_first_delivery_and_counts_for_the_last_fault() {
        let (mut queue, mut totals) = (Queue::new(1), QueueTotals::default());
        let mut record = |queue: &mut Queue, ms: u64, event| {
            let violations = &mut Violations::default();
            queue.record((ms * 1_000, event), 100, &mut totals, violations).unwrap();
        };
        let acquired = |offset| {
            QueueEvent::Acquired(Delivery {
                member: 0,
                partition: 0,
                offset,
                count: 1,
                delivery_count: 1,
                asked_us: 0,
                receipt: None,
            })
        };
        record(&mut queue, 0, QueueEvent::Begin { delivery_limit: 3 });
        queue.on_written(0, 0, 900_000);
        queue.on_written(0, 1, 1_180_000);
        queue.on_fault();
        record(&mut queue, 1_200, acquired(0));
        queue.on_fault();
        record(&mut queue, 1_220, acquired(1));
        // A member may get a record before its producer gets the response.
        record(&mut queue, 5_000, acquired(2));
        queue.on_written(0, 2, 5_001_000);
        record(&mut queue, 9_000, acquired(3));
        assert_eq!((totals.longest_wait_ms, totals.wait_by_fault_ms), (300, vec![300, 40]));
    }

    #[test]
    fn a_damaged_history_is_refused() {
        for (partition, offset) in [(1, 0), (0, u64::MAX), (0, 1 << 40)] {
            let damaged = entry(0, QueueEvent::DeadLetter { partition, offset });
            assert!(ledger(&[]).record(&damaged).is_err());
        }
    }
}
