//! DeleteRecords (21): raises log start offsets. As in Kafka, the response waits until the leader and every replica on
//! a live broker have raised theirs.
//!
//! Unlike in Kafka, these replicas have also checkpointed the offset, so it survives a kill of all of them. For the replicas on
//! other brokers, the metadata gets it. So no new leader serves the deleted records again.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use access::{Operation, Resource};
use metadata::TopicImage;
use metadata::control::ONLY_COMPACTED;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{ClusterEvent, EventKind, StoreDeletionsRequest, UnconfirmedDeletion};
use metadata::schemas::{PROTECTED, is_registrys};
use replicas::{DeleteRecordsError, KafkaError, Partition};
use tokio::time::Instant;
use types::{ErrorCode, Offset, PartitionIndex, TopicName};
use wire::messages::delete_records_request::DeleteRecordsPartition;
use wire::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use wire::messages::{DeleteRecordsRequest, DeleteRecordsResponse};

use crate::apis::access::RequestAccess;
use crate::apis::client_changes::{Change, ClientChanges};
use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, respond, timeout, topic_name};
use crate::apis::is_internal;
use crate::context::{ApiRequest, BrokerContext};

/// Kafka's `INVALID_LOW_WATERMARK`.
const NO_LOW_WATERMARK: i64 = -1;
/// The shortest wait, which leaves time for the checkpoint. Kafka writes none, so with one replica it succeeds even
/// with a timeout of 0.
const WAIT_MIN: Duration = Duration::from_secs(1);

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let changes = ClientChanges::new(&broker, &request.client, header.api_key);
    let body: DeleteRecordsRequest = decode(&header, request.body)?;
    let mut seen = HashSet::new();
    let mut asked = body.topics;
    for topic in &mut asked {
        let name = &topic.name;
        topic
            .partitions
            .retain(|partition| seen.insert((name.clone(), partition.partition_index)));
    }
    let deadline = Instant::now() + timeout(body.timeout_ms).max(WAIT_MIN);
    // Starts the deletion in all partitions before waiting for any, so that their followers delete in parallel.
    let mut begun = Vec::new();
    for topic in asked.into_iter().filter(|topic| !topic.partitions.is_empty()) {
        let name = topic_name(&topic.name);
        let permitted = access.check(Operation::Delete, Resource::topic(name.as_str()));
        let allowed = allowed(&broker, &name);
        let partitions = topic.partitions.iter().map(|asked| {
            let deleted = permitted
                .and_then(|()| exists(&broker, &name, asked))
                .and(allowed)
                .and_then(|()| delete(&broker, &name, asked));
            (asked.partition_index, deleted)
        });
        let partitions: Vec<_> = partitions.collect();
        let starts: Vec<(i32, i64)> = partitions
            .iter()
            .filter_map(|(index, deleted)| deleted.as_ref().ok().map(|(_, before)| (*index, before.0)))
            .collect();
        if !starts.is_empty() {
            let topic = name.as_str();
            // Kafka Streams purges these topics twice a minute.
            if topic.ends_with("-repartition") && !changes.is_tool(header.client_id.as_deref()) {
                let text = format!("deleted records of topic {topic}");
                changes.routine(|| ClusterEvent::new(EventKind::Records, text).of_topic(topic));
            } else {
                changes.made(Change::Records { topic, starts });
            }
        }
        begun.push((topic.name, partitions));
    }
    let mut topics = Vec::with_capacity(begun.len());
    for (name, partitions) in begun {
        let mut finished = Vec::with_capacity(partitions.len());
        for (index, deleted) in partitions {
            let outcome = match deleted {
                Ok((partition, before)) => finish(&broker, &partition, before, deadline).await,
                Err(error) => Outcome::failed(error),
            };
            finished.push((index, outcome));
        }
        store_unconfirmed(&broker, finished.iter_mut().map(|(_, outcome)| outcome), deadline).await;
        let mut results = Vec::with_capacity(finished.len());
        for (
            index,
            Outcome {
                error, low_watermark, ..
            },
        ) in finished
        {
            results.push(
                DeleteRecordsPartitionResult::default()
                    .with_partition_index(index)
                    .with_error_code(error.code())
                    .with_low_watermark(low_watermark),
            );
        }
        topics.push(
            DeleteRecordsTopicResult::default()
                .with_name(name)
                .with_partitions(results),
        );
    }
    changes.recorded().await;
    respond(&header, &DeleteRecordsResponse::default().with_topics(topics))
}

/// The response for one partition.
struct Outcome {
    error: ErrorCode,
    low_watermark: i64,
    /// What the metadata must get before the response.
    unconfirmed: Option<UnconfirmedDeletion>,
}

impl Outcome {
    fn failed(error: ErrorCode) -> Self {
        Self {
            error,
            low_watermark: NO_LOW_WATERMARK,
            unconfirmed: None,
        }
    }
}

/// Deletes tiered records, too, and waits for the followers.
async fn finish(broker: &BrokerContext, partition: &Partition, before: Offset, deadline: Instant) -> Outcome {
    let finished = async {
        if let Some(tier) = &broker.tier {
            tier.delete_records(partition, before, deadline).await?;
        }
        Ok(Outcome {
            error: ErrorCode::None,
            low_watermark: partition.deleted_everywhere(before, deadline).await?.0,
            unconfirmed: partition.unconfirmed_deletion(before)?,
        })
    };
    finished.await.unwrap_or_else(|error| match error {
        DeleteRecordsError::Pending(start) => Outcome {
            low_watermark: start.0,
            ..Outcome::failed(error.code())
        },
        error => Outcome::failed(error.code()),
    })
}

