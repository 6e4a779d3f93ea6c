//! The digest of a metadata image: the CRC-32C of its snapshot records. Only changed topics are encoded again.
//!
//! A CRC is linear. Appending some bytes gives the same checksum as appending as many zeros, XOR a value that depends
//! only on these bytes. So the length and this value stand for a topic's records, wherever they are in the snapshot.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use metadata::proto::MetadataRecord;
use metadata::{MetadataImage, TopicImage};
use prost::Message;
use types::{MetadataOffset, TopicId, crc32c_append};

/// Computing a digest yields to other tasks after this many records or topics, so that it doesn't delay heartbeats.
const STEPS_A_TURN: usize = 256;
static ZEROS: [u8; 4_096] = [0; 4_096];

type Records<'a> = Box<dyn Iterator<Item = MetadataRecord> + Send + 'a>;

/// What some encoded records add to a checksum.
#[derive(Debug, Clone, Copy)]
struct Part {
    bytes: usize,
    difference_to_zeros: u32,
}

impl Part {
    fn append_to(self, crc: u32) -> u32 {
        append_zeros(crc, self.bytes) ^ self.difference_to_zeros
    }
}

fn append_zeros(crc: u32, count: usize) -> u32 {
    let crc = (0..count / ZEROS.len()).fold(crc, |crc, _| crc32c_append(crc, &ZEROS));
    crc32c_append(crc, &ZEROS[..count % ZEROS.len()])
}

/// Computes the digests of the successive images of one node.
#[derive(Debug, Default)]
pub(crate) struct ImageDigest {
    last: Option<(MetadataOffset, u32)>,
    /// A topic that changes gets a new address while a weak pointer to it exists.
    topics: BTreeMap<TopicId, (Weak<TopicImage>, Part)>,
    steps: usize,
}

impl ImageDigest {
    /// The digest of `image`. If the call is cancelled, the next one continues its work.
    pub(crate) async fn of(&mut self, image: &MetadataImage) -> u32 {
        if let Some((_, digest)) = self.last.filter(|(offset, _)| *offset == image.offset()) {
            return digest;
        }
        self.topics.retain(|_, (topic, _)| topic.strong_count() > 0);
        let first: Records<'_> = Box::new(image.records_before_topics());
        let mut digest = self.encode(first).await.append_to(0);
        for topic in image.topics_by_id() {
            digest = self.topic(topic).await.append_to(digest);
            self.step().await;
        }
        let last: Records<'_> = Box::new(image.records_after_topics());
        digest = self.encode(last).await.append_to(digest);
        self.last = Some((image.offset(), digest));
        digest
    }

    async fn topic(&mut self, topic: &Arc<TopicImage>) -> Part {
        let current = Arc::downgrade(topic);
        if let Some((_, part)) = self.topics.get(&topic.id).filter(|(known, _)| known.ptr_eq(&current)) {
            return *part;
        }
        let records: Records<'_> = Box::new(topic.to_records());
        let part = self.encode(records).await;
        self.topics.insert(topic.id, (current, part));
        part
    }

    async fn encode(&mut self, records: Records<'_>) -> Part {
        let (mut crc, mut bytes) = (0, 0);
        for record in records {
            let encoded = record.encode_length_delimited_to_vec();
            crc = crc32c_append(crc, &encoded);
            bytes += encoded.len();
            self.step().await;
        }
        Part {
            bytes,
            difference_to_zeros: crc ^ append_zeros(0, bytes),
        }
    }

    async fn step(&mut self) {
        self.steps = self.steps.wrapping_add(1);
        if self.steps.is_multiple_of(STEPS_A_TURN) {
            tokio::task::yield_now().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::proto::{ClusterLevel, Partition, RemoveTopic, Topic};

    use super::*;

    fn partition(topic: u8, index: i32) -> MetadataRecord {
        let partition = Partition {
            topic_id: vec![topic; 16].into(),
            index,
            replicas: vec![0, 1],
            ..Partition::default()
        };
        partition.into()
    }

    /// The digest as release 0.2 computes it.
    fn of_all_records(image: &MetadataImage) -> u32 {
        let encoded = image.to_records().map(|record| record.encode_length_delimited_to_vec());
        encoded.fold(0, |crc, record| crc32c_append(crc, &record))
    }

    #[tokio::test]
    async fn only_changed_topics_are_encoded_and_the_digest_is_that_of_all_records() {
        let (mut image, mut digest) = (MetadataImage::new(), ImageDigest::default());
        for (id, partitions) in [(3, 1_000), (1, 2), (2, 500)] {
            let (topic_id, name) = (vec![id; 16].into(), partitions.to_string());
            image.replay(&Topic { topic_id, name }.into()).unwrap();
            (0..partitions).for_each(|index| image.replay(&partition(id, index)).unwrap());
            assert_eq!(digest.of(&image).await, of_all_records(&image));
        }
        let topic_id = vec![2; 16].into();
        for change in [
            partition(1, 2),
            ClusterLevel { level: 3 }.into(),
            RemoveTopic { topic_id }.into(),
        ] {
            image.replay(&change).unwrap();
            digest.steps = 0;
            assert_eq!(digest.of(&image).await, of_all_records(&image));
            assert!(digest.steps < 10, "{} steps", digest.steps);
        }
        assert_eq!(digest.topics.len(), 2);
    }
}
