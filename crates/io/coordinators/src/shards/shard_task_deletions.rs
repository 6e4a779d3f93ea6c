//! Keeps a shard's records in step with the deletion and the undelete of topics.

use std::sync::Arc;
use std::time::Duration;

use coordinator::CoordinatorShard;
use tokio::time::Instant;
use types::ErrorCode;

use super::{COPIES_PER_BATCH, ShardTask};
use crate::shards::coordinator_kind::{CoordinatorKind, Topic};

/// Pause between two attempts to remove the records about deleted topics.
const REMOVAL_PAUSE: Duration = Duration::from_secs(1);

/// A deleted topic whose records stay until open transactions have ended.
#[derive(Debug)]
pub(super) struct Postponed<Kind: CoordinatorKind> {
    topic: Topic<Kind>,
    pending_changes: usize,
}

impl<Kind: CoordinatorKind> ShardTask<Kind> {
    /// Takes the newest image. Returns whether that has added to the deleted topics.
    pub(super) fn update_image(&mut self) -> bool {
        let image = self.images.image();
        if Arc::ptr_eq(&image, &self.image.image) {
            return false;
        }
        let deleted = Kind::deleted_between(&self.image.image, &image);
        self.image.update(image);
        self.state.deleted_topics.lock().extend_from_slice(&deleted);
        !deleted.is_empty()
    }

    /// Prepares the shard for a decision on the newest image.
    pub(super) fn catch_up(&mut self) {
        if self.update_image() || self.removal_at.is_some() {
            self.remove_deleted_topics();
        }
    }

    /// Removes the shard's records about deleted topics. If the append is refused, the removal is retried before any
    /// other record is written. A retry after other writes could remove the records of a new topic with the same name.
    pub(super) fn remove_deleted_topics(&mut self) {
        self.removal_at = None;
        let mut topics = std::mem::take(&mut *self.state.deleted_topics.lock());
        // The image must be at least as new as each deletion, because it tells whether the topic is kept.
        while self.update_image() {
            topics.append(&mut self.state.deleted_topics.lock());
        }
        if topics.is_empty() {
            return;
        }
        self.budget.on_change();
        if let Err(error) = self.append_removal(&topics) {
            let partition = self.partition.0;
            tracing::debug!(topic = Kind::TOPIC, partition, %error,
                "failed to remove the coordinator's records of deleted topics, retrying");
            self.state.deleted_topics.lock().extend(topics);
            self.removal_at = Some(Instant::now() + REMOVAL_PAUSE);
        }
    }

    fn append_removal(&mut self, topics: &[Topic<Kind>]) -> Result<(), ErrorCode> {
        let (cluster, mut due, mut postponed) = (Kind::cluster(&self.image), Vec::new(), Vec::new());
        for topic in topics.iter().cloned() {
            match self.shard.pending_changes(&topic, cluster) {
                0 => due.push(topic),
                pending_changes => postponed.push(Postponed { topic, pending_changes }),
            }
        }
        let mut records = self.shard.copies_for_undelete(topics, cluster);
        records.extend(self.shard.on_topics_deleted(&due));
        self.append(&records, None)?;
        for records in self
            .shard
            .hand_over_copies(self.clock.now(), Kind::cluster(&self.image))
            .chunks(COPIES_PER_BATCH)
        {
            self.append(records, None)?;
        }
        self.postponed.append(&mut postponed);
        Ok(())
    }

    /// Goes on with the deleted topics in which a transaction has ended.
    pub(super) fn resume_removals(&mut self) {
        let cluster = Kind::cluster(&self.image);
        let changed = self.postponed.extract_if(.., |it| {
            self.shard.pending_changes(&it.topic, cluster) != it.pending_changes
        });
        let topics = Vec::from_iter(changed.map(|it| it.topic));
        if !topics.is_empty() {
            self.state.deleted_topics.lock().extend(topics);
            self.remove_deleted_topics();
        }
    }
}
