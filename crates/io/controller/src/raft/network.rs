//! openraft's network on top of [`RaftTransport`].
//!
//! ANSWER-1: any process can join as a learner, with an address that it controls, so not every response is trusted. A
//! response may report a higher term, or a forced recovery of the quorum without this node. Such a report is trusted
//! only if the response has a voter's node id, directory id and cluster id. If a learner reports a higher term, the
//! leader only starts an occasional election to raise its own term above the learner's (RAFT-9).
//!
//! ANSWER-2: no response can make openraft panic or resend data endlessly (see `answers`).

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use prost::Message;
use tokio::sync::watch;

use super::answers::{AppendOutcome, Matched, Resumption};
use super::codec::{entry_to, log_id_from, log_id_to, member_from, member_to, vote_from, vote_to};
use super::files::identity::Identity;
use super::files::snapshots::SnapshotFile;
use super::log_store::LogStore;
use super::members::learner_terms::LearnerTerms;
use super::members::moved::MovedVoters;
use super::members::promises::Promise;
use super::members::restored::LOST_ENTRIES_HINT;
use super::node::report_fatal;
use super::peers::Peers;
use super::proto::append_response::Outcome;
use super::proto::raft_request::Call;
use super::proto::raft_response::Reply;
use super::runtime::run_blocking;
use super::type_config::{Member, Metrics, MetricsReceiver, Snapshot, TypeConfig, Vote, has_voter, node_of};
use super::{FatalError, RaftTransport, TransportError, VoterAddress, proto};

type Request<T> = Result<T, RPCError<TypeConfig>>;

/// Size of a snapshot chunk.
const CHUNK_BYTES: usize = 1 << 20;
/// Timeout of each attempt to send one snapshot chunk.
const CHUNK_DEADLINE: Duration = Duration::from_secs(10);
const CHUNK_ATTEMPTS: u32 = 5;
/// A vote waits for the voter's disk, and counts however late it comes. The next election doesn't wait for this call.
const VOTE_DEADLINE: Duration = Duration::from_secs(120);

/// Sends Raft requests to the other members, and adds this node's identity to each.
#[derive(Debug)]
pub(super) struct Wire {
    pub(super) member: Member,
    pub(super) raft_id: u64,
    /// The name of the listener that this node uses to connect to the other members.
    pub(super) listener_name: String,
    pub(super) identity: Arc<Identity>,
    pub(super) transport: Arc<dyn RaftTransport>,
    pub(super) peers: Peers,
    pub(super) delays: rpc::Delays,
    pub(super) moved: MovedVoters,
    /// Timeout of an append, which waits for the follower's disk.
    pub(super) append_deadline: Duration,
    pub(super) install_deadline: Duration,
    pub(super) fatal: watch::Sender<Option<FatalError>>,
    /// The source of the current voter set. It is set once Raft has started.
    pub(super) votes: Votes,
    pub(super) matched: Matched,
    pub(super) learner_terms: LearnerTerms,
    /// This node's Raft log. It also stores what each member has voted and acknowledged (RAFT-8).
    pub(super) log: LogStore,
}

/// The current voters, from Raft's metrics.
#[derive(Default)]
pub(super) struct Votes(pub(super) OnceLock<MetricsReceiver>);

impl std::fmt::Debug for Votes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Votes").finish_non_exhaustive()
    }
}

impl Wire {
    /// What is added to a timeout because this node or the member is busy.
    pub(super) fn slack(&self, raft_id: u64) -> Duration {
        self.delays.slack(node_of(raft_id))
    }

    /// The address at which this node reaches a member (RAFT-10, FIND-1).
    pub(super) fn address_of(&self, member: &Member) -> VoterAddress {
        self.moved.address(member.raft_id(), self.advertised(member))
    }

    /// The address that this description of a member has for this node's listener.
    pub(super) fn advertised(&self, member: &Member) -> VoterAddress {
        member.address_on(&self.listener_name)
    }

    /// Sends a request to a member. `to` is its Raft id, or 0 if only its address is known. A refusal becomes an error.
    pub(super) async fn call(
        &self,
        address: &VoterAddress,
        to: u64,
        call: Call,
        deadline: Duration,
    ) -> Result<Reply, TransportError> {
        let (reply, _) = self.call_member(address, to, call, deadline).await?;
        Ok(reply)
    }

