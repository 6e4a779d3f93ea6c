//! Quorum operations for operators: DescribeQuorum, and adding and removing voters (KIP-595, KIP-853).
//!
//! As in Kafka, the offsets of voters and observers are positions in the metadata log. Brokers outside the quorum are
//! listed as observers, with the offsets from their sessions.

use std::collections::BTreeSet;
use std::time::Duration;

use metadata::control::authorize_voter_change;
use rpc::proto::{
    ChangeVotersCall, ChangeVotersReply, ControllerListener, QuorumReplica, QuorumStatusCall, QuorumStatusReply,
};
use types::{BrokerEpoch, BrokerId, DirectoryId, ErrorCode, MetadataOffset, Uuid};

use crate::raft::{MemberListener, MembershipError, ReplicaStatus, VoterAddress};
use crate::service::Controller;
use crate::writer::log_denial;

/// The upper limit of the timeout for adding a voter. It is long because the new voter first has to copy a snapshot.
const DEADLINE_MAX: Duration = Duration::from_secs(300);
/// Maximum length of a voter's host name, as in DNS. It is limited because the metadata log stores the name.
const MAX_HOST_BYTES: usize = 255;

impl Controller {
    /// The state of the quorum, as known by this node. Only the active controller knows the log end offsets of the
    /// other members.
    #[must_use]
    pub fn describe_quorum(&self) -> QuorumStatusReply {
        let status = self.quorum.status();
        let mut observers: Vec<QuorumReplica> = status.learners.iter().map(member).collect();
        let members: BTreeSet<BrokerId> = status
            .voters
            .iter()
            .chain(&status.learners)
            .map(|m| m.node_id)
            .collect();
        observers.extend(self.brokers_that_follow(&members));
        let image = self.image();
        QuorumStatusReply {
            leader_id: status.leader.map_or(-1, |leader| leader.0),
            term: status.term,
            clocks: None,
            high_watermark: end(status.commit_index),
            voters: status.voters.iter().map(member).collect(),
            observers,
            not_active: self.active_term().is_none().then(|| self.not_active()),
            release: Some(self.identity.release().to_message()),
            digest: None,
            metadata_offset: Some(image.offset().0),
            certificates: Vec::new(),
            level: image.cluster_id().map(|_| image.level().0),
        }
    }

    /// The state of the quorum according to the active controller. A standby controller asks the active one over the
    /// network.
    ///
    /// # Errors
    /// There is no active controller, or it doesn't answer.
    pub async fn ask_active(&self, deadline: Duration) -> Result<QuorumStatusReply, String> {
        self.status_of_active(None, deadline).await
    }

    /// Like [`Self::ask_active`]. If another controller is active, its reply includes the checksum of its image at
    /// `digest_offset`.
    pub(crate) async fn status_of_active(
        &self,
        digest_offset: Option<MetadataOffset>,
        deadline: Duration,
    ) -> Result<QuorumStatusReply, String> {
        let own = self.describe_quorum();
        let Some(elsewhere) = &own.not_active else {
            return Ok(own);
        };
        let address = elsewhere.address(self.quorum.listener_name());
        let address = address.ok_or("the metadata quorum has no leader")?;
        let call = QuorumStatusCall {
            clocks: None,
            header: Some(self.identity.header(BrokerEpoch::NONE)),
            digest_offset: digest_offset.map(|offset| offset.0),
        };
        let answer = self.network.quorum_status(&address, call, deadline).await;
        answer
            .map_err(|error| error.to_string())
            .and_then(|status| match status.not_active {
                None => Ok(status),
                Some(_) => Err("the metadata quorum is electing a leader".to_owned()),
            })
    }

    fn brokers_that_follow(&self, members: &BTreeSet<BrokerId>) -> Vec<QuorumReplica> {
        let image = self.image();
        let committed = self.quorum.images().borrow().offset;
        let brokers = image.brokers().filter(|broker| !members.contains(&broker.id));
        let observers = brokers.filter_map(|broker| {
            let session = self.sessions.of(broker.id, broker.epoch)?;
            let seen = millis(session.last_seen.elapsed());
            Some(QuorumReplica {
                node_id: broker.id.0,
                directory_id: directory(broker.directories.first().copied()),
                log_end_offset: end(self.quorum.index_at(session.applied)),
                last_fetch_ms_ago: seen,
                last_caught_up_ms_ago: if session.applied >= committed { seen } else { -1 },
                ..QuorumReplica::default()
            })
        });
        observers.collect()
    }

