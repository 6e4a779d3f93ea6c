//! The state of the model, its steps and its checks.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use metadata::levels::Level;
use metadata::proto::control_request::Request;
use metadata::proto::{ChangeBucketRequest, MarkProposal, PartitionChange, TierMark};
use tier::proto::{EpochStart, Manifest, Piece};
use tier::replica::{drop_limit, droppable_end, starting_at};
use types::{BrokerId, LeaderEpoch, Offset};

use super::replica::Replica;
use crate::checks::Violation;
use crate::controller::{View, decide, form};
use crate::fingerprint::Fingerprint;
use crate::search::Searchable;

const BROKERS: [i32; 2] = [1, 2];

/// How often each step may still be taken.
#[derive(Debug, Clone, Copy, Hash)]
pub struct TierBudget {
    /// Appended records.
    pub appends: u8,
    /// Uploads.
    pub uploads: u8,
    /// Deletions of the first tiered record.
    pub deletions: u8,
    /// Elections.
    pub elections: u8,
}

/// One event. The number is a replica, unless the step says otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TierStep {
    /// A leader appends a record.
    Append(usize),
    /// A leader uploads its records above the mark, and proposes the new mark.
    Upload(usize),
    /// A leader proposes a higher start.
    Delete(usize),
    /// The proposal with this number reaches the controller.
    Decide(usize),
    /// The controller elects the other replica.
    Elect,
    /// A replica applies the newest metadata.
    Learn(usize),
    /// A follower asks its leader.
    Follow(usize),
    /// Local retention expires a replica's first record.
    Expire(usize),
}

/// The controller, the replicas, the bucket, and the proposals on their way.
#[derive(Debug, Clone)]
pub struct TierWorld {
    view: Arc<View>,
    /// The leader, its epoch and the mark in `view`.
    leader: usize,
    epoch: i32,
    mark: TierMark,
    replicas: [Replica; 2],
    /// A manifest's name is its index.
    manifests: Vec<Arc<Manifest>>,
    proposals: Vec<(usize, MarkProposal)>,
    /// The highest tiered end of any mark, and the highest start that a deletion has asked for.
    tiered_below: Offset,
    deleted_below: Offset,
    budget: TierBudget,
}

fn ensure(holds: bool, id: &'static str, why: &str) -> Result<(), Violation> {
    holds.then_some(()).ok_or_else(|| Violation::new(id, why))
}

impl TierWorld {
    /// An empty partition, led by the first replica.
    ///
    /// # Errors
    /// The controller has refused to form the cluster.
    pub fn new(budget: TierBudget) -> Result<Self, Violation> {
        let view = form(1, Level::OLDEST)?;
        let mark = view.id.map(TierMark::blank).unwrap_or_default();
        let mut replicas: [Replica; 2] = Default::default();
        for (at, replica) in replicas.iter_mut().enumerate() {
            replica.mark = mark.clone();
            replica.enter(LeaderEpoch(0), at == 0);
        }
        Ok(Self {
            view,
            leader: 0,
            epoch: 0,
            mark,
            replicas,
            manifests: Vec::new(),
            proposals: Vec::new(),
            tiered_below: Offset::ZERO,
            deleted_below: Offset::ZERO,
            budget,
        })
    }

    fn take(&mut self, step: TierStep) -> Result<(), Violation> {
        match step {
            TierStep::Append(at) => {
                self.budget.appends -= 1;
                let replica = &mut self.replicas[at];
                replica.append(LeaderEpoch(replica.epoch));
            }
            TierStep::Upload(at) => self.upload(at),
            TierStep::Delete(at) => {
                self.budget.deletions -= 1;
                let start = self.replicas[at].first_offset().plus(1);
                self.deleted_below = self.deleted_below.max(start);
                self.propose(at, starting_at(&self.replicas[at].mark, start));
            }
            TierStep::Decide(number) => self.decide(number)?,
            TierStep::Elect => self.elect()?,
            TierStep::Learn(at) => self.learn(at),
            TierStep::Follow(at) => self.follow(at)?,
            TierStep::Expire(at) => self.expire(at)?,
        }
        Ok(())
    }

