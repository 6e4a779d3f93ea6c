//! One partition with random appends, elections, uploads and deletions. Each point must restore its leader's log.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use metadata::MetadataImage;
use metadata::proto::{self, Rewrites, TierMark};
use proptest::prelude::*;
use records::{Batch, BatchBuilder, NewRecord};
use types::{BrokerId, LeaderEpoch, MetadataOffset, Offset, TimestampMs};

use super::chain::partition_id;
use super::*;
use crate::proto::{LastBatch, Point, PointPartition, RoundReply};

/// A batch with two records. So each odd offset lies inside a batch.
fn batch(offset: i64, epoch: i32, value: i32) -> Batch {
    let mut builder = BatchBuilder::new();
    for _ in 0..2 {
        builder.append(NewRecord {
            timestamp: TimestampMs(1),
            key: None,
            value: Some(value.to_string().into()),
            headers: Vec::new(),
        });
    }
    let batch = Batch::parse(&builder.finish().unwrap()).unwrap();
    batch.into_stamped(Offset(offset), LeaderEpoch(epoch)).unwrap()
}

fn empty(index: i32) -> PointPartition {
    PointPartition::empty(partition_id(&[1; 16], index))
}

#[derive(Default)]
struct World {
    /// All batches since offset 0, also the deleted ones.
    log: Vec<Bytes>,
    start: i64,
    epoch: i32,
    /// The batches of a mirror keep their source's epoch.
    is_mirror: bool,
    mark: TierMark,
    pieces: Vec<Bytes>,
    /// Every log that a leader has had.
    lineages: Vec<Vec<Bytes>>,
    journals: BTreeMap<String, Bytes>,
    point: Point,
}

impl World {
    fn end(&self) -> i64 {
        2 * self.log.len() as i64
    }

    fn entry(&self) -> PointPartition {
        self.point.partitions.first().cloned().unwrap_or_else(|| empty(0))
    }

    fn append(&mut self) {
        let epoch = if self.is_mirror { 0 } else { self.epoch };
        self.log.push(batch(self.end(), epoch, self.epoch).bytes);
        self.lineages.push(self.log.clone());
    }

    fn elect(&mut self, lost: usize) {
        self.epoch += 1;
        self.log.truncate(self.log.len().saturating_sub(lost));
        self.start = self.start.min(self.end());
    }

    fn upload(&mut self, behind: usize) {
        let count = self.log.len().saturating_sub(behind);
        if 2 * count as i64 > self.start {
            self.pieces = self.log[..count].to_vec();
            self.mark.version += 1;
            self.mark.manifest = "m".into();
            (self.mark.start_offset, self.mark.end_offset) = (self.start, 2 * count as i64);
        }
    }

