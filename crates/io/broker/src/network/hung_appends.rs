//! Disconnects a producer whose append hangs in a stalled disk, once another broker leads the partition.
//!
//! An append runs in its connection's task, so that task can neither respond nor close. The producer would wait for its request
//! timeout, which is a minute in librdkafka. So each connection shares its socket's writing half with a watch. The producer
//! then retries as after any lost connection, and the hung append is abandoned, because its leadership has ended.

use std::collections::HashMap;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use replicas::ReplicaManager;
use tokio::io::AsyncWrite;
use tokio::time::sleep;
use types::TopicIdPartition;

use crate::clients::ClientConnection;

const ROUND: Duration = Duration::from_millis(500);

type Sink = Arc<Mutex<dyn AsyncWrite + Send + Unpin>>;

struct Watched {
    appending: Arc<Mutex<Option<TopicIdPartition>>>,
    sink: Sink,
}

/// The open connections, by id.
#[derive(Default)]
pub(super) struct HungAppends(Mutex<HashMap<u64, Watched>>);

impl std::fmt::Debug for HungAppends {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("HungAppends").finish_non_exhaustive()
    }
}

impl HungAppends {
    /// Starts the watch, which ends when the result is dropped.
    pub(super) fn start(replicas: &Arc<ReplicaManager>) -> Arc<Self> {
        let connections = Arc::default();
        tokio::spawn(run(Arc::downgrade(&connections), Arc::clone(replicas)));
        connections
    }

    /// Watches a connection until the result is dropped.
    pub(super) fn watch(
        &self,
        client: &ClientConnection,
        sink: impl AsyncWrite + Send + Unpin + 'static,
    ) -> WatchedSink<'_> {
        let sink: Sink = Arc::new(Mutex::new(sink));
        let watched = Watched {
            appending: Arc::clone(&client.appending),
            sink: Arc::clone(&sink),
        };
        self.0.lock().insert(client.id, watched);
        WatchedSink {
            connections: self,
            id: client.id,
            sink,
        }
    }

    fn disconnect(&self, is_hung: impl Fn(TopicIdPartition) -> bool) {
        for watched in self.0.lock().values() {
            let appending = *watched.appending.lock();
            if appending.is_some_and(&is_hung) {
                // If the socket's buffer is full, the next round tries again.
                let _ = Pin::new(&mut *watched.sink.lock()).poll_shutdown(&mut Context::from_waker(Waker::noop()));
            }
        }
    }
}

async fn run(connections: Weak<HungAppends>, replicas: Arc<ReplicaManager>) {
    loop {
        sleep(ROUND).await;
        let Some(connections) = connections.upgrade() else {
            return;
        };
        if replicas.logs().healths().any(|health| health.is_stalled()) {
            connections.disconnect(|id| replicas.partition(id).is_none_or(|it| !it.is_named_leader()));
        }
    }
}

/// The connection's own handle of the writing half.
pub(super) struct WatchedSink<'a> {
    connections: &'a HungAppends,
    id: u64,
    sink: Sink,
}

impl Drop for WatchedSink<'_> {
    fn drop(&mut self) {
        self.connections.0.lock().remove(&self.id);
    }
}

impl AsyncWrite for WatchedSink<'_> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.sink.lock()).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.sink.lock()).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.sink.lock().is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.sink.lock()).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.sink.lock()).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::io::{AsyncReadExt as _, duplex};
    use types::{PartitionIndex, TopicId};

    use super::*;

    #[tokio::test]
    async fn only_a_connection_whose_append_hangs_is_closed() {
        let (connections, (sink, mut producer)) = (HungAppends::default(), duplex(64));
        let client = ClientConnection::new("PLAINTEXT", ([127, 0, 0, 1], 1).into(), 1);
        let sink = connections.watch(&client, sink);
        let mut is_closed_if = |is_hung: bool| {
            connections.disconnect(|_| is_hung);
            producer.read_u8().now_or_never().is_some()
        };
        assert!(!is_closed_if(true));
        *client.appending.lock() = Some(TopicIdPartition {
            topic_id: TopicId::ZERO,
            partition: PartitionIndex(0),
        });
        assert!(!is_closed_if(false));
        assert!(is_closed_if(true));
        drop(sink);
        assert!(connections.0.lock().is_empty());
    }
}
