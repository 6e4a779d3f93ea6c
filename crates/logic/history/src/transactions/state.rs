//! The state of all transactions of a test run. Transactional clients send few records, so every record and read is
//! kept.

use std::collections::{BTreeMap, BTreeSet};

use super::event::{Decision, Isolation, RecordId, TransactionEvent, TransactionId};
use crate::checks;
use crate::ledger::MalformedHistory;
use crate::totals::TransactionTotals;
use crate::violations::{Property, Violations};

/// A transaction, as recorded by the test client that ran it.
#[derive(Debug, Default)]
pub(crate) struct Transaction {
    pub(crate) records: Vec<RecordId>,
    pub(crate) offsets: Option<Vec<u64>>,
    pub(crate) requested: Option<Decision>,
    pub(crate) acknowledged: Option<Decision>,
    /// Whether a newer instance of the client was initialized before this transaction's commit or abort was requested.
    pub(crate) fenced: bool,
    /// For each partition, the highest offset that any client had read when this transaction's commit or abort was
    /// requested.
    pub(crate) read_while_open: BTreeMap<u32, u64>,
}

/// A record that a read_committed client received while the test was running.
#[derive(Debug)]
pub(crate) struct Read {
    pub(crate) by: TransactionId,
    pub(crate) position: u64,
    pub(crate) offset: u64,
    pub(crate) record: RecordId,
}

/// The records that a consumer received when it read the log back after the test run.
#[derive(Debug, Default)]
pub(crate) struct FinalLog {
    /// The received records, by partition and offset.
    pub(crate) records: BTreeMap<(u32, u64), RecordId>,
    counts: BTreeMap<RecordId, usize>,
    /// The partitions that weren't read to their end. `None` until the reader has stopped.
    pub(crate) unfinished: Option<Vec<u32>>,
}

impl FinalLog {
    /// How often the reader received a record.
    pub(crate) fn count(&self, record: &RecordId) -> usize {
        self.counts.get(record).copied().unwrap_or(0)
    }

    /// Whether the reader reached the end of every partition. If it didn't, a missing record isn't reported as lost.
    pub(crate) fn is_complete(&self) -> bool {
        self.unfinished.as_ref().is_some_and(Vec::is_empty)
    }
}

/// The state of all transactions.
#[derive(Debug, Default)]
pub(crate) struct Transactions {
    pub(crate) all: BTreeMap<TransactionId, Transaction>,
    pub(crate) acked: BTreeSet<RecordId>,
    /// For each record that a copy job wrote, the input record that it copied.
    pub(crate) inputs: BTreeMap<RecordId, RecordId>,
    pub(crate) reads: Vec<Read>,
    /// The committed offsets that copy jobs (consume, transform, produce) fetched. Each entry has the id of the job's
    /// next transaction, and one offset per partition.
    pub(crate) fetched: Vec<(TransactionId, Vec<u64>)>,
    pub(crate) finished_jobs: BTreeSet<u16>,
    pub(crate) committed: FinalLog,
    pub(crate) uncommitted: FinalLog,
    /// The last transaction of each client.
    latest: BTreeMap<u16, TransactionId>,
    /// The transactions that haven't ended or failed, and whose client hasn't been killed.
    running: BTreeSet<TransactionId>,
    highest_read: BTreeMap<u32, u64>,
}

