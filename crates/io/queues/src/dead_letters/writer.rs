//! Writes the dead letters of the share-partitions that this broker leads.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::{DeadLetterSettings, ServerConfig, ShareGroupSettings};
use coordinator::share_state::SharePartitionKey;
use coordinators::{LeaderCalls, create_topic, setting};
use logging::RepeatedWarnings;
use metadata::proto::CreateTopicItem;
use partition::IsolationLevel;
use prometheus_client::metrics::gauge::Gauge;
use records::{Tail, batches};
use replicas::{ControllerClient, LogReadError, LogReader, Partition, ReadRequest, ReplicaManager, awaits_download};
use rpc::proto::ShareCall;
use rpc::proto::share_call::Call;
use thiserror::Error;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};
use types::{Backoff, ErrorCode, Offset, PartitionIndex, TopicIdPartition, TopicName};

use super::letter::{LETTER_BYTES_MAX, LetterForm, Letters};
use super::{LetterMetrics, append_letters};
use crate::share_state::messages::call_about;

/// Maximum number of batches that are being read, built or appended. It bounds the memory for letters.
const BATCHES_MAX: usize = 16;
/// Size of one read of the source partition. Its first batch may be larger.
const READ_BYTES: usize = 256 << 10;
/// The first and the longest pause between two attempts. New metadata ends a pause early.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_secs(2));
/// Failures are logged once letters have waited this long. A move of a leader takes less.
const WARN_AFTER: Duration = Duration::from_secs(5);

/// Neighbouring records that a share group has given up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DeadRecords {
    pub(crate) key: SharePartitionKey,
    pub(crate) first_offset: Offset,
    /// The last offset, inclusive.
    pub(crate) last_offset: Offset,
    pub(crate) delivery_count: i16,
    pub(crate) cause: DeadLetterCause,
}

impl DeadRecords {
    fn count(&self) -> i64 {
        (self.last_offset.next().0 - self.first_offset.0).max(0)
    }
}

/// Why records were given up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeadLetterCause {
    /// A member has rejected them.
    Rejected,
    /// They came back after the last delivery that the group allows.
    DeliveryLimit,
}

/// Why an attempt has failed. All but the first are retried (LETTER-1).
#[derive(Debug, Error)]
enum Failure {
    #[error("the group no longer names a dead-letter topic")]
    SwitchedOff,
    #[error("{0} doesn't begin with errors.deadletterqueue.topic.name.prefix, or is no valid name for it")]
    Name(TopicName),
    #[error("{0} doesn't exist, and errors.deadletterqueue.auto.create.topics.enable is false")]
    Missing(TopicName),
    #[error("{0} doesn't have errors.deadletterqueue.group.enable=true")]
    Closed(TopicName),
    #[error("{0} can't be created: {1}")]
    Creation(TopicName, String),
    #[error("this broker no longer has the source partition")]
    NoSource,
    #[error("the source partition can't be read: {0}")]
    Read(#[from] LogReadError),
    #[error("the letters can't be built: {0}")]
    Build(#[from] records::BatchError),
    #[error("{0} is compacted, which would delete a letter without a key: set its cleanup.policy to delete")]
    Compacted(TopicName),
    #[error("{0} answers {1}")]
    Append(TopicName, ErrorCode),
}

/// The writer of dead letters.
#[derive(Debug)]
pub(crate) struct DeadLetters {
    config: Arc<ServerConfig>,
    replicas: Arc<ReplicaManager>,
    reader: Arc<LogReader>,
    controllers: Arc<ControllerClient>,
    calls: Arc<LeaderCalls<ShareCall>>,
    metrics: LetterMetrics,
    batches: Semaphore,
    /// Held while a topic is being created, so that only one of many letters asks the controller.
    creation: tokio::sync::Mutex<()>,
    warnings: RepeatedWarnings,
}

/// A part of the gauge of waiting letters. Dropping it subtracts the part.
struct Waiting<'a>(&'a Gauge, i64);

impl Waiting<'_> {
    fn set(&mut self, count: i64) {
        self.0.inc_by(count - std::mem::replace(&mut self.1, count));
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.set(0);
    }
}

