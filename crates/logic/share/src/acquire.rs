//! Hands records to a member: first the available ones inside the window, then new ones while the window has room.
//!
//! A record that has come back often may be poison, which crashes its consumer. Each further delivery then takes half
//! as many of the records that were first delivered with it. The last delivery takes one record. So the poison reaches
//! the delivery limit alone.

use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use types::{Offset, TimestampMs};

use crate::range::{Durability, InFlight, NO_COMPANIONS, State, length, overlap};
use crate::share_partition::SharePartition;

/// How a member's limit on records is applied (KIP-1206).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AcquireMode {
    /// The member gets whole batches, so the last one may exceed the limit.
    BatchOptimized,
    /// The member never gets more records than the limit.
    RecordLimit,
}

/// What a member asks of one partition.
#[derive(Debug, Clone, Copy)]
pub struct AcquireRequest<'a> {
    /// The member's id.
    pub member: &'a Arc<str>,
    /// How `max_records` is applied.
    pub mode: AcquireMode,
    /// The number of records that the member wants.
    pub max_records: i64,
    /// The member works best with ranges of about this many records.
    pub batch_size: i64,
    /// The limit for the batches that have the acquired records.
    pub max_bytes: usize,
    /// Whether the response has no record yet. Only then may a batch exceed `max_bytes`, or a record get its last delivery.
    pub is_first: bool,
}

/// A batch of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogBatch {
    /// The offsets that the batch spans.
    pub offsets: Range<Offset>,
    /// The batch's size.
    pub size_bytes: usize,
    /// Whether the group reads only committed records, and the batch belongs to an aborted transaction.
    pub is_aborted: bool,
    /// Whether it is a transaction marker. Clients acknowledge its offset as a gap, but librdkafka only if records come
    /// with it. So a marker is delivered only behind a record, and only once.
    pub is_control: bool,
}

/// Records that a member has acquired.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcquiredRange {
    /// The records' offsets.
    pub offsets: Range<Offset>,
    /// The number of this delivery, from 1.
    pub delivery_count: i16,
}

impl AcquiredRange {
    /// The number of offsets.
    #[must_use]
    pub fn records(&self) -> i64 {
        length(&self.offsets)
    }
}

/// Offsets that a member may acquire now.
#[derive(Debug)]
struct Offer {
    offsets: Range<Offset>,
    deliveries: i16,
    companions: Range<Offset>,
}

impl SharePartition {
    /// The offsets that the caller should read from the log for a member that wants this many records. `None` if the
    /// window is full and has no available record.
    #[must_use]
    pub fn wanted(&self, max_records: i64) -> Option<Range<Offset>> {
        let mut wanted: Option<Range<Offset>> = None;
        let mut left = max_records;
        for Offer { offsets, .. } in self.offers(self.window.start()..self.room_end().max(self.window.end())) {
            let taken = length(&offsets).min(left);
            wanted.get_or_insert(offsets.clone()).end = offsets.start.plus(taken);
            left -= taken;
            if left <= 0 {
                break;
            }
        }
        wanted
    }

    /// Acquires records for a member. `batches` must be consecutive batches of the log, from the first one that ends
    /// above `from`. Offsets between them have no record, and are archived. So are aborted batches.
    #[must_use]
    pub fn acquire<'a>(
        &mut self,
        request: &AcquireRequest<'_>,
        from: Offset,
        batches: impl IntoIterator<Item = &'a LogBatch>,
        now: TimestampMs,
    ) -> Vec<AcquiredRange> {
        let mut plan = Plan::default();
        let mut next = from;
        let _ = batches.into_iter().try_for_each(|batch| {
            let offsets = batch.offsets.start.max(next)..batch.offsets.end.max(next);
            let gap = next..offsets.start;
            next = offsets.end;
            plan.skip(self, gap)?;
            let has_returned = || self.window.touching(&offsets).any(|range| range.deliveries > 0);
            if batch.is_aborted || (batch.is_control && (plan.records == 0 || has_returned())) {
                plan.skip(self, offsets)
            } else {
                plan.take_batch(self, request, offsets, batch.size_bytes)
            }
        });
        for offsets in &plan.absent {
            self.archive_absent(offsets);
        }
        self.lock(request.member, &plan.acquired, now);
        self.window.tidy();
        plan.acquired
    }

    /// Whether this is a record's last delivery or, with the order, one of possible poison. The response then takes no
    /// record of another partition.
    #[must_use]
    pub fn is_last_delivery(&self, acquired: &AcquiredRange) -> bool {
        self.order
            .is_suspect(acquired.offsets.start, acquired.delivery_count - 1, &self.rules)
    }

    pub(crate) fn lock(&mut self, member: &Arc<str>, acquired: &[AcquiredRange], now: TimestampMs) {
        let until = now.plus_ms(self.rules.lock_ms);
        for acquired in acquired {
            self.window.change(&acquired.offsets, |range| {
                if range.deliveries == 0 {
                    range.companions = acquired.offsets.clone();
                }
                range.deliveries = acquired.delivery_count;
                range.state = State::Acquired {
                    member: Arc::clone(member),
                    until,
                };
            });
            self.totals.acquired += acquired.records().unsigned_abs();
        }
    }

    /// New records are acquired only below this offset (SHR-6). Finished records make room before their write is
    /// committed, so that members needn't wait for it. That lead is at most one window, because the next leader would
    /// deliver all these records again. Deleted records that a member still holds take no room.
    fn room_end(&self) -> Offset {
        let bound = self.rules.window;
        if self.window.start() < self.log_start {
            let mut kept = self.window.touching(&(self.log_start..self.window.end()));
            let open = kept.find(|range| !range.is_finished() || range.durability != Durability::Stored);
            return open
                .map_or(self.window.end(), |range| range.offsets.start.max(self.log_start))
                .plus(bound);
        }
        self.window.start().min(self.stored_start.plus(bound)).plus(bound)
    }

    /// Those of `offsets` that a member may acquire now. New records are offered if the first of them has room.
    fn offers(&self, offsets: Range<Offset>) -> impl Iterator<Item = Offer> {
        let new = offsets.start.max(self.window.end())..offsets.end;
        let new = (!new.is_empty() && new.start < self.room_end()).then_some(Offer {
            offsets: new,
            deliveries: 0,
            companions: NO_COMPANIONS,
        });
        let available = self.window.touching(&offsets).filter(|range| range.is_acquirable());
        let available = available.map(move |range| Offer {
            offsets: overlap(&range.offsets, &offsets),
            deliveries: range.deliveries,
            companions: range.companions.clone(),
        });
        available.chain(new)
    }

    /// Whether one of these records, which were first delivered together, may be poison and is available.
    fn has_suspect(&self, companions: &Range<Offset>) -> bool {
        let is_suspect = |range: &InFlight| range.is_acquirable() && range.deliveries >= self.rules.suspect_after();
        self.window.touching(companions).any(is_suspect)
    }
}

