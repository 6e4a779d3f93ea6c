//! One end of a two-way stream between nodes.

use std::fmt;

use futures::stream::BoxStream;
use futures::{FutureExt as _, Stream, StreamExt as _};
use tokio::sync::mpsc;

/// One end of an ordered two-way stream of messages between nodes. The stream closes when `tx` or `rx` is dropped. `rx`
/// ends when the stream is closed.
#[derive(Debug)]
pub struct Link<Out, In> {
    /// Messages to the peer. The channel is bounded, so the sender waits for a slow peer.
    pub tx: mpsc::Sender<Out>,
    /// Messages from the peer.
    pub rx: LinkReceiver<In>,
}

impl<Out, In> Link<Out, In> {
    /// The number of messages that can wait in each direction. After that, the sender has to wait.
    pub const DEPTH: usize = 64;

    /// Creates both ends of an in-memory stream, for the simulator and for tests.
    #[must_use]
    pub fn pair() -> (Self, Link<In, Out>) {
        let (out_tx, out_rx) = mpsc::channel(Self::DEPTH);
        let (in_tx, in_rx) = mpsc::channel(Self::DEPTH);
        let near = Self {
            tx: out_tx,
            rx: LinkReceiver(Source::Channel(in_rx)),
        };
        let far = Link {
            tx: in_tx,
            rx: LinkReceiver(Source::Channel(out_rx)),
        };
        (near, far)
    }
}

/// The messages from the peer.
pub struct LinkReceiver<In>(Source<In>);

enum Source<In> {
    Channel(mpsc::Receiver<In>),
    /// A stream that the receiver polls directly. Forwarding it through a task would cost a wake-up for each message.
    Stream(BoxStream<'static, In>),
}

impl<In> LinkReceiver<In> {
    /// Reads messages from a stream, which ends with its first error.
    pub(crate) fn of_stream<E: 'static>(stream: impl Stream<Item = Result<In, E>> + Send + 'static) -> Self
    where
        In: Send + 'static,
    {
        let until_failure = tokio_stream::StreamExt::map_while(stream, Result::ok);
        Self(Source::Stream(until_failure.fuse().boxed()))
    }

    /// The next message; `None` after the end of the stream. Cancel-safe.
    pub async fn recv(&mut self) -> Option<In> {
        match &mut self.0 {
            Source::Channel(messages) => messages.recv().await,
            Source::Stream(messages) => messages.next().await,
        }
    }

    /// The next message, if it has already arrived.
    pub fn try_recv(&mut self) -> Option<In> {
        match &mut self.0 {
            Source::Channel(messages) => messages.try_recv().ok(),
            Source::Stream(messages) => messages.next().now_or_never().flatten(),
        }
    }
}

impl<In> fmt::Debug for LinkReceiver<In> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LinkReceiver").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use futures::stream;

    use super::*;

    #[tokio::test]
    async fn a_stream_ends_with_its_first_error() {
        let mut messages = LinkReceiver::of_stream(stream::iter([Ok(1), Ok(2), Err(()), Ok(3)]));
        assert_eq!((messages.try_recv(), messages.recv().await), (Some(1), Some(2)));
        assert_eq!((messages.recv().await, messages.try_recv()), (None, None));
    }

    #[tokio::test]
    async fn try_recv_does_not_wait_and_loses_no_message() {
        let (tx, rx) = mpsc::channel(1);
        let mut messages = LinkReceiver::of_stream(tokio_stream::wrappers::ReceiverStream::new(rx).map(Ok::<i32, ()>));
        assert_eq!(messages.try_recv(), None);
        let (sent, received) = tokio::join!(tx.send(1), messages.recv());
        assert_eq!((sent.is_ok(), received), (true, Some(1)));
    }
}
