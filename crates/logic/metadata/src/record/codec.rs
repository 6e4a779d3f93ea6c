//! The encoding of metadata batches, with a size limit.
//!
//! Batches are split at [`MAX_BATCH_BYTES`], so that a Raft entry stays small. Decoding needs at most a small multiple
//! of the encoded size in memory.

use bytes::Bytes;
use prost::Message;
use thiserror::Error;

use crate::proto::{MetadataBatch, MetadataRecord};

/// The size at which batches are split: 1 MiB of encoded records.
pub const MAX_BATCH_BYTES: usize = 1 << 20;

/// The hard limit for a batch, which is checked before decoding. It is above [`MAX_BATCH_BYTES`], because a single
/// record can't be split and may exceed that size.
pub const MAX_ENTRY_BYTES: usize = 4 * MAX_BATCH_BYTES;

/// Why a batch can't be decoded.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum DecodeError {
    /// The batch is too large.
    #[error("a metadata batch of {0} bytes exceeds the size limit")]
    TooLarge(usize),
    /// The bytes are damaged.
    #[error("the metadata batch can't be decoded: {0}")]
    Malformed(#[from] prost::DecodeError),
    /// A record of a kind that this version doesn't know.
    #[error("record {0} of the batch is of an unknown kind")]
    UnknownRecord(usize),
}

/// Encodes a batch.
#[must_use]
pub fn encode_batch(batch: &MetadataBatch) -> Bytes {
    Bytes::from(batch.encode_to_vec())
}

/// Decodes a batch.
///
/// # Errors
/// The batch is too large or damaged, or has a record of an unknown kind. Such a record can't be skipped, because this
/// node's image would then differ from the others.
pub fn decode_batch(bytes: Bytes) -> Result<MetadataBatch, DecodeError> {
    if bytes.len() > MAX_ENTRY_BYTES {
        return Err(DecodeError::TooLarge(bytes.len()));
    }
    let batch = MetadataBatch::decode(bytes)?;
    match batch.records.iter().position(|record| record.record.is_none()) {
        Some(at) => Err(DecodeError::UnknownRecord(at)),
        None => Ok(batch),
    }
}

/// The size of one record in an encoded batch.
#[must_use]
pub fn encoded_len(record: &MetadataRecord) -> usize {
    let len = record.encoded_len();
    // One byte for the protobuf tag, then the length as a varint, then the record.
    1 + prost::length_delimiter_len(len) + len
}

/// Splits records into runs of at most `max_bytes` encoded bytes. A record above that size gets a run of its own.
///
/// The runs can be committed one by one, because any prefix of a decision's records leaves a valid image.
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
    use proptest::prelude::*;

    use super::*;
    use crate::proto::RemoveTopic;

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
    fn a_batch_survives_its_bytes_and_counts_them() {
        let batch = MetadataBatch {
            base_offset: 0,
            records: records(9),
        };
        let bytes = encode_batch(&batch);
        assert_eq!(bytes.len(), batch.records.iter().map(encoded_len).sum::<usize>());
        assert_eq!(decode_batch(bytes), Ok(batch));
    }

    #[test]
    fn unknown_records_and_huge_batches_are_refused() {
        let batch = MetadataBatch {
            base_offset: 3,
            records: vec![MetadataRecord { record: None }],
        };
        assert_eq!(decode_batch(encode_batch(&batch)), Err(DecodeError::UnknownRecord(0)));
        let huge = Bytes::from(vec![0; MAX_ENTRY_BYTES + 1]);
        assert_eq!(decode_batch(huge), Err(DecodeError::TooLarge(MAX_ENTRY_BYTES + 1)));
    }

    proptest! {
        #[test]
        fn no_bytes_make_decoding_panic(bytes: Vec<u8>) {
            let _ = decode_batch(Bytes::from(bytes));
        }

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
