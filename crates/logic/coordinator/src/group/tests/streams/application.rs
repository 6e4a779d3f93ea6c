//! Topologies, requests and threads for the tests of streams groups. The group is always `g`.

use types::{ErrorCode, TopicName};

use crate::group::tests::cluster::TestCluster;
use crate::group::tests::shell::Shell;
use crate::streams::*;
use crate::*;

pub(super) const SESSION_MS: i32 = 45_000;
pub(super) const REBALANCE_MS: i32 = 20_000;

pub(super) fn names(topics: &[&str]) -> Vec<TopicName> {
    topics.iter().map(|topic| TopicName::new(topic)).collect()
}

pub(super) fn internal(name: &str, partitions: i32) -> InternalTopic {
    InternalTopic {
        name: TopicName::new(name),
        partitions,
        replication_factor: 0,
        configs: Vec::new(),
    }
}

pub(super) fn reading(id: &str, sources: &[&str]) -> Subtopology {
    Subtopology {
        id: id.into(),
        source_topics: names(sources),
        ..Subtopology::default()
    }
}

pub(super) fn topology(subtopologies: impl Into<Vec<Subtopology>>) -> Topology {
    Topology {
        epoch: 0,
        subtopologies: subtopologies.into(),
    }
}

/// Subtopology `0` reads topic `in`, and has a store with the changelog `log`.
pub(super) fn counting() -> Topology {
    topology([Subtopology {
        changelog_topics: vec![internal("log", 0)],
        ..reading("0", &["in"])
    }])
}

/// A coordinator in whose cluster [`counting`] has this many tasks.
pub(super) fn with_tasks(count: i32) -> Shell {
    let mut shell = Shell::new(GroupConfig::default());
    shell.cluster = TestCluster::with(&[("in", count), ("log", count)]);
    shell
}

/// The tasks of subtopology `0` with these partitions.
pub(super) fn tasks(active: &[i32], standby: &[i32]) -> Tasks {
    let active = Task::list(Role::Active, "0", active.iter().copied());
    let standby = Task::list(Role::Standby, "0", standby.iter().copied());
    active.chain(standby).collect()
}

/// A thread of the application. It runs what the last response has told it.
#[derive(Debug, Clone)]
pub(super) struct Thread {
    /// The heartbeat with which the thread joins.
    pub(super) joining: StreamsGroupHeartbeatRequest,
    pub(super) epoch: i32,
    pub(super) tasks: Tasks,
    pub(super) endpoint_epoch: i32,
    pub(super) endpoints: Vec<EndpointPartitions>,
}

impl Thread {
    /// A thread with the topology [`counting`], in a group without delays.
    pub(super) fn new(member_id: &str, process_id: &str) -> Self {
        let joining = StreamsGroupHeartbeatRequest {
            api_version: 1,
            group_id: "g".into(),
            member_id: member_id.into(),
            member_epoch: 0,
            endpoint_epoch: 0,
            instance_id: None,
            rack_id: None,
            rebalance_timeout_ms: REBALANCE_MS,
            topology: Some(counting()),
            owned: Role::ALL.map(|_| Some(Vec::new())),
            process_id: Some(process_id.into()),
            endpoint: None,
            client_tags: None,
            task_offsets: None,
            task_end_offsets: None,
            shutdown_application: false,
            client_id: "client".into(),
            client_host: "/127.0.0.1".into(),
            settings: StreamsSettings {
                session_timeout_ms: SESSION_MS,
                initial_rebalance_delay_ms: 0,
                assignment_interval_ms: 0,
                assignor: AssignorSettings::default(),
            },
        };
        Self {
            joining,
            epoch: 0,
            tasks: Tasks::new(),
            endpoint_epoch: 0,
            endpoints: Vec::new(),
        }
    }

    pub(super) fn with(mut self, change: impl FnOnce(&mut StreamsGroupHeartbeatRequest)) -> Self {
        change(&mut self.joining);
        self
    }

    pub(super) fn with_standbys(self, count: usize) -> Self {
        self.with(|request| request.settings.assignor.standby_replicas = count)
    }

