//! The messages of share groups and streams groups have the same bytes as in Kafka 4.4. `Write.java` wrote
//! `messages.txt` with Kafka's classes.

#![expect(clippy::unwrap_used, reason = "what test functions call is part of the test")]

mod newest_versions;

use std::any::type_name;
use std::fmt::Debug;

use bytes::{Bytes, BytesMut};
use wire::protocol::{Decodable, Encodable, Request};
use wire::{check_response, decode_body, messages, served_api};

/// Kafka's encodings of the message `T` in one version.
fn samples<T>(version: i16) -> Vec<Bytes> {
    let start = format!("{} {version} ", type_name::<T>().rsplit("::").next().unwrap());
    let lines = include_str!("messages.txt").lines();
    let bytes = |hex: &str| {
        let pairs = (0..hex.len()).step_by(2);
        pairs
            .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap())
            .collect()
    };
    let samples: Vec<Bytes> = lines.filter_map(|line| line.strip_prefix(&start)).map(bytes).collect();
    assert_eq!(samples.len(), 2, "{start}");
    samples
}

/// Checks that every string and number is in the field whose name it was made from, and that the bytes come back.
fn check<T: Encodable + Decodable + Debug>(message: &T, version: i16, sample: &Bytes) {
    let shown = format!("{message:#?}");
    let mut field = "";
    for line in shown.lines() {
        let line = line.trim().trim_end_matches(',');
        let value;
        (field, value) = line.split_once(": ").unwrap_or((field, line));
        // A field that the version lacks has its default, which is at most 0.
        if let Some(number) = value.parse::<i64>().ok().filter(|number| *number > 0) {
            let sum = field
                .bytes()
                .fold(0, |sum, letter| (sum * 31 + i64::from(letter)) % 127);
            assert_eq!(number, 1 + sum, "{field} in {shown}");
        } else if value.starts_with('"') {
            assert_eq!(value.trim_matches('"'), field, "{shown}");
        }
    }
    let mut encoded = BytesMut::new();
    message.encode(&mut encoded, version).unwrap();
    assert_eq!(encoded, sample, "version {version} of {shown}");
    assert_eq!(message.compute_size(version).unwrap(), sample.len());
    for length in 0..sample.len() {
        assert!(T::decode(&mut sample.slice(..length), version).is_err());
    }
}

fn check_api<R: Request<Response: Debug> + Debug>() {
    let api = served_api(R::KEY).unwrap();
    for version in api.min..=api.max {
        for sample in samples::<R>(version) {
            check(&decode_body::<R>(version, sample.clone()).unwrap(), version, &sample);
        }
        for sample in samples::<R::Response>(version) {
            check_response(R::KEY, version, &sample).unwrap();
            check(
                &R::Response::decode(&mut sample.clone(), version).unwrap(),
                version,
                &sample,
            );
        }
    }
}

#[test]
fn the_messages_of_share_groups_are_kafkas() {
    check_api::<messages::ShareGroupHeartbeatRequest>();
    check_api::<messages::ShareGroupDescribeRequest>();
    check_api::<messages::ShareFetchRequest>();
    check_api::<messages::ShareAcknowledgeRequest>();
    check_api::<messages::DescribeShareGroupOffsetsRequest>();
    check_api::<messages::AlterShareGroupOffsetsRequest>();
    check_api::<messages::DeleteShareGroupOffsetsRequest>();
}

#[test]
fn the_messages_of_streams_groups_are_kafkas() {
    check_api::<messages::StreamsGroupHeartbeatRequest>();
    check_api::<messages::StreamsGroupDescribeRequest>();
    check_api::<messages::StreamsGroupTopologyDescriptionUpdateRequest>();
}

#[test]
fn tagged_fields_are_kept_and_a_field_that_the_version_lacks_is_refused() {
    let tagged = messages::ShareAcknowledgeRequest::default().with_unknown_tagged_field(10_000, Bytes::from("x"));
    let mut bytes = BytesMut::new();
    assert!(tagged.clone().with_is_renew_ack(true).compute_size(1).is_err());
    tagged.encode(&mut bytes, 1).unwrap();
    assert_eq!(decode_body(1, bytes.freeze()), Ok(tagged));
}
