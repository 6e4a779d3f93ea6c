//! The timeline of a test run: throughput, latency, faults, and the periods in which partitions were unavailable.
//!
//! A partition is considered unavailable while a produced record waits for its response and no write to the partition
//! is acknowledged. A partition for which no record is waiting is considered available.

use std::collections::VecDeque;

use crate::commit_waits::{CommitWaits, Wait};
use crate::event::{Entry, Event, ReaderKind, Records};
use crate::latency::Latencies;

/// The initial length of the time intervals (buckets) in which operations are counted.
const BUCKET_US: u64 = 1_000_000;
/// The maximum number of time intervals (buckets) in a timeline. Above this number, neighbouring buckets are merged in
/// pairs.
const BUCKETS_MAX: usize = 1_200;
/// The shortest gap between acknowledgements that is stored. Shorter gaps are normal.
const NOTABLE_US: u64 = 200_000;
/// The limit for the number of stored gaps between acknowledgements.
const GAPS_MAX: usize = 100_000;

/// The record counts and latencies in one time interval of a test run.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Bucket {
    /// The number of acknowledged records.
    pub acked: u64,
    /// The number of records that the broker refused, or that the producer gave up on.
    pub failed: u64,
    /// The number of records that consumers without a group have read.
    pub read: u64,
    /// The number of records that members of groups have read.
    pub read_in_groups: u64,
    /// The times between sending a record and its acknowledgement.
    pub latencies: Latencies,
}

/// A period in which no write to a partition was acknowledged, although a record was waiting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gap {
    /// The partition.
    pub partition: u32,
    /// The start of the gap. It is the time of the previous acknowledgement or, if no record was waiting after that,
    /// the time of the next send.
    pub from_us: u64,
    /// The end of the gap: the time of the next acknowledgement.
    pub to_us: u64,
}

impl Gap {
    /// The length of the gap in microseconds.
    pub fn us(&self) -> u64 {
        self.to_us.saturating_sub(self.from_us)
    }
}

/// A fault, from its injection until all replicas were in sync again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Phase {
    /// The fault's number within the run, from 0.
    pub fault: u32,
    /// A description of the injected fault and its target.
    pub name: String,
    /// The kinds of fault that were injected, as named on the command line.
    pub kinds: Vec<String>,
    /// The nodes that the fault has hit, if the history names them.
    pub nodes: Vec<i32>,
    /// When the fault was injected, in microseconds since the start of the test run.
    pub began_us: u64,
    /// When the fault was undone, for example by restarting the process.
    pub ended_us: Option<u64>,
    /// The time when all replicas were in sync again.
    pub whole_us: Option<u64>,
    /// The longest wait of a record for its acknowledgement, among the waits that overlap the fault. Unlike a [`Gap`],
    /// it doesn't end when another producer reaches the partition.
    pub record_wait_us: Option<u64>,
    /// The longest such wait of a group member for an offset commit.
    pub offset_commit_wait_us: Option<u64>,
    /// The longest such wait of a client for all requests of one transaction.
    pub transaction_wait_us: Option<u64>,
}

/// One step of a cutover to a mirror.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    /// The kind of clients that have moved.
    pub clients: String,
    /// When the first of them was asked to stop.
    pub began_us: u64,
    /// When all of them could work on the new cluster.
    pub ended_us: u64,
}

/// The throughput, latencies, faults and gaps of a test run, over time.
#[derive(Debug, Default)]
pub struct Timeline {
    bucket_us: u64,
    buckets: Vec<Bucket>,
    latencies: Latencies,
    partitions: Vec<Partition>,
    producers: usize,
    /// The records that have no response yet, by partition and producer. Each entry stands for records that were sent
    /// together. It holds the sequence after their last record, and their send time.
    waiting: Vec<VecDeque<(u64, u64)>>,
    readers: Vec<ReaderKind>,
    gaps: Vec<Gap>,
    commits: CommitWaits,
    faults: Vec<Phase>,
    moves: Vec<Move>,
    end_us: u64,
}

#[derive(Debug, Clone, Copy, Default)]
struct Partition {
    waiting: u64,
    since_us: u64,
    longest: Option<Gap>,
}

impl Timeline {
    /// A timeline without events.
    pub fn new() -> Self {
        Self {
            bucket_us: BUCKET_US,
            ..Self::default()
        }
    }

