//! A partition of a mirror, in one leader epoch in which this broker leads it.

use std::sync::Arc;

use bytes::Bytes;
use metadata::proto::{MirrorPartition, MirrorTopic};
use mirror::{Answer, Following, LocalLog, Problem, SourceLeader, SourceMetadata, Step, Unserved};
use parking_lot::Mutex;
use replicas::{AppendError, MirrorCut, MirroredLog, Partition};
use types::{FetchPosition, LeaderEpoch, Offset, TimestampMs, TopicPartition};

use crate::Mirrors;
use crate::running::Running;

/// The leader fetches no more while it is this far ahead of the high watermark, so that its followers stay in sync.
const AHEAD_BYTES_MAX: u64 = 8 << 20;

#[derive(Debug)]
pub(super) struct Led {
    pub(super) partition: Arc<Partition>,
    pub(super) name: TopicPartition,
    pub(super) epoch: LeaderEpoch,
    /// The topic at the start of the epoch. A pause or the start of a cutover may have followed, but no stop.
    pub(super) topic: Arc<MirrorTopic>,
    /// Never held together with the partition's lock.
    pub(super) state: Mutex<LedState>,
}

#[derive(Debug)]
pub(super) struct LedState {
    pub(super) following: Following,
    pub(super) leader: Option<SourceLeader>,
    pub(super) unserved: Unserved,
    /// The source has jumped to this leader epoch, and has lost no records at its start.
    pub(super) checked_jump: Option<LeaderEpoch>,
    /// The cut after which this leader has resigned.
    pub(super) cut: Option<MirrorCut>,
    /// After the stop: the offsets that the source has got since.
    pub(super) records_after_stop: i64,
    /// Why that count may be too low, or empty.
    pub(super) uncounted: String,
}

impl Led {
    pub(super) fn new(
        partition: Arc<Partition>,
        epoch: LeaderEpoch,
        topic: Arc<MirrorTopic>,
        now: TimestampMs,
    ) -> Arc<Self> {
        let mut following = Following::new(now);
        following.inherit_lag(TimestampMs(topic.started_ms), partition.newest_time());
        if topic.has_diverged(partition.id().partition) {
            following.on_problem(Problem::Diverged, now);
        }
        Arc::new(Self {
            name: TopicPartition {
                topic: partition.topic().clone(),
                partition: partition.id().partition,
            },
            state: Mutex::new(LedState {
                following,
                leader: None,
                unserved: Unserved::default(),
                checked_jump: None,
                cut: None,
                records_after_stop: 0,
                uncounted: if topic.is_stopped() {
                    "the source hasn't answered yet"
                } else {
                    ""
                }
                .to_owned(),
            }),
            partition,
            epoch,
            topic,
        })
    }

    /// The log, while this broker leads and mirrors it.
    pub(super) fn log(&self) -> Option<LocalLog> {
        self.partition.mirrored_log(self.epoch).map(local)
    }

    pub(super) fn is_compacted(&self) -> bool {
        self.partition.settings().log.compaction.is_some()
    }

    pub(super) fn leader_in(&self, metadata: &SourceMetadata) -> Result<SourceLeader, Problem> {
        metadata.leader(
            self.name.topic.as_str(),
            &self.topic.source_topic_id,
            self.name.partition,
        )
    }

    pub(super) fn set_leader(&self, leader: Option<SourceLeader>) {
        let mut state = self.state.lock();
        if state.leader != leader {
            state.leader = leader;
            state.following.compare_again();
        }
    }

    /// The next step with a source in `source_epoch`. `None` while the followers must catch up, which takes milliseconds.
    pub(super) fn next(&self, source_epoch: LeaderEpoch, now: TimestampMs) -> Option<Step> {
        let log = self.partition.mirrored_log(self.epoch);
        let following = &mut self.state.lock().following;
        match log {
            Some(log) => {
                let is_ahead = log.uncommitted_bytes >= AHEAD_BYTES_MAX || log.awaits_followers;
                (!is_ahead || log.is_under_min_isr).then(|| following.next(&local(log), source_epoch, now))
            }
            None => Some(Step::Wait),
        }
    }

