//! Asks the other replicas of a partition for records that are damaged here, and answers their requests.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use metadata::proto::PartitionId;
use rpc::Link;
use rpc::proto::follower_to_leader::Message as Question;
use rpc::proto::leader_to_follower::Message as Answer;
use rpc::proto::{FollowerToLeader, LeaderToFollower, ReadCopy, RecordsCopy};
use tokio::time::timeout;
use types::{BrokerId, Offset, TopicIdPartition};

use crate::manager::ReplicaManager;

/// How long a replica may take to read a megabyte from its disk and send it.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The streams to the other replicas, for one attempt to repair.
#[derive(Debug)]
pub(crate) struct PeerCopies<'a> {
    replicas: &'a ReplicaManager,
    id: TopicIdPartition,
    /// `None` for a broker that has failed to answer. It isn't asked again.
    links: BTreeMap<BrokerId, Option<Link<FollowerToLeader, LeaderToFollower>>>,
}

impl ReplicaManager {
    /// Answers the request of a damaged replica on broker `asker`.
    pub(crate) async fn read_copy(&self, asker: BrokerId, request: &ReadCopy) -> RecordsCopy {
        let id = PartitionId {
            topic_id: request.topic_id.clone(),
            index: request.partition,
        };
        let Some(partition) = TopicIdPartition::try_from(&id).ok().and_then(|id| self.partition(id)) else {
            return RecordsCopy::default();
        };
        partition
            .read_copy(asker, request, self.reads_of(partition.directory()))
            .await
    }
}

impl<'a> PeerCopies<'a> {
    pub(crate) fn new(replicas: &'a ReplicaManager, id: TopicIdPartition) -> Self {
        Self {
            replicas,
            id,
            links: BTreeMap::new(),
        }
    }

    /// Uses the same streams for another partition.
    pub(crate) fn turn_to(&mut self, id: TopicIdPartition) {
        self.id = id;
    }

    /// The partition's leader, if it is another broker.
    pub(super) fn leader(&self) -> Option<BrokerId> {
        let shared = self.replicas.shared();
        let leader = shared.image.load().partition(self.id)?.leader;
        leader.filter(|leader| *leader != shared.local)
    }

    /// The other replicas: the leader first, then the ISR.
    pub(super) fn peers(&self) -> Vec<BrokerId> {
        let shared = self.replicas.shared();
        let image = shared.image.load();
        let Some(partition) = image.partition(self.id) else {
            return Vec::new();
        };
        let mut peers = partition.replicas.clone();
        peers.retain(|peer| *peer != shared.local);
        peers.sort_by_key(|peer| (partition.leader != Some(*peer), !partition.isr.contains(peer)));
        peers
    }

    /// Reads the first records of `offsets` from `peer`, which may be this broker. `None` if it doesn't answer, or
    /// hasn't opened its log.
    pub(crate) async fn ask(
        &mut self,
        peer: BrokerId,
        offsets: Range<Offset>,
        check_only: bool,
    ) -> Option<RecordsCopy> {
        let request = ReadCopy {
            topic_id: self.id.topic_id.0.as_bytes().to_vec().into(),
            partition: self.id.partition.0,
            start_offset: offsets.start.0,
            end_offset: offsets.end.0,
            check_only,
        };
        if peer == self.replicas.shared().local {
            return Some(self.replicas.read_copy(peer, &request).await).filter(|copy| copy.has_log);
        }
        let mut link = match self.links.insert(peer, None) {
            Some(link) => link?,
            None => self.replicas.fetchers().open_for_copies(peer).await?,
        };
        let message = Some(Question::ReadCopy(request));
        link.tx.send(FollowerToLeader { message }).await.ok()?;
        let Answer::Copy(copy) = timeout(ANSWER_TIMEOUT, link.rx.recv()).await.ok()??.message? else {
            return None;
        };
        self.links.insert(peer, Some(link));
        copy.has_log.then_some(copy)
    }
}
