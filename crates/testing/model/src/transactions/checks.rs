//! Checks the guarantees of transactions against the list of records that the model keeps for each partition.
//!
//! They cover atomicity (TXN-1), isolation (TXN-2), the fencing of older producers (TXN-3), the last stable offset
//! (TXN-5), and that a coordinator that replays its log reaches the live coordinator's state (part of TXN-6).
//! docs/reference/promises.md defines them.

use coordinator::transaction::TransactionState::{Ongoing, PrepareAbort, PrepareCommit};
use types::{Offset, ProducerIdAndEpoch};

use super::run::Run;
use crate::Violation;

/// How far a producer instance has got in ending a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// No commit was requested.
    Uncommitted,
    /// The commit was requested after a newer instance had received its epoch from InitProducerId.
    Fenced,
    /// The commit was requested but isn't confirmed, so the transaction may end up committed or aborted.
    Committing,
    /// The commit was confirmed.
    Committed,
}

#[derive(Debug)]
pub(super) struct Transaction {
    pub(super) records: usize,
    pub(super) stage: Stage,
}

/// The transactions as the producer instances have seen them.
#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) transactions: Vec<Transaction>,
    /// The highest producer id and epoch that InitProducerId has returned. Producer ids increase, so the highest pair
    /// is also the newest.
    pub(super) newest: Option<ProducerIdAndEpoch>,
}

impl Run {
    /// Checks the properties that must hold after every event.
    pub(super) fn check(&mut self) -> Result<(), Violation> {
        let (live, mut replayed) = (self.coordinator.live()?, self.coordinator.replayed()?);
        if matches!(live.state, PrepareCommit | PrepareAbort) {
            // The live state drops a partition once its marker is written. The log doesn't store that, so the replayed
            // state still lists every partition.
            replayed.partitions.retain(|name| live.partitions.contains(name));
        }
        if live != replayed {
            return Err(Violation::new("TXN-6", format!("{live:?} is replayed as {replayed:?}")));
        }
        let stored = live
            .next_producer_id
            .map_or(live.producer, |id| ProducerIdAndEpoch::new(id.0, 0));
        for producer in self.instances.iter().map(|instance| instance.producer) {
            if producer > stored || producer.epoch.0 == i16::MAX {
                return Err(Violation::new(
                    "TXN-6",
                    format!("an instance got {producer:?}, the log has {live:?}"),
                ));
            }
        }
        for (name, partition) in &self.partitions {
            let mut open = partition.records.iter().filter(|record| record.marker.is_none());
            if let Some(record) =
                open.find(|record| record.producer_id != live.producer.id || !live.partitions.contains(name))
            {
                return Err(Violation::new(
                    "TXN-5",
                    format!("no marker is due for {record:?} of {name:?}: {live:?}"),
                ));
            }
        }
        Ok(())
    }

    /// Checks the properties that must hold at the end of a run, after the last message and the last timeout.
    pub(super) fn check_end(&mut self) -> Result<(), Violation> {
        let live = self.coordinator.live()?;
        if matches!(live.state, Ongoing | PrepareCommit | PrepareAbort) {
            return Err(Violation::new("TXN-5", format!("the transaction never ends: {live:?}")));
        }
        for (number, transaction) in self.history.transactions.iter().enumerate() {
            let records = self.partitions.values().flat_map(|partition| &partition.records);
            let visible = records
                .filter(|record| record.transaction == number && matches!(record.marker, Some((_, true))))
                .count();
            let promise = match transaction.stage {
                Stage::Uncommitted | Stage::Fenced | Stage::Committing if visible == 0 => continue,
                Stage::Committing | Stage::Committed if visible == transaction.records => continue,
                Stage::Committing | Stage::Committed => "TXN-1",
                Stage::Uncommitted => "TXN-2",
                Stage::Fenced => "TXN-3",
            };
            return Err(Violation::new(
                promise,
                format!("transaction {number} has {visible} visible records: {transaction:?}"),
            ));
        }
        self.check_stable_offsets()
    }

    fn check_stable_offsets(&self) -> Result<(), Violation> {
        for partition in self.partitions.values() {
            for high_watermark in (0..=partition.end.0).map(Offset) {
                let undecided = partition
                    .records
                    .iter()
                    .filter(|record| record.marker.is_none_or(|(at, _)| at >= high_watermark));
                let expected = undecided.map(|record| record.offset).fold(high_watermark, Offset::min);
                let found = partition.last_stable_offset(high_watermark);
                if found != expected {
                    let why = format!("below {high_watermark} the last stable offset is {found}, not {expected}");
                    return Err(Violation::new("TXN-5", why));
                }
            }
        }
        Ok(())
    }
}