impl DeadLetters {
    pub(crate) fn new(
        config: &Arc<ServerConfig>,
        replicas: &Arc<ReplicaManager>,
        reader: &Arc<LogReader>,
        controllers: &Arc<ControllerClient>,
        calls: &Arc<LeaderCalls<ShareCall>>,
        metrics: &LetterMetrics,
    ) -> Self {
        Self {
            config: Arc::clone(config),
            replicas: Arc::clone(replicas),
            reader: Arc::clone(reader),
            controllers: Arc::clone(controllers),
            calls: Arc::clone(calls),
            metrics: metrics.clone(),
            batches: Semaphore::new(BATCHES_MAX),
            creation: tokio::sync::Mutex::new(()),
            warnings: RepeatedWarnings::default(),
        }
    }

    /// Returns when the records may be archived: their letters are committed, or the group names no topic any more
    /// (LETTER-1). It retries for ever, so drop the future when this broker stops leading the share-partition.
    pub(crate) async fn write(&self, mut dead: DeadRecords) {
        let mut waiting = Waiting(&self.metrics.letters_waiting, 0);
        let mut images = self.calls.image_changes();
        let (mut backoff, mut since) = (BACKOFF, Instant::now());
        while dead.count() > 0 {
            waiting.set(dead.count());
            match self.write_batch(&dead).await {
                Ok(next) => (dead.first_offset, backoff, since) = (next, BACKOFF, Instant::now()),
                Err(reason @ Failure::SwitchedOff) => {
                    self.metrics.letters_dropped.inc_by(dead.count().unsigned_abs());
                    self.warn(&dead, &reason.to_string(), "archiving records without dead letters");
                    return;
                }
                Err(failure) => {
                    if since.elapsed() >= WARN_AFTER {
                        self.warn(&dead, &failure.to_string(), "failed to write dead letters, retrying");
                    }
                    let _ = timeout(backoff.next_pause(), images.changed()).await;
                }
            }
        }
    }

    /// Writes the letters of the first records. Returns the first offset that still needs one.
    async fn write_batch(&self, dead: &DeadRecords) -> Result<Offset, Failure> {
        let settings = self.settings(dead).dead_letters.ok_or(Failure::SwitchedOff)?;
        let to = self.destination(&settings, dead.key.partition.partition).await?;
        let _turn = self.batches.acquire().await;
        let rules = self
            .replicas
            .settings(&self.replicas.shared().image.load(), &settings.topic);
        let source = self.replicas.partition(dead.key.partition).ok_or(Failure::NoSource)?;
        let form = LetterForm {
            dead: dead.clone(),
            source_topic: source.topic().clone(),
            copies: settings.copy_record,
            max_bytes: LETTER_BYTES_MAX.min(rules.max_message_bytes.min(rules.log.segment_bytes as usize)),
            max_plain_bytes: rules.max_decompressed_record_bytes,
            compression: rules.compression,
            now: self.replicas.shared().clock.now(),
            decoders: source.decoders().clone(),
        };
        let (log, read_to) = self.read(&source, dead.first_offset).await?;
        let built = self.replicas.pool().run(move || form.build(&log, read_to)).await;
        let letters: Letters = built.ok_or(Failure::NoSource)??;
        if rules.compacted && letters.lacks_key {
            return Err(Failure::Compacted(settings.topic));
        }
        if let Some(batch) = letters.batch {
            let appended = self.append(&dead.key, &settings.topic, to, batch).await;
            appended.map_err(|error| Failure::Append(settings.topic, error))?;
        }
        self.metrics.letters_written.inc_by(letters.count);
        if letters.incomplete > 0 {
            self.metrics.letters_incomplete.inc_by(letters.incomplete);
            let reason =
                "a record is too large for the dead-letter topic, or can't be read from its partition any more";
            self.warn(dead, reason, "wrote a dead letter that only names its record");
        }
        Ok(letters.next)
    }

