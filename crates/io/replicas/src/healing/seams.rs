//! Checks that records of a log which was compacted on its own fit into a damaged one (HEAL-4).
//!
//! ```text
//!   this log   | ... batch of T1 ... |           damage           | ... marker of T2? ... |
//!   the copy                         | marker of T1?  batch of T2 |
//! ```
//!
//! A replica keeps a marker only while it has a batch of that transaction (COMPACT-5). Without its marker, a batch would
//! stay open for good, or get the outcome of its producer's next transaction.

use std::collections::BTreeSet;
use std::ops::Range;

use partition::{CopyOffer, Unmarked};
use records::{Batch, BatchHeader, Tail, batches};
use types::{BrokerId, Offset};

use super::peer_copies::PeerCopies;

/// Reads the headers of a replica's batches.
pub(super) trait Headers {
    /// The first batches from `from` on, and the offset after them. `Err` has the next readable offset if `from` is
    /// deleted or damaged. `None` if the replica can't tell.
    async fn read(&mut self, replica: BrokerId, from: Offset) -> Option<Result<(Vec<BatchHeader>, Offset), Offset>>;
}

impl Headers for PeerCopies<'_> {
    async fn read(&mut self, replica: BrokerId, from: Offset) -> Option<Result<(Vec<BatchHeader>, Offset), Offset>> {
        let copy = self.ask(replica, from..from, false).await?;
        if copy.next_offset <= from.0 {
            return (copy.readable_from > from.0).then_some(Err(Offset(copy.readable_from)));
        }
        let headers = batches(&copy.records, Tail::Whole).map(|batch| Some(batch.ok()?.header));
        Some(Ok((headers.collect::<Option<_>>()?, Offset(copy.next_offset))))
    }
}

/// The damaged replica, and the one that offers a copy.
pub(super) struct Sides {
    pub(super) local: BrokerId,
    pub(super) peer: BrokerId,
    pub(super) own: CopyOffer,
    pub(super) other: CopyOffer,
    pub(super) damage: Range<Offset>,
}

/// What one attempt to repair knows about the transactions that cross a seam.
#[derive(Debug, Default)]
pub(super) struct Seams {
    /// The start of the last damage, and the transactions that are open there.
    before: Option<(Offset, Unmarked)>,
    /// The markers that later copies must have. Large damage gets several copies, perhaps from several replicas.
    owed: BTreeSet<Offset>,
}

impl Seams {
    /// Whether `copy` may stand for the damaged `offsets`.
    pub(super) async fn hold(
        &mut self,
        logs: &mut impl Headers,
        sides: &Sides,
        offsets: Range<Offset>,
        copy: &[Batch],
    ) -> bool {
        let count: i64 = copy.iter().map(|batch| i64::from(batch.header.record_count)).sum();
        let is_dense = count == offsets.end.0 - offsets.start.0;
        let has_all_markers = is_dense || sides.other.removal_horizon <= offsets.start;
        let is_copied = |marker: &Offset| {
            copy.iter()
                .any(|it| it.header.is_control() && it.header.base_offset == *marker)
        };
        sides.own.keeps_keys_deleted(&sides.other, offsets.clone(), is_dense)
            && self.owed.range(offsets.clone()).all(is_copied)
            && (has_all_markers || self.check_start(logs, sides).await.is_some())
            && self.check_end(logs, sides, offsets.end, copy).await.is_some()
    }

    /// Checks that the peer has a batch, and so the marker, of each transaction that is open here before the damage.
    async fn check_start(&mut self, logs: &mut impl Headers, sides: &Sides) -> Option<()> {
        let start = sides.damage.start;
        if self.before.as_ref().is_none_or(|(known, _)| *known != start) {
            let (mut open, mut from) = (Unmarked::default(), Offset::ZERO);
            while from < start {
                // The batches of earlier damage are checked when it is repaired.
                let (headers, next) = logs
                    .read(sides.local, from)
                    .await?
                    .unwrap_or_else(|next| (Vec::new(), next));
                headers
                    .iter()
                    .filter(|it| it.base_offset < start)
                    .for_each(|it| open.note(it));
                from = next;
            }
            self.before = Some((start, open));
        }
        for batch in self.before.as_ref()?.1.last_batches() {
            check_present(logs, sides.peer, batch).await?;
        }
        Some(())
    }