    fn manifest_of(&self, mark: &TierMark) -> Option<&Manifest> {
        self.manifests
            .get(mark.manifest.parse::<usize>().ok()?)
            .map(Arc::as_ref)
    }

    /// The tiered record at an offset.
    fn tiered_at(&self, mark: &TierMark, offset: Offset) -> Option<LeaderEpoch> {
        let manifest = self
            .manifest_of(mark)
            .filter(|_| (mark.start_offset..mark.tiered_end).contains(&offset.0))?;
        Some(manifest.epoch_before(offset.plus(1)))
    }

    fn upload(&mut self, at: usize) {
        self.budget.uploads -= 1;
        let replica = &self.replicas[at];
        let mut manifest = self.manifest_of(&replica.mark).cloned().unwrap_or_default();
        manifest.remove_below(replica.first_offset());
        let from = manifest.end().unwrap_or(replica.start);
        for (offset, epoch) in replica.records().filter(|(offset, _)| *offset >= from) {
            let (start_offset, end_offset, epoch) = (offset.0, offset.0 + 1, epoch.0);
            manifest.append(Manifest {
                pieces: vec![Piece {
                    start_offset,
                    end_offset,
                    ..Piece::default()
                }],
                epochs: vec![EpochStart { epoch, start_offset }],
                ..Manifest::default()
            });
        }
        let mark = manifest.mark(
            &self.manifests.len().to_string(),
            &replica.mark,
            replica.first_offset(),
            true,
        );
        self.manifests.push(Arc::new(manifest));
        self.propose(at, mark);
    }

    fn propose(&mut self, at: usize, mark: TierMark) {
        let (leader_epoch, mark) = (self.replicas[at].epoch, Some(mark));
        self.proposals.push((at, MarkProposal { leader_epoch, mark }));
    }

    fn decide(&mut self, number: usize) -> Result<(), Violation> {
        let (at, proposal) = self.proposals.remove(number);
        let request = ChangeBucketRequest {
            broker_id: BROKERS[at],
            broker_epoch: self
                .view
                .image
                .broker(BrokerId(BROKERS[at]))
                .map_or(-1, |broker| broker.epoch.0),
            marks: vec![proposal],
        };
        let (mut views, response) = decide(&self.view, Request::ChangeBucket(request), 1)?;
        ensure(response.error_code == 0, "MODEL", &response.error_message)?;
        self.view = views.pop().unwrap_or_else(|| Arc::clone(&self.view));
        let Some(new) = self.view.partition().and_then(|partition| partition.tier.clone()) else {
            return Ok(());
        };
        let old = std::mem::replace(&mut self.mark, TierMark::clone(&new));
        self.tiered_below = self.tiered_below.max(Offset(new.tiered_end));
        let is_start_right =
            (old.start_offset..=old.start_offset.max(self.deleted_below.0)).contains(&new.start_offset);
        ensure(
            !old.has_remote() || is_start_right,
            "TIER-3",
            "the start has moved without a deletion",
        )?;
        let mut kept = (old.start_offset.max(new.start_offset)..old.tiered_end).map(Offset);
        ensure(
            kept.all(|at| self.tiered_at(&old, at) == self.tiered_at(&new, at)),
            "TIER-2",
            "a tiered record has changed",
        )
    }

    fn elect(&mut self) -> Result<(), Violation> {
        self.budget.elections -= 1;
        (self.leader, self.epoch) = (1 - self.leader, self.epoch + 1);
        let change = PartitionChange {
            topic_id: self.mark.topic_id.clone(),
            leader: Some(BROKERS[self.leader]),
            leader_epoch: self.epoch,
            partition_epoch: self.epoch,
            ..PartitionChange::default()
        };
        let mut image = self.view.image.clone();
        image
            .replay(&change.into())
            .map_err(|error| Violation::new("MODEL", error.to_string()))?;
        self.view = Arc::new(View::new(image));
        Ok(())
    }

    fn learn(&mut self, at: usize) {
        let replica = &mut self.replicas[at];
        if replica.mark.has_remote() {
            replica.drop_below(Offset(self.mark.start_offset));
        }
        replica.mark = self.mark.clone();
        if replica.epoch != self.epoch {
            replica.enter(LeaderEpoch(self.epoch), self.leader == at);
        }
    }

