//! The share group `g` in a shard, with a stand-in for `__share_group_state`.

use std::collections::BTreeMap;

use types::{ErrorCode, Offset, PartitionIndex, TopicId, TopicName};

use crate::group::record::Assignment;
use crate::group::tests::cluster::TestCluster;
use crate::group::tests::shell::Shell;
use crate::*;

pub(super) const SESSION_MS: i32 = 45_000;
pub(super) const INTERVAL_MS: i32 = 1_000;

/// Sends a request to the shard, and returns its response.
macro_rules! ask {
    ($queue:expr, $kind:ident, $request:expr) => {{
        let request = crate::GroupRequest::$kind($request);
        let token = $queue.submit(request);
        match $queue.shell.answer(token).cloned() {
            Some(crate::GroupResponse::$kind(response)) => response,
            other => panic!("unexpected answer {other:?}"),
        }
    }};
}
pub(super) use ask;

pub(super) fn heartbeat(member_id: &str, epoch: i32) -> ShareGroupHeartbeatRequest {
    ShareGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: member_id.into(),
        member_epoch: epoch,
        rack_id: None,
        topics: None,
        client_id: "c".into(),
        client_host: "/h".into(),
        session_timeout_ms: SESSION_MS,
        assignment_interval_ms: INTERVAL_MS,
        is_repeated: false,
    }
}

pub(super) fn joining(member_id: &str, topics: &[&str]) -> ShareGroupHeartbeatRequest {
    ShareGroupHeartbeatRequest {
        topics: Some(topics.iter().map(|name| TopicName::new(name)).collect()),
        ..heartbeat(member_id, 0)
    }
}

pub(super) struct Queue {
    pub(super) shell: Shell,
    /// The state epoch and the start offset of each stored state.
    pub(super) states: BTreeMap<(TopicId, PartitionIndex), (i32, Offset)>,
}

impl Queue {
    pub(super) fn new(topics: &[(&str, i32)]) -> Self {
        Self::with_config(topics, GroupConfig::default())
    }

    pub(super) fn with_config(topics: &[(&str, i32)], config: GroupConfig) -> Self {
        let mut shell = Shell::new(config);
        shell.cluster = TestCluster::with(topics);
        let states = BTreeMap::new();
        Self { shell, states }
    }

    pub(super) fn submit(&mut self, request: GroupRequest) -> ReplyToken {
        let shell = &mut self.shell;
        let token = shell.token();
        let effects = shell.shard.decide(shell.now, token, request, &shell.cluster);
        shell.run(effects);
        token
    }

    /// Sends one heartbeat to the shard.
    pub(super) fn send(&mut self, request: &ShareGroupHeartbeatRequest) -> Result<ShareMembership, ErrorCode> {
        let response = ask!(self, ShareGroupHeartbeat, Box::new(request.clone()));
        response.0.map_err(|refusal| refusal.error)
    }

    /// Handles a heartbeat as the broker does: repeats it when the states exist.
    pub(super) fn beat(&mut self, mut request: ShareGroupHeartbeatRequest) -> ShareMembership {
        let mut membership = self.send(&request).unwrap();
        request.is_repeated = true;
        while membership.waits_for_state {
            assert!(self.settle(), "a member waits, and there is no work");
            membership = self.send(&request).unwrap();
        }
        membership
    }

    /// A member joins, has the topics' states created, and leaves.
    pub(super) fn visit(&mut self, topics: &[&str]) {
        self.beat(joining("visitor", topics));
        self.beat(heartbeat("visitor", -1));
    }

    pub(super) fn work(&mut self) -> ShareStateWork {
        ask!(self, ShareStateWork, "g".into()).0.unwrap()
    }

    /// Changes the stored states by the rules of their coordinator.
    pub(super) fn carry_out(&mut self, work: &ShareStateWork) -> ShareStateDone {
        let mut done = ShareStateDone {
            group_id: "g".into(),
            as_of: work.as_of,
            ..ShareStateDone::default()
        };
        for topic in &work.create {
            for partition in &topic.partitions {
                let state = self.states.entry((topic.topic_id, *partition));
                let (epoch, _) = state.or_insert((work.state_epoch, topic.start_offset));
                done.highest_state_epoch = done.highest_state_epoch.max(*epoch);
            }
            done.created.insert(topic.topic_id, topic.partitions.clone());
        }
        for (deleted, _) in &work.delete {
            self.states
                .retain(|(topic, _), (epoch, _)| topic != deleted || *epoch > work.state_epoch);
            done.deleted.push(*deleted);
        }
        done
    }

    pub(super) fn report(&mut self, done: ShareStateDone) -> Result<(), ErrorCode> {
        ask!(self, ShareStateDone, done).0.map_err(|refusal| refusal.error)
    }

    /// Does the group's work. Returns whether there was any.
    pub(super) fn settle(&mut self) -> bool {
        let work = self.work();
        let done = self.carry_out(&work);
        self.report(done).unwrap();
        !work.is_empty()
    }

    pub(super) fn describe(&mut self) -> Result<DescribedShareGroup, ErrorCode> {
        ask!(self, ShareGroupDescribe, "g".into())
            .0
            .map_err(|refusal| refusal.error)
    }

    /// The first step of AlterShareGroupOffsets. Returns the state epoch.
    pub(super) fn alter(&mut self, partitions: Assignment) -> Result<i32, ErrorCode> {
        let group_id = "g".into();
        let response = ask!(
            self,
            AlterShareOffsets,
            AlterShareOffsetsRequest { group_id, partitions }
        );
        response.0.map_err(|refusal| refusal.error)
    }

    pub(super) fn delete_offsets(&mut self, topics: &[&str]) -> Result<Vec<TopicDeletion>, ErrorCode> {
        let response = ask!(self, DeleteShareOffsets, deletion_of(topics));
        response.0.map_err(|refusal| refusal.error)
    }

    pub(super) fn delete_group(&mut self) -> ErrorCode {
        ask!(self, DeleteGroups, vec!["g".into()]).results[0].1
    }

    pub(super) fn fail_over(&mut self) {
        self.shell.fail_over(self.shell.log.len());
    }

    /// Lets the shard forget the topics that the cluster no longer has.
    pub(super) fn notice_deleted_topics(&mut self) {
        let missing = self.shell.shard.missing_topics(&self.shell.cluster);
        let records = self.shell.shard.on_topics_deleted(&missing);
        self.shell.run(GroupEffects {
            records,
            ..GroupEffects::default()
        });
    }

    pub(super) fn id(&self, topic: &str) -> TopicId {
        self.shell.cluster.view(topic).unwrap().id
    }

    pub(super) fn partitions(&self, topics: &[(&str, &[i32])]) -> Assignment {
        let of =
            |(name, indexes): &(&str, &[i32])| (self.id(name), indexes.iter().copied().map(PartitionIndex).collect());
        topics.iter().map(of).collect()
    }
}

pub(super) fn deletion_of(topics: &[&str]) -> DeleteShareOffsetsRequest {
    DeleteShareOffsetsRequest {
        group_id: "g".into(),
        topics: topics.iter().map(|name| TopicName::new(name)).collect(),
    }
}
