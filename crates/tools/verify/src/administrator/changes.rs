//! The changes that the administrator makes. Each one is sent again until its result is visible.

use std::collections::BTreeMap;

use admin::configs::{ConfigChange, ConfigResource, ResourceType, alter_configs};
use admin::error_advice::accepted;
use admin::groups::TopicPartition;
use admin::message_fields::topic_name;
use admin::partitions::{alter_log_dirs, alter_reassignments, describe_log_dirs, list_reassignments};
use admin::topics::{MIN_ISR, creatable_topic};
use anyhow::{Context as _, Result, ensure};
use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use types::ErrorCode;
use wire::messages::create_partitions_request::CreatePartitionsTopic;
use wire::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::{CreatePartitionsRequest, CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest};

use super::rounds::Administrator;

/// The number of partitions of a new topic.
const PARTITIONS: i32 = 2;
/// Changes of the configuration that must lose no record.
const CONFIGS: [(&str, &[&str]); 5] = [
    ("retention.ms", &["-1", "31536000000"]),
    ("retention.bytes", &["-1", "1073741824"]),
    ("segment.ms", &["100", "604800000"]),
    ("index.interval.bytes", &["0", "4096"]),
    ("compression.type", &["producer", "lz4", "zstd"]),
];

/// A kind of change.
#[derive(Debug, Clone, Copy)]
pub(super) enum Change {
    DeleteRecords,
    AddPartition,
    Reassign,
    MoveDirectory,
    AlterConfig,
    CreateAgain,
}

impl Change {
    /// These changes are made in random order, before any of them is made again.
    pub(super) const ROUND: [Self; 11] = [
        Self::DeleteRecords,
        Self::DeleteRecords,
        Self::DeleteRecords,
        Self::AddPartition,
        Self::Reassign,
        Self::Reassign,
        Self::MoveDirectory,
        Self::MoveDirectory,
        Self::AlterConfig,
        Self::AlterConfig,
        Self::CreateAgain,
    ];
}

impl Administrator {
    /// Makes a change, and describes it. Returns `None` if the cluster has no room for it.
    pub(super) fn change(&mut self, change: Change, place: &TopicPartition) -> Result<Option<String>> {
        match change {
            Change::DeleteRecords => self.delete_records(place).map(Some),
            Change::AddPartition => self.add_partition().map(Some),
            Change::Reassign => self.reassign(place).map(Some),
            Change::MoveDirectory => self.move_directory(place),
            Change::AlterConfig => self.alter_config().map(Some),
            Change::CreateAgain => {
                self.delete()?;
                self.create()?;
                Ok(Some("deleted the topic and created it again".to_owned()))
            }
        }
    }

    /// Creates the topic, and expects it to be empty.
    pub(super) fn create(&mut self) -> Result<()> {
        let min_isr = if self.replication_factor >= 3 { "2" } else { "1" };
        let mut configs = BTreeMap::from([("retention.ms", "-1"), ("retention.bytes", "-1"), (MIN_ISR, min_isr)]);
        configs.extend(
            self.topic_configs
                .iter()
                .map(|(key, value)| (key.as_str(), value.as_str())),
        );
        let topic = creatable_topic(&self.name, Some(PARTITIONS), Some(self.replication_factor), configs);
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(self.probe.connection.timeout_ms());
        let id = self.persist(|this| {
            for result in this.probe.call_any(&request)?.topics {
                done_or(
                    ErrorCode::TopicAlreadyExists,
                    result.error_code,
                    result.error_message.as_deref(),
                )?;
            }
            let id = this.probe.topic(&this.name)?.id;
            ensure!(!this.ids.contains(&id), "the deleted topic is still listed");
            Ok(id)
        })?;
        self.ids.push(id);
        self.logs = (0..PARTITIONS).map(|index| (index, Default::default())).collect();
        self.serials.first_of_topic = self.serials.next;
        self.committed.clear();
        Ok(())
    }

    /// Deletes the topic by its id, so that a delayed request can't delete the next topic of this name.
    fn delete(&mut self) -> Result<()> {
        let id = *self.ids.last().context("the topic was never created")?;
        let request = DeleteTopicsRequest::default()
            .with_topics(vec![DeleteTopicState::default().with_name(None).with_topic_id(id)])
            .with_timeout_ms(self.probe.connection.timeout_ms());
        self.persist(|this| {
            for result in this.probe.call_any(&request)?.responses {
                done_or(
                    ErrorCode::UnknownTopicId,
                    result.error_code,
                    result.error_message.as_deref(),
                )?;
            }
            Ok(())
        })
    }

    fn delete_records(&mut self, place: &TopicPartition) -> Result<String> {
        let log = self.logs.entry(place.1).or_default();
        let offsets = log.offsets();
        let offset = self.random.random_range(offsets.start..=offsets.end);
        log.deleted_below = offset;
        let partition = DeleteRecordsPartition::default()
            .with_partition_index(place.1)
            .with_offset(offset);
        let topic = DeleteRecordsTopic::default()
            .with_name(topic_name(&place.0))
            .with_partitions(vec![partition]);
        let request = DeleteRecordsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(self.probe.connection.timeout_ms());
        self.persist(|this| {
            let leader = this.probe.partition(place)?.leader;
            let response = this.probe.ask(async |brokers| brokers.call(leader, &request).await)?;
            for result in response.topics.iter().flat_map(|topic| &topic.partitions) {
                accepted("DeleteRecords", result.error_code, None)?;
            }
            let start = this.probe.offsets(place)?.start;
            ensure!(start == offset, "the log starts at offset {start} instead of {offset}");
            Ok(())
        })?;
        Ok(format!(
            "deleted the records below offset {offset} in partition {}",
            place.1
        ))
    }

