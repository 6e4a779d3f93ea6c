//! A connection with several Produce requests in flight, each with one batch.
//!
//! `client::Client` has one request in flight, and copies its records. Here the batch goes to the socket from the buffer
//! in which it was prepared.

use std::collections::VecDeque;
use std::time::Instant;

use admin::connection::CLIENT_ID;
use admin::error_advice::accepted;
use anyhow::{Context as _, Result};
use bytes::{Buf, BufMut as _};
use client::{Connector, Opened};
use tokio::io::AsyncWriteExt as _;
use tokio::time::timeout;
use wire::{ApiKey, FrameReader};

use super::lanes::GIVE_UP_AFTER;
use crate::latencies::Latencies;

/// The first version that allows zstd. It has no tagged fields, so the batch is the end of the request.
const PRODUCE_VERSION: i16 = 7;
/// The Java client's default of `max.in.flight.requests.per.connection`.
const IN_FLIGHT_MAX: usize = 5;
/// A response for one partition has its topic's name and 48 bytes.
const RESPONSE_BYTES_MAX: usize = 4_096;
const NO_TRANSACTIONAL_ID: i16 = -1;
const ACKS_ALL: i16 = -1;

/// A connection that writes to one topic.
pub(super) struct Pipeline {
    connector: Connector,
    opened: Opened,
    reader: FrameReader,
    topic: String,
    correlation_id: i32,
    in_flight: VecDeque<(Call, Instant)>,
    latencies: Latencies,
}

#[derive(Clone, Copy)]
struct Call {
    correlation_id: i32,
    partition: i32,
}

impl Pipeline {
    pub(super) async fn open(connector: Connector, leader: &str, topic: &str) -> Result<Self> {
        let failed = || format!("can't connect to {leader}");
        let opened = timeout(GIVE_UP_AFTER, connector.open(leader, CLIENT_ID)).await;
        Ok(Self {
            opened: opened.with_context(failed)?.with_context(failed)?,
            connector,
            reader: FrameReader::new(RESPONSE_BYTES_MAX),
            topic: topic.to_owned(),
            correlation_id: 0,
            in_flight: VecDeque::new(),
            latencies: Latencies::default(),
        })
    }

    /// Sends a batch as soon as another request may be in flight.
    pub(super) async fn send(&mut self, partition: i32, batch: &[u8]) -> Result<()> {
        self.renew_login().await?;
        self.receive_until(IN_FLIGHT_MAX - 1).await?;
        self.correlation_id = self.correlation_id.wrapping_add(1);
        let call = Call {
            correlation_id: self.correlation_id,
            partition,
        };
        let head = call.request_head(&self.topic, batch.len())?;
        self.in_flight.push_back((call, Instant::now()));
        let (stream, mut frame) = (&mut self.opened.stream, Buf::chain(head.as_slice(), batch));
        let write = async {
            stream.write_all_buf(&mut frame).await?;
            stream.flush().await
        };
        let written = timeout(GIVE_UP_AFTER, write).await;
        written
            .context("the broker doesn't read")?
            .context("can't send a Produce request")
    }

    /// Waits for the remaining responses. Returns the time of each request until its response was read.
    pub(super) async fn finish(mut self) -> Result<Latencies> {
        self.receive_until(0).await?;
        Ok(self.latencies)
    }

    /// Logs in again before the SASL session expires (KIP-368).
    async fn renew_login(&mut self) -> Result<()> {
        if self
            .opened
            .reauthenticate_at
            .is_some_and(|at| at.into_std() <= Instant::now())
        {
            self.receive_until(0).await?;
            let login = self
                .connector
                .reauthenticate(&mut self.opened.stream, &self.opened.host, CLIENT_ID);
            self.opened.reauthenticate_at = timeout(GIVE_UP_AFTER, login).await.context("can't log in again")??;
        }
        Ok(())
    }

    async fn receive_until(&mut self, in_flight: usize) -> Result<()> {
        while self.in_flight.len() > in_flight
            && let Some((call, sent)) = self.in_flight.pop_front()
        {
            let read = timeout(GIVE_UP_AFTER, self.reader.next(&mut self.opened.stream)).await;
            let response = read.context("the broker doesn't answer")??;
            call.check(&self.topic, &response.context("the broker closed the connection")?)?;
            self.latencies.add(sent.elapsed());
        }
        Ok(())
    }
}