/// Gives the metadata the deletions that a replica has missed, in one request. Those that it doesn't get fail.
async fn store_unconfirmed(broker: &BrokerContext, outcomes: impl Iterator<Item = &mut Outcome>, deadline: Instant) {
    let waiting: Vec<_> = outcomes.filter(|outcome| outcome.unconfirmed.is_some()).collect();
    if waiting.is_empty() {
        return;
    }
    let request = Request::StoreDeletions(StoreDeletionsRequest {
        broker_id: broker.shared.local.0,
        broker_epoch: broker.shared.broker_epoch().0,
        deletions: waiting.iter().filter_map(|it| it.unconfirmed.clone()).collect(),
    });
    let patience = deadline.saturating_duration_since(Instant::now()).max(WAIT_MIN);
    let response = broker.controllers.request(request, patience).await.ok();
    let stored = match response.and_then(|response| response.response) {
        Some(Response::StoreDeletions(response)) => response.stored,
        _ => Vec::new(),
    };
    for (at, outcome) in waiting.into_iter().enumerate() {
        match stored.get(at) {
            Some(true) => {}
            Some(false) => *outcome = Outcome::failed(ErrorCode::NotLeaderOrFollower),
            None => *outcome = Outcome::failed(ErrorCode::RequestTimedOut),
        }
    }
}

fn exists(broker: &BrokerContext, topic: &TopicName, asked: &DeleteRecordsPartition) -> Result<(), ErrorCode> {
    let image = broker.shared.image.load();
    let topic = image.topic(topic.as_str());
    topic
        .and_then(|topic| topic.partition(PartitionIndex(asked.partition_index)))
        .map(|_| ())
        .ok_or(ErrorCode::UnknownTopicOrPartition)
}

/// Refuses the request, as Kafka does, for an internal topic or a topic whose `cleanup.policy` is only `compact`.
fn allowed(broker: &BrokerContext, topic: &TopicName) -> Result<(), ErrorCode> {
    if is_internal(topic.as_str()) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let log = broker.replicas.settings(&broker.shared.image.load(), topic).log;
    if (log.delete || log.compaction.is_none()) && !is_registrys(&broker.shared.image.load(), topic.as_str()) {
        Ok(())
    } else {
        Err(ErrorCode::PolicyViolation)
    }
}

/// Refuses a topic whose records the request wouldn't delete. The caller has checked the permission.
pub(in crate::apis) fn dry_run(broker: &BrokerContext, topic: &TopicImage) -> Result<(), ApiError> {
    let image = broker.shared.image.load();
    if image.is_mirrored(topic.id) {
        return Err(ApiError::new(
            DeleteRecordsError::Mirrored.code(),
            DeleteRecordsError::Mirrored.to_string(),
        ));
    }
    let why = match topic.name.as_str() {
        name if is_internal(name) => "an internal topic can't be emptied",
        name if is_registrys(&image, name) => PROTECTED,
        _ => ONLY_COMPACTED,
    };
    allowed(broker, &topic.name).map_err(|code| ApiError::new(code, why))
}

/// Deletes the records at the leader. Returns the log start offset that the followers must reach.
fn delete(
    broker: &BrokerContext,
    topic: &TopicName,
    asked: &DeleteRecordsPartition,
) -> Result<(Arc<Partition>, Offset), ErrorCode> {
    let partition = broker
        .replicas
        .partition_by_name(topic.as_str(), PartitionIndex(asked.partition_index))?;
    let before = partition
        .delete_records(Offset(asked.offset))
        .map_err(|error| error.code())?;
    Ok((partition, before))
}

#[cfg(test)]
mod tests {
    use partition::Acks;
    use records::{Batch, BatchBuilder, NewRecord};
    use tokio::sync::watch;
    use types::TimestampMs;
    use wire::messages::delete_records_request::DeleteRecordsTopic;

    use super::*;
    use crate::BlockingPool;
    use crate::apis::fixture::LoneBroker;

    #[tokio::test(start_paused = true)]
    async fn a_timeout_of_zero_leaves_time_for_the_checkpoint_but_never_skips_it() {
        for (stall_ms, error) in [(100, ErrorCode::None), (2_000, ErrorCode::RequestTimedOut)] {
            let (directory, (disk_works, gate)) = (tempfile::TempDir::new().unwrap(), watch::channel(true));
            let (paths, disk) = ([directory.path().to_str().unwrap()], Arc::new(storage::RealFileSystem));
            let lone = LoneBroker::on_disk(&["a"], &paths, disk, BlockingPool::Gated(gate)).await;
            let partition = lone
                .context()
                .replicas
                .partition_by_name("a", PartitionIndex(0))
                .unwrap();
            let builder = BatchBuilder::new().with(NewRecord::new(TimestampMs(5), "k", "v"));
            let batch = Batch::parse(&builder.finish().unwrap()).unwrap();
            partition.append(batch, Acks::All, None).unwrap();
            let topic = DeleteRecordsTopic::default()
                .with_name(wire::messages::TopicName("a".into()))
                .with_partitions(vec![DeleteRecordsPartition::default().with_offset(1)]);
            let request = DeleteRecordsRequest::default()
                .with_topics(vec![topic])
                .with_timeout_ms(0);
            disk_works.send_replace(false);
            let (response, ()) = tokio::join!(lone.ask(2, &request), async {
                tokio::time::sleep(Duration::from_millis(stall_ms)).await;
                disk_works.send_replace(true);
            });
            assert_eq!(response.topics[0].partitions[0].error_code, error.code());
        }
    }
}
