//! A client that commits and fetches a group's offsets, so that damage in `__consumer_offsets` has a victim (GRP-1).

use rand::Rng;
use types::TopicIdPartition;
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::offset_fetch_request::OffsetFetchRequestTopic;
use wire::messages::{GroupId, OffsetCommitRequest, OffsetFetchRequest, TopicName};

use super::ledger::SharedLedger;
use crate::clients::GROUP;
use crate::transactions::{Router, Target};

const COMMIT_VERSION: i16 = 8;
const FETCH_VERSION: i16 = 7;

#[derive(Debug)]
pub(super) struct Committer {
    pub(super) router: Router,
    pub(super) ledger: SharedLedger,
}

impl Committer {
    /// Commits an offset for `once`, whose record then ages, and offsets for `often` until the clients stop.
    pub(super) async fn run(mut self, once: TopicIdPartition, often: TopicIdPartition) {
        // The commits whose request was repeated. A broker may still carry out an earlier attempt.
        let mut repeated = Vec::new();
        self.commit(once, 1).await;
        self.ledger.lock().group_offsets.insert(once, vec![1]);
        let mut offset = 0;
        while !self.router.client.clients.stopping() {
            offset += 1;
            self.router.has_repeated = false;
            self.commit(often, offset).await;
            let allowed = [&repeated[..], &[offset]].concat();
            self.ledger.lock().group_offsets.insert(often, allowed);
            repeated.extend(self.router.has_repeated.then_some(offset));
            self.router.client.rest(50..500).await;
            if self.router.client.dice.random_ratio(1, 3) {
                self.check().await;
            }
        }
    }

    async fn commit(&mut self, id: TopicIdPartition, offset: i64) {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(id.partition.0)
            .with_committed_offset(offset);
        let topic = OffsetCommitRequestTopic::default()
            .with_name(self.name(id))
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_topics(vec![topic]);
        let asked = self.router.ask(Target::Group, COMMIT_VERSION, &request, |response| {
            Some(response.topics.first()?.partitions.first()?.error_code)
        });
        if let Err(code) = asked.await {
            self.router.odd(format!("OffsetCommit got {code}"));
        }
    }

    /// Checks that the coordinator returns the committed offsets.
    pub(super) async fn check(&mut self) {
        let committed = self.ledger.lock().group_offsets.clone();
        for (id, allowed) in &committed {
            let is_wrong = |found: Option<i64>| found.is_none_or(|found| !allowed.contains(&found));
            let mut found = self.fetch(*id).await;
            // As in Kafka, a coordinator answers OffsetFetch until it learns that it was replaced. It can't commit, so a
            // commit for the other partition leads to the current one.
            let mut others = committed.iter().filter(|(other, _)| *other != id);
            if is_wrong(found)
                && let Some((other, last)) = others.find_map(|(other, offsets)| Some((*other, *offsets.last()?)))
            {
                self.commit(other, last).await;
                found = self.fetch(*id).await;
            }
            if is_wrong(found) {
                let why = format!("the group's offset of {id} is {found:?} instead of one of {allowed:?}");
                self.router.client.clients.history.odd("GRP-1", why);
            }
        }
    }

    async fn fetch(&mut self, id: TopicIdPartition) -> Option<i64> {
        let topic = OffsetFetchRequestTopic::default()
            .with_name(self.name(id))
            .with_partition_indexes(vec![id.partition.0]);
        let request = OffsetFetchRequest::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_topics(Some(vec![topic]));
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
