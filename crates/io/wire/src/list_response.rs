//! Encodes the array of a response element by element. Their structures take several times the memory of their bytes, so
//! a large response must not have them all at once.

use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::protocol::{Encodable, Message};

use crate::chain::Chain;
use crate::request::RequestHeader;
use crate::response::{EncodeError, ResponseFrame, SIZE_BYTES, encode_response, frame_size};
use crate::varint;

/// The elements are kept in slices of about this size, so that no large buffer is copied when it grows.
const SLICE_BYTES: usize = 64 << 10;

/// The encoded elements of the response to one request.
#[derive(Debug)]
pub struct EncodedList<'a> {
    request: &'a RequestHeader,
    slices: Vec<Bytes>,
    rest: BytesMut,
    count: usize,
}

impl<'a> EncodedList<'a> {
    /// A list without elements.
    #[must_use]
    pub fn new(request: &'a RequestHeader) -> Self {
        Self {
            request,
            slices: Vec::new(),
            rest: BytesMut::new(),
            count: 0,
        }
    }

    /// Adds an element, if `may_take` allows its size.
    ///
    /// # Errors
    /// The element has a field that this version lacks.
    pub fn push(&mut self, element: &impl Encodable, may_take: impl FnOnce(usize) -> bool) -> Result<(), EncodeError> {
        let (api_key, version) = (self.request.api_key, self.request.api_version);
        let refused = |error: anyhow::Error| EncodeError::Codec {
            api_key,
            version,
            reason: error.to_string(),
        };
        let bytes = element.compute_size(version).map_err(refused)?;
        if !may_take(bytes) {
            return Ok(());
        }
        if !self.rest.is_empty() && self.rest.len() + bytes > SLICE_BYTES {
            self.slices.push(Bytes::copy_from_slice(&self.rest));
            self.rest.clear();
        }
        self.count += 1;
        element.encode(&mut self.rest, version).map_err(refused)
    }

    /// Encodes `response(elements)`.
    ///
    /// # Errors
    /// See [`EncodeError`].
    pub fn into_frame<E: Default, T: Encodable + Message>(
        self,
        response: impl Fn(Vec<E>) -> T,
    ) -> Result<ResponseFrame, EncodeError> {
        let RequestHeader {
            api_key,
            api_version,
            correlation_id,
            ..
        } = *self.request;
        let encode = |elements| encode_response(api_key, api_version, correlation_id, &response(elements));
        let (empty, one) = (encode(Vec::new())?.to_bytes(), encode(vec![E::default()])?.to_bytes());
        // After the size prefix, the two frames first differ in the last byte of the array's length.
        let is_same = |(left, right): &(&u8, &u8)| left == right;
        let at = SIZE_BYTES + empty.iter().zip(&one).skip(SIZE_BYTES).take_while(is_same).count();
        let (mut chain, count) = (
            Chain::new(empty.len() + self.rest.len() + 4),
            frame_size(api_key, self.count)?,
        );
        // A compact array stores its length plus one.
        if empty.get(at) == Some(&1) {
            chain.fields.put(empty.slice(..at));
            varint::put(&mut chain.fields, count.unsigned_abs() + 1);
        } else {
            chain.fields.put(empty.slice(..at - 3));
            chain.fields.put_i32(count);
        }
        chain.put_records(&self.slices);
        chain.fields.put(self.rest);
        chain.fields.put_slice(empty.get(at + 1..).unwrap_or_default());
        chain.into_frame(api_key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::metadata_response::MetadataResponseTopic;
    use crate::messages::{ApiKey, MetadataResponse};

    #[test]
    fn the_frame_is_that_of_the_whole_response() {
        for (api_version, count) in (0..=13).flat_map(|version| [0, 1, 127, 12_000].map(|count| (version, count))) {
            let request = RequestHeader {
                api_key: ApiKey::Metadata as i16,
                api_version,
                correlation_id: 7,
                client_id: None,
            };
            let topics = Vec::from_iter((0..count).map(|code| MetadataResponseTopic::default().with_error_code(code)));
            let mut list = EncodedList::new(&request);
            topics.iter().for_each(|topic| list.push(topic, |_| true).unwrap());
            let response = |topics| MetadataResponse::default().with_topics(topics);
            let whole = encode_response(request.api_key, api_version, 7, &response(topics)).unwrap();
            assert_eq!(list.into_frame(response).unwrap().to_bytes(), whole.to_bytes());
        }
    }
}