    /// Adds the next event.
    pub fn record(&mut self, entry: &Entry) {
        let us = entry.us;
        // Reads don't advance `end_us`, because reads after the last produced record belong to the final check and not
        // to the measured workload.
        match &entry.event {
            Event::Begin {
                partitions,
                producers,
                readers,
                ..
            } => {
                self.producers = usize::from(*producers);
                self.partitions = vec![Partition::default(); *partitions as usize];
                self.waiting = vec![VecDeque::new(); self.partitions.len().saturating_mul(self.producers)];
                self.readers.clone_from(readers);
            }
            Event::Sent(records) => self.on_sent(us, *records),
            Event::Acked { records, .. } => self.on_acked(us, *records),
            Event::Refused { records, .. } | Event::Unknown { records, .. } => {
                self.end_us = self.end_us.max(us);
                let count = u64::from(records.count);
                if let Some(partition) = self.partitions.get_mut(records.partition as usize) {
                    partition.waiting = partition.waiting.saturating_sub(count);
                }
                self.bucket(us).failed += count;
            }
            Event::Read { reader, records, .. } => {
                let count = u64::from(records.count);
                match self.readers.get(usize::from(*reader)) {
                    Some(ReaderKind::Assigned) => self.bucket(us).read += count,
                    Some(ReaderKind::Member { .. }) => self.bucket(us).read_in_groups += count,
                    Some(ReaderKind::Final) | None => {}
                }
            }
            Event::Commit {
                group,
                began_us,
                outcome,
                ..
            } => {
                let wait = self.commits.on_commit(*group, *began_us, us, *outcome);
                self.on_waited(wait, |phase| &mut phase.offset_commit_wait_us);
            }
            Event::Transaction(event) => {
                if let Some(wait) = self.commits.on_transaction(us, event) {
                    self.on_waited(wait, |phase| &mut phase.transaction_wait_us);
                }
            }
            Event::FaultBegan {
                fault,
                name,
                kinds,
                nodes,
            } => self.faults.push(Phase {
                fault: *fault,
                name: name.clone(),
                kinds: kinds.clone(),
                nodes: nodes.clone(),
                began_us: us,
                ..Phase::default()
            }),
            Event::FaultEnded { fault } => {
                if let Some(phase) = self.faults.iter_mut().find(|phase| phase.fault == *fault) {
                    phase.ended_us = Some(us);
                }
            }
            Event::Whole { fault } => {
                if let Some(phase) = self.faults.iter_mut().find(|phase| phase.fault == *fault) {
                    phase.whole_us = Some(us);
                }
            }
            Event::Moved { clients, began_us } => self.moves.push(Move {
                clients: clients.clone(),
                began_us: *began_us,
                ended_us: us,
            }),
            Event::Assigned { .. }
            | Event::Rebalanced { .. }
            | Event::Foreign { .. }
            | Event::OutOfRange { .. }
            | Event::Committed { .. }
            | Event::End { .. }
            | Event::Stalled { .. }
            | Event::Violated { .. }
            | Event::Queue(_)
            | Event::Note { .. } => {}
        }
    }

    /// The length of the time interval that each bucket currently covers.
    pub fn bucket_us(&self) -> u64 {
        self.bucket_us
    }

    /// All buckets since the start of the run.
    pub fn buckets(&self) -> &[Bucket] {
        &self.buckets
    }

    /// The times between sending a record and its acknowledgement, for the whole run.
    pub fn latencies(&self) -> &Latencies {
        &self.latencies
    }

    /// The end of the measured workload: the last time that a record was sent or got its response.
    pub fn end_us(&self) -> u64 {
        self.end_us
    }

    /// The injected faults, in the order in which they began.
    pub fn faults(&self) -> &[Phase] {
        &self.faults
    }

    /// The steps of the cutover, if the run had a mirror.
    pub fn moves(&self) -> &[Move] {
        &self.moves
    }

    /// The periods of at least 200 ms in which records waited for a partition without any acknowledgement. They are
    /// ordered by their end time.
    pub fn gaps(&self) -> &[Gap] {
        &self.gaps
    }

