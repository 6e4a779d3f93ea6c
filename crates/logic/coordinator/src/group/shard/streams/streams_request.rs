//! The request and the response of StreamsGroupHeartbeat, and the checks that need no group. Clients and Kafka's tests
//! match the reasons of the refusals, so they are Kafka's.

use types::ErrorCode;

use crate::CoordinatorResponse;
use crate::encoding::MAX_STRING_BYTES;
use crate::group::consumer::AWAY;
use crate::group::streams::{
    Endpoint, EndpointPartitions, InternalTopic, MAX_TASKS, Refusal, ReportedOffsets, Role, Status,
    StreamsMemberMetadata, StreamsSettings, Task, TaskId, TaskOffsets, Tasks, Topology,
};

/// The rebalance timeout of a heartbeat that doesn't change it.
const UNCHANGED: i32 = -1;

/// StreamsGroupHeartbeat (key 88). Absent fields keep their values from the member's earlier heartbeats.
#[derive(Debug, Clone)]
pub struct StreamsGroupHeartbeatRequest {
    /// The request's version. Clients know the status for missing client tags from v1 on.
    pub api_version: i16,
    /// The group id, which is the application id.
    pub group_id: String,
    /// The member id. The client chooses it.
    pub member_id: String,
    /// The member epoch. 0 means join, -1 means leave, and -2 means that a static member leaves temporarily.
    pub member_epoch: i32,
    /// The epoch of the list of endpoints that the member knows.
    pub endpoint_epoch: i32,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<String>,
    /// `client.rack`
    pub rack_id: Option<String>,
    /// The rebalance timeout in milliseconds, or -1 if it is unchanged.
    pub rebalance_timeout_ms: i32,
    /// The application's topology. Only a joining member sends it.
    pub topology: Option<Topology>,
    /// The tasks that the member runs, in the order of [`Role::ALL`]. A member sends all three lists or none.
    pub owned: [Option<Vec<Task>>; 3],
    /// Identifies the instance of the application.
    pub process_id: Option<String>,
    /// The instance's address for interactive queries.
    pub endpoint: Option<Endpoint>,
    /// The `client.tag.*` settings.
    pub client_tags: Option<Vec<(String, String)>>,
    /// How far the member's copies of the tasks' state have got.
    pub task_offsets: Option<Vec<(TaskId, i64)>>,
    /// Where the tasks' changelogs end.
    pub task_end_offsets: Option<Vec<(TaskId, i64)>>,
    /// Whether the member asks all members to shut down.
    pub shutdown_application: bool,
    /// The client id from the request's header.
    pub client_id: String,
    /// The client's address in Kafka's format, for example `/127.0.0.1`.
    pub client_host: String,
    /// The group's settings when the request arrived.
    pub settings: StreamsSettings,
}

/// The response to StreamsGroupHeartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamsGroupHeartbeatResponse {
    /// The error code, or NONE on success.
    pub error: ErrorCode,
    /// The reason for the error.
    pub message: Option<String>,
    /// The member's epoch. 0 if there is an error.
    pub member_epoch: i32,
    /// The conditions that hold at the moment.
    pub statuses: Vec<Status>,
    /// The member's assignment. Present if the member joins, if the assignment has changed, or if the member reports
    /// other tasks.
    pub tasks: Option<Tasks>,
    /// The epoch of the list of endpoints.
    pub endpoint_epoch: i32,
    /// The list of endpoints. Present if the member may not know it.
    pub endpoints: Option<Vec<EndpointPartitions>>,
    /// The internal topics that the broker must create, with the client's permissions.
    pub topics_to_create: Vec<InternalTopic>,
}

impl StreamsGroupHeartbeatResponse {
    /// A response with an error and its reason.
    #[must_use]
    pub fn error(error: ErrorCode, message: Option<String>) -> Self {
        Self {
            error,
            message,
            ..Self::accepted(0)
        }
    }

    pub(super) fn accepted(member_epoch: i32) -> Self {
        Self {
            error: ErrorCode::None,
            message: None,
            member_epoch,
            statuses: Vec::new(),
            tasks: None,
            endpoint_epoch: 0,
            endpoints: None,
            topics_to_create: Vec::new(),
        }
    }
}

impl CoordinatorResponse for StreamsGroupHeartbeatResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self::error(error, None)
    }
}

