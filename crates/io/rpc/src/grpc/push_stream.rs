//! Decodes a leader's messages on a replication stream. Their records are slices of the received bytes.
//!
//! tonic would copy each whole message first. This decoder copies records only if they span several HTTP/2 frames.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use futures::Stream;
use http_body::Body as _;
use prost::Message as _;
use tonic::Status;
use tonic::body::Body;

use super::push_body::PREFIX_BYTES;
use super::settings::PUSHES_BYTES;
use crate::proto::LeaderToFollower;

/// Reads a leader's messages from the body of its gRPC response.
#[derive(Debug)]
pub(super) struct PushStream {
    body: Body,
    received: Received,
}

impl PushStream {
    pub(super) fn new(body: Body) -> Self {
        Self {
            body,
            received: Received::default(),
        }
    }
}

impl Stream for PushStream {
    type Item = Result<LeaderToFollower, Status>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        loop {
            if let Some(message) = this.received.message().transpose() {
                return Poll::Ready(Some(message));
            }
            match ready!(Pin::new(&mut this.body).poll_frame(context)) {
                Some(Ok(frame)) => {
                    // HTTP/2 trailers are ignored. They hold only the final gRPC status, and the stream ends after
                    // them.
                    if let Ok(data) = frame.into_data() {
                        this.received.push(data);
                    }
                }
                Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                None => return Poll::Ready(None),
            }
        }
    }
}

/// Received bytes that aren't decoded yet.
#[derive(Debug, Default)]
struct Received {
    pieces: VecDeque<Bytes>,
    length: usize,
}

impl Received {
    fn push(&mut self, piece: Bytes) {
        if !piece.is_empty() {
            self.length += piece.len();
            self.pieces.push_back(piece);
        }
    }

    /// Decodes the next message, if it has arrived completely.
    fn message(&mut self) -> Result<Option<LeaderToFollower>, Status> {
        let mut prefix = [0; PREFIX_BYTES];
        let received = self.pieces.iter().flat_map(|piece| piece.iter());
        if self.length < PREFIX_BYTES {
            return Ok(None);
        }
        for (byte, came) in prefix.iter_mut().zip(received) {
            *byte = *came;
        }
        let [compressed, length @ ..] = prefix;
        let length = u32::from_be_bytes(length) as usize;
        if compressed != 0 || length > PUSHES_BYTES {
            return Err(Status::out_of_range(format!(
                "the message is compressed or too large ({length} bytes)"
            )));
        }
        if self.length < PREFIX_BYTES + length {
            return Ok(None);
        }
        self.advance(PREFIX_BYTES);
        let message = LeaderToFollower::decode(Buf::take(&mut *self, length));
        message
            .map(Some)
            .map_err(|error| Status::internal(format!("invalid message: {error}")))
    }
}

impl Buf for Received {
    fn remaining(&self) -> usize {
        self.length
    }

    fn chunk(&self) -> &[u8] {
        self.pieces.front().map_or(&[], |piece| piece)
    }

    fn advance(&mut self, count: usize) {
        let mut left = count.min(self.length);
        self.length -= left;
        while let Some(piece) = self.pieces.front_mut() {
            let taken = left.min(piece.len());
            piece.advance(taken);
            left -= taken;
            if !piece.is_empty() {
                return;
            }
            self.pieces.pop_front();
        }
    }

    fn copy_to_bytes(&mut self, length: usize) -> Bytes {
        if let Some(piece) = self.pieces.front()
            && piece.len() >= length
        {
            let taken = piece.slice(..length);
            self.advance(length);
            return taken;
        }
        let mut joined = BytesMut::with_capacity(length);
        while joined.len() < length && self.length > 0 {
            let chunk = self.chunk();
            let taken = chunk.len().min(length - joined.len());
            joined.extend_from_slice(chunk.get(..taken).unwrap_or_default());
            self.advance(taken);
        }
        joined.freeze()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::leader_to_follower::Message;
    use crate::proto::{Push, PushBatch};

    fn message(records: usize) -> LeaderToFollower {
        let push = Push {
            follow_id: 7,
            records: vec![9; records].into(),
            ..Push::default()
        };
        LeaderToFollower {
            message: Some(Message::Pushes(PushBatch { pushes: vec![push] })),
        }
    }

    fn sent(message: &LeaderToFollower) -> Vec<u8> {
        let body = message.encode_to_vec();
        [&[0], (body.len() as u32).to_be_bytes().as_slice(), &body].concat()
    }

    #[test]
    fn messages_are_decoded_however_they_were_split() {
        let messages = [message(0), message(5), message(300), message(0)];
        let all: Vec<u8> = messages.iter().flat_map(sent).collect();
        for width in [1, 2, 3, 7, 64, all.len()] {
            let mut received = Received::default();
            let mut found = Vec::new();
            for piece in all.chunks(width) {
                received.push(Bytes::copy_from_slice(piece));
                while let Some(message) = received.message().unwrap() {
                    found.push(message);
                }
            }
            assert_eq!(found, messages, "width {width}");
            assert_eq!((received.remaining(), received.pieces.len()), (0, 0));
        }
    }

    #[test]
    fn records_that_came_in_one_piece_are_not_copied() {
        let all = Bytes::from(sent(&message(5_000)));
        let range = all.as_ptr_range();
        let mut received = Received::default();
        received.push(all);
        let Some(Message::Pushes(batch)) = received.message().unwrap().unwrap().message else {
            unreachable!()
        };
        assert!(range.contains(&batch.pushes[0].records.as_ptr()));
    }

    #[test]
    fn invalid_bytes_are_an_error_and_no_panic() {
        for bytes in [
            vec![1, 0, 0, 0, 0],
            vec![0, 255, 255, 255, 255],
            vec![0, 0, 0, 0, 2, 0x12, 0xff],
            vec![0, 0, 0, 0, 4, 0x12, 2, 0x0a, 0x7f],
        ] {
            let mut received = Received::default();
            received.push(bytes.clone().into());
            assert!(received.message().is_err(), "{bytes:?}");
        }
    }
}
