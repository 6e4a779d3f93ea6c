//! The history of one partition, ordered by record. All checks of the share group read it.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use records::{Record, Tail, batches};
use types::{LeaderEpoch, Offset, TopicId, TopicIdPartition};

use super::ledger::{Ack, Alteration, Delivery, Outcome, Position, Queue, Stored};
use crate::clock::wall_time;
use crate::epochs::{Epochs, Exchange};
use crate::invariants::{CommittedLog, Violation};
use crate::mirror::Written;

/// The time before or after the administrator has altered the offsets. All records start afresh in the second era.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Era {
    First,
    Altered,
}

/// What the log has at an offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Content {
    /// A record of a producer, with its value.
    Record(String),
    /// A transaction marker, or an offset that a mirror's source no longer had.
    Marker,
    /// A record of a transaction that wasn't committed, while the group has `read_committed`.
    Hidden,
}

/// The history of one offset.
#[derive(Debug)]
pub(super) struct Tale<'a> {
    pub(super) offset: Offset,
    pub(super) content: Content,
    /// `None` for a marker.
    pub(super) record: Option<Record>,
    pub(super) deliveries: Vec<&'a Delivery>,
    pub(super) acks: Vec<&'a Ack>,
    /// The dead letters for this offset.
    pub(super) letters: Vec<Record>,
}

#[derive(Debug)]
pub(super) struct Story<'a> {
    pub(super) queue: &'a Queue,
    pub(super) id: TopicIdPartition,
    epochs: &'a Epochs,
    /// The index is the offset.
    pub(super) tales: Vec<Tale<'a>>,
    /// The stored records, in the order of their log.
    pub(super) stored: Vec<(Era, &'a Stored)>,
    /// The first update after the last alteration. It proves that the leader has loaded the altered state.
    taken_up: Option<&'a Stored>,
    /// A leader acquires whole batches, so a window may end this many records late.
    pub(super) batch_records_max: usize,
    /// The time from which compaction may remove a record.
    removable_ms: BTreeMap<Offset, u64>,
}

impl<'a> Story<'a> {
    pub(super) fn new(
        queue: &'a Queue,
        epochs: &'a Epochs,
        committed: &CommittedLog,
        id: TopicIdPartition,
        predecessors: &[TopicId],
        letters: &[Record],
    ) -> Result<Self, Violation> {
        let records = committed.bytes(id).flat_map(records_of);
        let mut records: BTreeMap<Offset, Record> = records.map(|it| (it.offset, it)).collect();
        let tales = (0..).zip(contents(committed, id, queue.settings.read_committed));
        let tales = tales.map(|(offset, content)| Tale {
            offset: Offset(offset),
            content,
            record: records.remove(&Offset(offset)),
            deliveries: Vec::new(),
            acks: Vec::new(),
            letters: Vec::new(),
        });
        let mut story = Self {
            queue,
            id,
            epochs,
            tales: tales.collect(),
            stored: Vec::new(),
            taken_up: None,
            batch_records_max: committed.bytes(id).map(|it| records_of(it).len()).max().unwrap_or(0),
            removable_ms: removable_ms(Written(committed, id)),
        };
        let partition = id.partition.0;
        for delivery in queue.deliveries.iter().filter(|it| it.position.0 == partition) {
            story.tale_mut(delivery.position.1)?.deliveries.push(delivery);
        }
        for ack in queue.acks.iter().filter(|it| it.position.0 == partition) {
            story.tale_mut(ack.position.1)?.acks.push(ack);
        }
        for letter in letters {
            let source = header(letter, wire::dead_letter::PARTITION).zip(header(letter, wire::dead_letter::OFFSET));
            let (from, offset) = source.ok_or_else(|| Violation::new("SHR-5", format!("no source in {letter:?}")))?;
            if from == i64::from(partition) {
                story.tale_mut(Offset(offset))?.letters.push(letter.clone());
            }
        }
        story.sort_into_eras(&[&[id.topic_id], predecessors].concat());
        Ok(story)
    }

