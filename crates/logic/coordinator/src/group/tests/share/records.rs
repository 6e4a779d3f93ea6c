//! The stored records of share groups. The bytes were written by the classes of Kafka 4.4.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use bytes::Bytes;
use types::{PartitionIndex, TimestampMs, TopicId, Uuid};

use crate::RecordError;
use crate::group::record::*;

const FIRST: &[u8] = b"\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x01";
const SECOND: &[u8] = b"\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x02";
const ZERO_AND_TWO: &[u8] = b"\x03\0\0\0\0\0\0\0\x02";

fn id(number: u128) -> TopicId {
    TopicId(Uuid::from_u128(number))
}

fn indexes(numbers: &[i32]) -> BTreeSet<PartitionIndex> {
    numbers.iter().copied().map(PartitionIndex).collect()
}

/// Checks both directions, and that every shorter input is refused.
fn check<T: Debug + PartialEq>(
    value: &T,
    encode: fn(&T) -> Bytes,
    decode: fn(&[u8]) -> Result<T, RecordError>,
    parts: &[&[u8]],
) {
    let bytes = parts.concat();
    assert_eq!(encode(value), bytes);
    assert_eq!(decode(&bytes).as_ref(), Ok(value));
    assert!((0..bytes.len()).all(|length| decode(&bytes[..length]).is_err()));
}

#[test]
fn keys_have_kafkas_bytes() {
    let keys: [(ShareEntry, &[u8]); 6] = [
        (ShareEntry::Member("m".into()), b"\0\x0a\0\x01g\0\x01m"),
        (ShareEntry::Group, b"\0\x0b\0\x01g"),
        (ShareEntry::TargetEpoch, b"\0\x0c\0\x01g"),
        (ShareEntry::Target("m".into()), b"\0\x0d\0\x01g\0\x01m"),
        (ShareEntry::Current("m".into()), b"\0\x0e\0\x01g\0\x01m"),
        (ShareEntry::Topics, b"\0\x0f\0\x01g"),
    ];
    for (entry, bytes) in keys {
        assert_eq!(entry.key("g"), bytes);
        let group_id = "g".into();
        assert_eq!(
            RecordKey::decode(bytes),
            Ok(RecordKey::Share(ShareKey { group_id, entry }))
        );
    }
}

#[test]
fn the_values_of_a_member_have_kafkas_bytes() {
    let subscription = ShareSubscription {
        rack_id: Some("r".into()),
        client_id: "c".into(),
        client_host: "/h".into(),
        topics: ["t".into(), "u".into()].into(),
    };
    let bytes = b"\0\0\x02r\x02c\x03/h\x03\x02t\x02u\0";
    check(
        &subscription,
        ShareSubscription::encode,
        ShareSubscription::decode,
        &[bytes],
    );

    let assigned = Assignment::from([(id(1), indexes(&[0, 2]))]);
    check(
        &assigned,
        encode_target,
        decode_target,
        &[b"\0\0\x02", FIRST, ZERO_AND_TWO, b"\0\0"],
    );

    let current = ShareAssignment {
        epoch: 3,
        previous_epoch: 2,
        assigned,
        ..ShareAssignment::default()
    };
    let parts = [b"\0\0\0\0\0\x03\0\0\0\x02\0\x02", FIRST, ZERO_AND_TWO, b"\0\0"];
    check(&current, ShareAssignment::encode, ShareAssignment::decode, &parts);
}

#[test]
fn the_values_of_a_group_have_kafkas_bytes() {
    let (epoch, metadata_hash, made_at) = (3, 258, TimestampMs(258));
    let bytes = b"\0\0\0\0\0\x03\0\0\0\0\0\0\x01\x02\0";
    check(
        &ShareEpoch { epoch, metadata_hash },
        ShareEpoch::encode,
        ShareEpoch::decode,
        &[bytes],
    );
    let bytes = b"\0\0\0\0\0\x03\x01\0\x08\0\0\0\0\0\0\x01\x02";
    check(
        &TargetEpoch { epoch, made_at },
        TargetEpoch::encode,
        TargetEpoch::decode,
        &[bytes],
    );

    let topic = |numbers| {
        let (name, partitions) = ("t".into(), indexes(numbers));
        BTreeMap::from([(id(1), ShareTopic { name, partitions })])
    };
    let topics = ShareTopics {
        initializing: topic(&[1]),
        initialized: topic(&[0, 2]),
        deleting: [(id(2), "u".into())].into(),
    };
    let initializing = [b"\0\0\x02", FIRST, b"\x02t\x02\0\0\0\x01\0"].concat();
    let initialized = [b"\x02", FIRST, b"\x02t", ZERO_AND_TWO, b"\0"].concat();
    let parts: [&[u8]; 5] = [&initializing, &initialized, b"\x02", SECOND, b"\x02u\0\0"];
    check(&topics, ShareTopics::encode, ShareTopics::decode, &parts);
}