impl StreamsGroupHeartbeatRequest {
    /// Checks the request by itself. The broker calls this, too, because every broker refuses a malformed request.
    ///
    /// # Errors
    /// INVALID_REQUEST or STREAMS_INVALID_TOPOLOGY, with the reason.
    pub fn check(&self) -> Result<(), (ErrorCode, String)> {
        let mut subtopologies = self.topology.iter().flat_map(|topology| &topology.subtopologies);
        let has_patterns = subtopologies.any(|each| !each.source_topic_patterns.is_empty());
        refuse_if(
            has_patterns,
            "Regular expressions for source topics are not supported yet.",
        )?;
        self.check_texts()?;
        match self.member_epoch {
            0 => self.check_joining()?,
            AWAY => refuse_if(self.instance_id.is_none(), "InstanceId can't be null.")?,
            epoch @ ..AWAY => {
                let reason = format!("MemberEpoch is {epoch}, but must be greater than or equal to -2.");
                return Err((ErrorCode::InvalidRequest, reason));
            }
            _ => {}
        }
        let lists = self.owned.iter().flatten().count();
        refuse_if(
            lists != 0 && lists != self.owned.len(),
            "If one task-type is non-null, all must be non-null.",
        )?;
        refuse_if(
            !self.joins() && self.topology.is_some(),
            "Topology can only be provided when (re-)joining.",
        )
    }

    fn check_texts(&self) -> Result<(), Refusal> {
        let ids = [
            ("MemberId", Some(&self.member_id)),
            ("GroupId", Some(&self.group_id)),
            ("InstanceId", self.instance_id.as_ref()),
            ("RackId", self.rack_id.as_ref()),
        ];
        for (field, id) in ids {
            if id.is_some_and(|id| id.trim().is_empty()) {
                return Err((ErrorCode::InvalidRequest, format!("{field} can't be empty.")));
            }
        }
        let tags = self.client_tags.iter().flatten().flat_map(|(key, value)| [key, value]);
        let host = self.endpoint.as_ref().map(|endpoint| &endpoint.host);
        let ids = ids.into_iter().filter_map(|(_, id)| id);
        let mut texts = ids.chain(&self.process_id).chain(host).chain(tags);
        refuse_if(
            texts.any(|text| text.len() > MAX_STRING_BYTES),
            "An id, a host or a client tag is too long.",
        )
    }

    fn check_joining(&self) -> Result<(), Refusal> {
        refuse_if(
            self.rebalance_timeout_ms == UNCHANGED,
            "RebalanceTimeoutMs must be provided in first request.",
        )?;
        for (role, list) in Role::ALL.iter().zip(&self.owned) {
            if list.as_ref().is_none_or(|list| !list.is_empty()) {
                let reason = format!("{role:?}Tasks must be empty when (re-)joining.");
                return Err((ErrorCode::InvalidRequest, reason));
            }
        }
        match &self.topology {
            Some(topology) => topology.validate(),
            None => refuse_if(true, "Topology must be non-null when (re-)joining."),
        }
    }

    pub(super) fn joins(&self) -> bool {
        self.member_epoch == 0
    }

    /// The tasks that the member runs, if it reports them.
    pub(super) fn owned_tasks(&self) -> Option<Tasks> {
        let is_reported = self.owned.iter().all(Option::is_some);
        is_reported.then(|| self.owned.iter().flatten().flatten().cloned().collect())
    }

    /// The member's metadata after this heartbeat.
    pub(super) fn updated(&self, before: StreamsMemberMetadata) -> StreamsMemberMetadata {
        let tags = self.client_tags.as_ref().map(|tags| tags.iter().cloned().collect());
        StreamsMemberMetadata {
            instance_id: self.instance_id.clone().or(before.instance_id),
            rack_id: self.rack_id.clone().or(before.rack_id),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout_ms: match self.rebalance_timeout_ms {
                UNCHANGED => before.rebalance_timeout_ms,
                timeout_ms => timeout_ms,
            },
            topology_epoch: self.topology.as_ref().map_or(before.topology_epoch, |sent| sent.epoch),
            process_id: self.process_id.clone().unwrap_or(before.process_id),
            // A static member may come back without the endpoint that it had.
            endpoint: (self.endpoint.clone()).or(before.endpoint.filter(|_| !self.joins())),
            client_tags: tags.unwrap_or(before.client_tags),
        }
    }

    /// The member's offsets after this heartbeat, or `None` if it reports none.
    pub(super) fn reported_offsets(
        &self,
        before: Option<&ReportedOffsets>,
    ) -> Result<Option<ReportedOffsets>, Refusal> {
        if self.task_offsets.is_none() && self.task_end_offsets.is_none() {
            return Ok(None);
        }
        let mut reported = before.cloned().unwrap_or_default();
        if let Some(offsets) = &self.task_offsets {
            reported.offsets = by_task(offsets)?;
        }
        if let Some(offsets) = &self.task_end_offsets {
            reported.end_offsets = by_task(offsets)?;
        }
        Ok(Some(reported))
    }
}

fn by_task(offsets: &[(TaskId, i64)]) -> Result<TaskOffsets, Refusal> {
    refuse_if(offsets.len() > MAX_TASKS, "There are too many task offsets.")?;
    let by_task: TaskOffsets = offsets.iter().cloned().collect();
    refuse_if(by_task.len() < offsets.len(), "A task has more than one offset.")?;
    Ok(by_task)
}

fn refuse_if(is_wrong: bool, reason: &str) -> Result<(), Refusal> {
    if is_wrong {
        Err((ErrorCode::InvalidRequest, reason.to_owned()))
    } else {
        Ok(())
    }
}