    fn leader_log(&self) -> LeaderLog<'_> {
        let last = self.log.get((self.entry().end_offset - 1).max(0) as usize / 2);
        LeaderLog {
            epoch: LeaderEpoch(self.epoch),
            start: Offset(self.start),
            end: Offset(self.end()),
            removal_horizon: Offset::ZERO,
            rewrites: Rewrites::default(),
            mark: Some(&self.mark),
            continues_mark: self.log.starts_with(&self.pieces),
            last_batch: last.map(|bytes| LastBatch::from(&Batch::parse(bytes).unwrap().header)),
        }
    }

    /// Returns the number of journaled batches. Without `answers`, the leader fails after it has written them.
    fn round(&mut self, answers: bool) -> usize {
        let mut entry = self.entry().continued_by(&self.leader_log());
        self.point.round += 1;
        let mut builder = JournalBuilder::new(self.point.round.to_string(), self.point.round);
        let new = &self.log[entry.end_offset as usize / 2..];
        for slices in new.chunks(2) {
            let end = Batch::parse(slices.last().unwrap()).unwrap().header.next_offset();
            assert!(builder.add(&mut entry, slices, end).unwrap());
        }
        if !answers {
            builder.withdraw(entry.id());
            let before = self.entry();
            entry = before.carried_over(Some(&self.mark), LeaderEpoch(self.epoch));
            assert_ne!(entry.topic_id.as_ptr(), before.topic_id.as_ptr(), "no shared buffer");
        }
        if let Some((journal, trailer)) = builder.finish() {
            self.journals
                .insert(journal.name.clone(), [new.concat(), trailer.to_vec()].concat().into());
            self.point.journals.push(journal);
        }
        self.point.partitions = vec![entry];
        new.len()
    }

    fn lose_journal(&mut self, at: usize) {
        let lost: BTreeSet<_> = self
            .point
            .journals
            .get(at)
            .map(|lost| lost.name.clone())
            .into_iter()
            .collect();
        self.journals.retain(|name, _| !lost.contains(name));
        forget_lost(&mut self.point, &lost);
    }

    fn restored(&self) -> Vec<u8> {
        let (entry, mut restored) = (self.entry(), Vec::new());
        if entry.has_manifest {
            assert!(entry.start_offset >= self.mark.start_offset);
            restored = self.pieces[entry.start_offset as usize / 2..].concat();
        }
        let mut plan = JournalPlan::new([&entry]);
        for journal in &self.point.journals {
            let object = &self.journals[&journal.name];
            let trailer = crate::decode(object.slice(journal.size_bytes as usize..)).unwrap();
            for block in plan.on_trailer(journal, &trailer) {
                let bytes = object.slice(block.range.start as usize..block.range.end as usize);
                restored.extend(
                    block
                        .split(&bytes)
                        .unwrap()
                        .into_iter()
                        .flat_map(|(_, batches)| batches),
                );
            }
        }
        assert_eq!(plan.gaps().next(), None);
        restored
    }

    fn check(&self) {
        let (entry, restored) = (self.entry(), self.restored());
        let range = entry.start_offset as usize / 2..entry.end_offset as usize / 2;
        let is_restored = |log: &Vec<Bytes>| log.get(range.clone()).is_some_and(|log| log.concat() == restored);
        assert!(is_restored(&self.log) || (entry.is_stale && self.lineages.iter().any(is_restored)));
        assert!(entry.is_stale || (entry.start_offset, entry.end_offset) == (self.start, self.end()));
    }
}

proptest! {
    #[test]
    fn each_point_restores_one_leaders_log(is_mirror: bool, events in prop::collection::vec((0..13, 0..4_usize), 0..150)) {
        let mut world = World { is_mirror, ..World::default() };
        for (event, amount) in events {
            match event {
                0 => world.elect(amount),
                1 => world.upload(amount),
                2 => world.start = world.end().min(world.start + 3 * amount as i64),
                3 => world.lose_journal(amount * 3),
                // Until then the old journals stay, as if other partitions needed them.
                4 => world.point.drop_unneeded_journals(),
                5..=7 => {
                    world.round(amount > 0);
                    world.check();
                }
                _ => world.append(),
            }
        }
    }
}

#[test]
fn each_record_is_journaled_once_and_old_journals_leave_the_points() {
    let mut world = World::default();
    for round in 0..500 {
        world.append();
        world.elect(0);
        if round % 7 == 0 {
            world.upload(20);
        }
        assert_eq!((world.round(true), world.round(true)), (1, 0));
        world.point.drop_unneeded_journals();
        assert!(world.point.journals.len() <= 50 && world.entry().rounds.len() <= 5);
    }
    world.check();
    world.upload(0);
    world.round(true);
    world.point.drop_unneeded_journals();
    assert_eq!(world.point.journals, []);
}

/// The pieces end at offset 4, and the journals at 10.
fn copied() -> World {
    let mut world = World::default();
    (0..5).for_each(|_| world.append());
    world.upload(3);
    world.round(true);
    world
}

#[test]
fn a_partition_without_a_leader_keeps_its_journals_beside_a_newer_mark() {
    let mut world = copied();
    world.upload(1);
    world.round(false);
    let entry = world.entry();
    assert_eq!((entry.journal_offset, entry.end_offset, entry.is_stale), (8, 10, true));
}

#[test]
fn a_copy_is_dropped_if_compaction_has_removed_tombstones_above_it() {
    let mut world = copied();
    world.append();
    let kept = |world: &World, horizon| {
        let removal_horizon = Offset(horizon);
        let entry = world.entry().continued_by(&LeaderLog {
            removal_horizon,
            ..world.leader_log()
        });
        (entry.has_manifest, entry.end_offset)
    };
    assert_eq!([kept(&world, 4), kept(&world, 5)], [(true, 10), (false, 0)]);
    world.mark.removal_horizon = 12;
    assert_eq!([kept(&world, 10), kept(&world, 11)], [(true, 10), (true, 4)]);
}

