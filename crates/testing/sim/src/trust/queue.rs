//! The share group. It reads the first partition with `read_committed`. Without its state, it starts at the log's end.

use std::collections::BTreeSet;
use std::time::Duration;

use records::{Tail, batches};
use types::{ErrorCode, Offset};
use wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use wire::messages::share_acknowledge_request::{AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch};
use wire::messages::share_fetch_request::{FetchPartition, FetchTopic};
use wire::messages::{
    AlterShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest, GroupId, ShareAcknowledgeRequest,
    ShareFetchRequest, ShareGroupHeartbeatRequest, TopicName,
};

use super::course::Story;
use super::ledger::Share;
use super::traffic::judge;
use crate::clients::{Client, TOPIC, values_of};
use crate::dialer::Site;
use crate::mirror::{Outcome, ensure};
use crate::transactions::{Place, Router, Target};

pub(super) const WORKERS: &str = "workers";
const COORDINATOR: Target = Target::OtherGroup(WORKERS);
const MEMBER: &str = "worker";
const GROUP_RESOURCE: i8 = 32;
const ACCEPT: i8 = 1;
/// The epoch that closes a session, and leaves a group.
const LAST_EPOCH: i32 = -1;
const ANSWER: Duration = Duration::from_millis(1_500);
/// A record that a healthy cluster hasn't delivered after this time is skipped. Locks expire much earlier.
const PATIENCE_MS: u64 = 6_000;
const UNKNOWN: &[ErrorCode] = &[ErrorCode::UnknownMemberId, ErrorCode::GroupIdNotFound];

/// The offsets of one member's records.
#[derive(Debug, Default)]
struct Shift {
    delivered: BTreeSet<Offset>,
    accepted: BTreeSet<Offset>,
}

impl Story<'_, '_> {
    pub(super) fn found_queue(&mut self) -> Outcome {
        self.configure(GROUP_RESOURCE, WORKERS, &[("share.isolation.level", "read_committed")])?;
        let at_zero = |index| AlterShareGroupOffsetsRequestPartition::default().with_partition_index(index);
        let topic = AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(TopicName(TOPIC.into()))
            .with_partitions(vec![at_zero(0), at_zero(1)]);
        let request = AlterShareGroupOffsetsRequest::default()
            .with_group_id(GroupId(WORKERS.into()))
            .with_topics(vec![topic]);
        self.administer("AlterShareGroupOffsets", |mut actor| async move {
            let sent = actor.router.ask(COORDINATOR, 0, &request, |it| match it.error_code {
                0 => Some(it.responses.first()?.partitions.first()?.error_code),
                code => Some(code),
            });
            sent.await.map(drop)
        })
    }

    /// A member joins, accepts all waiting records, and leaves.
    pub(super) fn drain_queue(&mut self) -> Outcome {
        self.calm(self.home)?;
        let waiting = self.ledger().waiting();
        let shift = self
            .sites
            .perform(self.home, |actor| drain(actor.router.expecting(UNKNOWN), waiting))?;
        self.sites.worlds[self.home].note(format_args!("{shift:?}"));
        judge("no check has warned", self.ledger().judge_deliveries(&shift.delivered))?;
        let (now, ledger) = (self.stamp(), self.ledger());
        for offset in &shift.delivered {
            if let Some(entry) = ledger.records.get_mut(&(Place::Input, *offset)) {
                let is_accepted = shift.accepted.contains(offset);
                entry.share = if is_accepted {
                    Share::Accepted(now)
                } else {
                    Share::Delivered
                };
            }
        }
        Ok(())
    }

    /// The group would skip no record if it started on this site now.
    pub(super) fn judge_queue(&mut self, site: Site, claim: &str) -> Outcome {
        let start = self
            .sites
            .perform(site, |actor| start_offset(actor.router.expecting(UNKNOWN)))?;
        let first = self.ledger().waiting().first().copied();
        let is_right = first.is_none_or(|first| start.is_some_and(|start| start <= first));
        ensure(is_right, "TRUE", || {
            format!("{claim}, but the share group starts at {start:?}, and {first:?} waits")
        })
    }
}

