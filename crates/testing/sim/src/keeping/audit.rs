//! Checks a replica's segment files. They must be undamaged, have every record that no proof covers, bring no deleted
//! key back, and agree with the other replicas.

use std::collections::BTreeMap;

use bytes::Bytes;
use records::{Batch, Record};
use types::{Offset, TopicIdPartition};

use super::ledger::{Ledger, Stage};
use super::stored_log::{Snapshot, StoredLog};
use crate::invariants::Violation;
use crate::view::ReplicaView;

/// The committed batches of a replica whose files are undamaged.
#[derive(Debug)]
pub(super) struct Audited {
    replica: ReplicaView,
    name: String,
    batches: BTreeMap<Offset, Batch>,
    /// The offset of each key's last record.
    last_of_keys: BTreeMap<Bytes, Offset>,
}

impl Ledger {
    /// Checks the files of one replica.
    pub(super) fn audit(&self, disk: &Snapshot, replica: &ReplicaView) -> Result<Audited, Violation> {
        let name = self.name(replica.id);
        let broken = |id, what: String| Violation::new(id, format!("{name} on node {}: {what}", replica.node));
        let log = disk.log(&name);
        let log = log.ok_or_else(|| broken("HEAL", "the directory is missing".to_owned()))?;
        let batches = self.whole_batches(&log, replica).map_err(|why| broken("HEAL", why))?;
        let mut records = BTreeMap::new();
        for batch in batches.values().filter(|batch| !batch.header.is_control()) {
            let decoded = batch.records().and_then(Iterator::collect::<Result<Vec<Record>, _>>);
            let decoded = decoded.map_err(|error| broken("VALID", format!("{error}: {:?}", batch.header)))?;
            let kept = decoded.into_iter().filter(|record| record.offset >= replica.log_start);
            records.extend(kept.map(|record| (record.offset, record)));
        }
        if !self.is_internal(replica.id) {
            self.check_records(replica, &records)
                .map_err(|why| broken("KEEP", why))?;
        }
        let keys = records.into_iter().map(|(at, it)| (it.key.unwrap_or_default(), at));
        Ok(Audited {
            replica: replica.clone(),
            last_of_keys: keys.collect(),
            name,
            batches,
        })
    }

    /// The batches between the log start offset and the high watermark, if they are undamaged and in order.
    fn whole_batches(&self, log: &StoredLog, replica: &ReplicaView) -> Result<BTreeMap<Offset, Batch>, String> {
        let mut batches: BTreeMap<Offset, Batch> = BTreeMap::new();
        let mut end = replica.log_start;
        for piece in log.pieces_from(replica.log_start) {
            if end >= replica.high_watermark {
                break;
            }
            let place = || format!("{} at byte {}", piece.file.display(), piece.position);
            let batch = piece.batch.as_ref().ok_or_else(|| format!("{} is damaged", place()))?;
            let (header, previous) = (&batch.header, batches.last_key_value());
            let has_gap = header.base_offset > end && !self.has_gaps(replica.id);
            let goes_back = previous.is_some_and(|(_, previous)| {
                header.base_offset < end || header.leader_epoch < previous.header.leader_epoch
            });
            if has_gap || goes_back || header.leader_epoch > replica.leader_epoch {
                return Err(format!("{} doesn't continue the log at {end}: {header:?}", place()));
            }
            end = header.next_offset();
            batches.insert(header.base_offset, batch.clone());
        }
        if end > replica.log_end || (end < replica.high_watermark && !self.has_gaps(replica.id)) {
            return Err(format!("the files end at {end}: {replica:?}"));
        }
        Ok(batches)
    }

    fn check_records(&self, replica: &ReplicaView, records: &BTreeMap<Offset, Record>) -> Result<(), String> {
        let Some(known) = self.logs.get(&replica.id) else {
            return Ok(());
        };
        let mut last_of_keys = BTreeMap::new();
        for (offset, record) in records {
            let number = self.identify(record);
            let number = number.ok_or_else(|| format!("no producer has sent {record:?}"))?;
            let is_elsewhere = self.sent[number].offset.is_some_and(|at| at != *offset);
            if known.at.get(offset).is_some_and(|expected| *expected != number) || is_elsewhere {
                return Err(format!("{record:?} is at a wrong offset: {:?}", self.sent[number]));
            }
            if self.stage(number) != Stage::Uncommitted {
                last_of_keys.insert(&self.sent[number].key, (*offset, number));
            }
        }
        let range = Offset::ZERO..replica.high_watermark;
        if let Some((offset, _)) = self
            .lacking(replica.id, range, |at, _| records.contains_key(&at))
            .next()
        {
            return Err(format!("the record at {offset} is missing without a proof"));
        }
        for (later, number) in known.at.range(..replica.high_watermark) {
            let key = &self.sent[*number].key;
            if let Some((offset, old)) = last_of_keys.get(key)
                && offset < later
                && self.sent[*old].value.is_some()
                && [*old, *number].iter().all(|it| self.stage(*it) == Stage::Committed)
            {
                return Err(format!(
                    "{key:?} has its value of {offset} again, which {later} had replaced"
                ));
            }
        }
        Ok(())
    }

    fn has_gaps(&self, id: TopicIdPartition) -> bool {
        self.is_internal(id) || self.proofs.was_compacted(id.topic_id)
    }

    /// Checks that `own` agrees with another replica. Compacted replicas may differ in what they have removed.
    pub(super) fn compare(&self, own: &Audited, other: &Audited) -> Result<(), Violation> {
        let (id, nodes) = (own.replica.id, (own.replica.node, other.replica.node));
        let differ = |what: String| Violation::new("HEAL", format!("{} differs on nodes {nodes:?}: {what}", own.name));
        for (base, batch) in &own.batches {
            let Some(theirs) = other.batches.get(base) else {
                continue;
            };
            if batch.header.leader_epoch != theirs.header.leader_epoch || (!self.has_gaps(id) && batch != theirs) {
                return Err(differ(format!("{:?} and {:?}", batch.header, theirs.header)));
            }
        }
        // The ledger doesn't know the records of the coordinators. Their tombstones outlast every run.
        for (key, offset) in other.last_of_keys.iter().filter(|_| self.is_internal(id)) {
            if *offset < own.replica.high_watermark && own.last_of_keys.get(key).is_none_or(|last| last < offset) {
                return Err(differ(format!("the first lacks the record at {offset}")));
            }
        }
        Ok(())
    }
}
