//! The administrator of the share group and its topic.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt;
use rand::seq::SliceRandom;
use types::{ErrorCode, Offset};
use wire::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use wire::messages::{
    AlterPartitionReassignmentsRequest, AlterShareGroupOffsetsRequest, BrokerId, DescribeShareGroupOffsetsRequest,
    ElectLeadersRequest, GroupId, TopicName,
};

use super::course::LETTERS;
use super::ledger::{Alteration, Conduct, Described, SharedQueue};
use crate::clients::{CREATE_MS, Clients, GROUP, TOPIC, configuration, deletion};
use crate::transactions::{Router, Target};

const ANSWER: Duration = Duration::from_millis(1_500);
/// The resource type of groups in IncrementalAlterConfigs.
const GROUP_RESOURCE: i8 = 32;
/// The administrator deletes records, and alters offsets, at most this far before the end of a partition.
const REACH: i64 = 150;

#[derive(Debug)]
pub(super) struct Administrator {
    router: Router,
    queue: SharedQueue,
}

impl Administrator {
    pub(super) fn new(clients: Clients, queue: SharedQueue, seed: u64) -> Self {
        let router = Router::new(clients, seed).expecting(&[ErrorCode::NonEmptyGroup]);
        Self { router, queue }
    }

    /// Gives the group the settings in the ledger.
    pub(super) async fn configure(mut self) {
        let settings = self.queue.lock().settings;
        let lock_ms = settings.lock_ms.to_string();
        let configs = [
            (!settings.starts_at_latest, ("share.auto.offset.reset", "earliest")),
            (settings.read_committed, ("share.isolation.level", "read_committed")),
            (settings.has_letters, ("errors.deadletterqueue.topic.name", LETTERS)),
            (settings.has_retry_delay, ("klamm.share.retry.delay.ms", "100")),
            (settings.is_ordered, ("klamm.share.order", "key")),
            (settings.is_ordered, ("share.record.lock.duration.ms", lock_ms.as_str())),
            (true, ("errors.deadletterqueue.copy.record.enable", "true")),
        ];
        let configs: Vec<_> = configs.into_iter().filter(|it| it.0).map(|it| it.1).collect();
        let request = configuration(GROUP_RESOURCE, GROUP.into(), &configs);
        let client = &mut self.router.client;
        loop {
            let node = client.any_broker();
            let response = client.call(node, 1, &request, ANSWER).await;
            if response.is_ok_and(|it| it.responses.first().is_some_and(|it| it.error_code == 0)) {
                return;
            }
            client.back_off().await;
        }
    }

    /// Describes the group's offsets again and again.
    pub(super) async fn describe(mut self) {
        let group = DescribeShareGroupOffsetsRequestGroup::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_topics(None);
        let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
        loop {
            self.router.client.rest(100..300).await;
            let sent = self
                .router
                .attempt(Target::Group, 1, &request, |it| Some(it.groups.first()?.error_code));
            let Some((exchange, Ok(response))) = sent.await else {
                continue;
            };
            let topics = response.groups.iter().flat_map(|group| &group.topics);
            let partitions = topics.flat_map(|topic| &topic.partitions);
            let known = partitions.filter(|it| it.error_code == 0 && it.start_offset >= 0);
            self.queue.lock().described.extend(known.map(|it| Described {
                position: (it.partition_index, Offset(it.start_offset)),
                lag: it.lag,
                exchange,
            }));
        }
    }

    /// Deletes records now and then, until the producers stop.
    pub(super) async fn delete_records(mut self) {
        while !self.router.client.clients.stopping() {
            self.router.client.rest(300..3_000).await;
            let offsets = self.draw_offsets();
            let client = &mut self.router.client;
            let partition = client.dice.random_range(0..2);
            client.refresh().await;
            if let (Some(below), Some(leader)) = (offsets.get(&partition), client.find_leader(partition).await) {
                client.clients.count_fault("DeleteRecords");
                let deleted = ((partition, *below), client.clients.now_ms());
                self.queue.lock().deletions.push(deleted);
                // The simulator allows the deletion at its next check.
                client.rest(20..30).await;
                let request = deletion(TopicName(TOPIC.into()), partition, *below);
                let response = client.call(leader.node, 2, &request, ANSWER).await.ok();
                if response.and_then(|it| Some(it.topics.first()?.partitions.first()?.error_code)) == Some(0) {
                    client.clients.history.deleted(TOPIC, partition, *below);
                    let confirmed = ((partition, *below), client.clients.now_ms());
                    self.queue.lock().confirmed_deletions.push(confirmed);
                }
            }
        }
    }

    /// Gives a partition another preferred leader now and then, and has it elected, until the producers stop.
    pub(super) async fn move_leaders(mut self) {
        let client = &mut self.router.client;
        let election = ElectLeadersRequest::default()
            .with_topic_partitions(None)
            .with_timeout_ms(CREATE_MS);
        while !client.clients.stopping() {
            client.rest(50..2_500).await;
            client.clients.count_fault("preferred election");
            let mut replicas: Vec<BrokerId> = (1..=client.clients.nodes).map(BrokerId).collect();
            replicas.shuffle(&mut client.dice);
            let partition = ReassignablePartition::default()
                .with_partition_index(client.dice.random_range(0..2))
                .with_replicas(Some(replicas));
            let topic = ReassignableTopic::default()
                .with_name(TopicName(TOPIC.into()))
                .with_partitions(vec![partition]);
            let request = AlterPartitionReassignmentsRequest::default()
                .with_topics(vec![topic])
                .with_timeout_ms(CREATE_MS);
            let node = client.any_broker();
            let _ = client.call(node, 0, &request, ANSWER).await;
            let _ = client.call(node, 2, &election, ANSWER).await;
        }
    }

    /// Sends the members away, alters the group's offsets, and lets the members return.
    pub(super) async fn alter_offsets(mut self) {
        self.router.client.rest(200..3_000).await;
        self.router.client.clients.count_fault("altered offsets");
        let start_offsets = self.draw_offsets();
        let partitions = start_offsets.iter().map(|(partition, offset)| {
            AlterShareGroupOffsetsRequestPartition::default()
                .with_partition_index(*partition)
                .with_start_offset(offset.0)
        });
        let topic = AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(TopicName(TOPIC.into()))
            .with_partitions(partitions.collect());
        let request = AlterShareGroupOffsetsRequest::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_topics(vec![topic]);
        self.queue.lock().conduct = Conduct::Away;
        self.queue.lock().alteration = Some(Alteration {
            sent_ms: self.now_ms(),
            start_offsets,
            is_confirmed: false,
        });
        loop {
            let sent = self.router.ask(Target::Group, 0, &request, |response| {
                let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
                let mut codes = partitions.map(|it| it.error_code).chain([response.error_code]);
                codes.find(|code| *code != 0).or(Some(0))
            });
            if sent.await.is_ok() {
                break;
            }
            self.router.client.back_off().await;
        }
        let queue = &mut *self.queue.lock();
        queue.alteration.iter_mut().for_each(|it| it.is_confirmed = true);
        queue.conduct = Conduct::Unruly;
    }

    /// Draws a recent committed offset of each partition. It may be before, in or after the window.
    fn draw_offsets(&mut self) -> BTreeMap<i32, Offset> {
        let (ends, dice) = (self.queue.lock().ends.clone(), &mut self.router.client.dice);
        let drawn =
            |(partition, end): (i32, Offset)| (partition, Offset(dice.random_range((end.0 - REACH).max(0)..=end.0)));
        ends.into_iter().map(drawn).collect()
    }

    fn now_ms(&self) -> u64 {
        self.router.client.clients.now_ms()
    }
}