    fn tale_mut(&mut self, offset: Offset) -> Result<&mut Tale<'a>, Violation> {
        let id = self.id;
        let tale = usize::try_from(offset.0).ok().and_then(|at| self.tales.get_mut(at));
        tale.ok_or_else(|| Violation::new("VIS", format!("the group got {offset} of {id}, which isn't committed")))
    }

    /// `lineage` has the topic's ids, the latest first. A predecessor's state counts until a successor has inherited it.
    fn sort_into_eras(&mut self, mut lineage: &[TopicId]) {
        let (mut era, mut state_epoch) = (Era::First, None);
        for stored in self
            .queue
            .stored
            .iter()
            .filter(|it| it.partition == self.id.partition.0)
        {
            let Some(age) = lineage.iter().position(|id| *id == stored.topic_id) else {
                continue;
            };
            lineage = &lineage[..=age];
            if stored.state_epoch.is_none() {
                self.taken_up = self.taken_up.or((era == Era::Altered).then_some(stored));
            } else if stored.state_epoch > state_epoch
                // An alteration may create the state. No leader has read it then.
                && (state_epoch.is_some() || stored.leader_epoch == LeaderEpoch::NONE)
                && self.is_alteration(stored)
            {
                (era, self.taken_up) = (Era::Altered, None);
            }
            state_epoch = state_epoch.max(stored.state_epoch);
            self.stored.push((era, stored));
        }
    }

    /// Whether the administrator has asked for this start offset.
    pub(super) fn is_alteration(&self, stored: &Stored) -> bool {
        let alteration = self.alteration();
        alteration.is_some_and(|(it, start)| it.sent_ms <= stored.seen_ms && self.may_stand_for(stored, start))
    }

    /// Whether a record has this start offset, or may have replaced an unseen record with it.
    pub(super) fn may_stand_for(&self, stored: &Stored, start: Offset) -> bool {
        stored.start_offset == start || (self.queue.has_missed_states && stored.start_offset > start)
    }

    /// The alteration, with its start offset for this partition.
    pub(super) fn alteration(&self) -> Option<(&'a Alteration, Offset)> {
        let alteration = self.queue.alteration.as_ref()?;
        Some((alteration, *alteration.start_offsets.get(&self.id.partition.0)?))
    }

    /// The era in which a leader has handled a request, if it is certain.
    pub(super) fn era(&self, exchange: Exchange) -> Option<Era> {
        if self.alteration().is_none_or(|(it, _)| exchange.ended_ms < it.sent_ms) {
            return Some(Era::First);
        }
        let proof = self.taken_up?;
        let is_after = proof.seen_ms <= exchange.sent_ms && proof.leader_epoch <= *self.epochs(exchange).start();
        is_after.then_some(Era::Altered)
    }

    /// The leader epochs in which a request may have been handled.
    pub(super) fn epochs(&self, exchange: Exchange) -> RangeInclusive<LeaderEpoch> {
        self.epochs.of(self.id, exchange)
    }

    /// Whether the leader that handled `later` must have known all that was stored for `earlier`.
    pub(super) fn follows(&self, earlier: Exchange, later: Exchange) -> bool {
        self.precedes(earlier, later) && self.epochs(earlier).end() <= self.epochs(later).start()
    }

    /// Whether `later` was sent after the response to `earlier`, with no change of the group's offsets in between.
    pub(super) fn precedes(&self, earlier: Exchange, later: Exchange) -> bool {
        earlier.ended_ms <= later.sent_ms && self.era(earlier).is_some_and(|era| self.era(later) == Some(era))
    }

    /// Whether one leader has handled both requests, with the same state in its memory.
    pub(super) fn has_one_leader(&self, one: Exchange, other: Exchange) -> bool {
        let epochs = self.epochs(one);
        one.node == other.node
            && epochs.start() == epochs.end()
            && epochs == self.epochs(other)
            && self.era(one).is_some_and(|era| self.era(other) == Some(era))
    }

    /// Whether an acknowledgement must not count, because its member certainly didn't hold the record.
    pub(super) fn is_void(&self, tale: &Tale<'_>, ack: &Ack) -> bool {
        let Exchange { node, sent_ms, .. } = ack.exchange;
        let mut blind = self.queue.blind_fetches.iter();
        if blind.any(|it| it.member == ack.member && it.node == node && it.sent_ms <= sent_ms) {
            return false;
        }
        let earlier = || tale.deliveries.iter().filter(|it| it.exchange.ended_ms <= sent_ms);
        let own = earlier().rfind(|it| it.member == ack.member && it.exchange.node == node);
        own.is_none_or(|own| {
            let has_taken_it =
                |other: &&Delivery| other.member != ack.member && self.follows(own.exchange, other.exchange);
            earlier().any(has_taken_it)
        })
    }

    /// The acknowledgements that a leader may have applied.
    pub(super) fn counting<'t>(&'t self, tale: &'t Tale<'a>) -> impl Iterator<Item = &'a Ack> + 't {
        let acks = tale.acks.iter().copied();
        acks.filter(move |ack| ack.outcome != Outcome::Refused && !self.is_void(tale, ack))
    }

    /// When the administrator first asked to delete the record at this offset, or compaction could first remove it.
    pub(super) fn deleted_ms(&self, offset: Offset) -> Option<u64> {
        let mut deletions = self.queue.deletions.iter();
        let first = deletions.find(|((partition, below), _)| *partition == self.id.partition.0 && offset < *below);
        let times = first.map(|(_, sent_ms)| sent_ms).into_iter();
        times.chain(self.removable_ms.get(&offset)).min().copied()
    }

    /// Whether a request had ended before anything could delete the record.
    pub(super) fn precedes_deletion(&self, offset: Offset, exchange: Exchange) -> bool {
        self.deleted_ms(offset)
            .is_none_or(|deleted_ms| exchange.ended_ms < deleted_ms)
    }

    /// Whether a request was sent after the record's deletion was confirmed.
    pub(super) fn follows_deletion(&self, offset: Offset, exchange: Exchange) -> bool {
        let covers = |((partition, below), confirmed_ms): &(Position, u64)| {
            *partition == self.id.partition.0 && offset < *below && *confirmed_ms < exchange.sent_ms
        };
        self.queue.confirmed_deletions.iter().any(covers)
    }

    /// Describes a violation, with all that is known about the record.
    pub(super) fn broken(&self, promise: &'static str, tale: &Tale<'_>, what: &str) -> Violation {
        let Tale { offset, content, .. } = tale;
        let with_epochs = |it: &dyn std::fmt::Debug, exchange| format!("{it:?} in {:?}", self.epochs(exchange));
        let mut lines = vec![format!("{offset} of partition {} {what}", self.id.partition.0)];
        lines.push(format!(
            "{content:?}, {:?}, {:?}",
            self.queue.settings, self.queue.alteration
        ));
        lines.extend(tale.deliveries.iter().map(|it| with_epochs(it, it.exchange)));
        lines.extend(tale.acks.iter().map(|it| with_epochs(it, it.exchange)));
        lines.extend(tale.letters.iter().map(|it| format!("a letter at {}", it.offset)));
        let has_it = |it: &Stored| {
            it.batches
                .iter()
                .any(|it| (it.first_offset..=it.last_offset).contains(offset))
        };
        let stored = self.stored.iter().filter(|(_, it)| has_it(it));
        lines.extend(stored.take(12).map(|it| format!("{it:?}")));
        Violation::new(promise, lines.join("\n  "))
    }
}

