//! Deletes the set-aside logs of moved replicas, once the remaining replicas have read their own copies (MOVED-1 of
//! `partition`). A log with records that all of them lack is left to the operator.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use metadata::{MOVE_UNCHECKED, PartitionRegistration};
use partition::{Coverage, MovedLog, RemainingLog, is_filler};
use records::{Batch, Tail, batches};
use rpc::proto::RecordsCopy;
use storage::{Log, ReadRequest, SetAsideLog};
use tokio::time::timeout;
use types::{Backoff, BrokerId, LeaderEpoch, Offset, TopicId, TopicIdPartition};

use super::ReplicaManager;
use crate::healing::PeerCopies;

/// The pauses after a replica hasn't answered.
const PAUSES: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));

/// The result of a finished check.
enum Verdict {
    Delete,
    /// The log stays for this reason.
    Keep(String),
}

/// What the remaining replicas know about the partition's past.
#[derive(Default)]
struct History {
    /// See [`MovedLog::at_worst`].
    complete_since: Option<LeaderEpoch>,
    lost_below: Offset,
    /// A replica that hasn't answered.
    silent: Option<BrokerId>,
}

impl History {
    async fn ask(copies: &mut PeerCopies<'_>, registration: &PartitionRegistration) -> Self {
        let mut history = Self::default();
        for &peer in &registration.replicas {
            let Some(copy) = copies.ask(peer, Offset(-1)..Offset(-1), true).await else {
                history.silent = Some(peer);
                continue;
            };
            let since = copy.complete_since_epoch.filter(|_| registration.isr.contains(&peer));
            history.complete_since = since.map(LeaderEpoch).into_iter().chain(history.complete_since).min();
            history.lost_below = history.lost_below.max(lost_below(&copy));
        }
        history
    }
}

pub(super) async fn run(replicas: Arc<ReplicaManager>) {
    let (mut open, mut pauses) = (BTreeMap::new(), PAUSES);
    loop {
        open = replicas.check_moved_logs(&open).await;
        let news = replicas.has_set_aside.notified();
        if open.is_empty() {
            news.await;
            pauses.reset();
        } else {
            let _ = timeout(pauses.next_pause(), news).await;
        }
    }
}

impl ReplicaManager {
    /// Continues each check at the offset in `reached`. Returns that offset for the checks that are still open.
    async fn check_moved_logs(self: &Arc<Self>, reached: &BTreeMap<PathBuf, Offset>) -> BTreeMap<PathBuf, Offset> {
        let (mut open, mut copies) = (BTreeMap::new(), None);
        for (at, log) in self.logs.unsettled_that(|_, note| note.moved.is_some()) {
            let (Some(moved), Some(topic_id), Some(offsets)) = (log.note.moved, log.note.topic_id, log.note.offsets)
            else {
                continue;
            };
            let partition = log.note.partition.partition;
            let id = TopicIdPartition { topic_id, partition };
            let copies = copies.get_or_insert_with(|| PeerCopies::new(self, id));
            copies.turn_to(id);
            let mut from = reached.get(&log.path).copied().unwrap_or(offsets.log_start_offset);
            let is_settled = match self.check_moved(copies, (at, &log), id, moved, &mut from).await {
                Ok(verdict) => self.settle_moved(at, log.clone(), topic_id, verdict).await,
                Err(awaited) => {
                    self.note_awaited(at, log.clone(), awaited).await;
                    false
                }
            };
            if !is_settled {
                open.insert(log.path, from);
            }
        }
        self.report_set_aside();
        open
    }

    /// Advances `from` over the offsets that have another good copy. The error is the replica that the check waits for,
    /// or `None` if it waits for a leader or other metadata.
    async fn check_moved(
        &self,
        copies: &mut PeerCopies<'_>,
        log: (usize, &SetAsideLog),
        id: TopicIdPartition,
        known: MovedLog,
        from: &mut Offset,
    ) -> Result<Verdict, Option<BrokerId>> {
        if *from >= known.end {
            return Ok(Verdict::Delete);
        }
        let image = self.applied.lock().clone().ok_or(None::<BrokerId>)?;
        let Some((registration, topic)) = image.partition(id).zip(image.topic_by_id(id.topic_id)) else {
            return Ok(if image.was_deleted(id.topic_id) {
                Verdict::Delete
            } else {
                Verdict::Keep("its replica has moved, and its topic has left the metadata".to_owned())
            });
        };
        let is_compacted = self.settings(&image, &topic.name).log.compaction.is_some();
        let history = History::ask(copies, registration).await;
        let moved = known.at_worst(history.complete_since);
        'offsets: while *from < moved.end {
            let mut awaited = history.silent;
            for &peer in &registration.replicas {
                let answer = self.read_remaining(copies, peer, *from..moved.committed, log).await;
                let epoch = self.shared.image.load().partition(id).map(|now| now.partition_epoch);
                if epoch != Some(registration.partition_epoch) {
                    return Err(None);
                }
                let other = answer.map(|copy| RemainingLog {
                    is_leader: registration.leader == Some(peer),
                    is_in_sync: registration.isr.contains(&peer),
                    lost_below: history
                        .silent
                        .is_none()
                        .then(|| history.lost_below.max(lost_below(&copy))),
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
                    Some(Coverage::Unknown) | None => awaited = awaited.or(Some(peer)),
                }
            }
            if awaited.is_some() || registration.leader.is_none() {
                return Err(awaited);
            }
            let doubt = if moved == known {
                ""
            } else {
                ", which may have been acknowledged"
            };
            return Ok(Verdict::Keep(format!(
                "its replica has moved, but the other replicas lack records at or after offset {from}{doubt}"
            )));
        }
        Ok(Verdict::Delete)
    }

