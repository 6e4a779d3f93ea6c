//! TIER-6: a broker writes only to a bucket that has its cluster's folder. With a wrong prefix, or a directory that isn't
//! shared, its marks would name objects that no other broker and no restore can find.
//!
//! The broker in charge creates the folder, if no other broker sees one and no record is in a bucket alone.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ::tier::proto::NextStep;
use ::tier::proto::round_call::Step;
use bucket::BucketError;
use metadata::control::bucket_feature;
use tokio::time::{Instant, sleep};
use types::Backoff;

use super::Tier;
use super::point::{Failure, Peer};

const SUBJECT: &str = "the cluster's folder";
/// The first and the longest pause between two looks at the bucket.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));

impl Tier {
    /// Fails until this broker has seen its cluster's folder.
    pub(super) async fn check_home(&self) -> Result<(), BucketError> {
        if self.is_home().await? {
            Ok(())
        } else {
            Err(self.not_home())
        }
    }

    /// Whether this broker has seen its cluster's folder, now or earlier.
    pub(super) async fn is_home(&self) -> Result<bool, BucketError> {
        if bugs::is_planted(bugs::Bug::UploadToOtherBucket) {
            return Ok(true);
        }
        Ok(self.has_seen_home.load(Ordering::Relaxed) || self.sees_home().await?)
    }

    /// Whether the bucket now has the cluster's generation, or one of its ancestors.
    pub(super) async fn sees_home(&self) -> Result<bool, BucketError> {
        let folders = self.bucket.folders().await?;
        let image = self.image();
        let is_seen = image.bucket().is_some_and(|state| {
            folders
                .iter()
                .any(|name| *name == state.generation || state.ancestors.contains(name))
        });
        self.has_seen_home.fetch_or(is_seen, Ordering::Relaxed);
        Ok(is_seen)
    }

    /// Creates the cluster's folder.
    pub(super) async fn found_home(&self) -> Result<(), BucketError> {
        let name = format!("{}/founded", self.generation());
        self.bucket.put(&name, ::tier::encode(&NextStep {})).await?;
        self.has_seen_home.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// The name of the cluster's folder. It is empty until the controller has chosen one.
    pub(super) fn generation(&self) -> String {
        let image = self.image();
        image.bucket().map(|state| state.generation.clone()).unwrap_or_default()
    }

    fn not_home(&self) -> BucketError {
        BucketError::Unavailable(format!(
            "{} lacks this cluster's folder {}; klamm.bucket.url must name the same objects on all nodes",
            self.config.url,
            self.generation()
        ))
    }
}

/// Runs until this broker sees the folder.
pub(super) async fn run(tier: Arc<Tier>) {
    let mut changes = tier.publisher.subscribe();
    // The publisher owns the sender, so this can't fail.
    let _ = changes.wait_for(|_| tier.image().bucket().is_some()).await;
    let mut backoff = BACKOFF;
    while let Err(failure) = find_or_found(&tier).await {
        let pause = backoff.next_pause();
        // In a new cluster, the broker in charge needs a moment.
        if pause == backoff.longest() {
            if tier.warnings.is_due(SUBJECT, Instant::now()) {
                tracing::warn!(reason = %failure, "this broker uploads nothing to the bucket, retrying");
            }
            tier.report(SUBJECT, Some(format!("it uploads nothing: {failure}")));
        }
        sleep(pause).await;
    }
    tier.report(SUBJECT, None);
}

async fn find_or_found(tier: &Arc<Tier>) -> Result<(), Failure> {
    if tier.is_home().await? {
        return Ok(());
    }
    let image = tier.image();
    if image.tier_marks().any(|mark| mark.has_remote()) {
        return Err(Failure::TierElsewhere(tier.not_home()));
    }
    if !tier.is_in_charge() {
        return Err(tier.not_home().into());
    }
    let mut asked = Vec::new();
    for broker in image.brokers() {
        if broker.is_active() && broker.features.contains(&bucket_feature()) {
            asked.push(broker.id);
        }
    }
    for id in asked {
        let mut peer = Peer::open(tier, id).await?;
        if peer.call(Step::FindHome(NextStep {})).await?.sees_home {
            return Ok(tier.check_home().await?);
        }
    }
    Ok(tier.found_home().await?)
}