    /// The partition for the letters of a source partition. Creates the topic if it is missing and that is allowed.
    async fn destination(
        &self,
        settings: &DeadLetterSettings,
        source: PartitionIndex,
    ) -> Result<TopicIdPartition, Failure> {
        let name = &settings.topic;
        if !settings.has_prefix || name.validate().is_err() || name.as_str().starts_with("__") {
            return Err(Failure::Name(name.clone()));
        }
        let exists = || self.replicas.shared().image.load().topic(name.as_str()).is_some();
        if !exists() && settings.auto_create {
            let _turn = self.creation.lock().await;
            if !exists() {
                let created = create_topic(&self.controllers, letter_topic(name)).await;
                created.map_err(|reason| Failure::Creation(name.clone(), reason))?;
            }
        }
        let image = self.replicas.shared().image.load();
        match image.topic(name.as_str()) {
            None if settings.auto_create => Err(Failure::Append(name.clone(), ErrorCode::UnknownTopicOrPartition)),
            None => Err(Failure::Missing(name.clone())),
            Some(_) if !image.accepts_dead_letters(name) => Err(Failure::Closed(name.clone())),
            Some(topic) => Ok(TopicIdPartition {
                topic_id: topic.id,
                partition: PartitionIndex(source.0.checked_rem(topic.partition_count()).unwrap_or(0)),
            }),
        }
    }

    /// Reads batches of the source partition. Also returns the offset below which the log has nothing else, from `from`
    /// on.
    async fn read(&self, source: &Partition, from: Offset) -> Result<(Vec<Bytes>, Offset), Failure> {
        let log_start = source.read_view().log_start_offset;
        if from < log_start {
            return Ok((Vec::new(), log_start));
        }
        let request = ReadRequest {
            from,
            max_bytes: READ_BYTES,
            min_one: true,
            leader_epoch: None,
            last_fetched_epoch: None,
            from_follower: false,
            isolation: IsolationLevel::ReadUncommitted,
        };
        let read = self.reader.read(source, &request).await?;
        if awaits_download(&read) {
            return Err(LogReadError::Waiting.into());
        }
        let found = read
            .records
            .iter()
            .flat_map(|slice| batches(slice, Tail::MayBeTruncated));
        let last = found.last().transpose()?;
        let read_to = last.map_or(read.high_watermark, |batch| batch.header.next_offset());
        if read_to <= from {
            // A new leader's high watermark may still be below the record.
            return Err(LogReadError::Local(partition::ReadRefusal::OffsetNotAvailable.into()).into());
        }
        Ok((read.records, read_to))
    }

    async fn append(
        &self,
        source: &SharePartitionKey,
        topic: &TopicName,
        to: TopicIdPartition,
        batch: Bytes,
    ) -> Result<(), ErrorCode> {
        let leader = self.calls.leadership(topic.as_str(), to.partition);
        let leader = leader.filter(|leader| leader.leader.is_some());
        let leader = leader.ok_or(ErrorCode::LeaderNotAvailable)?;
        if self.calls.is_local(leader) {
            return append_letters(&self.replicas, to, batch).await;
        }
        let about = SharePartitionKey::new(Arc::clone(&source.group_id), to);
        let call = call_about(&about, Call::AppendLetters(batch));
        self.calls.call(leader, call).await.map(drop)
    }

    fn settings(&self, dead: &DeadRecords) -> ShareGroupSettings {
        let image = self.replicas.shared().image.load();
        image.share_group_settings(&dead.key.group_id, &self.config.share)
    }

    /// Logs an event once in a while for each reason, because it repeats for every record.
    fn warn(&self, dead: &DeadRecords, reason: &str, event: &str) {
        if self.warnings.is_due(reason, Instant::now()) {
            let image = self.replicas.shared().image.load();
            let topic = image.topic_by_id(dead.key.partition.topic_id);
            tracing::warn!(
                group = &*dead.key.group_id,
                topic = topic.map(|topic| topic.name.as_str()),
                partition = dead.key.partition.partition.0,
                offset = dead.first_offset.0,
                reason,
                "{event}"
            );
        }
    }
}

/// The request that creates a dead-letter topic. It has the broker's default numbers of partitions and replicas.
fn letter_topic(name: &TopicName) -> CreateTopicItem {
    CreateTopicItem {
        name: name.to_string(),
        partitions: -1,
        replication_factor: -1,
        assignments: Vec::new(),
        configs: vec![setting("errors.deadletterqueue.group.enable", true)],
        wait_for_replication: true,
    }
}
