//! ShareGroupHeartbeat (76, KIP-932).
//!
//! A partition is assigned only when the group's state for it exists. A heartbeat waits for that state, and brings the
//! assignment. Kafka answers at once, so its new members are idle until their second heartbeat.

use std::sync::Arc;
use std::time::Duration;

use access::{Operation, Resource};
use coordinator::record::Assignment;
use coordinator::{GroupRequest, ShareGroupHeartbeatRequest, ShareMembership, ShareRefusal};
use coordinators::milliseconds;
use tokio::time::{Instant, sleep, timeout_at};
use wire::messages;
use wire::messages::share_group_heartbeat_response::{Assignment as WireAssignment, TopicPartitions};

use super::share_answers::check_served;
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, topic_name};
use crate::apis::groups::group_answers::{ask, log_refused_join, owned, pick, wire_text};
use crate::context::{ApiRequest, BrokerContext};

/// The longest time that a heartbeat waits for states to be created.
const STATE_WAIT: Duration = Duration::from_secs(1);
/// The pause after a failed attempt within that time. The state's coordinator may not know a new topic yet.
const RETRY_PAUSE: Duration = Duration::from_millis(25);
/// The heartbeat interval of a member whose group still waits for states.
const WAITING_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: messages::ShareGroupHeartbeatRequest = decode(&header, request.body)?;
    let image = broker.shared.image.load_full();
    let settings = image.share_group_settings(&body.group_id.0, &broker.config.share);
    let asked = ShareGroupHeartbeatRequest {
        group_id: body.group_id.0.to_string(),
        member_id: body.member_id.to_string(),
        member_epoch: body.member_epoch,
        rack_id: owned(body.rack_id),
        topics: body
            .subscribed_topic_names
            .map(|topics| topics.iter().map(topic_name).collect()),
        client_id: header.client_id.clone().unwrap_or_default(),
        client_host: format!("/{}", request.client.address),
        session_timeout_ms: milliseconds(settings.session_timeout),
        assignment_interval_ms: milliseconds(settings.assignment_interval),
        is_repeated: false,
    };
    let response = messages::ShareGroupHeartbeatResponse::default();
    let response = match heartbeat(&broker, &access, asked).await {
        Ok(membership) => {
            let interval = match &membership {
                left if left.member_epoch < 0 => Duration::ZERO,
                waiting if waiting.waits_for_state => settings.heartbeat_interval.min(WAITING_INTERVAL),
                _ => settings.heartbeat_interval,
            };
            response
                .with_member_id(Some(body.member_id))
                .with_member_epoch(membership.member_epoch)
                .with_heartbeat_interval_ms(milliseconds(interval))
                .with_assignment(membership.assignment.as_ref().map(wire_assignment))
        }
        Err(refusal) => {
            if body.member_epoch == 0 {
                log_refused_join(&broker, &body.group_id.0, refusal.error, refusal.message.as_deref());
            }
            response
                .with_error_code(refusal.error.code())
                .with_error_message(wire_text(refusal.message.as_deref()))
        }
    };
    respond(&header, &response)
}

async fn heartbeat(
    broker: &BrokerContext,
    access: &RequestAccess<'_>,
    mut request: ShareGroupHeartbeatRequest,
) -> Result<ShareMembership, ShareRefusal> {
    check_served(broker)?;
    access.check(Operation::Read, Resource::group(&request.group_id))?;
    request.check()?;
    for topic in request.topics.iter().flatten() {
        access.check(Operation::Describe, Resource::topic(topic.as_str()))?;
    }
    let deadline = Instant::now() + STATE_WAIT;
    let mut membership = send(broker, &request).await?;
    request.is_repeated = true;
    while membership.waits_for_state && Instant::now() < deadline {
        let Ok(settled) = timeout_at(deadline, broker.share_groups.settle(&request.group_id)).await else {
            break;
        };
        if settled.is_err() {
            sleep(RETRY_PAUSE).await;
        }
        let earlier = membership.assignment;
        membership = send(broker, &request).await?;
        membership.assignment = membership.assignment.or(earlier);
    }
    Ok(membership)
}

async fn send(broker: &BrokerContext, request: &ShareGroupHeartbeatRequest) -> Result<ShareMembership, ShareRefusal> {
    let asked = GroupRequest::ShareGroupHeartbeat(Box::new(request.clone()));
    ask(broker, &request.group_id, asked, pick!(ShareGroupHeartbeat))
        .await?
        .0
}

fn wire_assignment(assignment: &Assignment) -> WireAssignment {
    let topics = assignment.iter().map(|(topic, partitions)| {
        TopicPartitions::default()
            .with_topic_id(topic.0)
            .with_partitions(partitions.iter().map(|partition| partition.0).collect())
    });
    WireAssignment::default().with_topic_partitions(topics.collect())
}
