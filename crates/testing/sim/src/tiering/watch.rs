//! Checks the replicas and the clients' responses: TIER-1, TIER-2 and TIER-3.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tier::proto::Point;
use types::{Offset, TimestampMs, TopicIdPartition};

use super::plan::{RETENTION_BYTES, RETENTION_MS, Retention};
use crate::clients::TOPIC;
use crate::clock::SKEW_MS;
use crate::mirror::{Outcome, Response, ensure};
use crate::queues::LETTERS;
use crate::transactions::{Place, TABLE};
use crate::view::{
    NodeView, OFFSETS_TOPIC, ReplicaView, SCHEMAS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC, partitions_of,
};
use crate::world::{Workload, World};

/// Size retention also counts uncommitted batches. The producers can't have more bytes in flight.
const UNCOMMITTED_BYTES: usize = 900;
const PROBE_EVERY_MS: u64 = 200;

/// What the checks remember.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// The offset below which a client or retention may have deleted each partition's records.
    deletable: BTreeMap<TopicIdPartition, Offset>,
    /// During an unclean election: the committed offsets that each partition gives up.
    pub(super) given_up: BTreeMap<TopicIdPartition, Range<Offset>>,
    /// The highest tiered end of each partition in this cluster.
    pub(super) tiered: BTreeMap<TopicIdPartition, Offset>,
    /// The version of each partition's last checked mark.
    pub(super) versions: BTreeMap<TopicIdPartition, i64>,
    /// The checked pieces, and whether they were tiered then.
    pub(super) pieces: BTreeSet<(String, bool)>,
    /// The pieces that the bucket has lost.
    pub(super) lost: BTreeSet<String>,
    /// The committed ends of each partition, each with a time that no node's clock had reached yet.
    pub(super) ends: BTreeMap<TopicIdPartition, BTreeMap<Offset, TimestampMs>>,
    /// The newest complete point, with its name.
    pub(super) newest_point: Option<(String, Point)>,
    /// The time of the newest incomplete point.
    pub(super) incomplete_ms: i64,
    next_probe_ms: u64,
}

impl World {
    /// Lets the bucket's time pass.
    pub(crate) fn advance_bucket(&self) {
        self.tiering.store.lock().advance(self.now_ms, self.wall_time());
    }

    /// No node's clock is ahead of this time.
    pub(crate) fn latest_wall_time(&self) -> TimestampMs {
        TimestampMs(self.wall_time().0 + SKEW_MS)
    }

    /// Runs after the invariants of every cluster, which have then seen all committed batches.
    pub(crate) fn watch_bucket(&mut self, views: &[NodeView]) -> Outcome {
        self.note_ends();
        self.note_deletable(Place::Input);
        self.note_deletable(Place::Output);
        self.check_objects()?;
        for replica in views.iter().flat_map(|view| view.replicas.values()) {
            self.check_starts(replica)?;
        }
        self.check_deletion()?;
        if self.now_ms >= self.tiering.seen.next_probe_ms {
            self.tiering.seen.next_probe_ms = self.now_ms + PROBE_EVERY_MS;
            self.send_probe();
        }
        self.judge_probes()?;
        // With other features, `Sites` judges the responses.
        if self.scenario.workload == Workload::Bucket {
            self.judge_journal()?;
        }
        Ok(())
    }

    pub(super) fn deletable(&self, id: TopicIdPartition) -> Offset {
        self.tiering.seen.deletable.get(&id).copied().unwrap_or_default()
    }

