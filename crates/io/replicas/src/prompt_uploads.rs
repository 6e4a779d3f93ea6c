//! The partitions whose upload shouldn't wait for `remote.log.manager.task.interval.ms`.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use tokio::sync::Notify;
use types::TopicIdPartition;

/// At most one entry for each partition that the broker has led since the uploader's last round.
#[derive(Debug, Default)]
pub struct PromptUploads {
    waiting: Mutex<BTreeSet<TopicIdPartition>>,
    arrived: Notify,
}

impl PromptUploads {
    pub(crate) fn add(&self, id: TopicIdPartition) {
        self.waiting.lock().insert(id);
        self.arrived.notify_one();
    }

    /// Returns when a partition waits.
    pub async fn wait(&self) {
        while self.is_empty() {
            self.arrived.notified().await;
        }
    }

    /// Takes all that wait.
    pub fn take(&self) -> BTreeSet<TopicIdPartition> {
        std::mem::take(&mut self.waiting.lock())
    }

    fn is_empty(&self) -> bool {
        self.waiting.lock().is_empty()
    }
}