    /// Lets `peer` read the first of `offsets`. Those that it has skipped count as damaged there, unless the moved log
    /// has no records at them either (MOVED-2).
    async fn read_remaining(
        &self,
        copies: &mut PeerCopies<'_>,
        peer: BrokerId,
        offsets: Range<Offset>,
        (at, log): (usize, &SetAsideLog),
    ) -> Option<RecordsCopy> {
        let from = offsets.start;
        let mut copy = copies.ask(peer, offsets, true).await?;
        let headers = batches(&copy.records, Tail::Whole).flatten().map(|batch| batch.header);
        let skipped: Vec<_> = headers
            .filter(is_filler)
            .map(|it| it.base_offset.max(from)..it.next_offset())
            .collect();
        if skipped.is_empty() {
            return Some(copy);
        }
        let _one = self.rescuing.lock().await;
        let log = self.is_unchanged(log).then(|| log.clone())?;
        let (logs, now) = (Arc::clone(&self.logs), self.shared.clock.now());
        let search = self.pool_of(at).run(move || {
            let own = logs.open_set_aside(at, &log, now).ok();
            skipped
                .into_iter()
                .find(|offsets| own.as_ref().is_none_or(|own| may_have_records(own, offsets)))
        });
        if let Some(lacking) = self.unless_offline(at, search).await? {
            copy.next_offset = lacking.start.0;
            if lacking.start == from {
                copy.readable_from = lacking.end.0;
            }
        }
        Some(copy)
    }

    /// False if the operator has claimed or discarded the log during the check. The caller holds `rescuing`.
    pub(super) fn is_unchanged(&self, log: &SetAsideLog) -> bool {
        let current = self.logs.set_aside_at(&log.path);
        current.is_some_and(|(_, current)| current == *log)
    }

    /// Adds to the log's reason, in memory only, what its check waits for.
    async fn note_awaited(&self, at: usize, mut log: SetAsideLog, awaited: Option<BrokerId>) {
        let awaited = awaited.map_or_else(|| "the partition's leader".to_owned(), |id| format!("broker {id}"));
        let reason = format!("{MOVE_UNCHECKED} (waits for {awaited})");
        let _one = self.rescuing.lock().await;
        if log.note.reason != reason && self.is_unchanged(&log) {
            log.note.reason = reason;
            self.logs.note_set_aside(at, vec![log]);
        }
    }

    /// Carries the verdict out. Returns false if that must be tried again.
    async fn settle_moved(self: &Arc<Self>, at: usize, log: SetAsideLog, topic_id: TopicId, verdict: Verdict) -> bool {
        let _one = self.rescuing.lock().await;
        if !self.is_unchanged(&log) || self.logs.health(at).is_offline() {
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
                Verdict::Keep(reason) => replicas
                    .logs
                    .leave_to_operator(at, log, topic_id, &reason)
                    .map(|()| None),
            }
        });
        match self.unless_offline(at, work).await {
            Some(Ok(Some(removal))) => self.remove_later(at, vec![(delay, removal)]),
            Some(Ok(None)) | None => {}
            Some(Err(error)) => {
                tracing::warn!(%error, effect = "the broker retries", "failed to settle the log of a moved replica");
                return false;
            }
        }
        self.report_set_aside();
        true
    }
}

/// A peer that doesn't tell may have lost all records below its log start offset.
fn lost_below(copy: &RecordsCopy) -> Offset {
    Offset(copy.lost_below.unwrap_or(copy.log_start_offset))
}

/// False if the log is readable at `offsets`, and has no record there. Blocks on the disk.
fn may_have_records(log: &Log, offsets: &Range<Offset>) -> bool {
    let (mut from, up_to) = (offsets.start, log.log_end_offset());
    while from < offsets.end.min(up_to) {
        let read = log.read(ReadRequest::at_least_one(from..up_to, 1));
        let Some(Batch { header, .. }) = read.ok().and_then(|read| Batch::parse(&read.into_bytes()).ok()) else {
            return true;
        };
        if header.record_count > 0 {
            return header.base_offset < offsets.end;
        }
        from = header.next_offset();
    }
    false
}

#[cfg(test)]
#[path = "moved_logs_tests.rs"]
mod tests;
