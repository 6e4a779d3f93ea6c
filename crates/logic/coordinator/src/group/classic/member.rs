//! A member of a classic group.

use bytes::Bytes;
use types::{ErrorCode, TimestampMs};

use crate::group::record::PersistedMember;
use crate::{GroupEffects, JoinGroupResponse, JoinProtocol, ReplyToken, SyncGroupResponse};

/// The state of one member of a classic group. The group stores it under the member id.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub(crate) group_instance_id: Option<String>,
    pub(crate) client_id: String,
    pub(crate) client_host: String,
    pub(crate) rebalance_timeout_ms: i32,
    pub(crate) session_timeout_ms: i32,
    /// The protocols that the member supports, in its order of preference and without duplicates.
    pub(crate) protocols: Vec<JoinProtocol>,
    pub(crate) assignment: Bytes,
    pub(crate) awaiting_join: Option<ReplyToken>,
    pub(crate) awaiting_sync: Option<ReplyToken>,
    /// Whether the member is waiting for its first JoinGroup response. A member's session normally can't expire while
    /// it waits for a response. A new member's session can expire, because its client may have given up on the join.
    pub(crate) is_new: bool,
    /// When the session expires. The deadline is suspended while the member waits for a response.
    pub(crate) session_deadline: TimestampMs,
}

impl Member {
    pub(crate) fn is_static(&self) -> bool {
        self.group_instance_id.is_some()
    }

    /// Whether the member is waiting for a JoinGroup or SyncGroup response, so that it can't send heartbeats and its
    /// session must not expire. Always false for a new member (`is_new`).
    pub(crate) fn awaits_response(&self) -> bool {
        !self.is_new && (self.awaiting_join.is_some() || self.awaiting_sync.is_some())
    }

    pub(crate) fn restart_session(&mut self, now: TimestampMs) {
        self.session_deadline = now.plus_timeout(self.session_timeout_ms);
    }

    /// Answers the member's waiting JoinGroup and SyncGroup with `error`. The JoinGroup response carries `member_id`.
    pub(crate) fn refuse_waiting(&mut self, effects: &mut GroupEffects, error: ErrorCode, member_id: &str) {
        if let Some(token) = self.awaiting_join.take() {
            effects.reply(token, JoinGroupResponse::error(error, member_id));
        }
        if let Some(token) = self.awaiting_sync.take() {
            effects.reply(token, SyncGroupResponse::error(error));
        }
    }

    /// The member's metadata for a protocol. Empty if the member doesn't support it.
    pub(crate) fn metadata(&self, protocol: Option<&str>) -> Bytes {
        let offered = self
            .protocols
            .iter()
            .find(|offered| Some(offered.name.as_str()) == protocol);
        offered.map(|offered| offered.metadata.clone()).unwrap_or_default()
    }

    pub(crate) fn from_record(record: &PersistedMember, protocol: Option<&str>, now: TimestampMs) -> Self {
        Self {
            group_instance_id: record.group_instance_id.clone(),
            client_id: record.client_id.clone(),
            client_host: record.client_host.clone(),
            rebalance_timeout_ms: record.rebalance_timeout_ms,
            session_timeout_ms: record.session_timeout_ms,
            protocols: vec![JoinProtocol {
                name: protocol.unwrap_or_default().to_owned(),
                metadata: record.subscription.clone(),
            }],
            assignment: record.assignment.clone(),
            awaiting_join: None,
            awaiting_sync: None,
            is_new: false,
            session_deadline: now.plus_timeout(record.session_timeout_ms),
        }
    }

    pub(crate) fn to_record(&self, member_id: &str, protocol: Option<&str>, assignment: Bytes) -> PersistedMember {
        PersistedMember {
            member_id: member_id.to_owned(),
            group_instance_id: self.group_instance_id.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            session_timeout_ms: self.session_timeout_ms,
            subscription: self.metadata(protocol),
            assignment,
        }
    }
}
