//! Handles the Raft requests of other members.
//!
//! The node refuses these requests before they reach openraft:
//! - requests from another cluster;
//! - requests addressed to a directory id other than its own (RAFT-2);
//! - requests from members that a forced recovery removed (RAFT-7);
//! - all requests while its own directory is a copy that the voters haven't confirmed (RAFT-11).
//!
//! Only `Identify` is answered for every sender, so that a node can find out that it has contacted the wrong cluster.
//!
//! A node without metadata adopts the cluster id of a member whose request is addressed to this node's exact node id
//! and directory id. A request may claim that the quorum was recovered without this node. The node doesn't trust that
//! claim, but checks it with the other members and the configured voters.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use openraft::raft::{AppendEntriesRequest, AppendError, TransferLeaderRequest, VoteRequest, VoteResponse};
use prost::Message;
use storage::File;
use types::ClusterId;

use super::codec::{
    Malformed, entry_from, log_id_from, log_id_to, member_from, member_to, membership_to, vote_from, vote_to,
};
use super::files::reading::invalid_data;
use super::files::snapshots::SnapshotFile;
use super::members::promises::{Promise, may_vote};
use super::node::Node;
use super::proto;
use super::proto::append_response::Outcome;
use super::proto::raft_request::Call;
use super::proto::raft_response::Reply;
use super::proto::refusal::Reason;
use super::runtime::run_blocking;
use super::type_config::{Member, TypeConfig, Vote};

/// A snapshot that is being received.
#[derive(Debug)]
pub(super) struct Receiving {
    meta: proto::SnapshotMeta,
    total_bytes: u64,
    crc32c: u32,
    path: PathBuf,
    file: Arc<dyn File>,
    received: u64,
}

/// Limit for a received snapshot. It is far above the size of any image, and the data goes to disk, not to memory.
const MAX_SNAPSHOT_BYTES: u64 = 16 << 30;

/// Why a request was refused.
struct RequestRefusal(Reason, String);

impl From<Malformed> for RequestRefusal {
    fn from(malformed: Malformed) -> Self {
        Self(Reason::Malformed, malformed.to_string())
    }
}

impl From<io::Error> for RequestRefusal {
    fn from(error: io::Error) -> Self {
        Self(Reason::Stopped, error.to_string())
    }
}

fn stopped(error: impl std::fmt::Display) -> RequestRefusal {
    RequestRefusal(Reason::Stopped, error.to_string())
}

impl Node {
    /// Handles one encoded request.
    pub(super) async fn handle(self: Arc<Self>, request: Bytes) -> Bytes {
        let request =
            proto::RaftRequest::decode(request).map_err(|error| RequestRefusal(Reason::Malformed, error.to_string()));
        let from = request.as_ref().ok().and_then(|request| request.from.as_ref());
        let from = from.map_or(0, |from| from.raft_id);
        let handled = match request {
            Ok(request) => self.dispatch(request).await,
            Err(refused) => Err(refused),
        };
        let reply = handled.unwrap_or_else(|RequestRefusal(reason, message)| {
            tracing::debug!(?reason, message, "raft request refused");
            Reply::Refusal(proto::Refusal {
                reason: reason.into(),
                message,
            })
        });
        let response = proto::RaftResponse {
            reply: Some(reply),
            from: Some(member_to(&self.wire.member)),
            cluster_id: self.wire.identity.cluster_id().map(|id| id.0).unwrap_or_default(),
            promised: self.log.promises().of(from),
        };
        response.encode_to_vec().into()
    }