    /// For each partition, the longest period in which records waited without any acknowledgement.
    pub fn longest_gaps(&self) -> impl Iterator<Item = Option<Gap>> {
        self.partitions.iter().map(|partition| partition.longest)
    }

    /// The longest gap that a fault may have caused. Such a gap overlaps the time from the fault's injection until all
    /// replicas were in sync again.
    pub fn gap_of(&self, phase: &Phase) -> Option<Gap> {
        let until = phase.whole_us.or(phase.ended_us).unwrap_or(self.end_us);
        self.gap_between(phase.began_us, until)
    }

    /// The longest gap that overlaps this time.
    pub fn gap_between(&self, from_us: u64, to_us: u64) -> Option<Gap> {
        let touching = self
            .gaps
            .iter()
            .filter(|gap| gap.from_us <= to_us && gap.to_us >= from_us);
        touching.max_by_key(|gap| gap.us()).copied()
    }

    /// Counts a wait for each fault from which the cluster hadn't recovered when the wait began.
    fn on_waited(&mut self, wait: Wait, longest: fn(&mut Phase) -> &mut Option<u64>) {
        let newest_first = self.faults.iter_mut().rev();
        for phase in newest_first.take_while(|phase| phase.whole_us.is_none_or(|whole| wait.from_us <= whole)) {
            let longest = longest(phase);
            *longest = (*longest).max(Some(wait.us));
        }
    }

    fn on_sent(&mut self, us: u64, records: Records) {
        self.end_us = self.end_us.max(us);
        let count = u64::from(records.count);
        if let Some(lane) = self.lane(records) {
            lane.push_back((records.sequence.saturating_add(count), us));
        }
        if let Some(partition) = self.partitions.get_mut(records.partition as usize) {
            if partition.waiting == 0 {
                partition.since_us = us;
            }
            partition.waiting += count;
        }
    }

    fn on_acked(&mut self, us: u64, records: Records) {
        self.end_us = self.end_us.max(us);
        let (partition, count) = (records.partition, u64::from(records.count));
        let mut took = Vec::new();
        if let Some(lane) = self.lane(records) {
            let (mut from, end) = (records.sequence, records.sequence.saturating_add(count));
            while let Some((burst_end, sent_us)) = lane.front().copied().filter(|_| from < end) {
                let upto = burst_end.min(end);
                if upto > from {
                    took.push((Wait::between(sent_us, us), upto - from));
                    from = upto;
                }
                if burst_end <= end {
                    lane.pop_front();
                }
            }
        }
        for (wait, count) in took {
            self.latencies.add(wait.us, count);
            self.bucket(us).latencies.add(wait.us, count);
            self.on_waited(wait, |phase| &mut phase.record_wait_us);
        }
        self.bucket(us).acked += count;
        let Some(state) = self.partitions.get_mut(partition as usize) else {
            return;
        };
        let gap = Gap {
            partition,
            from_us: state.since_us.min(us),
            to_us: us,
        };
        state.waiting = state.waiting.saturating_sub(count);
        state.since_us = us;
        if state.longest.is_none_or(|longest| longest.us() < gap.us()) {
            state.longest = Some(gap);
        }
        if gap.us() >= NOTABLE_US && self.gaps.len() < GAPS_MAX {
            self.gaps.push(gap);
        }
    }

    fn lane(&mut self, records: Records) -> Option<&mut VecDeque<(u64, u64)>> {
        let at = (records.partition as usize)
            .saturating_mul(self.producers)
            .saturating_add(usize::from(records.producer));
        self.waiting.get_mut(at)
    }

    fn bucket(&mut self, us: u64) -> &mut Bucket {
        while us / self.bucket_us >= BUCKETS_MAX as u64 {
            self.join_buckets();
        }
        let at = (us / self.bucket_us) as usize;
        if at >= self.buckets.len() {
            self.buckets.resize(at + 1, Bucket::default());
        }
        &mut self.buckets[at]
    }

