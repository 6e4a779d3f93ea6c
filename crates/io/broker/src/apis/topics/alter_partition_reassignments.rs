//! AlterPartitionReassignments (45, KIP-455): moves partitions to other replicas, or cancels such a move.

use std::sync::Arc;

use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{self, BrokerIds, ReassignmentItem, ReassignmentResult};
use types::ErrorCode;
use wire::messages::alter_partition_reassignments_request::ReassignableTopic;
use wire::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use wire::messages::{AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse};

use crate::apis::controller_call::{ApiError, ask_controller, error_code, error_of, message_of};
use crate::apis::exchange::{Handled, decode, respond, topic_name};
use crate::context::{ApiRequest, NodeContext};

/// Kafka's `MAX_RECORDS_PER_USER_OP`. A larger request would block the controller for too long, and is probably a
/// mistake.
const PARTITIONS_MAX: usize = 10_000;

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let body: AlterPartitionReassignmentsRequest = decode(&header, request.body)?;
    let count: usize = body.topics.iter().map(|topic| topic.partitions.len()).sum();
    let outcome = if count > PARTITIONS_MAX {
        let message = format!("the request has {count} partitions, more than the limit of {PARTITIONS_MAX}");
        Err(ApiError::new(ErrorCode::PolicyViolation, message))
    } else {
        let asked = Request::AlterPartitionReassignments(to_control_request(&body));
        match ask_controller(&node, &request.client, asked, body.timeout_ms).await {
            Ok(Response::AlterPartitionReassignments(answer)) => Ok(answer.partitions),
            other => Err(error_of(other)),
        }
    };
    respond(&header, &answer(&body, outcome))
}

pub(crate) fn refuse(request: &ApiRequest, refused: &ApiError) -> Handled {
    let body: AlterPartitionReassignmentsRequest = decode(&request.header, request.body.clone())?;
    respond(&request.header, &answer(&body, Err(refused.clone())))
}

/// Whether the topic's name is valid. Topics with invalid names aren't sent to the controller. An invalid name may be
/// very long, and the request to the controller would repeat it for each partition.
fn has_valid_name(topic: &ReassignableTopic) -> bool {
    topic_name(&topic.name).validate().is_ok()
}

fn to_control_request(body: &AlterPartitionReassignmentsRequest) -> proto::AlterPartitionReassignmentsRequest {
    let partitions = body
        .topics
        .iter()
        .filter(|topic| has_valid_name(topic))
        .flat_map(|topic| {
            topic.partitions.iter().map(|partition| ReassignmentItem {
                name: topic.name.0.to_string(),
                partition: partition.partition_index,
                replicas: partition.replicas.as_ref().map(|replicas| BrokerIds {
                    ids: replicas.iter().map(|id| id.0).collect(),
                }),
            })
        });
    proto::AlterPartitionReassignmentsRequest {
        partitions: partitions.collect(),
        keep_replication_factor: !body.allow_replication_factor_change,
    }
}

/// Builds the response. The controller's results have the order of the request.
fn answer(
    body: &AlterPartitionReassignmentsRequest,
    outcome: Result<Vec<ReassignmentResult>, ApiError>,
) -> AlterPartitionReassignmentsResponse {
    let mut response = AlterPartitionReassignmentsResponse::default()
        .with_error_message(None)
        .with_allow_replication_factor_change(body.allow_replication_factor_change);
    let results = match outcome {
        Ok(results) => results,
        Err(refused) => {
            return response
                .with_error_code(refused.code.code())
                .with_error_message(refused.text());
        }
    };
    let mut results = results.into_iter();
    for topic in &body.topics {
        let mut answer = ReassignableTopicResponse::default().with_name(topic.name.clone());
        for partition in &topic.partitions {
            let index = partition.partition_index;
            let answered = ReassignablePartitionResponse::default().with_partition_index(index);
            let result = if has_valid_name(topic) { results.next() } else { None };
            answer.partitions.push(match result {
                Some(result) => answered
                    .with_error_code(error_code(result.error_code).code())
                    .with_error_message(message_of(&result.error_message)),
                None => answered
                    .with_error_code(ErrorCode::UnknownTopicOrPartition.code())
                    .with_error_message(None),
            });
        }
        response.responses.push(answer);
    }
    response
}

#[cfg(test)]
mod tests {
    use wire::messages::BrokerId;
    use wire::messages::alter_partition_reassignments_request::ReassignablePartition;

    use super::*;
    use crate::apis::exchange::text;

    fn body() -> AlterPartitionReassignmentsRequest {
        let partition = |index, replicas: Option<&[i32]>| {
            let replicas = replicas.map(|ids| ids.iter().map(|id| BrokerId(*id)).collect());
            ReassignablePartition::default()
                .with_partition_index(index)
                .with_replicas(replicas)
        };
        let topic = ReassignableTopic::default()
            .with_name(wire::messages::TopicName(text("a")))
            .with_partitions(vec![partition(1, Some(&[1, 2])), partition(0, None)]);
        AlterPartitionReassignmentsRequest::default()
            .with_allow_replication_factor_change(false)
            .with_topics(vec![topic])
    }

    #[test]
    fn a_move_names_replicas_and_a_cancellation_none() {
        let asked = to_control_request(&body());
        let replicas: Vec<Option<Vec<i32>>> = asked
            .partitions
            .iter()
            .map(|item| item.replicas.as_ref().map(|replicas| replicas.ids.clone()))
            .collect();
        assert_eq!(replicas, [Some(vec![1, 2]), None]);
        assert!(asked.keep_replication_factor);
    }

    #[test]
    fn answers_come_in_the_requests_order() {
        let result = |partition, code: ErrorCode| ReassignmentResult {
            name: "a".to_owned(),
            partition,
            error_code: code.code().into(),
            error_message: String::new(),
        };
        let results = vec![
            result(1, ErrorCode::None),
            result(0, ErrorCode::NoReassignmentInProgress),
        ];
        let response = answer(&body(), Ok(results));
        let codes: Vec<(i32, i16)> = response.responses[0]
            .partitions
            .iter()
            .map(|partition| (partition.partition_index, partition.error_code))
            .collect();
        assert_eq!(codes, [(1, 0), (0, ErrorCode::NoReassignmentInProgress.code())]);
        assert!(!response.allow_replication_factor_change);
        let mut long = body();
        long.topics[0].name = wire::messages::TopicName(text(&"a".repeat(30_000)));
        assert!(to_control_request(&long).partitions.is_empty());
        let codes = answer(&long, Ok(Vec::new()));
        let codes = codes.responses[0]
            .partitions
            .iter()
            .map(|partition| partition.error_code);
        assert!(codes.eq([ErrorCode::UnknownTopicOrPartition.code(); 2]));
        let refused = answer(&body(), Err(ApiError::new(ErrorCode::NotController, "none")));
        assert_eq!((refused.error_code, refused.responses.len()), (41, 0));
    }
}
