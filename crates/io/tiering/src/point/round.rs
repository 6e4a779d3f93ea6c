//! One attempt at a point, as its maker leads it.

use std::sync::Arc;
use std::time::Duration;

use ::tier::points::{
    asked_brokers, assemble, leaders_checksum, led_partitions, marked_manifests, were_all_leaders_asked,
};
use ::tier::proto::round_call::Step;
use ::tier::proto::{MarkedManifest, NextStep, Point, PrepareRound, RoundReply};
use futures::future::{try_join_all, try_join3};
use metadata::MetadataImage;
use tokio::time::Instant;
use types::{BrokerId, MetadataOffset};

use super::calls::Peer;
use super::failure::Failure;
use crate::Tier;

/// A round whose journals and snapshot are in the bucket.
#[derive(Debug, Default)]
pub(super) struct Round {
    pub(super) point: Point,
    /// The offset of the point's snapshot, if the next point may use the same object.
    pub(super) snapshot_offset: Option<MetadataOffset>,
    /// No shard was paused for longer.
    pub(super) pause: Duration,
    /// With a backlog, some partitions end too early for a point.
    pub(super) backlog_bytes: u64,
    /// The number of partitions whose pieces may have records that their logs have removed.
    pub(super) outdated: u32,
    /// The manifests of the point's snapshot.
    pub(super) manifests: Vec<MarkedManifest>,
    /// The partitions that have lost records since the previous round.
    pub(super) lost: Vec<String>,
    /// All brokers stop, and have closed before the cut.
    pub(super) is_last: bool,
    /// The cluster stops, and no controller is left to confirm that all leaders were asked.
    pub(super) is_unconfirmed: bool,
}

impl Round {
    /// Runs the round after this one.
    pub(super) async fn next(&self, tier: &Arc<Tier>, pause_ms: u32) -> Result<Self, Failure> {
        let (time, image) = (tier.now(), tier.image());
        let (mut peers, is_last) = self.prepare(tier, &image).await?;
        let began = Instant::now();
        for step in [
            Step::PauseMs(pause_ms),
            Step::Cut(NextStep {}),
            Step::Resume(NextStep {}),
        ] {
            call_all(&mut peers, |_| step.clone()).await?;
        }
        let pause = began.elapsed();
        let journals = call_all(&mut peers, |_| Step::Write(NextStep {}));
        let (replies, snapshot, is_confirmed) =
            try_join3(journals, self.snapshot(tier, &image), confirm(tier, &image, is_last)).await?;
        Ok(Self {
            backlog_bytes: replies.iter().map(|reply| reply.backlog_bytes).sum(),
            outdated: replies.iter().map(|reply| reply.outdated).sum(),
            manifests: marked_manifests(&image),
            lost: replies.iter().flat_map(|reply| &reply.lost).cloned().collect(),
            is_last,
            is_unconfirmed: !is_confirmed,
            point: Point {
                sequence: (self.point.sequence + 1).max(time.0.unsigned_abs()),
                time_ms: time.0,
                snapshot,
                ..assemble(&image, &self.point, replies)
            },
            snapshot_offset: Some(image.offset()),
            pause,
        })
    }

    /// A broker that is dead or behind fails here, before any shard is paused. Also returns whether all brokers stop.
    async fn prepare(&self, tier: &Arc<Tier>, image: &MetadataImage) -> Result<(Vec<Peer>, bool), Failure> {
        let opening: Vec<_> = asked_brokers(image).map(|id| open(tier, image, id)).collect();
        let mut peers: Vec<Peer> = try_join_all(opening).await?.into_iter().flatten().collect();
        let leaders = leaders_checksum(image);
        let prepare = |broker| {
            Step::Prepare(PrepareRound {
                round: self.point.round + 1,
                metadata_offset: image.offset().0,
                leaders,
                partitions: led_partitions(image, broker, &self.point),
            })
        };
        let replies = call_all(&mut peers, prepare).await?;
        let is_last = replies.iter().all(|reply| reply.is_stopping);
        if is_last {
            call_all(&mut peers, |_| Step::Close(NextStep {})).await?;
        }
        Ok((peers, is_last))
    }

    async fn snapshot(&self, tier: &Tier, image: &Arc<MetadataImage>) -> Result<String, Failure> {
        if self.snapshot_offset == Some(image.offset()) {
            return Ok(self.point.snapshot.clone());
        }
        tier.write_snapshot(Arc::clone(image)).await
    }
}

/// A broker that has stopped together with the quorum is never fenced. The last point does without its partitions.
async fn open(tier: &Arc<Tier>, image: &MetadataImage, id: BrokerId) -> Result<Option<Peer>, Failure> {
    match Peer::open(tier, id).await {
        Err(_) if tier.points.stop.has_begun() && !image.is_active(id) => Ok(None),
        opened => opened.map(Some),
    }
}

/// The controllers may have stopped before the last point. It needs none if every registered broker takes part.
async fn confirm(tier: &Tier, image: &MetadataImage, is_last: bool) -> Result<bool, Failure> {
    let are_all_asked = asked_brokers(image).count() == image.brokers().count();
    let has_controller = tier.points.session.borrow().open;
    if is_last && (are_all_asked || !has_controller) {
        return Ok(are_all_asked);
    }
    match tier.confirmed_image().await {
        Ok(confirmed) if were_all_leaders_asked(image, &confirmed) => Ok(true),
        Ok(_) => Err(Failure::Changed),
        Err(_) if is_last => Ok(false),
        Err(failure) => Err(failure),
    }
}

async fn call_all(peers: &mut [Peer], step: impl Fn(BrokerId) -> Step) -> Result<Vec<RoundReply>, Failure> {
    let calls: Vec<_> = peers.iter_mut().map(|peer| peer.call(step(peer.id))).collect();
    try_join_all(calls).await
}