impl Transactions {
    /// Adds the next event.
    pub(crate) fn record(
        &mut self,
        event: &TransactionEvent,
        totals: &mut TransactionTotals,
        violations: &mut Violations,
    ) -> Result<(), MalformedHistory> {
        match *event {
            TransactionEvent::Initialized(client) => {
                if let Some(last) = self.latest.get(&client).and_then(|id| self.all.get_mut(id)) {
                    last.fenced |= last.requested.is_none();
                }
            }
            TransactionEvent::Began(id) => {
                self.all.entry(id).or_default();
                self.latest.insert(id.client, id);
                self.running.insert(id);
            }
            TransactionEvent::Sent { record, copy_of } => {
                self.transaction(record.transaction)?.records.push(record);
                self.inputs.extend(copy_of.map(|input| (record, input)));
            }
            TransactionEvent::Acked(record) => {
                self.acked.insert(record);
            }
            TransactionEvent::OffsetsSent(id, ref offsets) => self.transaction(id)?.offsets = Some(offsets.clone()),
            TransactionEvent::OffsetsFetched(client, ref offsets) => {
                let number = self.latest.get(&client).map_or(0, |id| id.number.saturating_add(1));
                self.fetched.push((TransactionId { client, number }, offsets.clone()));
            }
            TransactionEvent::Ending(id, decision) => {
                let read = self.highest_read.clone();
                let transaction = self.transaction(id)?;
                transaction.requested = Some(decision);
                transaction.read_while_open = read;
                totals.zombies += u64::from(transaction.fenced);
            }
            TransactionEvent::Ended(id) => {
                self.running.remove(&id);
                let transaction = self.transaction(id)?;
                transaction.acknowledged = transaction.requested;
                totals.committed += u64::from(transaction.requested == Some(Decision::Commit));
                totals.aborted += u64::from(transaction.requested == Some(Decision::Abort));
            }
            TransactionEvent::Failed(id, _) => totals.failed += u64::from(self.running.remove(&id)),
            TransactionEvent::ClientKilled(id) => {
                self.running.remove(&id);
                totals.client_kills += u64::from(self.written(id).next().is_some());
            }
            TransactionEvent::NodeKilled {
                ref coordinates,
                ref leads,
            } => self.count_kill(coordinates, leads, totals),
            TransactionEvent::Read {
                by,
                position,
                offset,
                record,
            } => {
                checks::txn_2::on_read(self, record, violations);
                let highest = self.highest_read.entry(record.partition).or_default();
                *highest = offset.max(*highest);
                self.reads.push(Read {
                    by,
                    position,
                    offset,
                    record,
                });
            }
            TransactionEvent::Foreign(ref text) => violations.add(Property::Ack4, || text.clone()),
            TransactionEvent::CopiedAll(client) => {
                self.finished_jobs.insert(client);
            }
            TransactionEvent::ReadBack(isolation, offset, record) => {
                if isolation == Isolation::ReadCommitted {
                    checks::txn_2::on_read(self, record, violations);
                    totals.records += 1;
                    totals.copies += u64::from(self.inputs.contains_key(&record));
                }
                let log = self.final_log(isolation);
                log.records.insert((record.partition, offset), record);
                *log.counts.entry(record).or_default() += 1;
            }
            TransactionEvent::ReadBackEnded(isolation, ref unfinished) => {
                self.final_log(isolation).unfinished = Some(unfinished.clone());
            }
        }
        Ok(())
    }

    /// Checks the whole history.
    pub(crate) fn check(&self, violations: &mut Violations) {
        checks::txn_1::check(self, violations);
        checks::txn_2::check(self, violations);
        checks::txn_3::check(self, violations);
        checks::txn_4::check(self, violations);
        checks::txn_5::check(self, violations);
        checks::txn_6::check(self, violations);
        checks::txn_7::check(self, violations);
    }

    /// Whether a transaction is committed. Without an acknowledged commit or abort, it is considered committed if the
    /// read_committed read-back after the test run found one of its records.
    pub(crate) fn is_committed(&self, transaction: &Transaction) -> bool {
        match transaction.acknowledged {
            Some(decision) => decision == Decision::Commit,
            None => transaction
                .records
                .iter()
                .any(|record| self.committed.count(record) > 0),
        }
    }

    fn count_kill(&self, coordinates: &[u16], leads: &[u32], totals: &mut TransactionTotals) {
        let open = || self.running.iter().flat_map(|id| self.written(*id));
        totals.node_kills += u64::from(open().next().is_some());
        totals.coordinator_kills += u64::from(open().any(|record| coordinates.contains(&record.transaction.client)));
        totals.leader_kills += u64::from(open().any(|record| leads.contains(&record.partition)));
    }

    /// The acknowledged records of a transaction. Such a record proves that the transaction was open in the cluster.
    fn written(&self, id: TransactionId) -> impl Iterator<Item = &RecordId> {
        let records = self
            .all
            .get(&id)
            .into_iter()
            .flat_map(|transaction| &transaction.records);
        records.filter(|record| self.acked.contains(record))
    }

    fn transaction(&mut self, id: TransactionId) -> Result<&mut Transaction, MalformedHistory> {
        self.all.get_mut(&id).ok_or(MalformedHistory::Unknown {
            what: "transaction",
            number: u64::from(id.number),
        })
    }

    fn final_log(&mut self, isolation: Isolation) -> &mut FinalLog {
        match isolation {
            Isolation::ReadCommitted => &mut self.committed,
            Isolation::ReadUncommitted => &mut self.uncommitted,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transactions::script::Script;

    #[test]
    fn only_kills_that_hit_an_open_transaction_count() {
        let kill = |client, partition| TransactionEvent::NodeKilled {
            coordinates: vec![client],
            leads: vec![partition],
        };
        let mut script = Script::default();
        let id = script.begin(0);
        script.add(kill(0, 0));
        script.send(id, 0);
        for event in [
            kill(0, 0),
            kill(1, 0),
            kill(1, 1),
            TransactionEvent::ClientKilled(id),
            kill(0, 0),
        ] {
            script.add(event);
        }
        let (totals, _) = script.replay();
        assert_eq!(
            (
                totals.node_kills,
                totals.leader_kills,
                totals.coordinator_kills,
                totals.client_kills
            ),
            (3, 2, 1, 1)
        );
    }
}