/// The records of whole batches, without markers.
pub(super) fn records_of(bytes: &Bytes) -> Vec<Record> {
    let data = batches(bytes, Tail::MayBeTruncated)
        .flatten()
        .filter(|batch| !batch.header.is_control());
    data.flat_map(|batch| batch.records()).flatten().flatten().collect()
}

/// The number in a header of a dead letter.
fn header(letter: &Record, key: &str) -> Option<i64> {
    let value = letter.headers.iter().find(|it| it.key == key.as_bytes())?.value?;
    str::from_utf8(&value).ok()?.parse().ok()
}

/// What the committed log has at each offset.
fn contents(committed: &CommittedLog, id: TopicIdPartition, read_committed: bool) -> Vec<Content> {
    let mut contents = Vec::new();
    let index = |offset: Offset| usize::try_from(offset.0).unwrap_or(0);
    // The records of each producer's open transaction, which are hidden until it is committed.
    let mut open: BTreeMap<_, Vec<(usize, Content)>> = BTreeMap::new();
    for batch in committed.bytes(id).flat_map(|it| batches(it, Tail::Whole)).flatten() {
        let producer = batch.header.producer_id;
        contents.resize(index(batch.header.base_offset), Content::Marker);
        if let Ok(Some(marker)) = batch.end_transaction_marker() {
            for (at, content) in open.remove(&producer).filter(|_| marker.committed).unwrap_or_default() {
                contents[at] = content;
            }
            contents.push(Content::Marker);
            continue;
        }
        for (offset, value) in crate::clients::values_of(&batch.bytes) {
            contents.resize(index(offset), Content::Marker);
            if read_committed && batch.header.is_transactional() {
                open.entry(producer)
                    .or_default()
                    .push((contents.len(), Content::Record(value)));
                contents.push(Content::Hidden);
            } else {
                contents.push(Content::Record(value));
            }
        }
    }
    contents
}

/// For each record that compaction may remove, when it was sent if it is aborted, or else when its replacement was.
fn removable_ms(written: Written<'_>) -> BTreeMap<Offset, u64> {
    let (mut times, mut last_of_keys) = (BTreeMap::new(), BTreeMap::new());
    for batch in written.batches(Offset::ZERO).filter(|_| written.is_compacted()) {
        let is_visible = written.is_visible(&batch);
        for record in records_of(&batch.bytes) {
            let sent_ms = record.timestamp.0.abs_diff(wall_time(0).0);
            let removable = if is_visible {
                last_of_keys.insert(record.key, record.offset)
            } else {
                Some(record.offset)
            };
            times.extend(removable.map(|offset| (offset, sent_ms)));
        }
    }
    times
}