    fn join_buckets(&mut self) {
        self.bucket_us *= 2;
        let joined = self.buckets.chunks(2).map(|pair| {
            let mut sum = Bucket::default();
            for bucket in pair {
                sum.acked += bucket.acked;
                sum.failed += bucket.failed;
                sum.read += bucket.read;
                sum.read_in_groups += bucket.read_in_groups;
                sum.latencies.merge(&bucket.latencies);
            }
            sum
        });
        self.buckets = joined.collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timeline(events: &[(u64, Event)]) -> Timeline {
        let mut timeline = Timeline::new();
        let begin = Event::Begin {
            run: 1,
            partitions: 2,
            producers: 1,
            groups: 0,
            readers: vec![ReaderKind::Assigned],
        };
        timeline.record(&Entry { us: 0, event: begin });
        for (us, event) in events {
            timeline.record(&Entry {
                us: *us,
                event: event.clone(),
            });
        }
        timeline
    }

    fn records(sequence: u64, count: u32) -> Records {
        Records {
            producer: 0,
            partition: 1,
            sequence,
            count,
        }
    }

    fn sent(sequence: u64, count: u32) -> Event {
        Event::Sent(records(sequence, count))
    }

    fn acked(sequence: u64, count: u32) -> Event {
        Event::Acked {
            records: records(sequence, count),
            offset: Some(sequence),
        }
    }

    #[test]
    fn latency_is_from_the_burst_that_holds_the_record() {
        let timeline = timeline(&[
            (1_000, sent(0, 10)),
            (2_000, sent(10, 10)),
            (5_000, acked(0, 15)),
            (6_000, acked(15, 5)),
        ]);
        assert_eq!(timeline.latencies().count(), 20);
        assert_eq!(timeline.latencies().max_us(), 4_000);
        assert!((3_000..3_200).contains(&timeline.latencies().per_mille_us(250)));
        assert_eq!(timeline.buckets()[0].acked, 20);
    }

    #[test]
    fn a_gap_needs_a_waiting_record_and_belongs_to_its_fault() {
        let timeline = timeline(&[
            (0, sent(0, 1)),
            (1_000, acked(0, 1)),
            // No record waits for nine seconds, so this isn't a gap.
            (9_000_000, sent(1, 2)),
            (9_001_000, acked(1, 1)),
            (
                9_100_000,
                Event::FaultBegan {
                    fault: 0,
                    name: "kill".into(),
                    kinds: vec!["kill".into()],
                    nodes: vec![1],
                },
            ),
            (9_200_000, Event::FaultEnded { fault: 0 }),
            (10_001_000, acked(2, 1)),
            (11_000_000, Event::Whole { fault: 0 }),
        ]);
        let gap = timeline.gap_of(&timeline.faults()[0]).unwrap();
        assert_eq!((gap.partition, gap.us()), (1, 1_000_000));
        let longest: Vec<Option<u64>> = timeline.longest_gaps().map(|gap| gap.map(|gap| gap.us())).collect();
        assert_eq!(longest, [None, Some(1_000_000)]);
        assert_eq!(timeline.gaps().len(), 1);
    }

    #[test]
    fn a_fault_has_the_longest_waits_that_overlap_it() {
        let commit = |began_us| Event::Commit {
            group: 0,
            partition: 0,
            offset: 0,
            began_us,
            outcome: crate::CommitOutcome::Acked,
        };
        let began = Event::FaultBegan {
            fault: 0,
            name: String::new(),
            kinds: Vec::new(),
            nodes: vec![1],
        };
        let timeline = timeline(&[
            (900, commit(0)),
            (990, sent(0, 1)),
            (1_000, began),
            (1_010, commit(995)),
            (1_020, acked(0, 1)),
            (1_100, Event::Whole { fault: 0 }),
            (1_150, commit(1_090)),
            (2_000, commit(1_200)),
        ]);
        let phase = &timeline.faults()[0];
        let waits = [
            phase.record_wait_us,
            phase.offset_commit_wait_us,
            phase.transaction_wait_us,
        ];
        assert_eq!(waits, [Some(30), Some(60), None]);
    }

    #[test]
    fn a_long_run_has_wider_buckets() {
        let last = 3 * BUCKETS_MAX as u64 * BUCKET_US;
        let timeline = timeline(&[(0, sent(0, 2)), (1, acked(0, 1)), (last, acked(1, 1))]);
        assert_eq!(timeline.bucket_us(), 4 * BUCKET_US);
        assert!(timeline.buckets().len() <= BUCKETS_MAX);
        assert_eq!(timeline.buckets().iter().map(|bucket| bucket.acked).sum::<u64>(), 2);
    }
}
