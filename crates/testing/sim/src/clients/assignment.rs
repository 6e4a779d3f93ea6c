//! Kafka's consumer protocol: subscriptions and assignments, with partitions assigned round robin.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use wire::messages::consumer_protocol_assignment::TopicPartition;
use wire::messages::{ConsumerProtocolAssignment, ConsumerProtocolSubscription, TopicName};
use wire::protocol::{Decodable, Encodable, StrBytes};

use super::TOPIC;

/// The name of the assignment strategy in JoinGroup.
pub(super) const ROUND_ROBIN: &str = "roundrobin";
/// The version of the encoded subscription and assignment.
const VERSION: i16 = 0;

fn versioned<T: Encodable>(message: &T) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i16(VERSION);
    // A message of a few strings always encodes.
    let encoded = message.encode(&mut bytes, VERSION);
    debug_assert!(encoded.is_ok(), "{encoded:?}");
    bytes.freeze()
}

/// A member's subscription.
pub(super) fn subscription() -> Bytes {
    versioned(&ConsumerProtocolSubscription::default().with_topics(vec![StrBytes::from_static_str(TOPIC)]))
}

/// The group leader's assignment for each member.
pub(super) fn assign(members: &[StrBytes], partitions: &[i32]) -> Vec<(StrBytes, Bytes)> {
    let mut dealt: BTreeMap<usize, Vec<i32>> = BTreeMap::new();
    for (at, partition) in partitions.iter().enumerate() {
        dealt.entry(at % members.len().max(1)).or_default().push(*partition);
    }
    let assigned = members.iter().enumerate().map(|(at, member)| {
        let topic = TopicPartition::default()
            .with_topic(TopicName(StrBytes::from_static_str(TOPIC)))
            .with_partitions(dealt.remove(&at).unwrap_or_default());
        let assignment = ConsumerProtocolAssignment::default().with_assigned_partitions(vec![topic]);
        (member.clone(), versioned(&assignment))
    });
    assigned.collect()
}

/// Decodes an assignment and returns its partitions. Returns `None` if the bytes aren't a valid assignment.
pub(super) fn assigned(mut bytes: Bytes) -> Option<Vec<i32>> {
    let version = bytes.try_get_i16().ok()?;
    let assignment = ConsumerProtocolAssignment::decode(&mut bytes, version).ok()?;
    let topics = assignment.assigned_partitions.into_iter();
    Some(topics.flat_map(|topic| topic.partitions).collect())
}
