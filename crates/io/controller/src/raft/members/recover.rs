//! Recovers a quorum that has permanently lost its majority. The recovery runs offline, on the log of one surviving
//! voter.
//!
//! The recovery appends one entry in a new term, which makes the survivor the only voter. After its next startup the
//! survivor is the leader. Committed metadata that the survivor hadn't received is lost, so only an operator may start
//! a recovery.
//!
//! The survivor increments its stored count of recoveries. Former voters that return with their old disks have a lower
//! count, so the survivor recognises and refuses them (RAFT-7).

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;

use openraft::EntryPayload;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use storage::FileSystem;
use tokio::sync::watch;
use types::{BrokerId, ClusterId, DirectoryId};

use crate::raft::codec::membership_from;
use crate::raft::files::identity::{Identity, stored_node};
use crate::raft::files::snapshots::Snapshots;
use crate::raft::log_store::LogStore;
use crate::raft::start::check_history;
use crate::raft::type_config::{Entry, LogId, Member, Membership, TypeConfig, Vote, has_voter, log_id};
use crate::raft::{LogIo, QuorumConfig, QuorumError, VoterAddress};

/// The locked metadata log of a stopped voter.
#[derive(Debug)]
pub struct Survivor {
    identity: Identity,
    log: LogStore,
    member: Member,
    cluster_id: ClusterId,
    membership: Membership,
    last: LogId,
    term: u64,
}

impl Survivor {
    /// Opens the log of a stopped voter. As at startup, damaged entries at the end that were never synced are
    /// truncated. Nothing else is changed.
    ///
    /// # Errors
    /// The log is missing, in use, damaged, or not a voter's.
    pub fn open(file_system: Arc<dyn FileSystem>, directory: &Path) -> Result<Self, QuorumError> {
        let refuse = |what: &str| QuorumError::Config(format!("{} {what}", directory.display()));
        let node = stored_node(file_system.as_ref(), directory)?
            .ok_or_else(|| refuse("contains no metadata log: give the metadata.log.dir of a voter"))?;
        let mut config = QuorumConfig::new(node, "", 0, directory);
        config.log_io = LogIo::Inline;
        let identity = Identity::open(&config, &file_system)?;
        let log = LogStore::open(&config, Arc::clone(&file_system), watch::Sender::new(None))?;
        let snapshots = Snapshots::open(file_system, directory)?;
        check_history(&log, &snapshots)?;
        let cluster_id = identity
            .cluster_id()
            .ok_or_else(|| refuse("belongs to no cluster yet: there is nothing to recover"))?;
        let last = log
            .last_log_id()
            .ok_or_else(|| refuse("contains no metadata: there is nothing to recover"))?;
        let membership = stored_membership(&log, &snapshots)?.ok_or_else(|| refuse("contains no voters"))?;
        let own = membership
            .nodes()
            .find(|(_, member)| member.directory_id == identity.directory_id)
            .map(|(id, member)| (*id, member.clone()))
            .filter(|(id, _)| has_voter(&membership, *id));
        let (_, member) = own.ok_or_else(|| refuse("doesn't belong to a voter: use the directory of a voter"))?;
        let term = log.vote_term().max(last.leader_id.term);
        Ok(Self {
            identity,
            log,
            member,
            cluster_id,
            membership,
            last,
            term,
        })
    }

    /// The cluster id of the surviving voter.
    #[must_use]
    pub fn cluster_id(&self) -> &ClusterId {
        &self.cluster_id
    }

    /// The node id of the surviving voter.
    #[must_use]
    pub fn node_id(&self) -> BrokerId {
        self.member.node_id
    }

    /// The directory id of the surviving voter.
    #[must_use]
    pub fn directory_id(&self) -> DirectoryId {
        self.member.directory_id
    }

    /// The other voters, according to the surviving voter's log.
    #[must_use]
    pub fn other_voters(&self) -> Vec<VoterAddress> {
        let voters = self
            .membership
            .nodes()
            .filter(|(id, _)| has_voter(&self.membership, **id));
        let others = voters.filter(|(_, member)| member.directory_id != self.member.directory_id);
        let listener = self.member.listeners.first().map_or("", |first| &first.name);
        others.map(|(_, member)| member.address_on(listener)).collect()
    }

    /// Term of the last entry.
    #[must_use]
    pub fn last_term(&self) -> u64 {
        self.last.leader_id.term
    }

    /// Index of the last entry.
    #[must_use]
    pub fn last_index(&self) -> u64 {
        self.last.index
    }

    /// Makes the survivor the only voter. After a crash the call can be repeated.
    ///
    /// # Errors
    /// The identity file, the vote or the new log entry can't be written.
    pub async fn recover(mut self) -> io::Result<()> {
        // Increment the stored count of forced recoveries first. With the old count, the new quorum would still accept
        // votes of the lost voters.
        self.identity.count_recovery()?;
        let (id, term) = (self.member.raft_id(), self.term + 1);
        let members = BTreeMap::from([(id, self.member.clone())]);
        let membership = Membership::new(vec![BTreeSet::from([id])], members).map_err(io::Error::other)?;
        self.log.save_vote(&Vote::new(term, id)).await?;
        let entry = Entry {
            log_id: log_id(term, self.last.index + 1),
            payload: EntryPayload::Membership(membership),
        };
        RaftLogStorageExt::<TypeConfig>::blocking_append(&mut self.log, [entry]).await?;
        self.log.flush().await
    }
}

/// The newest membership in the log or its snapshots.
pub(in crate::raft) fn stored_membership(log: &LogStore, snapshots: &Snapshots) -> io::Result<Option<Membership>> {
    if let Some(membership) = log.last_membership()? {
        return Ok(Some(membership));
    }
    let stored = snapshots.newest().and_then(|it| it.meta.membership?.membership);
    Ok(stored.map(membership_from).transpose()?)
}

impl LogStore {
    /// The newest membership in the log. `None` if only a snapshot contains it.
    fn last_membership(&self) -> io::Result<Option<Membership>> {
        let end = self.last_log_id().map_or(0, |last| last.index + 1);
        let first = self.purged().map_or(0, |purged| purged.index + 1);
        for index in (first..end).rev() {
            let entries = self.entries((index, index + 1))?;
            if let Some(EntryPayload::Membership(membership)) = entries.into_iter().next().map(|entry| entry.payload) {
                return Ok(Some(membership));
            }
        }
        Ok(None)
    }
}
