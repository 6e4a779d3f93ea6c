//! A client that commits and fetches a group's offsets, so that damage in `__consumer_offsets` has a victim (GRP-1).

use rand::RngExt;
use types::TopicIdPartition;
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::offset_fetch_request::OffsetFetchRequestTopic;
use wire::messages::{GroupId, OffsetCommitRequest, OffsetFetchRequest, TopicName};

use super::ledger::SharedLedger;
use crate::clients::GROUP;
use crate::transactions::{Router, Target};

pub(super) const COMMIT_VERSION: i16 = 8;
pub(super) const FETCH_VERSION: i16 = 7;

#[derive(Debug)]
pub(super) struct Committer {
    pub(super) router: Router,
    pub(super) ledger: SharedLedger,
}

impl Committer {
    /// Commits an offset for `once`, whose record then ages, and offsets for `often` until the clients stop.
    pub(super) async fn run(mut self, once: TopicIdPartition, often: TopicIdPartition) {
        self.commit(once, 1).await;
        let mut offset = 0;
        while !self.router.client.clients.stopping() {
            offset += 1;
            self.commit(often, offset).await;
            self.router.client.rest(50..500).await;
            if self.router.client.dice.random_ratio(1, 3) {
                self.check().await;
            }
        }
    }

    pub(super) fn commit_request(&self, id: TopicIdPartition, offset: i64) -> OffsetCommitRequest {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(id.partition.0)
            .with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(self.name(id))
            .with_partitions(vec![partition]);
        OffsetCommitRequest::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_topics(vec![topic])
    }

    pub(super) async fn commit(&mut self, id: TopicIdPartition, offset: i64) {
        let request = self.commit_request(id, offset);
        let asked = self.router.ask(Target::Group, COMMIT_VERSION, &request, |response| {
            Some(response.topics.first()?.partitions.first()?.error_code)
        });
        if let Err(code) = asked.await {
            self.router.odd(format!("OffsetCommit got {code}"));
        }
        self.ledger.lock().group_offsets.insert(id, offset);
    }

    /// Checks that the coordinator returns the committed offsets.
    pub(super) async fn check(&mut self) {
        let committed = self.ledger.lock().group_offsets.clone();
        for (id, expected) in committed {
            let found = self.fetch(id).await;
            if found != Some(expected) {
                let why = format!("the group's offset of {id} is {found:?} instead of {expected}");
                self.router.client.clients.history.odd("GRP-1", why);
            }
        }
    }

    pub(super) fn fetch_request(&self, id: TopicIdPartition) -> OffsetFetchRequest {
        let topic = OffsetFetchRequestTopic::default()
            .with_name(self.name(id))
            .with_partition_indexes(vec![id.partition.0]);
        OffsetFetchRequest::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_topics(Some(vec![topic]))
    }

    pub(super) async fn fetch(&mut self, id: TopicIdPartition) -> Option<i64> {
        let request = self.fetch_request(id);
        let asked = self
            .router
            .ask(Target::Group, FETCH_VERSION, &request, |it| Some(it.error_code));
        let response = asked.await.ok()?;
        Some(response.topics.first()?.partitions.first()?.committed_offset)
    }

    fn name(&self, id: TopicIdPartition) -> TopicName {
        TopicName(self.ledger.lock().topic_name(id).to_owned().into())
    }
}