impl Call {
    /// The bytes of the request's frame that precede the batch.
    fn request_head(self, topic: &str, batch_bytes: usize) -> Result<Vec<u8>> {
        let mut head = Vec::new();
        head.put_i16(ApiKey::Produce as i16);
        head.put_i16(PRODUCE_VERSION);
        head.put_i32(self.correlation_id);
        put_string(&mut head, CLIENT_ID)?;
        head.put_i16(NO_TRANSACTIONAL_ID);
        head.put_i16(ACKS_ALL);
        head.put_i32(i32::try_from(GIVE_UP_AFTER.as_millis())?);
        self.put_partition(&mut head, topic)?;
        head.put_i32(i32::try_from(batch_bytes)?);
        let size = i32::try_from(head.len() + batch_bytes)?;
        Ok([size.to_be_bytes().as_slice(), head.as_slice()].concat())
    }

    /// Fails unless `response` acknowledges this call.
    fn check(self, topic: &str, response: &[u8]) -> Result<()> {
        let mut expected = self.correlation_id.to_be_bytes().to_vec();
        self.put_partition(&mut expected, topic)?;
        let code = response
            .strip_prefix(expected.as_slice())
            .and_then(|mut rest| rest.try_get_i16().ok())
            .context("the broker's response doesn't match the Produce request")?;
        accepted(&format!("writing to {topic}-{}", self.partition), code, None)
    }

    /// Begins a list of one topic with one partition. Requests and responses have the same form.
    fn put_partition(self, bytes: &mut Vec<u8>, topic: &str) -> Result<()> {
        bytes.put_i32(1);
        put_string(bytes, topic)?;
        bytes.put_i32(1);
        bytes.put_i32(self.partition);
        Ok(())
    }
}

fn put_string(bytes: &mut Vec<u8>, text: &str) -> Result<()> {
    bytes.put_i16(i16::try_from(text.len())?);
    bytes.put_slice(text.as_bytes());
    Ok(())
}

#[cfg(test)]
mod tests {
    use admin::error_advice::is_refused_with;
    use admin::message_fields::topic_name;
    use bytes::{Bytes, BytesMut};
    use types::ErrorCode;
    use wire::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
    use wire::messages::{ProduceRequest, ProduceResponse, RequestHeader};
    use wire::protocol::{Decodable as _, Encodable as _};

    use super::*;

    const CALL: Call = Call {
        correlation_id: 9,
        partition: 4,
    };

    fn response(correlation_id: i32, partition: i32, error: ErrorCode) -> BytesMut {
        let partition = PartitionProduceResponse::default()
            .with_index(partition)
            .with_error_code(error.code());
        let topic = TopicProduceResponse::default()
            .with_name(topic_name("orders"))
            .with_partition_responses(vec![partition]);
        let mut bytes = BytesMut::from(correlation_id.to_be_bytes().as_slice());
        let response = ProduceResponse::default().with_responses(vec![topic]);
        response.encode(&mut bytes, PRODUCE_VERSION).unwrap();
        bytes
    }

    #[test]
    fn the_head_and_the_batch_are_a_produce_request_with_acks_all() {
        let mut frame = Bytes::from([CALL.request_head("orders", 5).unwrap(), b"batch".to_vec()].concat());
        assert_eq!(frame.get_i32() as usize, frame.len());
        let header = RequestHeader::decode(&mut frame, 1).unwrap();
        assert_eq!((header.request_api_key, header.correlation_id), (0, 9));
        let request = ProduceRequest::decode(&mut frame, header.request_api_version).unwrap();
        let (topic, partition) = (&request.topic_data[0], &request.topic_data[0].partition_data[0]);
        assert_eq!((request.acks, topic.name.as_str(), partition.index), (-1, "orders", 4));
        assert_eq!(partition.records, Some(Bytes::from_static(b"batch")));
        assert!(frame.is_empty());
    }

    #[test]
    fn only_the_acknowledgement_of_the_call_is_accepted() {
        CALL.check("orders", &response(9, 4, ErrorCode::None)).unwrap();
        let refused = CALL.check("orders", &response(9, 4, ErrorCode::NotEnoughReplicas));
        assert!(is_refused_with(&refused.unwrap_err(), ErrorCode::NotEnoughReplicas));
        for other in [
            response(8, 4, ErrorCode::None),
            response(9, 3, ErrorCode::None),
            BytesMut::new(),
        ] {
            assert!(CALL.check("orders", &other).is_err());
        }
    }
}
