//! One attempt to repair a replica's damaged segments.
//!
//! `partition::repair` decides whether another replica's records may be used (HEAL-2, HEAL-3). A batch that is provably
//! the damaged one itself is always used. If compaction rules out a copy, the replica copies the whole log, after the
//! leader has checked all of its own. If the leader is damaged too, the logs are spliced (HEAL-4).

use std::ops::Range;
use std::sync::Arc;

use metadata::proto::{ClusterEvent, EventKind};
use partition::{CopyOffer, CopyRefusal, is_filler};
use records::{Batch, Tail, batches};
use rpc::proto::RecordsCopy;
use storage::{Damage, LogError, RepairStep, SegmentRepair};
use thiserror::Error;
use types::{BrokerId, LeaderEpoch, Offset};

use super::peer_copies::PeerCopies;
use super::seams::{Seams, Sides};
use crate::manager::ReplicaManager;
use crate::partition::Partition;

/// Bytes of valid batches that one job on the directory's thread pool copies.
const STEP_BYTES: u64 = 4 << 20;
/// So many further requests look for the rest of a damaged range, before its segment is written anew.
const REQUESTS_AHEAD: usize = 8;

/// Why damage isn't repaired.
#[derive(Debug, Error)]
pub(super) enum Unrepaired {
    #[error("{}", no_copy(silent))]
    NoCopy {
        /// The replicas that may have a copy, but haven't answered.
        silent: Vec<BrokerId>,
        leader_is_silent: bool,
    },
    #[error("another replica has compacted these records differently, so this one has to copy its leader's whole log")]
    CompactedApart { is_leader: bool },
    #[error("the first missing batch starts at offset {0}, below the log start offset")]
    StartsEarlier(Offset),
    #[error("the leader has other records at these offsets")]
    Diverged,
    #[error("the leader has deleted these records")]
    DeletedOnLeader,
    #[error("the running coordinator would still acknowledge these records: restart this broker first")]
    CoordinatorAwaits,
    #[error("the repair has failed: {0}")]
    Failed(String),
}

fn no_copy(silent: &[BrokerId]) -> String {
    let silent: Vec<String> = silent.iter().map(ToString::to_string).collect();
    match silent.as_slice() {
        [] => "no replica has a good copy".to_owned(),
        _ => format!(
            "no good copy was found, but these brokers didn't answer: {}",
            silent.join(", ")
        ),
    }
}

impl From<LogError> for Unrepaired {
    fn from(error: LogError) -> Self {
        Self::Failed(error.to_string())
    }
}

fn changed() -> Unrepaired {
    Unrepaired::Failed("the log has changed meanwhile, or its directory is offline".to_owned())
}

/// Batches for the start of a damaged range. No other records exist below `end`.
#[derive(Debug)]
struct Replacement {
    batches: Vec<Batch>,
    end: Offset,
}

/// An attempt to repair one replica.
#[derive(Debug)]
pub(super) struct Repair<'a> {
    replicas: &'a Arc<ReplicaManager>,
    partition: &'a Arc<Partition>,
    copies: PeerCopies<'a>,
    /// Set by `klamm log skip`, to whether replicas that may still help are ignored.
    pub(super) skips: Option<bool>,
    /// The offsets that were given up.
    pub(super) skipped: Vec<Range<Offset>>,
    /// The first offset from which a replica has records again, if none has the wanted ones.
    peers_start: Offset,
    /// Whether HEAL-4 applies.
    pub(super) may_splice: bool,
    seams: Seams,
}

impl<'a> Repair<'a> {
    pub(super) fn new(replicas: &'a Arc<ReplicaManager>, partition: &'a Arc<Partition>) -> Self {
        Self {
            replicas,
            partition,
            copies: PeerCopies::new(replicas, partition.id()),
            skips: None,
            skipped: Vec::new(),
            peers_start: Offset::ZERO,
            may_splice: true,
            seams: Seams::default(),
        }
    }