    /// Adds or removes one voter.
    pub(crate) async fn change_quorum(&self, call: ChangeVotersCall) -> ChangeVotersReply {
        if let Some(refusal) = self.refusal_of_client(&call) {
            return refusal;
        }
        let node = BrokerId(call.node_id);
        let Ok(directory) = Uuid::from_slice(&call.directory_id).map(DirectoryId) else {
            return answer(ErrorCode::InvalidRequest, "the directory id must have 16 bytes");
        };
        let changed = if call.remove {
            self.quorum.remove_voter(node, directory).await
        } else {
            let address = call.address(self.quorum.listener_name());
            if address
                .as_ref()
                .is_some_and(|address| address.host.len() > MAX_HOST_BYTES)
            {
                return answer(ErrorCode::InvalidRequest, "the host name is too long");
            }
            let address = address.map(|address| VoterAddress {
                node_id: Some(node),
                host: address.host,
                port: address.port,
            });
            let deadline = Duration::from_millis(u64::from(call.deadline_ms)).min(DEADLINE_MAX);
            self.quorum.add_voter(node, directory, address, deadline).await
        };
        match changed {
            Ok(()) => ChangeVotersReply::default(),
            Err(MembershipError::NotLeader) => ChangeVotersReply {
                not_active: Some(self.not_active()),
                ..ChangeVotersReply::default()
            },
            Err(error) => {
                let change = if call.remove { "remove" } else { "add" };
                tracing::warn!(node_id = %node, change, %error, "failed to change the voters");
                answer(code(&error), &error.to_string())
            }
        }
    }

    /// The reply to a client that may not change the voters. Only the active controller has the current ACLs.
    fn refusal_of_client(&self, call: &ChangeVotersCall) -> Option<ChangeVotersReply> {
        let (checked, denial) = authorize_voter_change(&self.image(), call.origin.as_ref()?, &self.config.defaults);
        let error = checked.err()?;
        if self.active_term().is_none() {
            return Some(ChangeVotersReply {
                not_active: Some(self.not_active()),
                ..ChangeVotersReply::default()
            });
        }
        if let Some(denial) = &denial {
            log_denial(denial, &self.config.audit);
        }
        Some(answer(error.code, &error.message))
    }
}

fn code(error: &MembershipError) -> ErrorCode {
    match error {
        MembershipError::NotLeader => ErrorCode::NotController,
        MembershipError::AlreadyVoter(_) | MembershipError::StillAlive { .. } => ErrorCode::DuplicateVoter,
        MembershipError::Unknown(_) => ErrorCode::VoterNotFound,
        MembershipError::InProgress
        | MembershipError::NotCaughtUp(_)
        | MembershipError::TooSlow { .. }
        | MembershipError::Unreachable { .. }
        | MembershipError::Rejected(_) => ErrorCode::RequestTimedOut,
        MembershipError::WouldLoseMajority { .. } | MembershipError::LastVoter(_) => ErrorCode::InvalidRequest,
    }
}

fn answer(code: ErrorCode, message: &str) -> ChangeVotersReply {
    ChangeVotersReply {
        error_code: i32::from(code.code()),
        error_message: message.to_owned(),
        not_active: None,
    }
}

fn member(replica: &ReplicaStatus) -> QuorumReplica {
    QuorumReplica {
        node_id: replica.node_id.0,
        directory_id: directory(Some(replica.directory_id)),
        log_end_offset: replica.matched_index.map_or(-1, end),
        last_fetch_ms_ago: replica.last_contact.map_or(-1, millis),
        last_caught_up_ms_ago: match replica.lag {
            Some(0) => replica.last_contact.map_or(-1, millis),
            _ => replica.last_caught_up.map_or(-1, millis),
        },
        host: replica.address.host.clone(),
        port: u32::from(replica.address.port),
        listeners: replica.listeners.iter().map(listener_message).collect(),
    }
}

pub(crate) fn listener_message(listener: &MemberListener) -> ControllerListener {
    ControllerListener {
        name: listener.name.clone(),
        host: listener.host.clone(),
        port: u32::from(listener.port),
    }
}

/// Converts the Raft index of a log's last entry to Kafka's log end offset, which is one higher.
fn end(index: u64) -> i64 {
    i64::try_from(index.saturating_add(1)).unwrap_or(i64::MAX)
}

fn directory(id: Option<DirectoryId>) -> bytes::Bytes {
    id.map(|id| id.0.as_bytes().to_vec().into()).unwrap_or_default()
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