/// What one acquisition will change. Planning first keeps the cost of a batch independent of the window's size.
#[derive(Debug, Default)]
struct Plan {
    acquired: Vec<AcquiredRange>,
    absent: Vec<Range<Offset>>,
    records: i64,
    bytes: usize,
    /// The companions of the last acquired record.
    companions: Range<Offset>,
    /// Whether these companions include a suspect. Then no other record is delivered with them.
    is_isolated: bool,
    /// The number of records to which the first suspect has cut this delivery.
    cut_to: Option<i64>,
}

impl Plan {
    /// Passes offsets at which there is nothing to deliver.
    fn skip(&mut self, share: &SharePartition, offsets: Range<Offset>) -> ControlFlow<()> {
        if offsets.is_empty() {
            return ControlFlow::Continue(());
        }
        let is_new = offsets.end > share.window.end();
        if is_new && offsets.start >= share.room_end().max(share.window.end()) {
            return ControlFlow::Break(());
        }
        match self.absent.last_mut().filter(|last| last.end == offsets.start) {
            Some(last) => last.end = offsets.end,
            None => self.absent.push(offsets),
        }
        ControlFlow::Continue(())
    }

    fn take_batch(
        &mut self,
        share: &SharePartition,
        request: &AcquireRequest<'_>,
        offsets: Range<Offset>,
        size_bytes: usize,
    ) -> ControlFlow<()> {
        if self.records >= request.max_records || offsets.start >= share.room_end().max(share.window.end()) {
            return ControlFlow::Break(());
        }
        let mut offers = share.offers(offsets).peekable();
        if offers.peek().is_some() {
            let must_take = request.is_first && self.bytes == 0;
            self.bytes = self.bytes.saturating_add(size_bytes);
            if self.bytes > request.max_bytes && !must_take {
                return ControlFlow::Break(());
            }
        }
        offers.try_for_each(|offer| self.take(share, request, &offer))
    }

    fn take(&mut self, share: &SharePartition, request: &AcquireRequest<'_>, offer: &Offer) -> ControlFlow<()> {
        let has_same_companions = self.companions == offer.companions;
        let mut most = self.most_beside_poison(share, request, offer);
        if request.mode == AcquireMode::RecordLimit {
            let room_end = share.room_end().max(share.window.end());
            most = most
                .min(request.max_records - self.records)
                .min(length(&(offer.offsets.start..room_end)));
        }
        let offsets = overlap(&offer.offsets, &(offer.offsets.start..offer.offsets.start.plus(most)));
        if offsets.is_empty() {
            return ControlFlow::Break(());
        }
        self.records += length(&offsets);
        let delivery_count = offer.deliveries.saturating_add(1);
        let is_cut = |last: &AcquiredRange| {
            request.mode == AcquireMode::BatchOptimized && offer.deliveries == 0 && last.records() >= request.batch_size
        };
        let continues = |last: &&mut AcquiredRange| {
            has_same_companions
                && (last.offsets.end, last.delivery_count) == (offsets.start, delivery_count)
                && !is_cut(last)
        };
        let is_whole = offsets.end == offer.offsets.end;
        match self.acquired.last_mut().filter(continues) {
            Some(last) => last.offsets.end = offsets.end,
            None => self.acquired.push(AcquiredRange {
                offsets,
                delivery_count,
            }),
        }
        if is_whole {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }

    /// How many records of the offer may join this delivery, as far as poison is concerned.
    fn most_beside_poison(&mut self, share: &SharePartition, request: &AcquireRequest<'_>, offer: &Offer) -> i64 {
        if self.companions != offer.companions {
            let has_suspect = share.has_suspect(&offer.companions);
            if self.is_isolated || (has_suspect && self.records > 0) {
                return 0;
            }
            (self.companions, self.is_isolated) = (offer.companions.clone(), has_suspect);
        }
        if share.rules.delivers_alone_after(offer.deliveries) {
            self.cut_to = Some(request.is_first.into());
        } else if let Ok(halvings @ 1..) = u32::try_from(offer.deliveries - share.rules.suspect_after() + 1) {
            let part = length(&offer.companions).checked_shr(halvings).unwrap_or(0);
            self.cut_to.get_or_insert(part.max(1));
        }
        self.cut_to.map_or(i64::MAX, |cut_to| cut_to - self.records)
    }
}
