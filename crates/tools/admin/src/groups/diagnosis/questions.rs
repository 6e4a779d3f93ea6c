//! The requests of a diagnosis. None is retried, and a broker that has failed isn't asked again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use client::{Isolation, offsets_in, offsets_request};
use metadata::proto::{ActivityCall, ActivityReply};
use types::ErrorCode;
use wire::OwnCall as _;

use crate::brokers::Brokers;
use crate::groups::offsets::{OFFSET_FETCH_VERSION_MAX, committed_offsets_request};
use crate::groups::{Backlog, TopicPartition, backlog};
use crate::transactions::{BlockedPartition, open_transactions};

/// The most groups or readers that a broker accepts in one call.
pub(super) const ENTRIES_MAX: usize = 250;

/// Partitions, by their leader.
pub(super) type Led = BTreeMap<i32, BTreeSet<TopicPartition>>;

pub(super) struct Questions<'a> {
    pub(super) brokers: &'a mut Brokers,
    pub(super) silent: BTreeSet<i32>,
}

impl Questions<'_> {
    /// A broker's reply, or the reason why there is none.
    pub(super) async fn activity(&mut self, broker: i32, call: ActivityCall) -> Result<ActivityReply, String> {
        if !self.silent.contains(&broker)
            && let Ok(response) = self.brokers.call(broker, &call.request()).await
        {
            return match ActivityCall::reply_in(&response) {
                Ok(Some(reply)) if reply.error_code == 0 => Ok(reply),
                Ok(None) => Err("only Klamm reports that".to_owned()),
                _ => Err(format!("broker {broker} has refused the request")),
            };
        }
        self.silent.insert(broker);
        Err(format!("broker {broker} doesn't answer"))
    }

    /// ListOffsets. The offset is negative if no record matches. Partitions without an answer are left out.
    pub(super) async fn offsets(
        &mut self,
        led: &Led,
        timestamp: i64,
        isolation: Isolation,
    ) -> BTreeMap<TopicPartition, i64> {
        let mut found = BTreeMap::new();
        for (leader, places) in led {
            if self.silent.contains(leader) {
                continue;
            }
            let places = Vec::from_iter(places.iter().map(|place| (place.0.as_str(), place.1, None)));
            let request = offsets_request(places, timestamp, isolation);
            let Ok(response) = self.brokers.call(*leader, &request).await else {
                self.silent.insert(*leader);
                continue;
            };
            for (topic, partition) in offsets_in(&response) {
                if partition.error_code == 0 {
                    found.insert((topic.to_owned(), partition.partition_index), partition.offset);
                }
            }
        }
        found
    }

    /// Whether these offsets are known to hold only transaction markers.
    pub(super) async fn has_no_record(&mut self, leader: i32, place: &TopicPartition, offsets: Range<i64>) -> bool {
        if self.silent.contains(&leader) {
            return false;
        }
        let found = backlog(self.brokers, leader, place, offsets).await;
        if found.is_err() {
            self.silent.insert(leader);
        }
        matches!(found, Ok(Backlog::Empty))
    }

    /// The partitions whose committed offset a transaction is about to replace, for each group that has an answer.
    pub(super) async fn pending_offsets(
        &mut self,
        coordinator: i32,
        groups: &[&str],
    ) -> BTreeMap<String, BTreeSet<TopicPartition>> {
        let mut found = BTreeMap::new();
        if self.silent.contains(&coordinator) {
            return found;
        }
        let request = committed_offsets_request(groups).with_require_stable(true);
        let Ok(response) = self
            .brokers
            .call_up_to(coordinator, &request, OFFSET_FETCH_VERSION_MAX)
            .await
        else {
            self.silent.insert(coordinator);
            return found;
        };
        for group in response.groups.iter().filter(|group| group.error_code == 0) {
            let pending = group.topics.iter().flat_map(|topic| {
                let all = topic.partitions.iter();
                all.filter(|it| it.error_code == ErrorCode::UnstableOffsetCommit.code())
                    .map(|it| (topic.name.to_string(), it.partition_index))
            });
            found.insert(group.group_id.to_string(), pending.collect());
        }
        found
    }

    /// The partitions of the open transactions that the user may describe.
    pub(super) async fn blocked_partitions(&mut self) -> Vec<BlockedPartition> {
        if !self.silent.is_empty() {
            return Vec::new();
        }
        open_transactions(self.brokers).await.unwrap_or_default().blocked
    }
}