    /// Gives the thread an endpoint whose host is its process id.
    pub(super) fn with_endpoint(self) -> Self {
        self.with(|request| request.endpoint = request.process_id.clone().map(|host| Endpoint { host, port: 80 }))
    }

    /// The thread's next heartbeat, which reports its tasks.
    pub(super) fn request(&self) -> StreamsGroupHeartbeatRequest {
        let in_role = |role| Some(self.tasks.iter().filter(|task| task.role == role).cloned().collect());
        StreamsGroupHeartbeatRequest {
            member_epoch: self.epoch,
            endpoint_epoch: self.endpoint_epoch,
            topology: self.joining.topology.clone().filter(|_| self.epoch == 0),
            owned: Role::ALL.map(in_role),
            ..self.joining.clone()
        }
    }

    /// Acts on a response as Kafka Streams does.
    pub(super) fn obey(&mut self, response: &StreamsGroupHeartbeatResponse) {
        match response.error {
            ErrorCode::None => {
                self.epoch = response.member_epoch;
                self.endpoint_epoch = response.endpoint_epoch;
                if let Some(tasks) = &response.tasks {
                    self.tasks.clone_from(tasks);
                }
                if let Some(endpoints) = &response.endpoints {
                    self.endpoints.clone_from(endpoints);
                }
            }
            ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch => (self.epoch, self.tasks) = (0, Tasks::new()),
            _ => {}
        }
    }

    pub(super) fn beat(&mut self, shell: &mut Shell) -> StreamsGroupHeartbeatResponse {
        let response = send(shell, self.request());
        self.obey(&response);
        response
    }

    /// Leaves for good with epoch -1, or temporarily with -2.
    pub(super) fn leave(&mut self, shell: &mut Shell, epoch: i32) {
        self.epoch = epoch;
        assert_eq!(self.beat(shell).error, ErrorCode::None);
    }
}

/// Lets the coordinator decide a request. The response may wait for the commit of records.
pub(super) fn submit(shell: &mut Shell, request: GroupRequest) -> ReplyToken {
    let token = shell.token();
    let effects = shell.shard.decide(shell.now, token, request, &shell.cluster);
    shell.run(effects);
    token
}

pub(super) fn ask(shell: &mut Shell, request: GroupRequest) -> GroupResponse {
    let token = submit(shell, request);
    shell.delivered.remove(&token).unwrap()
}

pub(super) fn send(shell: &mut Shell, request: StreamsGroupHeartbeatRequest) -> StreamsGroupHeartbeatResponse {
    match ask(shell, GroupRequest::StreamsGroupHeartbeat(Box::new(request))) {
        GroupResponse::StreamsGroupHeartbeat(response) => response,
        other => panic!("{other:?}"),
    }
}

pub(super) fn describe(shell: &mut Shell) -> Result<DescribedStreamsGroup, ErrorCode> {
    let request = StreamsGroupDescribeRequest { group_id: "g".into() };
    match ask(shell, GroupRequest::StreamsGroupDescribe(request)) {
        GroupResponse::StreamsGroupDescribe(response) => response.0.map_err(|(error, _)| error),
        other => panic!("{other:?}"),
    }
}

pub(super) fn state(shell: &mut Shell) -> StreamsGroupState {
    describe(shell).unwrap().state
}

/// Lets the threads send heartbeats until the group is stable, and all of them know it.
pub(super) fn settle(shell: &mut Shell, threads: &mut [&mut Thread]) {
    for _ in 0..5 {
        for thread in &mut *threads {
            assert_eq!(thread.beat(shell).error, ErrorCode::None);
        }
    }
    assert_eq!(state(shell), StreamsGroupState::Stable);
}

pub(super) fn codes(response: &StreamsGroupHeartbeatResponse) -> Vec<StatusCode> {
    response.statuses.iter().map(|status| status.code).collect()
}

/// Another broker becomes the coordinator with the whole log.
pub(super) fn fail_over(shell: &mut Shell) {
    shell.fail_over(shell.log.len());
}