    /// Handles the source's answer to a fetch of the time `asked_at`. Returns the bytes that were appended.
    pub(super) async fn take(
        &self,
        mirrors: &Mirrors,
        mirror: &Running,
        (asked, asked_at): (FetchPosition, TimestampMs),
        answer: Answer,
    ) -> usize {
        let Some(log) = self.log() else {
            return 0;
        };
        let own = if asked.offset < log.end {
            mirrors.reader.header_at(&self.partition, asked.offset).await
        } else {
            None
        };
        let (is_compacted, now) = (self.is_compacted(), mirrors.now());
        let batches = self.update(mirror, |state| {
            let is_current = state
                .leader
                .as_ref()
                .is_some_and(|leader| leader.epoch == asked.source_epoch);
            is_current.then(|| {
                state
                    .following
                    .on_answer((&log, own.as_ref()), (asked, answer), is_compacted, now)
            })
        });
        let Some((batches, last)) = batches.as_ref().and_then(|batches| Some((batches, batches.last()?))) else {
            return 0;
        };
        // The log caches its newest batches. A slice would keep the whole response in memory.
        let copies: Vec<Bytes> = batches
            .iter()
            .map(|batch| Bytes::copy_from_slice(&batch.bytes))
            .collect();
        if let Err(error) = self.partition.append_mirrored(self.epoch, log.end, &copies) {
            self.on_problem(mirror, Problem::Local(error.to_string()), now);
            return 0;
        }
        self.state
            .lock()
            .following
            .on_heard(last.header.next_offset(), asked_at);
        for batch in batches {
            self.partition
                .traffic()
                .on_append(batch.bytes.len(), batch.header.record_count.unsigned_abs());
        }
        // The wait comes after the append, so that nothing can change between the decision and the write.
        let bytes = copies.iter().map(Bytes::len).sum();
        self.partition.leader_disk_ready(bytes).await;
        bytes
    }

    pub(super) fn on_log_start(&self, mirror: &Running, start: Offset, now: TimestampMs) {
        if let Some(log) = self.partition.mirrored_log(self.epoch) {
            self.update(mirror, |state| state.following.on_log_start(&local(log), start, now));
            mirror.fetching.deletions.notify_one();
        }
    }

    pub(super) fn on_problem(&self, mirror: &Running, problem: Problem, now: TimestampMs) {
        self.update(mirror, |state| {
            // Without topic ids, the log start of a new topic with this name would pass for the old topic's.
            if problem == Problem::Deleted && self.topic.source_topic_id.is_empty() {
                state.following.on_problem(Problem::Diverged, now);
            }
            state.following.on_problem(problem, now);
        });
    }

    /// Changes the state, and tells the tasks and the log what they must know of it.
    pub(super) fn update<T>(&self, mirror: &Running, change: impl FnOnce(&mut LedState) -> T) -> T {
        let mut state = self.state.lock();
        let had_failed = state.following.problem().is_some_and(Problem::is_failure);
        let reported = (state.following.has_diverged(), state.following.skipped());
        let result = change(&mut state);
        if (state.following.has_diverged(), state.following.skipped()) != reported {
            mirror.fetching.renewals.notify_one();
        }
        match state.following.problem() {
            Some(problem) if problem.is_failure() && !had_failed => {
                mirror.warn(&problem.finding(&mirror.name, self.name.topic.as_str(), self.name.partition.0));
                mirror.fetching.doubts.notify_one();
            }
            Some(Problem::Unreachable(_) | Problem::NoLeader | Problem::Refused(_)) => {
                mirror.fetching.doubts.notify_one()
            }
            Some(Problem::Auditing) => mirror.fetching.gaps.notify_one(),
            _ if state.following.restart().is_some() => mirror.fetching.deletions.notify_one(),
            _ => {}
        }
        result
    }