#[test]
fn the_journals_begin_anew_once_after_their_log_was_rewritten() {
    let mut world = copied();
    let rewrites = Rewrites {
        erasure: 1,
        ..Rewrites::default()
    };
    let next = |world: &World| {
        world.entry().continued_by(&LeaderLog {
            rewrites,
            ..world.leader_log()
        })
    };
    let anew = next(&world);
    assert!(anew.end_offset == anew.journal_offset && anew.end_offset < world.entry().end_offset);
    world.point.partitions[0].rewrites = anew.rewrites;
    assert_eq!(next(&world).end_offset, world.entry().end_offset);
}

#[test]
fn a_journal_notices_gaps_and_refuses_damaged_batches() {
    let (mut builder, mut entry) = (JournalBuilder::new("j".into(), 1), empty(0));
    assert!(!builder.add(&mut entry, &[batch(2, 0, 0).bytes], Offset(4)).unwrap());
    assert!(!builder.add(&mut entry, &[], Offset(6)).unwrap());
    let mut damaged = batch(6, 0, 0).bytes.to_vec();
    *damaged.last_mut().unwrap() ^= 1;
    assert!(builder.add(&mut entry, &[damaged.into()], Offset(8)).is_err());
    assert_eq!((entry.end_offset, entry.last_batch), (6, None));
}

#[test]
fn a_points_name_describes_it() {
    let point = Point {
        sequence: 7,
        time_ms: 5,
        ..Point::default()
    };
    let parsed = PointName::parse(&PointName::format(&point, "g/points/abc")).unwrap();
    assert_eq!((parsed.sequence, parsed.time.0, parsed.is_complete), (7, 5, false));
    for other in [
        "g/pieces/7_5_complete_a",
        "g/points/notes.txt",
        "g/points/old/7_5_complete_a",
        "",
    ] {
        assert_eq!(PointName::parse(other), None);
    }
}

/// Brokers 1 to 3, and a partition for each pair of leader and leader epoch.
fn image(fenced: i32, leaders: &[(i32, i32)]) -> MetadataImage {
    let broker = |broker_id| proto::RegisterBroker {
        broker_id,
        incarnation_id: vec![2; 16].into(),
        fenced: broker_id == fenced,
        ..Default::default()
    };
    let mut records: Vec<proto::MetadataRecord> = (1..=3).map(|id| broker(id).into()).collect();
    records.push(
        proto::Topic {
            topic_id: empty(0).topic_id,
            name: "t".into(),
        }
        .into(),
    );
    for (index, &(leader, leader_epoch)) in (0..).zip(leaders) {
        let (topic_id, replicas, isr) = (empty(0).topic_id, vec![1, 2, 3], vec![1, 2, 3]);
        records.push(
            proto::Partition {
                topic_id,
                index,
                replicas,
                isr,
                leader,
                leader_epoch,
                ..Default::default()
            }
            .into(),
        );
    }
    MetadataImage::from_snapshot(MetadataOffset(1), records).unwrap()
}

#[test]
fn an_election_after_the_pause_spoils_a_point_only_if_a_broker_was_not_asked() {
    let (all, two) = (image(0, &[(2, 0)]), image(1, &[(2, 0)]));
    assert_eq!([&all, &two].map(point_maker), [Some(BrokerId(1)), Some(BrokerId(2))]);
    assert!(were_all_leaders_asked(&two, &all));
    assert!(are_all_eligible_asked(&all) && !are_all_eligible_asked(&two));
    for later in [image(0, &[(1, 1)]), image(0, &[(2, 0), (1, 0)])] {
        assert!(were_all_leaders_asked(&all, &later) && !were_all_leaders_asked(&two, &later));
    }
}

#[test]
fn a_point_has_exactly_the_partitions_of_its_image() {
    let previous = copied().point;
    let reply = RoundReply {
        partitions: vec![empty(1)],
        ..RoundReply::default()
    };
    let point = assemble(&image(1, &[(-1, 1), (2, 0)]), &previous, vec![reply]);
    let ends = point
        .partitions
        .iter()
        .map(|partition| (partition.end_offset, partition.is_stale));
    assert_eq!(Vec::from_iter(ends), [(10, true), (0, false)]);
    assert!(!point.is_complete && point.journals == previous.journals);
    let deleted = assemble(&MetadataImage::new(), &point, Vec::new());
    assert!(deleted.is_complete && deleted.partitions.is_empty() && deleted.journals.is_empty());
}