    async fn dispatch(&self, request: proto::RaftRequest) -> Result<Reply, RequestRefusal> {
        let from = member_from(request.from.ok_or(Malformed("the request has no sender"))?)?;
        let call = request.call.ok_or(Malformed("the request has no call"))?;
        let addressed = request.to == self.raft_id();
        if request.to != 0 && !addressed {
            return Err(RequestRefusal(
                Reason::WrongMember,
                format!("the request is for another member, this is {}", self.wire.member),
            ));
        }
        let recoveries = request.recoveries;
        let cluster_id = Some(request.cluster_id).filter(|id| !id.is_empty()).map(ClusterId);
        let left_behind = if cluster_id.is_some() && cluster_id == self.wire.identity.cluster_id() {
            self.wire.identity.outdated(recoveries, !self.is_blank())
        } else {
            None
        };
        if left_behind.is_some() {
            self.heard_of_recovery.store(true, Ordering::Relaxed);
        }
        if matches!(call, Call::Identify(_)) {
            return Ok(Reply::Identify(self.identify()));
        }
        if let Some(offered) = &cluster_id
            && let Some(mismatch) = self.wire.identity.mismatch(offered, !self.is_blank())
        {
            tracing::warn!(sender = %from, reason = mismatch, "refused a request from another cluster");
            return Err(RequestRefusal(Reason::WrongCluster, mismatch));
        }
        if let Some(left_behind) = left_behind {
            return Err(RequestRefusal(Reason::Stopped, left_behind));
        }
        match call {
            Call::Join(join) => Ok(Reply::Join(self.admit(from, join.wants_vote).await)),
            Call::Replace(_) => Ok(Reply::Replace(self.grant_replacement(&from).await)),
            Call::Vote(_) | Call::PreVote(_) | Call::Append(_) | Call::SnapshotChunk(_) | Call::TransferLeader(_) => {
                let cluster_id = cluster_id.ok_or(Malformed("the request has no cluster id"))?;
                if !addressed {
                    return Err(Malformed("the request has no recipient").into());
                }
                if recoveries < self.wire.identity.recoveries() {
                    let message = format!("the metadata quorum was recovered without {from}");
                    return Err(RequestRefusal(Reason::Outdated, message));
                }
                if self.wire.is_voter(from.raft_id(), &from, &cluster_id.0) {
                    self.wire.hear_promise(request.promised, &from);
                }
                self.wire.identity.adopt(&cluster_id, recoveries)?;
                self.wire.note_address(&from);
                // A leader that asks for a pre-vote has restarted. That must not delay the election of its successor.
                if !matches!(call, Call::PreVote(_)) || self.metrics().current_leader != Some(from.raft_id()) {
                    self.wire.peers.heard_from(from.raft_id());
                }
                self.dispatch_raft(call, &from).await
            }
            Call::Identify(_) => Ok(Reply::Identify(self.identify())),
        }
    }

    async fn dispatch_raft(&self, call: Call, from: &Member) -> Result<Reply, RequestRefusal> {
        if *self.stopping.borrow() {
            return Err(stopped("this node is stopping"));
        }
        if self.is_unconfirmed_copy.load(Ordering::Acquire) {
            return Err(stopped(
                "this node's metadata log is a copy, and not all voters have answered it",
            ));
        }
        match call {
            Call::Vote(request) => self.vote(request, false).await,
            Call::PreVote(request) => self.vote(request, true).await,
            Call::Append(request) => self.append(request).await,
            Call::SnapshotChunk(chunk) => self.snapshot_chunk(chunk).await,
            Call::TransferLeader(request) => self.transfer_leader(request, from).await,
            Call::Identify(_) | Call::Join(_) | Call::Replace(_) => Err(Malformed("not a Raft request").into()),
        }
    }

    async fn vote(&self, request: proto::VoteRequest, pre_vote: bool) -> Result<Reply, RequestRefusal> {
        let (vote, mine) = (vote_from(request.vote)?, self.metrics().vote);
        // A successor stands in the term after its leader's. So a delayed request can't end a later leader's lease.
        let succeeds_mine =
            request.leadership_transfer && vote.leader_id.term.checked_sub(1) == Some(mine.leader_id.term);
        let request: VoteRequest<TypeConfig> = VoteRequest {
            vote,
            last_log_id: request.last_log_id.map(log_id_from),
            leadership_transfer_from: succeeds_mine.then_some(mine),
        };
        if let Some(owed) = self.wire.owed()
            && !may_vote(owed, request.vote.leader_id.term, request.last_log_id)
        {
            let newest = if owed.term > mine.leader_id.term {
                self.vote_of(owed)
            } else {
                mine
            };
            return Ok(Reply::Vote(proto::VoteResponse {
                vote: Some(vote_to(&newest)),
                granted: false,
                last_log_id: owed.log_id.as_ref().map(log_id_to),
            }));
        }
        let answered = if pre_vote && self.has_reason_to_wait() {
            Ok(VoteResponse {
                vote: mine,
                vote_granted: false,
                last_log_id: self.log.last_log_id(),
            })
        } else if pre_vote {
            self.raft.pre_vote(request).await
        } else {
            self.raft.vote(request).await
        };
        let response = answered.map_err(stopped)?;
        Ok(Reply::Vote(proto::VoteResponse {
            vote: Some(vote_to(&response.vote)),
            granted: response.vote_granted,
            last_log_id: response.last_log_id.as_ref().map(log_id_to),
        }))
    }

