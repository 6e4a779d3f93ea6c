//! Keeps the ledger of backup verification in the bucket, so that any broker can resume, and publishes the verified share.

use std::time::Duration;

use ::tier::verification::{Ledger, VerifiedShare, ledger_name};
use bucket::BucketError;
use bucket::catalogue::{NeededObject, PointCheck};
use tokio::time::Instant;
use types::TimestampMs;

use crate::Tier;

pub(super) struct DrillProgress<'a> {
    tier: &'a Tier,
    ledger: Ledger,
    is_loaded: bool,
    /// The time of the first change that the bucket lacks.
    changed: Option<Instant>,
    share: Option<VerifiedShare>,
}

impl<'a> DrillProgress<'a> {
    pub(super) fn new(tier: &'a Tier) -> Self {
        Self {
            tier,
            ledger: Ledger::default(),
            is_loaded: false,
            changed: None,
            share: None,
        }
    }

    /// Moves on to the point of this time. Returns the objects to read, in their order.
    pub(super) async fn begin_turn(
        &mut self,
        found: &PointCheck,
        point: TimestampMs,
    ) -> Result<Vec<NeededObject>, BucketError> {
        if !self.is_loaded {
            match bucket::load(&*self.tier.bucket, &ledger_name(&self.tier.generation())).await {
                Err(error) if error.is_loss() => {}
                stored => self.ledger = Ledger::resume(stored?, &self.location()),
            }
            self.is_loaded = true;
        }
        self.share = None;
        for (object, _) in &found.lost {
            self.on_lost(object);
        }
        // A lost snapshot or manifest hides pieces. The share is then unknown, and the ledger must not forget them.
        if found.lost.iter().all(|(object, _)| object.size().is_some()) {
            self.ledger
                .retain(&found.needed.iter().map(NeededObject::name).collect());
            let verified = found.needed.iter().filter(|it| self.ledger.is_verified(it.name()));
            self.share = Some(VerifiedShare {
                point,
                verified_bytes: verified.filter_map(NeededObject::size).sum(),
                total_bytes: found.needed.iter().filter_map(NeededObject::size).sum(),
            });
        }
        self.tier.metrics.set_verified(self.share);
        Ok(self.ledger.due(found.readable(), NeededObject::name, point))
    }

    pub(super) fn on_whole(&mut self, object: &NeededObject) {
        if self.ledger.on_whole(object.name().to_owned())
            && let Some(share) = &mut self.share
        {
            share.verified_bytes += object.size().unwrap_or(0);
        }
        self.on_change();
    }

    pub(super) fn on_lost(&mut self, object: &NeededObject) {
        if self.ledger.on_lost(object.name())
            && let Some(share) = &mut self.share
        {
            share.verified_bytes = share.verified_bytes.saturating_sub(object.size().unwrap_or(0));
        }
        self.on_change();
    }

    pub(super) async fn end_pass(&mut self) {
        if self.is_loaded {
            self.ledger.end_pass();
            self.changed = Some(Instant::now());
            self.save_after(Duration::ZERO).await;
        }
    }

    /// Stores the ledger if a change has waited for `delay`. Verification continues after a failure.
    pub(super) async fn save_after(&mut self, delay: Duration) {
        let tier = self.tier;
        if self.changed.is_none_or(|since| since.elapsed() < delay) {
            return;
        }
        let stored = self.ledger.to_stored(self.location());
        let encode = move || ::tier::encode_compressed(&stored, 0);
        let Some(content) = tier.replicas.pool().run(encode).await else {
            return;
        };
        let saved = tier.bucket.put(&ledger_name(&tier.generation()), content).await;
        self.changed = saved.is_err().then(Instant::now);
        if let Err(error) = saved {
            tracing::warn!(%error, "failed to store the progress of backup verification");
        }
    }

    /// Two stores may have buckets of the same name.
    fn location(&self) -> String {
        let config = &self.tier.config;
        format!("{} {}", config.url, config.endpoint.as_deref().unwrap_or_default())
    }

    fn on_change(&mut self) {
        self.changed.get_or_insert_with(Instant::now);
        self.tier.metrics.set_verified(self.share);
    }
}