    /// Sends a request. Also returns whether the response comes from the voter `to` (ANSWER-1).
    async fn call_member(
        &self,
        address: &VoterAddress,
        to: u64,
        call: Call,
        deadline: Duration,
    ) -> Result<(Reply, bool), TransportError> {
        let request = proto::RaftRequest {
            from: Some(member_to(&self.member)),
            to,
            cluster_id: self.identity.cluster_id().map(|id| id.0).unwrap_or_default(),
            call: Some(call),
            recoveries: self.identity.recoveries(),
            promised: self.log.promises().of(to),
        };
        let bytes = self
            .transport
            .call(address, Bytes::from(request.encode_to_vec()), deadline)
            .await?;
        let response =
            proto::RaftResponse::decode(bytes).map_err(|error| TransportError::Refused(error.to_string()))?;
        let from = response.from.and_then(|from| member_from(from).ok());
        if let Some(from) = &from {
            self.note_address(from);
            let is_other_node = address.node_id.is_some_and(|meant| meant != from.node_id);
            // A blank node may be waiting for another cluster, so only an equal cluster id proves the connection.
            let is_other_cluster = response.cluster_id != request.cluster_id;
            // A node that leads alone asks its bootstrap address all the time, and expects its own answer.
            let leads = |metrics: &MetricsReceiver| metrics.borrow_watched().state.is_leader();
            let is_this_node = from.raft_id() == self.raft_id && !self.votes.0.get().is_some_and(leads);
            if is_other_node || is_other_cluster || is_this_node {
                self.transport.resolve_again(address);
            }
        }
        let by_voter = from
            .as_ref()
            .is_some_and(|from| self.is_voter(to, from, &response.cluster_id));
        if by_voter && let Some(voter) = &from {
            self.hear_promise(response.promised, voter);
        }
        match response.reply {
            Some(Reply::Refusal(refusal)) => {
                if by_voter
                    && refusal.reason() == proto::refusal::Reason::Outdated
                    && let Some(outdated) = self.identity.outdated(u64::MAX, true)
                {
                    report_fatal(&self.fatal, outdated);
                }
                Err(TransportError::Refused(refusal.message))
            }
            Some(reply) => {
                // A leader also answers the pre-votes of a voter that it has removed, which must notice the silence.
                let is_pre_vote = matches!(request.call, Some(Call::PreVote(_)));
                if !is_pre_vote && from.is_some_and(|from| from.raft_id() == to) {
                    self.peers.heard_from(to);
                }
                Ok((reply, by_voter))
            }
            None => Err(TransportError::Refused("empty response".to_owned())),
        }
    }

    /// Handles `voter`'s report of what this node has voted or acknowledged earlier. Logs a warning if this node's log
    /// has lost that data (RAFT-8).
    pub(super) fn hear_promise(&self, promise: Option<proto::Promise>, voter: &Member) {
        if self.log.promises().hear(promise, |promise| self.log.keeps(promise)) {
            tracing::warn!(
                this_node = %self.member,
                reported_by = %voter,
                hint = LOST_ENTRIES_HINT,
                "this node has lost metadata records that it acknowledged"
            );
        }
    }

    /// This member's earlier vote or acknowledgement that its log lacks after a disk restore, if any.
    pub(super) fn owed(&self) -> Option<Promise> {
        self.log.promises().owed(self.log.vote_term(), self.log.last_log_id())
    }

    /// Whether the sender of a response (`from`, `cluster_id`) is the addressed member `to`, and a voter of this
    /// cluster.
    pub(super) fn is_voter(&self, to: u64, from: &Member, cluster_id: &str) -> bool {
        let of_this_cluster = self.identity.cluster_id().is_some_and(|own| own.0 == cluster_id);
        of_this_cluster
            && self.votes.0.get().is_some_and(|metrics| {
                let metrics: &Metrics = &metrics.borrow_watched();
                let membership = metrics.membership_config.membership();
                let same = |known: &Member| known.node_id == from.node_id && known.directory_id == from.directory_id;
                has_voter(membership, to) && membership.get_node(&to).is_some_and(same)
            })
    }
}

/// Creates a [`Peer`] for each member.
#[derive(Debug)]
pub(super) struct Network(pub(super) Arc<Wire>);

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, node: &Member) -> Peer {
        Peer {
            wire: Arc::clone(&self.0),
            target,
            first_address: self.0.address_of(node),
        }
    }
}

/// The connection to one member.
#[derive(Debug)]
pub(super) struct Peer {
    wire: Arc<Wire>,
    target: u64,
    /// The address to use until Raft's metrics list the member.
    first_address: VoterAddress,
}

impl Peer {
    /// The address in the newest membership. openraft keeps a `Peer` for a whole term, even if the member moves.
    fn address(&self) -> VoterAddress {
        let newest = self.wire.votes.0.get().and_then(|metrics| {
            let metrics: &Metrics = &metrics.borrow_watched();
            let member = metrics.membership_config.membership().get_node(&self.target)?;
            Some(self.wire.address_of(member))
        });
        newest.unwrap_or_else(|| self.first_address.clone())
    }