    /// Repairs the segment that has all of `damage`.
    pub(super) async fn segment(&mut self, damage: &[Damage]) -> Result<(), Unrepaired> {
        let partition = self.partition;
        let _rewriting = partition.rewriting.lock().await;
        let Some(first) = damage.first().cloned() else {
            return Ok(());
        };
        // The segment is rewritten only if there is a source for all of its damage.
        for damage in damage {
            match self.look_for_sources(damage).await {
                Err(why) if self.gives_up(&why) => {}
                Err(Unrepaired::NoCopy { silent, .. }) if silent.is_empty() && partition.is_lost_start(damage) => {
                    let start = self.peers_start.min(damage.offsets.end);
                    return self.on_disk(move |partition| partition.give_up_start(start)).await;
                }
                Err(Unrepaired::StartsEarlier(start)) => {
                    return self.on_disk(move |partition| partition.extend_lost_start(start)).await;
                }
                found => found?,
            }
        }
        let (segment, skipped_before) = (first.segment, self.skipped.len());
        self.on_disk(move |partition| partition.prepare_repair(&first)).await?;
        let replicas = Arc::clone(self.replicas);
        let checkpoint = move |partition: &Partition| Ok(replicas.write_checkpoints(partition.directory()));
        self.on_disk(checkpoint)
            .await?
            .map_err(|error| Unrepaired::Failed(error.to_string()))?;
        let repair = self
            .rewrite(partition.begin_repair(segment).ok_or_else(changed)?)
            .await?;
        if !self
            .on_disk(|partition| partition.install_repaired(repair.finish()?))
            .await?
        {
            return Err(changed());
        }
        self.replicas.shared().metrics.repaired_segments.inc();
        tracing::info!(partition = %partition.name(), segment_base_offset = %segment, "repaired a damaged segment");
        if self.skipped.len() > skipped_before {
            self.report_event("gave up damaged records", true);
        } else {
            self.report_event("repaired a damaged segment", false);
        }
        Ok(())
    }

    /// Adds what this broker has done with the replica to the cluster's events.
    pub(super) fn report_event(&self, action: &str, is_warning: bool) {
        let shared = self.replicas.shared();
        if let Some(topic) = shared.image.load().topic_by_id(self.partition.id().topic_id) {
            let text = format!("broker {} {action} of {}", shared.local, self.partition.name());
            let event = ClusterEvent::new(EventKind::Repair, text).of_topic(topic.name.as_str());
            shared.report_event(ClusterEvent { is_warning, ..event });
        }
    }

    /// Checks that the damage has replacements, as far as a few requests show.
    async fn look_for_sources(&mut self, damage: &Damage) -> Result<(), Unrepaired> {
        let mut from = self.replacement(damage, damage.offsets.start).await?.end;
        // Missing segments are repaired one by one, so a lack further on doesn't hold them up.
        for _ in 0..REQUESTS_AHEAD {
            if from >= damage.offsets.end || damage.bytes.is_empty() {
                break;
            }
            from = self.replacement(damage, from).await?.end;
        }
        Ok(())
    }

    async fn rewrite(&mut self, mut repair: SegmentRepair) -> Result<SegmentRepair, Unrepaired> {
        loop {
            let step;
            (repair, step) = self.with(repair, |repair| repair.step(STEP_BYTES)).await?;
            let damage = match step {
                RepairStep::More => continue,
                RepairStep::Done => return Ok(repair),
                RepairStep::Damage(damage) => damage,
            };
            while repair.reached() < damage.offsets.end {
                if repair.is_full(&damage) {
                    return Ok(repair);
                }
                let from = repair.reached();
                (repair, ()) = match self.replacement(&damage, from).await {
                    Ok(Replacement { batches, end }) => {
                        self.with(repair, move |repair| repair.fill(&batches, end)).await?
                    }
                    Err(why) if !self.gives_up(&why) => return Err(self.abandon(repair, why).await),
                    Err(_) if self.partition.coordinator_awaits(damage.offsets.end) => {
                        return Err(self.abandon(repair, Unrepaired::CoordinatorAwaits).await);
                    }
                    Err(_) => {
                        self.skipped.push(from..damage.offsets.end);
                        let (damage, now) = (damage.clone(), self.replicas.shared().clock.now());
                        self.with(repair, move |repair| repair.skip(&damage, now)).await?
                    }
                };
            }
        }
    }

