//! A group with one offset in each topic that the operator deletes. Only its successor inherits it (UNDO-1), and its
//! saved copy must outlast all faults (UNDO-4). The requests address topics by id, so a late one hits no other topic.

use coordinator::record::SaveCause;
use metadata::proto::SavedOffsetsCall;
use metadata::record::uuid_bytes;
use types::TopicId;
use wire::OwnCall as _;
use wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use wire::messages::{GroupId, OffsetCommitRequest, OffsetFetchRequest};

use super::undoer::Undoer;
use crate::transactions::Target;

/// The name of a checked copy in the run's statistics.
pub(super) const SAVED: &str = "saved offset of a deleted topic";
const GROUP: &str = "bookmarks";
const COORDINATOR: Target = Target::OtherGroup(GROUP);
const VERSION_WITH_IDS: i16 = 10;
const SAVED_VERSION: i16 = 7;

impl Undoer {
    /// Tries once to commit the offset of the current topic.
    pub(super) async fn set_bookmark(&mut self) -> Option<()> {
        let id = self.current()?;
        let (offset, inherited) = (bookmark_of(id), self.predecessors(id));
        let found = self.fetch_bookmark(id).await?;
        // A bookmark lies beyond the end of its log, so it returns as that end.
        let is_end = |id: &TopicId| self.ledger.lock().undo.planned_ends.contains(&(*id, found));
        if found != offset && found != -1 && !inherited.iter().any(is_end) {
            let why = format!("topic {id} has inherited the offset {found}");
            self.router.client.clients.history.odd("UNDO-1", why);
        }
        let topic = OffsetCommitRequestTopic::default()
            .with_topic_id(id.0)
            .with_partitions(vec![
                OffsetCommitRequestPartition::default().with_committed_offset(offset),
            ]);
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_topics(vec![topic]);
        let asked = self
            .router
            .attempt(COORDINATOR, VERSION_WITH_IDS, &request, |response| {
                Some(response.topics.first()?.partitions.first()?.error_code)
            });
        asked.await?.1.ok()?;
        self.ledger.lock().undo.bookmarks.insert(id, offset);
        Some(())
    }

    /// Checks the saved offsets of a cluster at rest.
    pub(super) async fn check_bookmarks(&mut self) {
        let bookmarks = self.ledger.lock().undo.bookmarks.clone();
        if bookmarks.is_empty() {
            return;
        }
        let request = SavedOffsetsCall {
            group: GROUP.to_owned(),
        }
        .request();
        let asked = self.router.ask(COORDINATOR, SAVED_VERSION, &request, |response| {
            i16::try_from(SavedOffsetsCall::reply_in(response).ok()??.error_code).ok()
        });
        let reply = asked.await.ok().and_then(|it| SavedOffsetsCall::reply_in(&it).ok()?);
        let saved = reply.unwrap_or_default().offsets;
        // The ledger's metadata must be as new as the coordinator's.
        self.router.client.rest(50..60).await;
        let current = self.current();
        if let Some(id) = current
            && self
                .predecessors(id)
                .first()
                .is_some_and(|former| bookmarks.contains_key(former))
            && self.fetch_bookmark(id).await == Some(-1)
        {
            self.router
                .client
                .clients
                .history
                .odd("UNDO-4", format!("the undeleted topic {id} has no offset"));
        }
        let mut ledger = self.ledger.lock();
        for (id, offset) in bookmarks {
            let target = current.filter(|it| *it == ledger.undo.latest(id));
            let target = target.map(|it| uuid_bytes(it.0)).unwrap_or_default();
            // The first commit came without a member, so it counts as a reset. A successor may have had an offset then.
            let mut expected =
                Vec::from_iter((!ledger.undo.is_successor(id)).then_some((SaveCause::Commit as i32, -1, &target)));
            if ledger.image.iter().any(|image| image.kept_topic(id).is_some()) {
                expected.push((SaveCause::TopicDeletion as i32, offset, &target));
                ledger.undo.count(SAVED);
            }
            let copies = saved.iter().filter(|it| it.topic_id == uuid_bytes(id.0));
            let copies: Vec<_> = copies.map(|it| (it.cause, it.offset, &it.target_id)).collect();
            if !expected.iter().all(|it| copies.contains(it)) {
                let why = format!("the saved offsets of topic {id} are {copies:?} instead of {expected:?}");
                self.router.client.clients.history.odd("UNDO-4", why);
            }
        }
    }

    fn predecessors(&self, id: TopicId) -> Vec<TopicId> {
        let ledger = self.ledger.lock();
        ledger
            .image
            .iter()
            .flat_map(|image| image.predecessors(id))
            .copied()
            .collect()
    }

    async fn fetch_bookmark(&mut self, id: TopicId) -> Option<i64> {
        let topic = OffsetFetchRequestTopics::default()
            .with_topic_id(id.0)
            .with_partition_indexes(vec![0]);
        let group = OffsetFetchRequestGroup::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_topics(Some(vec![topic]));
        let request = OffsetFetchRequest::default().with_groups(vec![group]);
        let asked = self.router.attempt(COORDINATOR, VERSION_WITH_IDS, &request, |it| {
            Some(it.groups.first()?.error_code)
        });
        let response = asked.await?.1.ok()?;
        Some(
            response
                .groups
                .first()?
                .topics
                .first()?
                .partitions
                .first()?
                .committed_offset,
        )
    }
}

fn bookmark_of(id: TopicId) -> i64 {
    i64::from(id.0.as_fields().0)
}