    /// Checks that this log has the marker of each transaction that is open after the copy, which ends at `from`.
    async fn check_end(
        &mut self,
        logs: &mut impl Headers,
        sides: &Sides,
        mut from: Offset,
        copy: &[Batch],
    ) -> Option<()> {
        let (mut open, mut owed) = (Unmarked::default(), Vec::new());
        copy.iter().for_each(|batch| open.note(&batch.header));
        let horizon = sides.own.removal_horizon;
        while !open.is_empty() && from < horizon {
            let (headers, next) = logs.read(sides.peer, from).await?.ok()?;
            for header in headers {
                let offset = header.base_offset;
                if offset >= horizon || !open.ends_with(&header) {
                    continue;
                }
                if sides.damage.contains(&offset) {
                    owed.push(offset);
                } else {
                    check_present(logs, sides.local, offset).await?;
                }
            }
            from = next;
        }
        self.owed.extend(owed);
        Some(())
    }
}

/// Checks that the replica has the transactional batch or the marker at `offset`.
async fn check_present(logs: &mut impl Headers, replica: BrokerId, offset: Offset) -> Option<()> {
    let (headers, _) = logs.read(replica, offset).await?.ok()?;
    headers
        .iter()
        .any(|it| it.base_offset == offset && it.is_transactional())
        .then_some(())
}

#[cfg(test)]
mod tests {
    use records::{BatchBuilder, EndTransactionMarker, NewRecord};
    use types::{LeaderEpoch, ProducerEpoch, ProducerId, TimestampMs};

    use super::*;

    /// One letter for each offset: `t` is a transactional batch, `m` its marker, `.` a gap and `x` damage.
    struct Drawn([&'static str; 2]);

    fn batch_at(log: &str, offset: i64) -> Option<Batch> {
        let (id, epoch, now) = (ProducerId(1), ProducerEpoch(0), TimestampMs(1));
        let marker = EndTransactionMarker {
            committed: true,
            coordinator_epoch: 0,
        };
        let builder = match log.as_bytes()[offset as usize] {
            b't' => BatchBuilder::new()
                .producer(id, epoch, 0)
                .transactional(true)
                .with(NewRecord::new(now, "k", "v")),
            b'm' => BatchBuilder::end_transaction(id, epoch, marker, now),
            _ => return None,
        };
        Batch::parse(&builder.base_offset(Offset(offset)).finish().unwrap()).ok()
    }

    impl Headers for Drawn {
        async fn read(
            &mut self,
            replica: BrokerId,
            from: Offset,
        ) -> Option<Result<(Vec<BatchHeader>, Offset), Offset>> {
            let log = self.0[replica.0 as usize];
            Some(match log.as_bytes().get(from.0 as usize)? {
                b'x' => Err(from.next()),
                _ => Ok((Vec::from_iter(batch_at(log, from.0).map(|it| it.header)), from.next())),
            })
        }
    }

    async fn holds(seams: &mut Seams, logs: [&'static str; 2], offsets: Range<i64>) -> bool {
        let offer = CopyOffer {
            epoch_before_end: LeaderEpoch(0),
            epoch_at_end: LeaderEpoch(0),
            removal_horizon: Offset(9),
            compacted_below: Offset(9),
        };
        let sides = Sides {
            local: BrokerId(0),
            peer: BrokerId(1),
            own: offer,
            other: offer,
            damage: Offset(2)..Offset(4),
        };
        let copy: Vec<_> = offsets.clone().filter_map(|offset| batch_at(logs[1], offset)).collect();
        seams
            .hold(
                &mut Drawn(logs),
                &sides,
                Offset(offsets.start)..Offset(offsets.end),
                &copy,
            )
            .await
    }

    #[tokio::test]
    async fn no_transaction_loses_its_marker_at_a_seam() {
        for (logs, expected) in [
            (["tmxx...", "......."], true),
            (["xtxx...", ".t.m..."], true),
            ([".txx...", "......."], false),
            (["..xx.m.", "..t..m."], true),
            (["..xx.tm", "..t.mtm"], false),
            (["..xx.tm", "..t.xtm"], false),
        ] {
            assert_eq!(holds(&mut Seams::default(), logs, 2..4).await, expected, "{logs:?}");
        }
        let mut seams = Seams::default();
        assert!(holds(&mut seams, ["..xx", "..tm"], 2..3).await);
        assert!(!holds(&mut seams, ["..xx", "...."], 3..4).await);
        assert!(holds(&mut seams, ["..xx", "..tm"], 3..4).await);
    }
}
