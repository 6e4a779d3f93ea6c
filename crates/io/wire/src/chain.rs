//! Builds a message whose records aren't copied (WIRE-3).

use bytes::{Bytes, BytesMut};

use crate::response::{EncodeError, ResponseFrame, SIZE_BYTES, frame_size};

/// A message that is being encoded. One buffer holds all fields except the records. The record slices are kept
/// separately, each with the buffer position at which it must be inserted.
pub(crate) struct Chain {
    pub(crate) fields: BytesMut,
    records: Vec<(usize, Bytes)>,
    records_bytes: usize,
}

impl Chain {
    /// `fields_bytes` is the expected size without the records.
    pub(crate) fn new(fields_bytes: usize) -> Self {
        Self {
            fields: BytesMut::with_capacity(fields_bytes),
            records: Vec::new(),
            records_bytes: 0,
        }
    }

    /// The size so far, with the records.
    pub(crate) fn len(&self) -> usize {
        self.fields.len() + self.records_bytes
    }

    /// Appends record slices without copying them.
    pub(crate) fn put_records(&mut self, records: &[Bytes]) {
        for slice in records.iter().filter(|slice| !slice.is_empty()) {
            self.records.push((self.fields.len(), slice.clone()));
            self.records_bytes += slice.len();
        }
    }

    /// Leaves a place for records that are read while the message is sent.
    pub(crate) fn put_place(&mut self, size_bytes: usize) {
        self.records.push((self.fields.len(), Bytes::new()));
        self.records_bytes += size_bytes;
    }

    /// The message as slices, in order. Only the places are empty.
    fn into_chunks(self) -> Vec<Bytes> {
        let mut fields = self.fields.freeze();
        let mut chunks = Vec::with_capacity(2 * self.records.len() + 1);
        let mut cut = 0;
        for (at, records) in self.records {
            if at > cut {
                chunks.push(fields.split_to(at - cut));
                cut = at;
            }
            chunks.push(records);
        }
        if !fields.is_empty() {
            chunks.push(fields);
        }
        chunks
    }

    /// Completes a response that begins with the placeholder for its size prefix.
    pub(crate) fn into_frame(mut self, api_key: i16) -> Result<ResponseFrame, EncodeError> {
        let size = frame_size(api_key, self.len() - SIZE_BYTES)?;
        if let Some(prefix) = self.fields.first_chunk_mut::<SIZE_BYTES>() {
            *prefix = size.to_be_bytes();
        }
        Ok(ResponseFrame {
            chunks: self.into_chunks(),
        })
    }
}