    /// Removes the new files of `repair`, and returns `why`.
    async fn abandon(&mut self, repair: SegmentRepair, why: Unrepaired) -> Unrepaired {
        let remove = |repair: &mut SegmentRepair| {
            repair.remove_files();
            Ok(())
        };
        let _ = self.with(repair, remove).await;
        why
    }

    fn gives_up(&self, why: &Unrepaired) -> bool {
        match (self.skips, why) {
            (Some(force), Unrepaired::NoCopy { silent, .. }) => force || silent.is_empty(),
            (Some(force), Unrepaired::CompactedApart { .. } | Unrepaired::Diverged) => force,
            (Some(_), Unrepaired::DeletedOnLeader) => true,
            _ => false,
        }
    }

    /// Whether the other replica has skipped a record that this broker's coordinator waits for.
    fn skips_awaited(&self, found: &Replacement) -> bool {
        let last = found.batches.iter().rfind(|batch| is_filler(&batch.header));
        last.is_some_and(|filler| self.partition.coordinator_awaits(filler.header.next_offset()))
    }

    /// Finds batches for `damage` from offset `from` on.
    async fn replacement(&mut self, damage: &Damage, from: Offset) -> Result<Replacement, Unrepaired> {
        let (end, log_start) = (damage.offsets.end, self.partition.status().log_start_offset);
        let wanted = from.max(log_start)..end;
        if wanted.is_empty() {
            return Ok(Replacement {
                batches: Vec::new(),
                end,
            });
        }
        let known = damage.clone();
        let remains = self.on_disk(move |partition| partition.remains(&known)).await?;
        let is_untouched = from == damage.offsets.start;
        let (own, leader) = (self.partition.copy_offer(end), self.copies.leader());
        let (mut silent, mut refusal) = (Vec::new(), None);
        self.peers_start = end;
        for peer in self.copies.peers() {
            let (answer, is_leader) = (self.copies.ask(peer, wanted.clone(), false).await, Some(peer) == leader);
            // A replica whose read has just failed doesn't know the extent of its own damage yet.
            let Some(copy) = answer.filter(|copy| copy.next_offset.max(copy.readable_from) > wanted.start.0) else {
                silent.push(peer);
                continue;
            };
            if copy.next_offset <= wanted.start.0 {
                self.peers_start = self.peers_start.min(Offset(copy.readable_from));
                if is_leader && copy.log_start_offset > wanted.start.0 && !self.partition.is_lost_start(damage) {
                    refusal = refusal.or(Some(Unrepaired::DeletedOnLeader));
                }
                continue;
            }
            let (own, copy) = self.up_to_peers_end(peer, wanted.clone(), (own, copy)).await;
            let (other, found) = (offer_of(&copy), within(&copy, from..end));
            let mut accepted = own.accepts(&other, is_leader, from);
            if let (Err(CopyRefusal::CompactedApart), Ok(found), true) = (accepted, &found, self.may_splice) {
                let local = self.replicas.shared().local;
                let sides = Sides {
                    local,
                    peer,
                    own,
                    other,
                    damage: damage.offsets.clone(),
                };
                if self
                    .seams
                    .hold(&mut self.copies, &sides, from..found.end, &found.batches)
                    .await
                {
                    accepted = Ok(());
                }
            }
            let refused = match (accepted, found) {
                // The recorded epoch may be a guess, in which this peer has records that were never committed.
                (Ok(()), Ok(found)) if !is_leader && found.batches.iter().any(|it| remains.contradict(it)) => None,
                (Ok(()), Ok(found)) if self.skips_awaited(&found) => Some(Unrepaired::CoordinatorAwaits),
                (Ok(()), Ok(found)) => return Ok(found),
                (Ok(()), Err(Some(start))) if self.partition.is_lost_start(damage) => {
                    return Err(Unrepaired::StartsEarlier(start));
                }
                (Err(CopyRefusal::CompactedApart), found) => {
                    let mut found = found.map(|found| found.batches).unwrap_or_default();
                    found.retain(|batch| is_untouched && remains.is_original(batch));
                    if !found.is_empty() {
                        return Ok(Replacement { batches: found, end });
                    }
                    Some(Unrepaired::CompactedApart { is_leader })
                }
                // Another follower that diverges is only out of date.
                _ => is_leader.then_some(Unrepaired::Diverged),
            };
            refusal = refusal.or(refused);
        }
        match (remains.salvaged, refusal) {
            (Some(batches), None) if is_untouched && (silent.is_empty() || self.skips == Some(true)) => {
                Ok(Replacement { batches, end })
            }
            (_, Some(refusal)) => Err(refusal),
            (_, None) => Err(Unrepaired::NoCopy {
                leader_is_silent: leader.is_some_and(|leader| silent.contains(&leader)),
                silent,
            }),
        }
    }