    async fn call(&self, what: RPCTypes, call: Call, deadline: Duration) -> Request<(Reply, bool)> {
        let deadline = deadline + self.wire.slack(self.target);
        self.wire
            .call_member(&self.address(), self.target, call, deadline)
            .await
            .map_err(|error| match error {
                TransportError::Timeout => RPCError::Timeout(Timeout {
                    action: what,
                    id: self.wire.raft_id,
                    target: self.target,
                    timeout: deadline,
                }),
                // Report both errors as `Unreachable`, so that openraft pauses before it retries.
                TransportError::Unreachable(_) | TransportError::Refused(_) => {
                    RPCError::Unreachable(Unreachable::new(&error))
                }
            })
    }

    fn malformed(what: &'static str) -> RPCError<TypeConfig> {
        RPCError::Network(NetworkError::from_string(format!("malformed response: {what}")))
    }

    /// The error for an impossible response. It reports the member as unreachable, so that openraft pauses before a
    /// retry.
    fn implausible(what: &str) -> RPCError<TypeConfig> {
        RPCError::Unreachable(Unreachable::new(&TransportError::Refused(what.to_owned())))
    }

    /// Passes a learner's higher term to [`LearnerTerms`] instead of openraft. If openraft saw the term, the leader
    /// would step down at once.
    fn refused_by_learner(&self, vote: &Vote) -> RPCError<TypeConfig> {
        self.wire.learner_terms.report(self.target, vote.leader_id.term);
        Self::implausible("a member that isn't a voter reported a higher vote")
    }

    async fn ask_vote(
        &self,
        rpc: VoteRequest<TypeConfig>,
        pre_vote: bool,
        option: &RPCOption,
    ) -> Request<VoteResponse<TypeConfig>> {
        let request = proto::VoteRequest {
            vote: Some(vote_to(&rpc.vote)),
            last_log_id: rpc.last_log_id.as_ref().map(log_id_to),
            leadership_transfer: rpc.leadership_transfer_from.is_some(),
        };
        let (call, deadline) = if pre_vote {
            (Call::PreVote(request), option.hard_ttl())
        } else {
            (Call::Vote(request), VOTE_DEADLINE)
        };
        match self.call(RPCTypes::Vote, call, deadline).await? {
            (_, false) => Err(Self::implausible("the vote doesn't come from the voter")),
            (Reply::Vote(response), true) => {
                if response.granted && !pre_vote {
                    let term = rpc.vote.leader_id.term;
                    let promise = Promise { term, log_id: None };
                    self.wire.log.promises().receive(self.target, promise);
                }
                Ok(VoteResponse {
                    vote: vote_from(response.vote).map_err(|malformed| Self::malformed(malformed.0))?,
                    vote_granted: response.granted,
                    last_log_id: response.last_log_id.map(log_id_from),
                })
            }
            (_, true) => Err(Self::malformed("expected a Vote response")),
        }
    }

    async fn send_chunk(
        &self,
        chunk: proto::SnapshotChunk,
    ) -> Result<(proto::SnapshotChunkResponse, bool), StreamingError<TypeConfig>> {
        let (deadline, attempts) = if chunk.install {
            (self.wire.install_deadline, 1)
        } else {
            (CHUNK_DEADLINE, CHUNK_ATTEMPTS)
        };
        let mut attempt = 1;
        loop {
            match self
                .call(RPCTypes::InstallSnapshot, Call::SnapshotChunk(chunk.clone()), deadline)
                .await
            {
                Ok((Reply::SnapshotChunk(response), by_voter)) => return Ok((response, by_voter)),
                Ok(_) => return Err(Self::malformed("expected a SnapshotChunk response").into()),
                // Retry after a timeout. The receiver tracks its position in the snapshot, so a duplicate chunk is
                // harmless.
                Err(RPCError::Timeout(_)) if attempt < attempts => attempt += 1,
                Err(error) => return Err(error.into()),
            }
        }
    }

    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: Snapshot,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let file = snapshot.snapshot;
        // The first chunk is empty. The receiver replies with its position in the snapshot, so that an interrupted
        // transfer can resume.
        let mut position = 0;
        let mut data = Bytes::new();
        let mut resumption = Resumption::of(file.length);
        loop {
            let install = position >= file.length;
            let chunk = proto::SnapshotChunk {
                vote: Some(vote_to(&vote)),
                meta: Some(file.meta.clone()),
                total_bytes: file.length,
                crc32c: file.crc32c,
                position,
                data,
                install,
            };
            let (response, by_voter) = self.send_chunk(chunk).await?;
            let theirs = vote_from(response.vote).map_err(|malformed| Self::malformed(malformed.0))?;
            if theirs > vote && !by_voter {
                return Err(self.refused_by_learner(&theirs).into());
            }
            if response.installed || theirs > vote {
                return Ok(SnapshotResponse::new(theirs));
            }
            if install && response.next_position >= file.length {
                return Err(Self::malformed("the snapshot is complete, but wasn't installed").into());
            }
            position = response.next_position;
            if !resumption.goes_on(position, CHUNK_BYTES as u64) {
                return Err(Self::implausible("the snapshot transfer makes no progress").into());
            }
            data = run_blocking(|| file.read(position, CHUNK_BYTES))
                .map_err(|error| RPCError::from(NetworkError::new(&error)))?;
        }
    }
}