    fn note_ends(&mut self) {
        let Some(image) = self.invariants.newest() else { return };
        let (now, tiering) = (self.latest_wall_time(), &mut self.tiering);
        for topic in [
            TOPIC,
            TABLE,
            OFFSETS_TOPIC,
            TRANSACTIONS_TOPIC,
            SHARE_STATE_TOPIC,
            SCHEMAS_TOPIC,
            LETTERS,
        ] {
            for id in partitions_of(image, topic) {
                // A deleted topic continues in its successor, and not in a namesake.
                let known = tiering.ids.entry((topic, id.partition.0)).or_insert(id);
                if image.predecessors(id.topic_id).contains(&known.topic_id) {
                    *known = id;
                }
                let ends = tiering.seen.ends.entry(id).or_default();
                ends.entry(self.invariants.committed().end(id)).or_insert(now);
                if let Some(mark) = image.partition(id).and_then(|it| it.tier.as_ref()) {
                    let tiered = tiering.seen.tiered.entry(id).or_default();
                    *tiered = Offset(mark.tiered_end).max(*tiered);
                }
            }
        }
    }

    fn note_deletable(&mut self, place: Place) {
        let (id, now) = (self.id_of(place), self.latest_wall_time());
        let kept = || self.written(place).batches(self.deletable(id));
        let expired = match self.tiering.plan.retention {
            Retention::Endless => None,
            Retention::Time => kept()
                .take_while(|batch| batch.header.max_timestamp.0 + RETENTION_MS < now.0)
                .last(),
            Retention::Size => {
                let mut left = UNCOMMITTED_BYTES + kept().map(|batch| batch.bytes.len()).sum::<usize>();
                let expired = kept().take_while(|batch| {
                    left -= batch.bytes.len();
                    left >= RETENTION_BYTES
                });
                expired.last()
            }
        };
        let requested = self.tiering.journal.lock().deleted.get(&(0, place)).copied();
        let below = requested.max(expired.map(|batch| batch.header.next_offset()));
        let below = below.unwrap_or_default().max(self.deletable(id));
        self.tiering.seen.deletable.insert(id, below);
        self.invariants.allow_deletion(id, below);
    }

    fn check_starts(&self, replica: &ReplicaView) -> Outcome {
        let deletable = self.invariants.committed().deletable(replica.id);
        let tiered = self.tiering.seen.tiered.get(&replica.id).copied().unwrap_or_default();
        // Retention may reach records that were given up, before their follower truncates them.
        let has_retention = self.tiering.plan.retention != Retention::Endless && !replica.is_compacted;
        let given_up = self
            .tiering
            .seen
            .given_up
            .get(&replica.id)
            .filter(|_| has_retention && !replica.is_leader);
        let has_expired = given_up.is_some_and(|offsets| offsets.contains(&replica.log_start.plus(-1)));
        ensure(
            replica.log_start <= deletable.max(tiered) || has_expired,
            "TIER-1",
            || {
                format!(
                    "records are tiered below {tiered} and deletable below {deletable}, but more are gone: {replica:?}"
                )
            },
        )?;
        // A follower may restart at the tiered end before it has the mark.
        ensure(
            !replica.is_leader || replica.first_offset <= deletable,
            "TIER-3",
            || format!("records are deletable below {deletable}, but the log starts later: {replica:?}"),
        )
    }

    /// Deleted records don't return from the bucket.
    fn check_deletion(&self) -> Outcome {
        let mark = self.registration_of(Place::Output).and_then(|it| it.tier.clone());
        let below = self.tiering.answers.lock().deleted_below;
        let has_returned = mark
            .as_ref()
            .is_some_and(|mark| mark.has_remote() && mark.start_offset < below.0);
        ensure(!has_returned, "TIER-3", || {
            format!("DeleteRecords was confirmed up to {below}, but the mark is {mark:?}")
        })
    }

    fn judge_journal(&self) -> Outcome {
        let responses = std::mem::take(&mut self.tiering.journal.lock().unjudged);
        for (site, place, response) in responses {
            let promise = if matches!(response, Response::Acked(..)) {
                "ACK"
            } else {
                "VIS"
            };
            match response.agrees_with(self.written(place)) {
                Some(agrees) => ensure(agrees, promise, || format!("{place:?} contradicts {response:?}"))?,
                None => self.tiering.journal.lock().unjudged.push((site, place, response)),
            }
        }
        Ok(())
    }
}
