//! Compares each mirrored log with its source: MIR-1, MIR-2, MIR-4 and MIR-9.
//!
//! The invariants of each cluster keep a copy of every committed batch, and compare all replicas with it. So it is enough
//! to compare these copies.

use std::collections::BTreeMap;

use metadata::Mirroring;
use metadata::record::uuid_from;
use records::{Batch, Record};
use types::{LeaderEpoch, Offset, TopicId, TopicIdPartition};
use wire::messages::ApiKey;

use super::sites::{A, NAMES, Outcome, Sites, ensure};
use crate::dialer::Site;
use crate::features::Feature;
use crate::invariants::CommittedLog;
use crate::transactions::Place;

/// The requests that change nothing in a source.
const READING: [ApiKey; 19] = [
    ApiKey::ApiVersions,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::DescribeAcls,
    ApiKey::DescribeClientQuotas,
    ApiKey::DescribeCluster,
    ApiKey::DescribeConfigs,
    ApiKey::DescribeGroups,
    ApiKey::DescribeLogDirs,
    ApiKey::DescribeShareGroupOffsets,
    ApiKey::DescribeUserScramCredentials,
    ApiKey::Fetch,
    ApiKey::ListConfigResources,
    ApiKey::ListGroups,
    ApiKey::ListOffsets,
    ApiKey::Metadata,
    ApiKey::OffsetFetch,
    ApiKey::OffsetForLeaderEpoch,
    ApiKey::ShareGroupDescribe,
    ApiKey::StreamsGroupDescribe,
];

type Key = (Site, TopicIdPartition);

#[derive(Debug, Default)]
pub(super) struct Watch {
    /// The highest log start offset of any replica so far.
    starts: BTreeMap<Key, Offset>,
    /// The offset up to which each log is compared with its source.
    compared: BTreeMap<Key, Offset>,
    /// Before a failback: the first offset where the source has other records, and their epoch.
    forks: BTreeMap<Key, (Offset, LeaderEpoch)>,
    /// The cuts of a running `start --truncate`, with the source's epoch there.
    pub(super) cuts: BTreeMap<(Site, Place), (Offset, LeaderEpoch)>,
    /// Whether a mirror has a batch that no check has seen on the source yet, or a leftover.
    pub(super) is_behind: bool,
    /// Whether retention may delete any record of a partition that isn't mirrored.
    pub(super) has_retention: bool,
}

impl Watch {
    pub(super) fn start(&self, site: Site, id: TopicIdPartition) -> Offset {
        self.starts.get(&(site, id)).copied().unwrap_or_default()
    }

    /// Whether the site wrote this batch before its failback, and the source starts after it. A log that ends exactly
    /// where its source starts needs no cut, so such a batch stays until the log start follows.
    fn is_leftover(&self, key: Key, source: Key, Batch { header, .. }: &Batch) -> bool {
        let fork = self.forks.get(&key);
        fork.is_some_and(|(offset, epoch)| header.base_offset >= *offset && header.leader_epoch < *epoch)
            && header.next_offset() <= self.start(source.0, source.1)
    }
}

/// Every batch that a partition has committed, also the deleted ones.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Written<'a>(pub(crate) &'a CommittedLog, pub(crate) TopicIdPartition);

pub(crate) fn records_of(batch: &Batch) -> Vec<Record> {
    batch.records().into_iter().flatten().flatten().collect()
}

impl Written<'_> {
    /// The batches that end above `offset`.
    pub(crate) fn batches(self, offset: Offset) -> impl Iterator<Item = Batch> {
        let batches = self.0.bytes_around(self.1, offset).flat_map(Batch::parse);
        batches.filter(move |batch| batch.header.next_offset() > offset)
    }

    pub(crate) fn is_compacted(self) -> bool {
        self.0.is_compacted(self.1)
    }

    /// Whether `read_committed` gives the batch's records.
    pub(crate) fn is_visible(self, Batch { header, .. }: &Batch) -> bool {
        let own = self
            .batches(header.next_offset())
            .filter(|later| later.header.producer_id == header.producer_id);
        let mut markers = own.filter_map(|later| later.end_transaction_marker().ok().flatten());
        !header.is_control() && (!header.is_transactional() || markers.next().is_some_and(|marker| marker.committed))
    }

    /// Whether a later visible record has the same key.
    pub(crate) fn is_replaced(self, record: &Record) -> bool {
        let replaces = |later: &Record| later.offset > record.offset && later.key == record.key;
        self.batches(record.offset)
            .any(|batch| records_of(&batch).iter().any(replaces) && self.is_visible(&batch))
    }
}

