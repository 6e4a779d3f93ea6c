//! The size limits of metadata batches.
//!
//! Batches are split at [`MAX_BATCH_BYTES`], so that a Raft entry stays small.

use bytes::Bytes;
use prost::Message;

use super::ReplayError;
use crate::proto::MetadataRecord;

/// The size at which batches are split: 1 MiB of encoded records.
pub const MAX_BATCH_BYTES: usize = 1 << 20;

/// The hard limit for a Raft entry. It is above [`MAX_BATCH_BYTES`], because a single record can't be split and may
/// exceed that size.
pub const MAX_ENTRY_BYTES: usize = 4 * MAX_BATCH_BYTES;

/// The most replicas in one list of a heartbeat, such as those of a failed disk. Their records fit into one batch. The
/// broker reports the next ones as soon as it has applied this batch.
pub const REPORTED_REPLICAS_MAX: usize = 10_000;

/// Decodes one record of a `MetadataChunk`.
///
/// # Errors
/// The bytes aren't a record.
pub fn decode_record(bytes: Bytes) -> Result<MetadataRecord, ReplayError> {
    Ok(MetadataRecord::decode(bytes)?)
}

/// The size of one record in an encoded batch.
#[must_use]
pub fn encoded_len(record: &MetadataRecord) -> usize {
    let len = record.encoded_len();
    // One byte for the protobuf tag, then the length as a varint, then the record.
    1 + prost::length_delimiter_len(len) + len
}

/// Splits records into chunks of at most `max_bytes` encoded bytes. A larger record gets its own chunk.
///
/// The chunks can be committed one by one. The controller orders its records so that the metadata is valid after each
/// of them.
#[must_use]
pub fn split_records(records: &[MetadataRecord], max_bytes: usize) -> Vec<&[MetadataRecord]> {
    let mut runs = Vec::new();
    let (mut rest, mut count, mut bytes) = (records, 0, 0_usize);
    for record in records {
        let len = encoded_len(record);
        if count > 0 && bytes.saturating_add(len) > max_bytes {
            let (run, after) = rest.split_at(count);
            runs.push(run);
            (rest, count, bytes) = (after, 0, 0);
        }
        bytes = bytes.saturating_add(len);
        count += 1;
    }
    if !rest.is_empty() {
        runs.push(rest);
    }
    runs
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;
    use crate::proto::{MetadataBatch, RemoveTopic};

    fn records(count: usize) -> Vec<MetadataRecord> {
        (0..count)
            .map(|n| {
                RemoveTopic {
                    topic_id: Bytes::from(vec![1; n % 40]),
                }
                .into()
            })
            .collect()
    }

    #[test]
    fn the_sizes_of_the_records_add_up_to_the_size_of_their_batch() {
        let batch = MetadataBatch {
            base_offset: 0,
            records: records(9),
        };
        let bytes = batch.encode_to_vec();
        assert_eq!(bytes.len(), batch.records.iter().map(encoded_len).sum::<usize>());
    }

    proptest! {
        #[test]
        fn splitting_keeps_every_record_in_order(count in 0..60_usize, max_bytes in 1..200_usize) {
            let all = records(count);
            let runs = split_records(&all, max_bytes);
            for run in &runs {
                prop_assert!(run.len() == 1 || run.iter().map(encoded_len).sum::<usize>() <= max_bytes);
            }
            prop_assert_eq!(runs.concat(), records(count));
        }
    }
}