    /// Cuts a log that ends at `log_end`. The caller writes the checkpoints, and then sets `LedState::cut`. Blocks on
    /// the disk.
    pub(super) fn cut(&self, log_end: Offset, cut: MirrorCut) -> Result<(), AppendError> {
        self.partition.cut_mirrored(self.epoch, log_end, cut)?;
        match cut {
            MirrorCut::Restart(_) if log_end == Offset::ZERO => {}
            MirrorCut::Restart(offset) => tracing::warn!(partition = %self.name, old_log_end_offset = %log_end,
                new_log_start_offset = %offset, "the source has deleted records before they were mirrored"),
            MirrorCut::Truncate(offset) => tracing::warn!(partition = %self.name, old_log_end_offset = %log_end,
                new_log_end_offset = %offset, "dropped the records that the mirror's source lacks, at an operator's request"),
        }
        Ok(())
    }

    /// The end of the mirrored records, after the stop.
    pub(super) fn stop_offset(&self, mirrors: &Mirrors) -> Option<Offset> {
        let planned = self
            .topic
            .stop_offsets
            .get(self.name.partition.0.unsigned_abs() as usize);
        let in_log = || {
            let epoch = self.partition.mirrored_status()?.before_stop?;
            Some(mirrors.reader.end_of_epoch(&self.partition, epoch)?.end_offset)
        };
        match planned.copied().map(Offset) {
            Some(planned) if mirrors.image().predecessors(self.partition.id().topic_id).is_empty() => Some(planned),
            // An undeleted or rescued log may have lost mirrored records, and have new ones at their offsets.
            Some(planned) => Some(in_log().map_or(planned, |end| end.min(planned))),
            None => in_log(),
        }
    }

    /// The fields of the status that need no lock of the partition.
    pub(super) fn progress(&self, mirrors: &Mirrors) -> MirrorPartition {
        let image = mirrors.image();
        let stored = image.mirror_topic(self.partition.id().topic_id);
        let (log, state) = (self.partition.gauges(), self.state.lock());
        let (start, end, following) = (log.log_start_offset, log.log_end_offset, &state.following);
        let lag_records = following
            .source()
            .map(|source| (source.end.0 - end.max(source.start).0).max(0));
        let left =
            i128::from(log.size_bytes) * i128::from(lag_records.unwrap_or(0)) / i128::from((end.0 - start.0).max(1));
        let (topic, partition) = (self.name.topic.as_str(), self.name.partition.0);
        let status = MirrorPartition {
            topic: topic.to_owned(),
            partition,
            leader: mirrors.shared.local.0,
            leader_epoch: self.epoch.0,
            log_start_offset: start.0,
            log_end_offset: end.0,
            source_end_offset: following.source().map(|source| source.end.0),
            lag_records,
            lag_ms: if self.topic.is_stopped() {
                0
            } else {
                following.lag_ms(end, mirrors.now())
            },
            size_bytes: log.size_bytes,
            bytes_left: left.try_into().unwrap_or(u64::MAX),
            is_following: following.is_following() && log.is_leader,
            problem: following.problem().map(|problem| {
                problem.finding_for(&self.topic.mirror, topic, Some(self.partition.id().topic_id), partition)
            }),
            records_after_stop: state.records_after_stop,
            uncounted: state.uncounted.clone(),
            skipped: stored.and_then(|topic| topic.skipped_in(self.name.partition)),
            ..MirrorPartition::default()
        };
        state.unserved.added_to(status, mirrors.now())
    }

    pub(super) fn status(&self, mirrors: &Mirrors) -> MirrorPartition {
        let status = self.partition.mirrored_status().unwrap_or_default();
        MirrorPartition {
            replicated_offset: status.replicated.map(|offset| offset.0),
            open_transactions: status.open_transactions.len().try_into().unwrap_or(u32::MAX),
            stop_offset: status
                .stop_offset
                .and_then(|_| self.stop_offset(mirrors))
                .map(|offset| offset.0),
            aborted: mirrors.aborts.of(self.partition.id()),
            ..self.progress(mirrors)
        }
    }
}

fn local(
    MirroredLog {
        start, end, last_epoch, ..
    }: MirroredLog,
) -> LocalLog {
    LocalLog { start, end, last_epoch }
}
