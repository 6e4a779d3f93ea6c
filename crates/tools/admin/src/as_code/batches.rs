//! Puts neighbouring steps of one kind into one request.

use std::collections::BTreeMap;
use std::mem::discriminant;

use anyhow::{Context as _, Error, Result};
use desired::{Change, Edit, Entity, Step, entity_text};
use wire::messages::create_partitions_request::CreatePartitionsTopic;
use wire::messages::incremental_alter_configs_request::AlterConfigsResource;
use wire::messages::{
    AlterClientQuotasRequest, CreatePartitionsRequest, CreateTopicsRequest, IncrementalAlterConfigsRequest,
};
use wire::protocol::StrBytes;

use crate::configs::{ConfigChange, ResourceType};
use crate::connection::Cluster;
use crate::error_advice::refusal;
use crate::message_fields::{str_bytes, topic_name};
use crate::quotas::quota_entry;
use crate::topics::creatable_topic;

/// About this many metadata records go into one request. Controllers take at most 10,000.
const RECORDS_AT_ONCE: usize = 2_000;
/// The assumed value of the cluster's `num.partitions`.
const DEFAULT_PARTITIONS: usize = 50;

/// A step that the cluster hasn't accepted.
#[derive(Debug)]
pub(super) struct Refused<'a> {
    pub(super) step: &'a Step,
    pub(super) error: Error,
}

/// Splits steps into batches. A DENY and an ALLOW never share one, because a request can succeed in part.
pub(super) fn batches(steps: &[Step]) -> Vec<&[Step]> {
    let kind = |step: &Step| match &step.change {
        Change::AddAcl(acl) | Change::RemoveAcl(acl) => (discriminant(&step.change), Some(acl.permission)),
        other => (discriminant(other), None),
    };
    let mut records = 0;
    let batches = steps.chunk_by(|last, next| {
        records += weight(last);
        let has_room = kind(last) == kind(next) && records + weight(next) <= RECORDS_AT_ONCE;
        if !has_room {
            records = 0;
        }
        has_room
    });
    batches.collect()
}

fn weight(step: &Step) -> usize {
    let partitions = match &step.change {
        Change::CreateTopic { topic, .. } => topic.partitions.map_or(DEFAULT_PARTITIONS, |it| it as usize),
        Change::AddPartitions { count, .. } => *count as usize,
        _ => 0,
    };
    1 + partitions + step.edits.len()
}

/// The edits of a topic's settings.
pub(super) fn config_changes(edits: &[Edit]) -> Vec<ConfigChange> {
    let change = |edit: &Edit| match &edit.to {
        Some(value) => ConfigChange::set(&edit.key, value),
        None => ConfigChange::delete(&edit.key),
    };
    edits.iter().map(change).collect()
}

/// Sends the steps of a batch whose request has `validate_only`. It skips all others.
pub(super) async fn send<'a>(
    cluster: &mut Cluster,
    batch: &'a [Step],
    timeout_ms: i32,
    validate_only: bool,
) -> Result<Vec<Refused<'a>>> {
    let mut topics = CreateTopicsRequest::default().with_timeout_ms(timeout_ms);
    let mut partitions = CreatePartitionsRequest::default().with_timeout_ms(timeout_ms);
    let mut configs = IncrementalAlterConfigsRequest::default();
    let mut quotas = AlterClientQuotasRequest::default();
    let (mut sent, mut action) = (Vec::new(), "");
    for step in batch {
        let name = match &step.change {
            Change::CreateTopic { name, topic } => {
                action = "creating topic";
                let settings = topic.config.iter().map(|(key, value)| (key.as_str(), value.as_str()));
                let topic = creatable_topic(name, topic.partitions, topic.replication_factor, settings);
                topics.topics.push(topic);
                name.clone()
            }
            Change::AddPartitions { name, count } => {
                action = "adding partitions to topic";
                let topic = CreatePartitionsTopic::default().with_name(topic_name(name));
                partitions.topics.push(topic.with_count(*count).with_assignments(None));
                name.clone()
            }
            Change::Configure { name } => {
                action = "changing the settings of topic";
                let resource = AlterConfigsResource::default()
                    .with_resource_type(ResourceType::Topic.code())
                    .with_resource_name(str_bytes(name))
                    .with_configs(
                        config_changes(&step.edits)
                            .iter()
                            .map(ConfigChange::on_the_wire)
                            .collect(),
                    );
                configs.resources.push(resource);
                name.clone()
            }
            Change::SetQuotas { entity } => {
                action = "changing the quotas of";
                let names = Vec::from_iter(entity.iter().map(|(kind, name)| (kind.as_str(), name.as_deref())));
                let mut values = Vec::new();
                for edit in &step.edits {
                    values.push((edit.key.as_str(), edit.to.as_deref().map(str::parse).transpose()?));
                }
                quotas.entries.push(quota_entry(&names, &values));
                entity_text(entity)
            }
            _ => continue,
        };
        sent.push((name, step));
    }
    let mut answers = BTreeMap::new();
    let mut answered = |name: &str, code: i16, message: Option<StrBytes>| {
        let error = refusal(&format!("{action} {name}"), code, message.as_deref());
        answers.insert(name.to_owned(), error);
    };
    if !topics.topics.is_empty() {
        for it in cluster.call(&topics.with_validate_only(validate_only)).await?.topics {
            answered(it.name.as_str(), it.error_code, it.error_message);
        }
    }
    if !partitions.topics.is_empty() {
        for it in cluster
            .call(&partitions.with_validate_only(validate_only))
            .await?
            .results
        {
            answered(it.name.as_str(), it.error_code, it.error_message);
        }
    }
    if !configs.resources.is_empty() {
        for it in cluster
            .call(&configs.with_validate_only(validate_only))
            .await?
            .responses
        {
            answered(it.resource_name.as_str(), it.error_code, it.error_message);
        }
    }
    if !quotas.entries.is_empty() {
        for it in cluster.call(&quotas.with_validate_only(validate_only)).await?.entries {
            let names = it.entity.into_iter();
            let entity = Entity::from_iter(
                names.map(|it| (it.entity_type.to_string(), it.entity_name.map(|it| it.to_string()))),
            );
            answered(&entity_text(&entity), it.error_code, it.error_message);
        }
    }
    let mut refused = Vec::new();
    for (name, step) in sent {
        let error = answers
            .remove(&name)
            .with_context(|| format!("the response lacks {name}"))?;
        refused.extend(error.map(|error| Refused { step, error }));
    }
    Ok(refused)
}

#[cfg(test)]
mod tests {
    use desired::{Caller, Files, State, plan};

    use super::*;

    #[test]
    fn a_batch_has_one_kind_of_change_and_a_bounded_size() {
        let mut text = "acls: [{allow: a, operations: [read, write], topic: t}, {deny: b, operations: read, topic: t}]
topics:
  large: {partitions: 5000}\n"
            .to_owned();
        text.extend((0..30).map(|number| format!("  t{number}: {{partitions: 98}}\n")));
        let mut files = Files::new(|_, value| Ok(value.to_owned()));
        files.read("f", &text);
        let steps = plan(&files, &State::default(), &Caller::default(), false).steps;
        let sizes = Vec::from_iter(batches(&steps).into_iter().map(<[Step]>::len));
        assert_eq!(sizes, [1, 2, 1, 20, 10]);
    }
}
