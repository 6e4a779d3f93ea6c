//! Carries the requests of `klamm erase` over an undelete, a rescue and a restore.
//!
//! ERASE-4: the returning logs may be shorter than those that the request has seen, and their leader epochs may begin
//! lower. So each scope is cut at the first new leader epoch of its partition, which keeps ERASE-1.
//!
//! ERASE-6: a rescued log may be from another topic of the request's name. Its records may be later ones, so the request
//! doesn't cover them. Its scope is *missed* instead, and the status names the topic.

use std::collections::BTreeMap;

use types::{LeaderEpoch, LogPosition, Offset, TopicId, TopicIdPartition};

use super::MetadataImage;
use crate::levels::Level;
use crate::proto::metadata_record::Record;
use crate::proto::{ClusterLevel, Erasure, ErasureScope, MetadataRecord};
use crate::record::uuid_bytes;

impl MetadataImage {
    /// The scopes of a `topic` that continues the `former` ones. `created` has its partitions. One with a known origin
    /// gets only the scopes of that topic, because another topic's ends would also cover its later records. The
    /// `missed` requests didn't cover all of its logs.
    pub(crate) fn inherited_erasures(
        &self,
        topic: TopicId,
        former: &[TopicId],
        created: &[MetadataRecord],
        missed: &[u64],
        origin_of: impl Fn(usize) -> Option<TopicId>,
    ) -> Vec<MetadataRecord> {
        let epochs = created.iter().filter_map(|record| match &record.record {
            Some(Record::Partition(partition)) => Some(LeaderEpoch(partition.leader_epoch)),
            _ => None,
        });
        self.cut_scopes(topic, former, &Vec::from_iter(epochs), missed, origin_of)
    }

    /// The requests of this lost cluster for the restored one, whose leader epochs are higher by `epoch_gap`.
    pub(crate) fn restored_erasures(&self, epoch_gap: i32) -> Vec<MetadataRecord> {
        let mut records = Vec::from_iter(self.erasures.to_records());
        records.retain_mut(|record| match &mut record.record {
            Some(Record::Erasure(request)) => {
                // The restored logs may have the records again.
                request.settled_ms = 0;
                true
            }
            other => !matches!(other, Some(Record::ErasureScope(_))),
        });
        for topic in self.erasures.topics().filter_map(|id| self.topic_by_id(id)) {
            let epochs = topic.partitions.iter();
            let epochs = Vec::from_iter(epochs.map(|it| LeaderEpoch(it.leader_epoch.0.saturating_add(epoch_gap))));
            records.extend(self.cut_scopes(topic.id, &[topic.id], &epochs, &[], |_| None));
        }
        records
    }

    fn cut_scopes(
        &self,
        topic: TopicId,
        former: &[TopicId],
        first_epochs: &[LeaderEpoch],
        missed: &[u64],
        origin_of: impl Fn(usize) -> Option<TopicId>,
    ) -> Vec<MetadataRecord> {
        let scopes = former.iter().flat_map(|id| self.erasures.scopes_of(*id));
        let mut requests = BTreeMap::from_iter(missed.iter().map(|id| (*id, true)));
        for scope in scopes {
            *requests.entry(scope.erasure_id).or_default() |= scope.is_missed;
        }
        let origins = Vec::from_iter((0..first_epochs.len()).map(origin_of));
        let cut = |(erasure_id, is_missed): (u64, bool)| {
            let mut ends = Vec::from_iter(first_epochs.iter().enumerate().map(|(index, &epoch)| {
                let sources = former.iter().filter(|id| origins[index].is_none_or(|it| it == **id));
                let end = sources.filter_map(|id| self.erasures.scope(*id, erasure_id)?.end(index));
                let offset = Offset::ZERO;
                Some(end.max()?.min(LogPosition { epoch, offset }))
            }));
            while ends.pop_if(|end| end.is_none()).is_some() {}
            let ends = ends.into_iter().map(|end| end.unwrap_or(LogPosition::MIN).into());
            MetadataRecord::from(ErasureScope {
                erasure_id,
                topic_id: uuid_bytes(topic.0),
                ends: ends.collect(),
                is_whole: false,
                is_missed,
            })
        };
        requests.into_iter().map(cut).collect()
    }

    /// The records that give this image of a restore point the later requests of the `newer` images. `end_of` is the end of
    /// a partition in the point.
    #[must_use]
    pub fn later_erasures(
        &self,
        newer: &[Self],
        end_of: impl Fn(TopicIdPartition) -> LogPosition,
    ) -> Vec<MetadataRecord> {
        let (mut records, mut taken) = (Vec::new(), Vec::<&Erasure>::new());
        for image in newer {
            for request in image.erasures.requests().filter(|it| it.id > self.erasures.last_id) {
                let is_same = |other: &&Erasure| {
                    (other.time_ms, &other.topic, &other.digests) == (request.time_ms, &request.topic, &request.digests)
                };
                if taken.iter().any(is_same) {
                    continue;
                }
                // Two clusters that were restored from one point give out the same ids.
                let id = self.erasures.next_id() + taken.len() as u64;
                taken.push(request);
                records.push(Erasure { id, ..request.clone() }.into());
                // A topic of that name that was gone at the time of the request returns with the point.
                let gone = self.topic(&request.topic).map(|topic| topic.id);
                let gone = gone.filter(|id| image.topic_or_heir(*id).is_none());
                let candidates = image.erasures.topics().filter(|id| Some(*id) != gone).chain(gone);
                for topic in candidates.filter_map(|id| self.topic_by_id(id)) {
                    let ends = match image.erasures.scope(topic.id, request.id) {
                        Some(scope) if !scope.is_whole => scope.ends.clone(),
                        None if Some(topic.id) != gone => continue,
                        _ => topic.partitions_with_ids().map(|(id, _)| end_of(id).into()).collect(),
                    };
                    records.push(MetadataRecord::from(ErasureScope {
                        erasure_id: id,
                        topic_id: uuid_bytes(topic.id.0),
                        ends,
                        ..ErasureScope::default()
                    }));
                }
            }
        }
        if !records.is_empty() {
            // The point may be from before the upgrade, which the cluster had finished by the time of the requests.
            let level = Level::ERASED_KEYS.0;
            records.insert(0, ClusterLevel { level }.into());
        }
        records
    }
}