    fn follow(&mut self, at: usize) -> Result<(), Violation> {
        let leader = self.replicas[1 - at].clone();
        let is_accepted = self.replicas[at].follow(&leader);
        let is_equal = |(offset, epoch)| {
            let due = leader.epoch_at(offset).or_else(|| self.tiered_at(&leader.mark, offset));
            due == Some(epoch)
        };
        let holds = !is_accepted || self.replicas[at].records().all(is_equal);
        ensure(holds, "TIER-2", "the leader has accepted a follower with other records")
    }

    fn expire(&mut self, at: usize) -> Result<(), Violation> {
        let replica = &mut self.replicas[at];
        let ends = replica.records().map(|(offset, _)| offset.plus(1));
        let own = replica.epoch_at(Offset(replica.mark.tiered_end - 1));
        let expired = drop_limit(&replica.mark, own, replica.offsets().end).min(replica.start.plus(1));
        let Some(end) = droppable_end(&replica.mark, expired, ends) else {
            return Ok(());
        };
        replica.drop_below(end);
        ensure(
            end <= self.tiered_below,
            "TIER-1",
            "a replica has dropped a record that isn't tiered",
        )
    }

    fn check_leader(&self) -> Result<(), Violation> {
        let leader = &self.replicas[self.leader];
        if leader.epoch != self.epoch || !self.mark.has_remote() {
            return Ok(());
        }
        let is_equal = |(offset, epoch)| self.tiered_at(&self.mark, offset).is_none_or(|tiered| tiered == epoch);
        let is_prefix = leader.offsets().end.0 >= self.mark.tiered_end && leader.records().all(is_equal);
        ensure(
            is_prefix,
            "TIER-2",
            "the tiered records aren't a prefix of the leader's log",
        )?;
        let mut later = leader.records().filter(|(offset, _)| offset.0 >= self.mark.tiered_end);
        ensure(
            later.all(|(_, epoch)| epoch.0 >= self.mark.tiered_epoch),
            "TIER-2",
            "the leader continues another history",
        )
    }
}

impl Searchable for TierWorld {
    type Step = TierStep;

    fn steps(&self) -> Vec<TierStep> {
        let mut steps: Vec<_> = (0..self.proposals.len()).map(TierStep::Decide).collect();
        let mut offer = |is_possible: bool, step| steps.extend(is_possible.then_some(step));
        offer(self.budget.elections > 0, TierStep::Elect);
        for (at, replica) in self.replicas.iter().enumerate() {
            let (mark, has_records) = (&replica.mark, !replica.offsets().is_empty());
            let is_due = has_records && (!mark.has_remote() || replica.offsets().end.0 > mark.end_offset);
            offer(replica.leads && self.budget.appends > 0, TierStep::Append(at));
            offer(replica.leads && self.budget.uploads > 0 && is_due, TierStep::Upload(at));
            offer(
                replica.leads && self.budget.deletions > 0 && mark.has_remote(),
                TierStep::Delete(at),
            );
            offer(
                (replica.epoch, mark.version) != (self.epoch, self.mark.version),
                TierStep::Learn(at),
            );
            offer(
                !replica.leads && self.replicas[1 - at].epoch == replica.epoch,
                TierStep::Follow(at),
            );
            offer(has_records, TierStep::Expire(at));
        }
        steps
    }

    fn after(&self, step: TierStep) -> Result<Option<Self>, Violation> {
        let mut world = self.clone();
        world.take(step)?;
        world.check_leader()?;
        Ok(Some(world))
    }

    fn fingerprint(&self) -> u64 {
        let mut hasher = Fingerprint::default();
        (
            &self.mark,
            &self.replicas,
            &self.proposals,
            self.tiered_below,
            self.deleted_below,
            self.budget,
        )
            .hash(&mut hasher);
        for manifest in &self.manifests {
            (&manifest.epochs, manifest.end()).hash(&mut hasher);
        }
        hasher.finish()
    }
}
