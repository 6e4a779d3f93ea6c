//! Reads records from any replica (KIP-392), and the committed offset of the copy job (a consume-transform-produce
//! client). Every response is stored for the final checks.

use std::collections::{BTreeMap, BTreeSet};

use rand::RngExt;
use records::{Tail, batches};
use types::Offset;
use wire::messages::fetch_request::{FetchPartition, FetchTopic};
use wire::messages::fetch_response::PartitionData;
use wire::messages::offset_fetch_request::OffsetFetchRequestTopic;
use wire::messages::{FetchRequest, GroupId, OffsetFetchRequest, TopicName};

use super::ledger::{Fetched, Number, Place};
use super::router::{ANSWER, Router, Target};
use crate::clients::{GROUP, values_of};
use crate::fabric::NodeId;

const FETCH_VERSION: i16 = 12;
const OFFSET_FETCH_VERSION: i16 = 7;

impl Router {
    /// Consumes all partitions until the clients stop. Some fetches begin at an earlier offset, often inside a
    /// transaction.
    pub(super) async fn follow(mut self) {
        let mut positions = [Offset::ZERO; 3];
        while !self.client.clients.stopping() {
            for (place, position) in Place::ALL.into_iter().zip(&mut positions) {
                let node = self.client.any_broker();
                if self.one_in(4) {
                    let from = Offset(self.client.dice.random_range(0..=position.0));
                    let read_committed = !self.one_in(3);
                    self.fetch(node, place, from, read_committed).await;
                } else if let Some(fetched) = self.fetch(node, place, *position, true).await {
                    *position = fetched.range.end;
                }
                self.client.rest(1..100).await;
            }
        }
    }

    /// Reads every replica from the start of its log to its high watermark, and then fetches the copy job's committed
    /// offset.
    pub(super) async fn read_everything(mut self) {
        let readers = (1..=self.client.clients.nodes).flat_map(|node| Place::ALL.map(|place| (node, place)));
        let readers: Vec<_> = readers
            .map(|(node, place)| self.another().read_replica(node, place))
            .collect();
        futures::future::join_all(readers).await;
        let offset = self.stable_offset().await;
        self.ledger().final_offset = Some(offset);
    }

    async fn read_replica(mut self, node: NodeId, place: Place) {
        let mut from = Offset::ZERO;
        loop {
            match self.fetch(node, place, from, true).await {
                Some(fetched) if fetched.range.end >= fetched.high_watermark => return,
                Some(fetched) => from = fetched.range.end,
                None => self.client.back_off().await,
            }
        }
    }

    /// Sends one Fetch request. Returns `None` after any error.
    pub(super) async fn fetch(
        &mut self,
        node: NodeId,
        place: Place,
        from: Offset,
        read_committed: bool,
    ) -> Option<Fetched> {
        let partition = FetchPartition::default()
            .with_partition(place.index())
            .with_fetch_offset(from.0)
            .with_partition_max_bytes(self.client.dice.random_range(1..4_000));
        let topic = FetchTopic::default()
            .with_topic(TopicName(place.topic().into()))
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_isolation_level(read_committed.into())
            .with_max_wait_ms(50)
            .with_min_bytes(1)
            .with_topics(vec![topic]);
        let response = self.client.call(node, FETCH_VERSION, &request, ANSWER).await.ok()?;
        let data = response
            .responses
            .first()?
            .partitions
            .first()
            .filter(|data| data.error_code == 0)?;
        let (records, end) = without_aborted(data, from);
        let mut ledger = self.ledger();
        if read_committed {
            records.values().for_each(|number| ledger.see(*number));
        }
        let fetched = Fetched {
            node,
            place,
            read_committed,
            range: from..end,
            high_watermark: Offset(data.high_watermark),
            records,
        };
        ledger.fetched.push(fetched.clone());
        Some(fetched)
    }

    /// The copy job's committed offset. Waits until no open transaction has a pending offset.
    pub(super) async fn stable_offset(&mut self) -> Offset {
        loop {
            if let Some(offset) = self.fetch_offset(true).await {
                return offset;
            }
            self.client.back_off().await;
        }
    }

    /// Fetches the copy job's committed offset. `None` if it isn't stable, because a transaction has a pending offset.
    pub(super) async fn fetch_offset(&mut self, require_stable: bool) -> Option<Offset> {
        let topic = OffsetFetchRequestTopic::default()
            .with_name(TopicName(Place::Input.topic().into()))
            .with_partition_indexes(vec![Place::Input.index()]);
        let request = OffsetFetchRequest::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_topics(Some(vec![topic]))
            .with_require_stable(require_stable);
        let sent = self.ask(
            Target::Group,
            OFFSET_FETCH_VERSION,
            &request,
            |response| match response.error_code {
                0 => Some(response.topics.first()?.partitions.first()?.error_code),
                code => Some(code),
            },
        );
        let response = sent.await.ok()?;
        let found = response.topics.first()?.partitions.first()?;
        if found.committed_offset >= 0 {
            self.ledger()
                .see(number_of(found.metadata.as_deref().unwrap_or_default()));
        }
        Some(Offset(found.committed_offset.max(0)))
    }
}

/// Drops the records of aborted transactions, as Java's consumer does. Returns the remaining records and the next fetch
/// position.
pub(crate) fn without_aborted(data: &PartitionData, from: Offset) -> (BTreeMap<Offset, Number>, Offset) {
    let mut ahead = data.aborted_transactions.clone().unwrap_or_default();
    let (mut aborting, mut records, mut end) = (BTreeSet::new(), BTreeMap::new(), from);
    for batch in batches(&data.records.clone().unwrap_or_default(), Tail::MayBeTruncated).flatten() {
        end = end.max(batch.header.next_offset());
        let begun = ahead.extract_if(.., |aborted| aborted.first_offset < end.0);
        aborting.extend(begun.map(|aborted| aborted.producer_id.0));
        let producer = batch.header.producer_id.0;
        if matches!(batch.end_transaction_marker(), Ok(Some(marker)) if !marker.committed) {
            aborting.remove(&producer);
        } else if !batch.header.is_control() && !aborting.contains(&producer) {
            let values = values_of(&batch.bytes)
                .into_iter()
                .filter(|(offset, _)| *offset >= from);
            records.extend(values.map(|(offset, value)| (offset, number_of(&value))));
        }
    }
    (records, end)
}

/// The number of the transaction that wrote a value. A damaged value gives a number that no transaction has.
fn number_of(value: &str) -> Number {
    value.parse().unwrap_or(Number::MAX)
}