    /// If the peer's log ends inside the `wanted` offsets, asks it again for those below its end. The leader epochs are then
    /// compared there. Otherwise returns `whole`: this replica's offer, and the peer's answer.
    async fn up_to_peers_end(
        &mut self,
        peer: BrokerId,
        wanted: Range<Offset>,
        whole: (CopyOffer, RecordsCopy),
    ) -> (CopyOffer, RecordsCopy) {
        let end = Offset(whole.1.log_end_offset);
        if end >= wanted.end {
            return whole;
        }
        let own = whole.0.ending_early(self.partition.copy_offer(end));
        match self.copies.ask(peer, wanted.start..end, false).await {
            Some(copy) if wanted.start.0 < copy.next_offset && copy.log_end_offset == end.0 => (own, copy),
            _ => whole,
        }
    }

    /// Whether the leader can read all of its log, which holds every record that is committed here.
    pub(super) async fn leader_is_whole(&mut self) -> bool {
        let (Some(leader), committed) = (self.copies.leader(), self.partition.status().high_watermark) else {
            return false;
        };
        // After an unclean election, the leader may have other records at these offsets (KEPT-1).
        let own = self.partition.copy_offer(committed);
        let is_continued = |copy: &RecordsCopy| {
            let other = offer_of(copy);
            [LeaderEpoch::NONE, other.epoch_before_end].contains(&own.epoch_before_end)
                || own.continues(&other)
                || copy.log_start_offset >= committed.0
        };
        let mut from = Offset(-1);
        while let Some(copy) = self
            .copies
            .ask(leader, from..committed, true)
            .await
            .filter(is_continued)
        {
            let next = Offset(copy.next_offset.max(copy.log_start_offset));
            if next >= committed || next <= from {
                return next >= committed;
            }
            from = next;
        }
        false
    }

    /// Deletes the log, so that the replica copies the leader's (HEAL-3). Returns false while the replica could still be
    /// elected.
    pub(super) async fn start_anew(&mut self) -> bool {
        let Some(leader) = self.copies.leader() else {
            return false;
        };
        let Some(copy) = self.copies.ask(leader, Offset(-1)..Offset(-1), true).await else {
            return false;
        };
        let Some(epoch) = copy.uncounted_in_epoch.map(LeaderEpoch) else {
            return false;
        };
        let replicas = Arc::clone(self.replicas);
        let start = move |partition: &Partition| {
            let has_started = partition.start_anew_for_repair(epoch, Offset(copy.log_start_offset))?;
            // If this fails, the directory is offline or full, and takes no records before its checkpoints are written.
            drop(replicas.write_checkpoints(partition.directory()));
            Ok(has_started)
        };
        self.on_disk(start).await.unwrap_or(false)
    }