    /// Builds a substitute for the vote that this member lost when its disk was restored. The member no longer knows
    /// which candidate it voted for, so the substitute is a vote for itself. Every other candidate of that term is then
    /// refused.
    fn vote_of(&self, owed: Promise) -> Vote {
        Vote::new(owed.term, self.raft_id())
    }

    /// Returns a higher vote if this member had reached a later term than `vote` before its disk was restored. The
    /// caller refuses the request with that higher vote (RAFT-8).
    fn deposed_by(&self, vote: &Vote) -> Option<Vote> {
        let owed = self.wire.owed().filter(|owed| owed.term > vote.leader_id.term)?;
        Some(self.vote_of(owed))
    }

    async fn append(&self, request: proto::AppendRequest) -> Result<Reply, RequestRefusal> {
        let vote = vote_from(request.vote)?;
        if let Some(newer) = self.deposed_by(&vote) {
            return Ok(Reply::Append(proto::AppendResponse {
                outcome: Outcome::HigherVote.into(),
                matched: None,
                vote: Some(vote_to(&newer)),
            }));
        }
        let previous = request.previous.map(log_id_from);
        let entries = request
            .entries
            .into_iter()
            .map(entry_from)
            .collect::<Result<Vec<_>, _>>()?;
        let first = previous.map_or(0, |previous| previous.index + 1);
        if !entries
            .iter()
            .zip(first..)
            .all(|(entry, index)| entry.log_id.index == index)
        {
            return Err(Malformed("the entries aren't consecutive").into());
        }
        let request = AppendEntriesRequest {
            vote,
            prev_log_id: previous,
            entries,
            leader_commit: request.leader_commit.map(log_id_from),
        };
        let committed = request.leader_commit.map(|id| id.index);
        let last = request.last_log_id();
        let (outcome, matched, vote) = match self.raft.append_entries(request).await.map_err(stopped)? {
            Ok(matched) if matched == last => (Outcome::Success, None, None),
            Ok(matched) => (Outcome::Partial, matched, None),
            Err(AppendError::Conflict { .. }) => (Outcome::Conflict, None, None),
            Err(AppendError::HigherVote(vote)) => (Outcome::HigherVote, None, Some(vote)),
        };
        if let Some(committed) = committed.filter(|_| vote.is_none()) {
            self.committed_elsewhere.fetch_max(committed, Ordering::Relaxed);
        }
        Ok(Reply::Append(proto::AppendResponse {
            outcome: outcome.into(),
            matched: matched.as_ref().map(log_id_to),
            vote: vote.as_ref().map(vote_to),
        }))
    }