impl RaftNetworkV2<TypeConfig> for Peer {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Request<AppendResult<TypeConfig>> {
        let deadline = if rpc.entries.is_empty() {
            option.hard_ttl()
        } else {
            option.hard_ttl().max(self.wire.append_deadline)
        };
        let request = proto::AppendRequest {
            vote: Some(vote_to(&rpc.vote)),
            previous: rpc.prev_log_id.as_ref().map(log_id_to),
            entries: rpc.entries.iter().map(entry_to).collect(),
            leader_commit: rpc.leader_commit.as_ref().map(log_id_to),
        };
        let (Reply::Append(response), by_voter) = self
            .call(RPCTypes::AppendEntries, Call::Append(request), deadline)
            .await?
        else {
            return Err(Self::malformed("expected an Append response"));
        };
        let answer = match response.outcome() {
            Outcome::Success => Ok(rpc.last_log_id()),
            Outcome::Partial => Ok(response.matched.map(log_id_from)),
            Outcome::Conflict => match rpc.prev_log_id {
                Some(log_id) => Err(AppendError::Conflict { log_id, hint: None }),
                None => {
                    return Err(Self::implausible(
                        "the member reported a conflict before the first entry",
                    ));
                }
            },
            Outcome::HigherVote if by_voter => Err(AppendError::HigherVote(
                vote_from(response.vote).map_err(|malformed| Self::malformed(malformed.0))?,
            )),
            Outcome::HigherVote => {
                let vote = vote_from(response.vote).map_err(|malformed| Self::implausible(malformed.0))?;
                return Err(self.refused_by_learner(&vote));
            }
            Outcome::Unknown => return Err(Self::malformed("unknown outcome of an append")),
        };
        let heard = self
            .wire
            .matched
            .check(self.target, &rpc, &answer)
            .map_err(Self::implausible)?;
        match heard {
            AppendOutcome::Matched(log_id) => {
                let promise = Promise {
                    term: rpc.vote.leader_id.term,
                    log_id: Some(log_id),
                };
                self.wire.log.promises().receive(self.target, promise);
            }
            AppendOutcome::Reverted => tracing::warn!(
                member_address = %self.address(),
                effect = "the records are sent again",
                hint = LOST_ENTRIES_HINT,
                "a node has lost metadata records that it acknowledged"
            ),
            AppendOutcome::Other => {}
        }
        Ok(answer)
    }

    async fn vote(&mut self, rpc: VoteRequest<TypeConfig>, option: RPCOption) -> Request<VoteResponse<TypeConfig>> {
        self.ask_vote(rpc, false, &option).await
    }

    async fn pre_vote(&mut self, rpc: VoteRequest<TypeConfig>, option: RPCOption) -> Request<VoteResponse<TypeConfig>> {
        self.ask_vote(rpc, true, &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + openraft::OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = self.send_snapshot(vote, snapshot) => sent,
        }
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Request<TransferLeaderResponse<TypeConfig>> {
        let call = Call::TransferLeader(proto::TransferLeaderRequest {
            from_leader: Some(vote_to(req.from_leader())),
            last_log_id: req.last_log_id().map(log_id_to),
            to: *req.to_node_id(),
            by_leader: true,
        });
        match self.call(RPCTypes::TransferLeader, call, option.hard_ttl()).await? {
            (Reply::TransferLeader(response), _) if response.accepted => Ok(Ok(())),
            (Reply::TransferLeader(_), _) => Ok(Err(TransferLeaderError::LogNotFlushed {
                expected: req.last_log_id().copied(),
                actual: None,
            })),
            _ => Err(Self::malformed("expected a TransferLeader response")),
        }
    }
}
