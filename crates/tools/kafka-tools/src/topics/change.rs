//! `kafka-topics --create`, `--alter` and `--delete`.

use std::collections::BTreeMap;

use admin::connection::Connection;
use admin::error_advice::accepted;
use admin::message_fields::topic_name;
use admin::topics::{creatable_topic, delete_topics, deletion_warning, describe_topics};
use anyhow::{Context as _, Result, bail};
use config::topic_keys::topic_key;
use terminal::output::note;
use types::ErrorCode;
use wire::messages::create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic};
use wire::messages::create_topics_request::CreatableReplicaAssignment;
use wire::messages::{BrokerId, CreatePartitionsRequest, CreateTopicsRequest};

use super::listing::existing;
use crate::toolkit::options::Options;
use crate::toolkit::report::write_line;

/// Parses `--replica-assignment`, as in `1:2:3,2:3:1`, into the brokers of each partition.
fn replica_assignment(options: &Options) -> Result<Vec<Vec<i32>>> {
    let Some(text) = options.value("replica-assignment")?.filter(|text| !text.is_empty()) else {
        return Ok(Vec::new());
    };
    let mut assignment: Vec<Vec<i32>> = Vec::new();
    for (index, partition) in text.split(',').enumerate() {
        let brokers: Result<Vec<i32>, _> = partition.split(':').map(|id| id.trim().parse()).collect();
        let brokers = brokers.with_context(|| format!("{partition} isn't a list of broker ids"))?;
        let twice: Vec<String> = brokers
            .iter()
            .enumerate()
            .filter(|(at, id)| brokers.iter().skip(at + 1).any(|other| other == *id))
            .map(|(_, id)| id.to_string())
            .collect();
        if !twice.is_empty() {
            bail!(
                "Partition replica lists may not contain duplicate entries: {}",
                twice.join(",")
            );
        }
        if assignment.first().is_some_and(|first| first.len() != brokers.len()) {
            bail!("Partition {index} has different replication factor: {brokers:?}");
        }
        assignment.push(brokers);
    }
    Ok(assignment)
}

fn configs(options: &Options) -> Result<BTreeMap<String, String>> {
    let mut configs = BTreeMap::new();
    for text in options.values("config") {
        let mut parts = text.split('=').map(str::trim);
        match (parts.next(), parts.next(), parts.next()) {
            (Some(key), Some(value), None) if !value.is_empty() => configs.insert(key.to_owned(), value.to_owned()),
            _ => bail!(
                "requirement failed: Invalid topic config: all configs to be added must be in the format \"key=val\"."
            ),
        };
    }
    // Like Kafka's tool, check the names of the configs here. The broker checks their values.
    if let Some(unknown) = configs.keys().find(|key| topic_key(key).is_none()) {
        bail!("Unknown topic config name: {unknown}");
    }
    Ok(configs)
}

pub(super) async fn create(options: &Options, connection: &Connection) -> Result<()> {
    let name = options.value("topic")?.unwrap_or_default();
    let assignment = replica_assignment(options)?;
    let configs = configs(options)?;
    let partitions: Option<i32> = options.number("partitions")?;
    let factor: Option<i32> = options.number("replication-factor")?;
    if name.contains(['.', '_']) {
        write_line(
            "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. To \
             avoid issues it is best to use either, but not both.",
        )?;
    }
    let factor = factor
        .map(i16::try_from)
        .transpose()
        .ok()
        .filter(|factor| factor.is_none_or(|factor| factor >= 1));
    let Some(factor) = factor else {
        bail!("The replication factor must be between 1 and {} inclusive", i16::MAX);
    };
    if partitions.is_some_and(|count| count < 1) {
        bail!("The partitions must be greater than 0");
    }
    let configs = configs.iter().map(|(key, value)| (key.as_str(), value.as_str()));
    let assignments = assignment.iter().zip(0..).map(|(brokers, index)| {
        CreatableReplicaAssignment::default()
            .with_partition_index(index)
            .with_broker_ids(brokers.iter().copied().map(BrokerId).collect())
    });
    let topic = creatable_topic(name, partitions, factor, configs).with_assignments(assignments.collect());
    let request = CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(connection.timeout_ms());
    let response = connection.call(&request).await?;
    for topic in response.topics {
        if topic.error_code == ErrorCode::TopicAlreadyExists.code() && options.has("if-not-exists") {
            return Ok(());
        }
        let what = format!("creating topic {name}");
        accepted(&what, topic.error_code, topic.error_message.as_deref())?;
    }
    write_line(&format!("Created topic {name}."))
}

pub(super) async fn alter(options: &Options, connection: &Connection) -> Result<()> {
    let assignment = replica_assignment(options)?;
    let count: i32 = options.number("partitions")?.unwrap_or_default();
    let mut cluster = connection.connect().await?;
    let names = existing(&mut cluster, options).await?;
    if names.is_empty() {
        return Ok(());
    }
    let described = describe_topics(&mut cluster, &names).await?;
    let topics = described.iter().map(|topic| {
        let added = assignment.iter().skip(topic.partitions.len());
        let added = added.map(|brokers| {
            let brokers = brokers.iter().copied().map(BrokerId).collect();
            CreatePartitionsAssignment::default().with_broker_ids(brokers)
        });
        CreatePartitionsTopic::default()
            .with_name(topic_name(&topic.topic))
            .with_count(count)
            .with_assignments((!assignment.is_empty()).then(|| added.collect()))
    });
    let request = CreatePartitionsRequest::default()
        .with_topics(topics.collect())
        .with_timeout_ms(connection.timeout_ms());
    let response = cluster.call(&request).await?;
    for topic in response.results {
        let what = format!("adding partitions to topic {}", topic.name.as_str());
        accepted(&what, topic.error_code, topic.error_message.as_deref())?;
    }
    Ok(())
}

pub(super) async fn delete(options: &Options, connection: &Connection) -> Result<()> {
    let mut cluster = connection.connect().await?;
    let names = existing(&mut cluster, options).await?;
    if names.is_empty() {
        return Ok(());
    }
    for warning in names.iter().filter_map(|name| deletion_warning(name)) {
        note(&warning);
    }
    for topic in delete_topics(&mut cluster, &names, connection.timeout_ms()).await? {
        accepted("deleting a topic", topic.error_code, topic.error_message.as_deref())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topics::OPTIONS;

    fn parse(line: &str) -> Options {
        Options::parse(OPTIONS, line.split_whitespace().map(str::to_owned).collect()).unwrap()
    }

    #[test]
    fn an_assignment_has_the_same_number_of_distinct_brokers_for_each_partition() {
        let read = |text: &str| replica_assignment(&parse(&format!("--replica-assignment {text}")));
        assert_eq!(read("1:2,2:1").unwrap(), [vec![1, 2], vec![2, 1]]);
        let error = |text: &str| read(text).unwrap_err().to_string();
        assert_eq!(
            error("1:1"),
            "Partition replica lists may not contain duplicate entries: 1"
        );
        assert_eq!(error("1:2,3"), "Partition 1 has different replication factor: [3]");
        assert!(replica_assignment(&parse("--create")).unwrap().is_empty());
    }

    #[test]
    fn a_config_is_a_key_and_a_value() {
        let read = |line: &str| configs(&parse(line));
        let both = read("--config segment.ms=1 --config segment.bytes=2").unwrap();
        assert_eq!(both.get("segment.bytes").map(String::as_str), Some("2"));
        for bad in [
            "--config segment.ms",
            "--config segment.ms=",
            "--config segment.ms=b=c",
            "--config a=b",
        ] {
            read(bad).unwrap_err();
        }
    }
}
