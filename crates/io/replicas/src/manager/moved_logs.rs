//! Deletes the set-aside logs of moved replicas, once the remaining replicas have read their own copies (MOVED-1 of
//! `partition`). A log with records that all of them lack is left to the operator.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use partition::{Coverage, MovedLog, RemainingLog};
use storage::SetAsideLog;
use tokio::time::timeout;
use types::{LeaderEpoch, Offset, TopicId, TopicIdPartition};

use super::ReplicaManager;
use crate::healing::PeerCopies;
use crate::logging;

/// The pause after a replica hasn't answered. It doubles up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// The result of a finished check.
enum Verdict {
    Delete,
    /// The log stays for this reason.
    Keep(String),
}

pub(super) async fn run(replicas: Arc<ReplicaManager>) {
    let (mut open, mut pause) = (BTreeMap::new(), PAUSE_MIN);
    loop {
        open = replicas.check_moved_logs(&open).await;
        let news = replicas.has_set_aside.notified();
        if open.is_empty() {
            news.await;
            pause = PAUSE_MIN;
        } else if timeout(pause, news).await.is_err() {
            pause = PAUSE_MAX.min(pause * 2);
        }
    }
}

impl ReplicaManager {
    /// Continues each check at the offset in `reached`. Returns that offset for the checks that are still open.
    async fn check_moved_logs(self: &Arc<Self>, reached: &BTreeMap<PathBuf, Offset>) -> BTreeMap<PathBuf, Offset> {
        let (mut open, mut copies) = (BTreeMap::new(), None);
        for (at, log) in self.logs.set_aside_logs() {
            let (Some(moved), Some(topic_id), Some(offsets)) = (log.note.moved, log.note.topic_id, log.note.offsets)
            else {
                continue;
            };
            let partition = log.note.partition.partition;
            let id = TopicIdPartition { topic_id, partition };
            let copies = copies.get_or_insert_with(|| PeerCopies::new(self, id));
            copies.turn_to(id);
            let mut from = reached.get(&log.path).copied().unwrap_or(offsets.log_start_offset);
            let is_settled = match self.check_moved(copies, id, moved, &mut from).await {
                Some(verdict) => self.settle_moved(at, log.clone(), topic_id, verdict).await,
                None => false,
            };
            if !is_settled {
                open.insert(log.path, from);
            }
        }
        open
    }

    /// Advances `from` over the offsets that have another good copy. `None` if a replica's answer is missing.
    async fn check_moved(
        &self,
        copies: &mut PeerCopies<'_>,
        id: TopicIdPartition,
        moved: MovedLog,
        from: &mut Offset,
    ) -> Option<Verdict> {
        'offsets: while *from < moved.end {
            let image = self.applied.lock().clone()?;
            let Some((registration, topic)) = image.partition(id).zip(image.topic_by_id(id.topic_id)) else {
                return Some(if image.was_deleted(id.topic_id) {
                    Verdict::Delete
                } else {
                    Verdict::Keep("its replica has moved, and its topic has left the metadata".to_owned())
                });
            };
            let is_compacted = self.settings(&image, &topic.name).log.compaction.is_some();
            let mut all_lack = registration.leader.is_some();
            for &peer in &registration.replicas {
                let answer = copies.ask(peer, *from..moved.committed, true).await;
                let other = answer.map(|copy| RemainingLog {
                    is_leader: registration.leader == Some(peer),
                    start: Offset(copy.log_start_offset),
                    end: Offset(copy.log_end_offset),
                    epoch: LeaderEpoch(copy.epoch_before_end),
                    read_to: Offset(copy.next_offset),
                    readable_from: Offset(copy.readable_from),
                });
                match other.map(|other| moved.coverage(*from, &other, is_compacted)) {
                    Some(Coverage::Below(next)) => {
                        *from = next;
                        continue 'offsets;
                    }
                    Some(Coverage::Lacking) => {}
                    Some(Coverage::Unknown) | None => all_lack = false,
                }
            }
            let reason =
                format!("its replica has moved, but the other replicas lack records at or after offset {from}");
            return all_lack.then_some(Verdict::Keep(reason));
        }
        Some(Verdict::Delete)
    }

    /// Carries the verdict out. Returns false if that must be tried again.
    async fn settle_moved(self: &Arc<Self>, at: usize, log: SetAsideLog, topic_id: TopicId, verdict: Verdict) -> bool {
        let _one = self.rescuing.lock().await;
        // The operator may have claimed or discarded the log during the check.
        let current = self.logs.set_aside_at(&log.path.to_string_lossy());
        if current.is_none_or(|(_, current)| current != log) || self.logs.health(at).is_offline() {
            return true;
        }
        let delay = self
            .settings(&self.shared.image.load(), &log.note.partition.topic)
            .log
            .file_delete_delay;
        let replicas = Arc::clone(self);
        let work = self.pool_of(at).run(move || {
            // After a kill, a kept log would count as lost while a checkpoint lists it (UNCLEAN-3). A full disk must
            // not prevent the deletion.
            let _ = replicas.forget_removed(at);
            match verdict {
                Verdict::Delete => replicas.logs.retire_moved(at, log, topic_id),
                Verdict::Keep(reason) => replicas.logs.keep_moved(at, log, topic_id, &reason).map(|()| None),
            }
        });
        match self.unless_offline(at, work).await {
            Some(Ok(Some(removal))) => self.remove_later(at, vec![(delay, removal)]),
            Some(Ok(None)) | None => {}
            Some(Err(error)) => {
                logging::warn!(%error, effect = "the broker retries", "failed to settle the log of a moved replica");
                return false;
            }
        }
        self.report_set_aside();
        true
    }
}