    /// Writes a chunk of a snapshot to disk. The response contains the next position, so an interrupted transfer can
    /// resume.
    async fn snapshot_chunk(&self, chunk: proto::SnapshotChunk) -> Result<Reply, RequestRefusal> {
        let vote = vote_from(chunk.vote)?;
        let meta = chunk.meta.ok_or(Malformed("the snapshot has no metadata"))?;
        let mine = self.deposed_by(&vote).unwrap_or_else(|| self.metrics().vote);
        if mine > vote {
            return Ok(chunk_answer(0, &mine, false));
        }
        if chunk.total_bytes > MAX_SNAPSHOT_BYTES {
            return Err(Malformed("the snapshot is too large").into());
        }
        let mut receiving = self.receiving.lock().await;
        let same = receiving.as_ref().is_some_and(|receiving| {
            receiving.meta == meta && receiving.total_bytes == chunk.total_bytes && receiving.crc32c == chunk.crc32c
        });
        if !same {
            let (path, file) = run_blocking(|| self.snapshots.receiving())?;
            let (total_bytes, crc32c) = (chunk.total_bytes, chunk.crc32c);
            *receiving = Some(Receiving {
                meta,
                total_bytes,
                crc32c,
                path,
                file,
                received: 0,
            });
        }
        let current = receiving.as_mut().ok_or(Malformed("no snapshot"))?;
        let fits = chunk.position == current.received
            && current.received.saturating_add(chunk.data.len() as u64) <= current.total_bytes;
        if fits && !chunk.data.is_empty() {
            run_blocking(|| current.file.write_all_at(&chunk.data, chunk.position))?;
            current.received += chunk.data.len() as u64;
        }
        if !chunk.install || current.received != current.total_bytes {
            return Ok(chunk_answer(current.received, &mine, false));
        }
        let finished = receiving.take().ok_or(Malformed("no snapshot"))?;
        let total_bytes = finished.total_bytes;
        let inline = self.config.log_io == super::LogIo::Inline;
        let checked = super::state_machine::blocking(inline, move || finish(finished)).await;
        let snapshot = match checked {
            Ok(snapshot) => snapshot,
            Err(error) => {
                tracing::info!(%error, "failed to install the leader's metadata snapshot, requesting it again");
                return Ok(chunk_answer(0, &mine, false));
            }
        };
        let response = self
            .raft
            .install_full_snapshot(vote, run_blocking(|| snapshot.to_raft())?)
            .await
            .map_err(stopped)?;
        Ok(chunk_answer(total_bytes, &response.vote, true))
    }

    async fn transfer_leader(
        &self,
        request: proto::TransferLeaderRequest,
        from: &Member,
    ) -> Result<Reply, RequestRefusal> {
        let vote = vote_from(request.from_leader)?;
        let last_log_id = request.last_log_id.map(log_id_from);
        let accepted = if !self.may_stand() {
            false
        } else if request.by_leader {
            let transfer = TransferLeaderRequest::new(vote, request.to, last_log_id);
            self.raft
                .handle_transfer_leader(transfer)
                .await
                .map_err(stopped)?
                .is_ok()
        } else {
            self.stand_for(vote, last_log_id, from).await
        };
        Ok(Reply::TransferLeader(proto::TransferLeaderResponse { accepted }))
    }

    fn identify(&self) -> proto::IdentifyResponse {
        let metrics = self.metrics();
        proto::IdentifyResponse {
            member: Some(member_to(&self.wire.member)),
            cluster_id: self.wire.identity.cluster_id().map(|id| id.0).unwrap_or_default(),
            blank: self.is_blank(),
            may_be_clone: self.may_be_clone.load(std::sync::atomic::Ordering::Acquire),
            marked: self.config.mark_refusal.is_some(),
            membership: Some(membership_to(metrics.membership_config.membership())),
            leader: self.leader_in_touch().map(|(_, member)| member_to(&member)),
            recoveries: self.wire.identity.recoveries(),
            last_log_id: self.log.last_log_id().as_ref().map(log_id_to),
        }
    }
}

fn chunk_answer(next_position: u64, vote: &Vote, installed: bool) -> Reply {
    Reply::SnapshotChunk(proto::SnapshotChunkResponse {
        next_position,
        vote: Some(vote_to(vote)),
        installed,
    })
}

/// Syncs and checks a completely received snapshot.
fn finish(receiving: Receiving) -> io::Result<SnapshotFile> {
    receiving.file.sync_data()?;
    let snapshot = crate::raft::files::snapshots::check(&receiving.path, Arc::clone(&receiving.file))?;
    let position = |meta: &proto::SnapshotMeta| (meta.last_log_id, meta.offset);
    if snapshot.crc32c != receiving.crc32c || position(&snapshot.meta) != position(&receiving.meta) {
        return Err(invalid_data("the received snapshot differs from the announced one"));
    }
    Ok(snapshot)
}