    fn add_partition(&mut self) -> Result<String> {
        let index = i32::try_from(self.logs.len())?;
        let topic = CreatePartitionsTopic::default()
            .with_name(topic_name(&self.name))
            .with_count(index + 1)
            .with_assignments(None);
        let request = CreatePartitionsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(self.probe.connection.timeout_ms());
        let place = (self.name.clone(), index);
        self.persist(|this| {
            for result in this.probe.call_any(&request)?.results {
                done_or(
                    ErrorCode::InvalidPartitions,
                    result.error_code,
                    result.error_message.as_deref(),
                )?;
            }
            this.probe.partition(&place)
        })?;
        self.logs.entry(index).or_default();
        Ok(format!("added partition {index}"))
    }

    /// Moves the partition to random brokers. It may lose one of three replicas, so that replicas also move in a
    /// cluster of three brokers. Two replicas still survive the loss of one disk.
    fn reassign(&mut self, place: &TopicPartition) -> Result<String> {
        let most = usize::try_from(self.replication_factor)?;
        let mut target = self.brokers.clone();
        target.shuffle(&mut self.random);
        target.truncate(if most >= 3 && self.random.random_bool(0.5) {
            most - 1
        } else {
            most
        });
        let wanted = BTreeMap::from([(place.clone(), Some(target.clone()))]);
        self.persist(|this| {
            this.probe.ask(async |brokers| {
                let refused = alter_reassignments(brokers, &wanted, true).await?.into_values().next();
                refused.map_or(Ok(()), Err)
            })?;
            let places = std::slice::from_ref(place);
            let moving = this
                .probe
                .ask(async |brokers| list_reassignments(brokers, Some(places)).await)?;
            let replicas = this.probe.partition(place)?.replicas;
            ensure!(
                moving.is_empty() && replicas == target,
                "the move to {target:?} isn't finished: the replicas are {replicas:?}"
            );
            Ok(())
        })?;
        Ok(format!("moved partition {} to the brokers {target:?}", place.1))
    }

    /// Moves a replica to another log directory of its broker, if there is one.
    fn move_directory(&mut self, place: &TopicPartition) -> Result<Option<String>> {
        let chosen = self.persist(|this| {
            let replicas = this.probe.partition(place)?.replicas;
            let broker = *replicas
                .choose(&mut this.random)
                .context("the partition has no replica")?;
            let all = this
                .probe
                .ask(async |brokers| describe_log_dirs(brokers, broker).await)?;
            let mut others = all.into_iter().filter(|dir| dir.error_code == 0);
            let other = others.find(|dir| dir.replicas.iter().all(|replica| replica.place != *place));
            Ok(other.map(|dir| (broker, dir.path)))
        })?;
        let Some((broker, path)) = chosen else {
            return Ok(None);
        };
        let wanted = BTreeMap::from([((broker, place.clone()), path.as_str())]);
        self.persist(|this| {
            // The broker was chosen from metadata that may have been older than the last reassignment.
            if !this.probe.partition(place)?.replicas.contains(&broker) {
                return Ok(None);
            }
            let directories = this.probe.ask(async |brokers| {
                for code in alter_log_dirs(brokers, &wanted).await?.into_values() {
                    accepted("AlterReplicaLogDirs", code, None)?;
                }
                describe_log_dirs(brokers, broker).await
            })?;
            let mut there = directories
                .iter()
                .filter(|dir| dir.path == path)
                .flat_map(|dir| &dir.replicas);
            ensure!(
                there.any(|replica| replica.place == *place && !replica.is_future),
                "the move to {path} on broker {broker} isn't finished"
            );
            Ok(Some(format!(
                "moved partition {} on broker {broker} to {path}",
                place.1
            )))
        })
    }

    fn alter_config(&mut self) -> Result<String> {
        let (key, values) = CONFIGS.choose(&mut self.random).context("there is no configuration")?;
        let value = values.choose(&mut self.random).context("there is no value")?;
        let topic = ConfigResource::new(ResourceType::Topic, self.name.as_str());
        let changes = [(topic, vec![ConfigChange::set(*key, (*value).to_owned())])];
        self.persist(|this| {
            this.probe
                .ask(async |brokers| alter_configs(brokers, &changes, false).await)
        })?;
        Ok(format!("set {key}={value}"))
    }
}

/// Accepts success, and the error `repeated`, which shows that an earlier attempt has succeeded.
fn done_or(repeated: ErrorCode, code: i16, message: Option<&str>) -> Result<()> {
    if code == repeated.code() {
        return Ok(());
    }
    accepted("the request", code, message)
}
