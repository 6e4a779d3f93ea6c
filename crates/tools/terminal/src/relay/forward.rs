//! Copies requests to the broker and responses to the client.

use std::io;
use std::time::Duration;

use anyhow::Result;
use bytes::{Buf, Bytes};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, split};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use wire::{ApiKey, FrameReader};

/// The size of each relay buffer. It holds a full record batch, so that copying a batch takes few system calls.
pub(super) const BUFFER_BYTES: usize = 1024 * 1024;
/// The size limit of a relayed request or response. It is above librdkafka's largest `message.max.bytes`.
const FRAME_BYTES_MAX: usize = 1024 * 1024 * 1024;
/// How long a re-authentication waits for outstanding responses. The limit is long because a JoinGroup response can
/// take five minutes with default settings.
const RESPONSES_WITHIN: Duration = Duration::from_secs(600);

/// Copies bytes until one side closes.
pub(super) async fn forward_bytes(
    client: impl AsyncRead + AsyncWrite,
    broker: impl AsyncRead + AsyncWrite,
) -> io::Result<()> {
    let (mut from_client, mut to_client) = split(client);
    let (mut from_broker, mut to_broker) = split(broker);
    let requests = async {
        let mut buffer = Vec::with_capacity(BUFFER_BYTES);
        while from_client.read_buf(&mut buffer).await? > 0 {
            to_broker.write_all(&buffer).await?;
            to_broker.flush().await?;
            buffer.clear();
        }
        Ok(())
    };
    let responses = async {
        let mut buffer = Vec::with_capacity(BUFFER_BYTES);
        while from_broker.read_buf(&mut buffer).await? > 0 {
            // Ignore a write error. The client may have closed its socket, but its last requests must still reach the
            // broker.
            let _ = to_client.write_all(&buffer).await;
            buffer.clear();
        }
        Ok(())
    };
    tokio::select! {
        ended = requests => ended,
        ended = responses => ended,
    }
}

/// The state for forwarding requests on a connection whose SASL session expires and needs re-authentication (KIP-368).
pub(super) struct Requests {
    reader: FrameReader,
    /// A request that is held back until the connection has re-authenticated.
    held: Option<Bytes>,
    has_acks: bool,
}

impl Requests {
    /// Creates the forwarding state of a new connection. `has_acks` is false for a producer with acks=0, whose Produce
    /// requests get no response.
    pub(super) fn new(has_acks: bool) -> Self {
        Self {
            reader: FrameReader::new(FRAME_BYTES_MAX),
            held: None,
            has_acks,
        }
    }

    /// Forwards requests and responses until re-authentication is due. Returns false when either side has closed.
    /// Returns true when a request has arrived after `due` and all earlier requests are answered. That request is held
    /// back, and the next call sends it first.
    pub(super) async fn forward_until(
        &mut self,
        due: Option<Instant>,
        client: impl AsyncRead + AsyncWrite,
        broker: impl AsyncRead + AsyncWrite,
    ) -> Result<bool> {
        let (mut from_client, mut to_client) = split(client);
        let (mut from_broker, mut to_broker) = split(broker);
        let (in_flight, mut watched) = watch::channel(0_usize);
        let requests = async {
            loop {
                if let Some(request) = self.held.take() {
                    if self.has_acks || !request.starts_with(&(ApiKey::Produce as i16).to_be_bytes()) {
                        in_flight.send_modify(|count| *count += 1);
                    }
                    write(&mut to_broker, request).await?;
                }
                self.held = self.reader.next(&mut from_client).await?;
                if self.held.is_none() {
                    return Ok(false);
                }
                if due.is_some_and(|due| Instant::now() >= due) {
                    timeout(RESPONSES_WITHIN, watched.wait_for(|count| *count == 0)).await??;
                    return Ok(true);
                }
            }
        };
        let responses = async {
            let mut reader = FrameReader::new(FRAME_BYTES_MAX);
            while let Some(response) = reader.next(&mut from_broker).await? {
                // Ignore a write error. The client may have closed its socket, but its last requests must still reach
                // the broker.
                let _ = write(&mut to_client, response).await;
                in_flight.send_modify(|count| *count = count.saturating_sub(1));
            }
            Ok(false)
        };
        tokio::select! {
            ended = requests => ended,
            ended = responses => ended,
        }
    }
}

async fn write(to: &mut (impl AsyncWrite + Unpin), frame: Bytes) -> Result<()> {
    let size = u32::try_from(frame.len())?.to_be_bytes();
    to.write_all_buf(&mut Buf::chain(size.as_slice(), frame)).await?;
    Ok(to.flush().await?)
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use tokio::io::duplex;

    use super::*;

    const PRODUCE: [u8; 6] = [0, 0, 0, 2, 0, 0];
    const FETCH: [u8; 6] = [0, 0, 0, 2, 0, 1];
    const RESPONSE: [u8; 5] = [0, 0, 0, 1, 7];

    async fn rest(mut stream: impl AsyncRead + Unpin) -> Vec<u8> {
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).await.unwrap();
        bytes
    }

    #[tokio::test]
    async fn a_login_waits_for_responses_but_not_for_those_of_acks_0() {
        let ((mut client, mut inner), (mut outer, mut broker)) = (duplex(64), duplex(64));
        let sent = [PRODUCE, FETCH, PRODUCE].concat();
        client.write_all(&sent).await.unwrap();
        let (mut requests, due) = (Requests::new(false), Some(Instant::now()));
        for _ in 0..2 {
            assert!(requests.forward_until(due, &mut inner, &mut outer).await.unwrap());
        }
        {
            let mut with_fetch = pin!(requests.forward_until(due, &mut inner, &mut outer));
            tokio::select! {
                biased;
                _ = &mut with_fetch => panic!("the Fetch request is in flight"),
                written = broker.write_all(&RESPONSE) => written.unwrap(),
            }
            assert!(with_fetch.await.unwrap());
        }
        client.shutdown().await.unwrap();
        assert!(!requests.forward_until(due, inner, outer).await.unwrap());
        assert_eq!(rest(broker).await, sent);
        assert_eq!(rest(client).await, RESPONSE);
    }

    #[tokio::test]
    async fn the_last_requests_of_a_closed_client_reach_the_broker() {
        let ((mut client, inner), (outer, mut broker)) = (duplex(64), duplex(RESPONSE.len()));
        client.write_all(&PRODUCE.repeat(5)).await.unwrap();
        drop(client);
        broker.write_all(&RESPONSE).await.unwrap();
        let (forwarded, received) = tokio::join!(forward_bytes(inner, outer), rest(broker));
        forwarded.unwrap();
        assert_eq!(received, PRODUCE.repeat(5));
    }
}
