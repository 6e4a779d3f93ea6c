//! The records of a ShareFetch response, which reach the socket without a copy (WIRE-3).

use anyhow::Result;
use bytes::Bytes;
use kafka_protocol::protocol::{HeaderVersion, Message};

use super::field::{Field, get_length, put_length};
use super::{ApiKey, ShareFetchResponse};
use crate::chain::Chain;
use crate::response::{EncodeError, ResponseFrame, put_header};

/// Record batches in offset order, one or more in each slice. They are never encoded as null.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Records(pub Vec<Bytes>);

impl Records {
    /// The size of all batches in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }

    /// Whether there are no batches.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// All batches in one buffer. A single slice, as in a decoded response, isn't copied.
    #[must_use]
    pub fn to_bytes(&self) -> Bytes {
        match self.0.as_slice() {
            [only] => only.clone(),
            slices => slices.concat().into(),
        }
    }
}

impl Field for Records {
    fn put(&self, out: &mut Chain, _: i16) -> Result<()> {
        put_length(out, self.len())?;
        out.put_records(&self.0);
        Ok(())
    }

    fn get(bytes: &mut Bytes, _: i16) -> Result<Self> {
        let length = get_length(bytes)?.filter(|length| *length > 0);
        Ok(Self(length.map(|length| bytes.split_to(length)).into_iter().collect()))
    }
}

/// Enough for the fields of a topic and one of its partitions, with a few ranges of acquired records.
const PARTITION_BYTES: usize = 128;

impl ShareFetchResponse {
    /// Encodes the response, with size prefix and header, as a chain of slices. [`crate::encode_response`] writes the
    /// same bytes, but copies the records.
    ///
    /// # Errors
    /// An unsupported version, a string above 32767 bytes, or a frame above 2 GiB.
    pub fn encode_frame(&self, version: i16, correlation_id: i32) -> Result<ResponseFrame, EncodeError> {
        let api_key = ApiKey::ShareFetch as i16;
        if !(Self::VERSIONS.min..=Self::VERSIONS.max).contains(&version) {
            return Err(EncodeError::UnsupportedVersion { api_key, version });
        }
        let partitions: usize = self.responses.iter().map(|topic| topic.partitions.len()).sum();
        let mut out = Chain::new((1 + partitions) * PARTITION_BYTES);
        put_header(&mut out.fields, Self::header_version(version), correlation_id);
        self.put(&mut out, version).map_err(|error| EncodeError::Codec {
            api_key,
            version,
            reason: error.to_string(),
        })?;
        out.into_frame(api_key)
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::protocol::Decodable;

    use super::*;
    use crate::encode_response;
    use crate::messages::share_fetch_response::{PartitionData, ShareFetchableTopicResponse};

    #[test]
    fn a_frame_shares_the_slices_of_the_records_and_has_the_bytes_of_a_copy() {
        let slices = vec![Bytes::from(vec![1; 300]), Bytes::new(), Bytes::from(vec![2; 5])];
        let full = PartitionData::default().with_records(Records(slices.clone()));
        let topic = ShareFetchableTopicResponse::default().with_partitions(vec![full, PartitionData::default()]);
        let response = ShareFetchResponse::default().with_responses(vec![topic]);
        for version in 1..=2 {
            let frame = response.encode_frame(version, 7).unwrap();
            assert_eq!(frame.chunks.len(), 4);
            assert_eq!(frame.chunks[1].as_ptr(), slices[0].as_ptr());
            assert_eq!(frame.chunks[2].as_ptr(), slices[2].as_ptr());
            assert_eq!(
                frame.to_bytes(),
                encode_response(78, version, 7, &response).unwrap().to_bytes()
            );
            let decoded = ShareFetchResponse::decode(&mut frame.to_bytes().split_off(9), version).unwrap();
            let partitions = &decoded.responses[0].partitions;
            assert_eq!(partitions[0].records.to_bytes(), slices.concat());
            assert_eq!(partitions[1], PartitionData::default());
        }
        assert!(response.encode_frame(0, 7).is_err());
    }
}