    async fn on_disk<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&Partition) -> Result<T, LogError> + Send + 'static,
    ) -> Result<T, Unrepaired> {
        let reported = |partition: &Partition| {
            (!partition.is_removed()).then(|| work(partition).inspect_err(|error| partition.report_fault(error)))
        };
        let done = self.replicas.on_disk_of(self.partition, reported).await;
        Ok(done.flatten().ok_or_else(changed)??)
    }

    /// Runs one step of `repair` on the disk. If the step fails, the new files are removed.
    async fn with<T: Send + 'static>(
        &mut self,
        mut repair: SegmentRepair,
        step: impl FnOnce(&mut SegmentRepair) -> Result<T, LogError> + Send + 'static,
    ) -> Result<(SegmentRepair, T), Unrepaired> {
        self.on_disk(move |_| {
            let result = step(&mut repair).inspect_err(|_| repair.remove_files())?;
            Ok((repair, result))
        })
        .await
    }
}

fn offer_of(copy: &RecordsCopy) -> CopyOffer {
    CopyOffer {
        epoch_before_end: LeaderEpoch(copy.epoch_before_end),
        epoch_at_end: LeaderEpoch(copy.epoch_at_end),
        removal_horizon: Offset(copy.removal_horizon),
        compacted_below: Offset(copy.compacted_below),
    }
}

/// The copy's batches below the end of `offsets`. Fails if a batch is invalid, or crosses one of the bounds. If it
/// crosses the start, the error is its base offset.
fn within(copy: &RecordsCopy, offsets: Range<Offset>) -> Result<Replacement, Option<Offset>> {
    let mut found = Vec::new();
    for batch in batches(&copy.records, Tail::Whole) {
        let batch = batch.ok().filter(|batch| batch.check_crc().is_ok()).ok_or(None)?;
        if batch.header.base_offset >= offsets.end {
            break;
        }
        if is_filler(&batch.header) && batch.header.next_offset() > offsets.end && !found.is_empty() {
            // The other replica has skipped more than this one lacks. Its earlier records are still good.
            let (batches, end) = (found, batch.header.base_offset);
            return Ok(Replacement { batches, end });
        }
        if batch.header.base_offset < offsets.start || batch.header.next_offset() > offsets.end {
            return Err(Some(batch.header.base_offset).filter(|base| *base < offsets.start));
        }
        found.push(batch);
    }
    Ok(Replacement {
        batches: found,
        end: Offset(copy.next_offset).min(offsets.end),
    })
}

#[cfg(test)]
mod tests {
    use records::{BATCH_HEADER_BYTES, BatchBuilder, NewRecord};
    use types::TimestampMs;

    use super::*;

    #[test]
    fn the_records_before_a_longer_skip_of_the_other_replica_are_copied() {
        let batch = |offset| {
            let builder = BatchBuilder::new().base_offset(Offset(offset));
            builder.with(NewRecord::new(TimestampMs(5), "k", "v")).finish().unwrap()
        };
        // The offsets 3 to 13, without a timestamp or records.
        let mut filler = batch(3)[..BATCH_HEADER_BYTES].to_vec();
        filler[8..12].copy_from_slice(&49_i32.to_be_bytes());
        filler[23..27].copy_from_slice(&10_i32.to_be_bytes());
        filler[35..43].fill(0xff);
        filler[57..].fill(0);
        let crc = types::crc32c(&filler[21..]);
        filler[17..21].copy_from_slice(&crc.to_be_bytes());
        let copy = RecordsCopy {
            records: [&batch(2)[..], &filler].concat().into(),
            next_offset: 14,
            ..RecordsCopy::default()
        };
        let found = within(&copy, Offset(2)..Offset(4)).unwrap();
        assert_eq!((found.batches.len(), found.end), (1, Offset(3)));
    }
}