impl Sites<'_> {
    pub(crate) fn written(&self, (site, id): Key) -> Written<'_> {
        Written(self.worlds[site].invariants.committed(), id)
    }

    pub(super) fn watch_logs(&mut self) -> Outcome {
        let keys = std::mem::take(&mut self.worlds[A].location.backbone.lock().api_keys);
        for key in keys.into_iter().map(ApiKey::try_from) {
            ensure(matches!(key, Ok(key) if READING.contains(&key)), "MIR-2", || {
                format!("a source got {key:?}")
            })?;
        }
        self.watch.is_behind = false;
        for site in 0..self.worlds.len() {
            let image = self.image(site);
            for place in Place::ALL {
                let Some(id) = self.id(site, place) else { continue };
                let Some(partition) = image.partition(id) else { continue };
                let source = self.source_of((site, id));
                self.watch_start((site, id), place, source, partition.mirroring)?;
                self.watch_batches((site, id), place, source, partition.mirroring)?;
            }
        }
        Ok(())
    }

    fn source_of(&self, (site, id): Key) -> Option<Key> {
        let image = self.image(site);
        let topic = image.mirror_topic(id.topic_id)?;
        let topic_id = TopicId(uuid_from(&topic.source_topic_id).ok()?);
        Some((
            NAMES.iter().position(|name| *name == topic.mirror)?,
            TopicIdPartition { topic_id, ..id },
        ))
    }

    /// MIR-9: a mirrored log starts no later than its source.
    fn watch_start(&mut self, (site, id): Key, place: Place, source: Option<Key>, mirroring: Mirroring) -> Outcome {
        let of_source = source.map_or(Offset::ZERO, |(site, id)| self.watch.start(site, id));
        let asked = self
            .journal
            .lock()
            .deleted
            .get(&(site, place))
            .copied()
            .unwrap_or_default();
        let mut start = self.watch.start(site, id);
        let mut allowed = start.max(of_source).max(asked);
        if self.watch.has_retention && place != Place::Table && mirroring != Mirroring::Mirrored {
            allowed = allowed.max(self.end(site, place));
            self.journal.lock().deleted.insert((site, place), allowed);
        }
        // A forced stop undoes a restart at the source's log start that the leader has missed.
        let below = self.replicas(site, place).filter(|it| it.log_end < start).count();
        let topic = self.image(site).mirror_topic(id.topic_id).cloned();
        let is_forced = topic.is_some_and(|topic| topic.is_stopped() && topic.stop_offsets.is_empty());
        if is_forced && below == self.worlds[site].hosts.len() {
            start = Offset::ZERO;
        }
        for replica in self.replicas(site, place) {
            if self.worlds[site].scenario.has(Feature::Bucket) {
                // A local log starts after its tiered records. TIER-1 and TIER-3 judge both starts.
                start = start.max(replica.first_offset.min(allowed));
                continue;
            }
            ensure(replica.log_start <= allowed, "MIR-9", || {
                format!(
                    "site {}: only records below {allowed} may be deleted: {replica:?}",
                    NAMES[site]
                )
            })?;
            start = start.max(replica.log_start);
        }
        self.watch.starts.insert((site, id), start);
        self.give_up_if_passed(site, place);
        self.worlds[site].invariants.allow_deletion(id, allowed);
        self.worlds[site].invariants.allow_restart(id, of_source);
        if place != Place::Table {
            self.worlds[site]
                .queue
                .lock()
                .on_deletion((place.index(), allowed), self.now_ms());
        }
        Ok(())
    }

    fn watch_batches(&mut self, key: Key, place: Place, source: Option<Key>, mirroring: Mirroring) -> Outcome {
        let mut compared = self.watch.compared.get(&key).copied().unwrap_or_default();
        let epoch = self
            .image(key.0)
            .partition(key.1)
            .map(|partition| partition.leader_epoch);
        let new: Vec<Batch> = self.written(key).batches(compared).collect();
        for batch in new {
            let is_own = mirroring
                .stop_epoch()
                .is_some_and(|stop| batch.header.leader_epoch >= stop);
            if let Some(source) = source.filter(|_| !is_own) {
                ensure(Some(batch.header.leader_epoch) < epoch, "MIR-4", || {
                    format!("{key:?} is in {epoch:?}, and has {:?}", batch.header)
                })?;
                if self.written(source).batches(batch.header.base_offset).next().is_none() {
                    self.watch.is_behind = true;
                    break;
                }
                if !self.watch.is_leftover(key, source, &batch) {
                    self.compare(source, place, compared, &batch)?;
                } else if self.watch.start(key.0, key.1) < batch.header.next_offset() {
                    self.watch.is_behind = true;
                    break;
                }
            }
            compared = batch.header.next_offset();
        }
        self.watch.compared.insert(key, compared);
        Ok(())
    }

    /// MIR-1: `copy` is the source's batch. The source has deleted or compacted all between `from` and it.
    fn compare(&self, source: Key, place: Place, from: Offset, copy: &Batch) -> Outcome {
        let (written, kept) = (self.written(source), records_of(copy));
        let place_of = |Batch { header, .. }: &Batch| {
            (
                header.base_offset,
                header.next_offset(),
                header.leader_epoch,
                header.producer_id,
            )
        };
        let is_compacted = |original: &Batch| {
            written.is_compacted()
                && place_of(original) == place_of(copy)
                && kept.iter().all(|record| records_of(original).contains(record))
        };
        let original = written.batches(copy.header.base_offset).next();
        ensure(
            original
                .as_ref()
                .is_some_and(|original| original == copy || is_compacted(original)),
            "MIR-1",
            || {
                format!(
                    "{place:?} of {} has {original:?}, and its mirror {copy:?}",
                    NAMES[source.0]
                )
            },
        )?;
        let passed = written.batches(from.max(self.watch.start(source.0, source.1)));
        for batch in passed.take_while(|batch| batch.header.base_offset <= copy.header.base_offset) {
            for record in records_of(&batch).iter().filter(|record| !kept.contains(record)) {
                let is_removed = if batch.header.is_control() {
                    written.0.may_remove_tombstones(written.1)
                } else {
                    written.is_compacted() && (!written.is_visible(&batch) || written.is_replaced(record))
                };
                ensure(is_removed, "MIR-1", || {
                    format!("the mirror of {place:?} lacks {record:?}")
                })?;
            }
        }
        Ok(())
    }

    /// Lets `site` drop the records of a partition that `source` lacks, and no others. Returns their first offset,
    /// and the source's epoch there.
    pub(super) fn allow_truncation(&mut self, site: Site, source: Site, place: Place) -> Option<(Offset, LeaderEpoch)> {
        let (id, of_source) = (self.id(site, place)?, self.id(source, place)?);
        let last_epoch = self
            .written((site, id))
            .batches(Offset::ZERO)
            .last()
            .map(|batch| batch.header.leader_epoch);
        let image = self.image(source);
        let partition = image.partition(of_source)?;
        let stop_epoch = partition.mirroring.stop_epoch();
        let is_new = |batch: &Batch| {
            Some(batch.header.leader_epoch) > last_epoch && Some(batch.header.leader_epoch) >= stop_epoch
        };
        let first_new = self.written((source, of_source)).batches(Offset::ZERO).find(is_new);
        let (offset, epoch) = first_new.map_or(
            (self.end(source, place), stop_epoch.unwrap_or(partition.leader_epoch)),
            |batch| (batch.header.base_offset, batch.header.leader_epoch),
        );
        self.watch.forks.insert((site, id), (offset, epoch));
        self.give_up(site, place, (offset, epoch));
        Some((offset, epoch))
    }

    /// A log without a record below its cut is copied anew. Retention may pass the cut after the operator has seen it.
    pub(super) fn give_up_if_passed(&mut self, site: Site, place: Place) {
        let Some(&(cut, epoch)) = self.watch.cuts.get(&(site, place)) else {
            return;
        };
        if cut <= self.start(site, place) {
            self.watch.cuts.remove(&(site, place));
            self.give_up(site, place, (Offset::ZERO, epoch));
        }
    }

    /// Lets a partition replace its records from `offset` on. A replica has done that when it has a batch of `epoch`.
    pub(super) fn give_up(&mut self, site: Site, place: Place, (offset, epoch): (Offset, LeaderEpoch)) {
        let Some(id) = self.id(site, place) else { return };
        self.worlds[site].invariants.allow_truncation(id, offset, epoch);
        let compared = self.watch.compared.entry((site, id)).or_default();
        *compared = offset.min(*compared);
    }
}