async fn start_offset(mut router: Router) -> Option<Offset> {
    let group = DescribeShareGroupOffsetsRequestGroup::default()
        .with_group_id(GroupId(WORKERS.into()))
        .with_topics(None);
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
    let sent = router.ask(COORDINATOR, 1, &request, |it| {
        let group = it.groups.first()?;
        let mut codes = group
            .topics
            .iter()
            .flat_map(|it| &it.partitions)
            .map(|it| it.error_code);
        Some(codes.find(|code| *code != 0).unwrap_or(group.error_code))
    });
    let response = sent.await.ok()?;
    let partitions = &response.groups.first()?.topics.first()?.partitions;
    let known = partitions
        .iter()
        .find(|it| it.partition_index == 0 && it.start_offset >= 0);
    known.map(|it| Offset(it.start_offset))
}

async fn drain(mut router: Router, waiting: BTreeSet<Offset>) -> Shift {
    let heartbeat = ShareGroupHeartbeatRequest::default()
        .with_group_id(GroupId(WORKERS.into()))
        .with_member_id(MEMBER.into());
    let topics = vec![TopicName(TOPIC.into())];
    let join = heartbeat.clone().with_subscribed_topic_names(Some(topics));
    let (mut shift, until) = (Shift::default(), router.client.clients.now_ms() + PATIENCE_MS);
    while !waiting.is_subset(&shift.accepted) && router.client.clients.now_ms() < until {
        let _ = router.ask(COORDINATOR, 1, &join, |it| Some(it.error_code)).await;
        if poll(&mut router.client, &mut shift).await.is_none() {
            router.client.back_off().await;
        }
    }
    let leave = heartbeat.with_member_epoch(LAST_EPOCH);
    let _ = router.ask(COORDINATOR, 1, &leave, |it| Some(it.error_code)).await;
    shift
}

/// One session: a fetch, and the acknowledgement of its records. `None` if none was accepted.
async fn poll(client: &mut Client, shift: &mut Shift) -> Option<()> {
    client.refresh().await;
    let (node, topic_id) = (client.find_leader(0).await?.node, client.topic_id()?);
    let topic = FetchTopic::default()
        .with_topic_id(topic_id)
        .with_partitions(vec![FetchPartition::default()]);
    let request = ShareFetchRequest::default()
        .with_group_id(Some(GroupId(WORKERS.into())))
        .with_member_id(Some(MEMBER.into()))
        .with_max_wait_ms(200)
        .with_min_bytes(1)
        .with_max_bytes(1 << 20)
        .with_max_records(500)
        .with_batch_size(500)
        .with_topics(vec![topic]);
    let response = client.call(node, 1, &request, ANSWER).await.ok()?;
    let data = response.responses.first()?.partitions.first()?;
    let (acquired, bytes) = (&data.acquired_records, data.records.clone().unwrap_or_default());
    let offsets: Vec<Offset> = batches(&bytes, Tail::MayBeTruncated)
        .flatten()
        .filter(|batch| !batch.header.is_control())
        .flat_map(|batch| values_of(&batch.bytes))
        .map(|(offset, _)| offset)
        .filter(|offset| {
            acquired
                .iter()
                .any(|it| (it.first_offset..=it.last_offset).contains(&offset.0))
        })
        .collect();
    shift.delivered.extend(&offsets);
    let mut partition = AcknowledgePartition::default();
    for range in acquired {
        let batch = AcknowledgementBatch::default()
            .with_first_offset(range.first_offset)
            .with_last_offset(range.last_offset)
            .with_acknowledge_types(vec![ACCEPT]);
        partition.acknowledgement_batches.push(batch);
    }
    let topic = AcknowledgeTopic::default()
        .with_topic_id(topic_id)
        .with_partitions(vec![partition]);
    let request = ShareAcknowledgeRequest::default()
        .with_group_id(Some(GroupId(WORKERS.into())))
        .with_member_id(Some(MEMBER.into()))
        .with_share_session_epoch(LAST_EPOCH)
        .with_topics(vec![topic]);
    let response = client.call(node, 1, &request, ANSWER).await.ok()?;
    let code = response.responses.first()?.partitions.first()?.error_code;
    (code == 0 && !offsets.is_empty()).then(|| shift.accepted.extend(offsets))
}
