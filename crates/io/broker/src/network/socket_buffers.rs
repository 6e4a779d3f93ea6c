//! Sizes the socket and TLS buffers of clients' connections, by the rules of [`super::buffer_share`].
//!
//! Other nodes' connections are left to the kernel, because the windows of replication limit what they hold. For the same reason,
//! only the unsent bytes of a send buffer are limited: TCP limits those on their way to what the link holds.

use std::os::fd::AsFd as _;
use std::sync::{Arc, Weak};
use std::time::Duration;

use config::MemoryShare;
use parking_lot::Mutex;
use platform::{ReceiveBuffer, socket_queues};
use replicas::{BrokerShared, MemoryLimit};
use socket2::SockRef;
use tls::Stream;
use tokio::net::TcpStream;
use tokio::time::sleep;

use super::buffer_share::{Buffer, Round, Sizes, Taken};
use crate::context::BrokerContext;

const ROUND: Duration = Duration::from_secs(1);
/// The most that any release of Linux gives a receive buffer by default.
const RECEIVE_BYTES_MAX: usize = 32 << 20;
const QUIET_SEND_BYTES: usize = 32 << 10;
/// A smaller configured buffer counts as this size.
const RECEIVE_BYTES_MIN: usize = 4 << 10;

/// The buffers of all clients of a broker.
#[derive(Debug)]
pub(super) struct SocketBuffers {
    limit: MemoryLimit,
    /// `socket.receive.buffer.bytes`, which the kernel would double.
    receive_bytes_max: usize,
    /// `socket.send.buffer.bytes`.
    send_bytes: Option<usize>,
    receiving: Taken,
    sending: Taken,
    /// Closed connections stay until the next round.
    streams: Mutex<Vec<Weak<Mutex<BufferedStream>>>>,
}

impl SocketBuffers {
    pub(super) fn new(broker: &BrokerContext) -> Self {
        let network = &broker.config.network;
        let configured = network.socket_receive_buffer_bytes.map(|bytes| 2 * bytes as usize);
        Self {
            limit: broker.shared.budgets.limit.clone(),
            receive_bytes_max: configured.unwrap_or(RECEIVE_BYTES_MAX).max(RECEIVE_BYTES_MIN),
            send_bytes: network.socket_send_buffer_bytes.map(|bytes| bytes as usize),
            receiving: Taken::default(),
            sending: Taken::default(),
            streams: Mutex::default(),
        }
    }

    /// Gives a new connection the buffers of a quiet one.
    pub(super) fn add(&self, stream: Stream) -> Arc<Mutex<BufferedStream>> {
        let connections = self.streams.lock().len() + 1;
        let mut added = BufferedStream {
            stream,
            receive: Buffer::new(&self.receiving, self.receive_sizes(connections)),
            send: Buffer::new(&self.sending, self.send_sizes()),
            kernel: ReceiveBuffer::default(),
            send_bytes: self.send_bytes,
        };
        added.apply_receive();
        added.apply_send();
        let added = Arc::new(Mutex::new(added));
        self.streams.lock().push(Arc::downgrade(&added));
        added
    }

    fn receive_sizes(&self, connections: usize) -> Sizes {
        let share = self.limit.bytes_for(MemoryShare::ReceiveBuffers);
        let most = (share / 2).min(self.receive_bytes_max);
        let quiet = self.limit.whole().quiet_buffer_bytes(connections).min(most);
        Sizes { share, quiet, most }
    }

    fn send_sizes(&self) -> Sizes {
        Sizes {
            share: self.limit.bytes_for(MemoryShare::SendBuffers),
            quiet: QUIET_SEND_BYTES,
            most: 2 * self.limit.whole().unsent_bytes(),
        }
    }

    /// Runs the rounds, and tells the memory limit what connections and replicas take. Never returns.
    pub(super) async fn run(&self, shared: &BrokerShared) {
        loop {
            let streams = self.open_streams();
            self.limit
                .on_counted(shared.image.load().replicas_on(shared.local), streams.len());
            self.next_round(&streams);
            drop(streams);
            sleep(ROUND).await;
        }
    }

    fn open_streams(&self) -> Vec<Arc<Mutex<BufferedStream>>> {
        let mut streams = self.streams.lock();
        streams.retain(|stream| stream.strong_count() > 0);
        streams.iter().filter_map(Weak::upgrade).collect()
    }

    fn next_round(&self, streams: &[Arc<Mutex<BufferedStream>>]) {
        let (receive_sizes, send_sizes) = (self.receive_sizes(streams.len()), self.send_sizes());
        let mut receiving = Round::new(&self.receiving, receive_sizes);
        let mut sending = Round::new(&self.sending, send_sizes);
        for stream in streams {
            let mut stream = stream.lock();
            receiving.rate += stream.receive.end_round();
            sending.rate += stream.send.end_round();
        }
        for stream in streams {
            let it = &mut *stream.lock();
            let held = || socket_queues(it.stream.tcp().as_fd());
            let has_new_receive = it.receive.begin_round(receive_sizes, receiving, || held().received);
            if it.send.begin_round(send_sizes, sending, || held().written) {
                it.apply_send();
            }
            if has_new_receive {
                it.apply_receive();
            }
        }
    }
}

/// A client's stream with the sizes of its buffers.
#[derive(Debug)]
pub(crate) struct BufferedStream {
    pub(super) stream: Stream,
    receive: Buffer,
    send: Buffer,
    kernel: ReceiveBuffer,
    send_bytes: Option<usize>,
}

impl BufferedStream {
    pub(super) fn tcp(&self) -> &TcpStream {
        self.stream.tcp()
    }

    #[inline]
    pub(super) fn on_read(&mut self, bytes: usize) {
        if self.receive.on_moved(bytes) {
            self.apply_receive();
        }
    }

    #[inline]
    pub(super) fn on_written(&mut self, bytes: usize) {
        if self.send.on_moved(bytes) {
            self.apply_send();
        }
    }

    fn apply_receive(&mut self) {
        let bytes = self.receive.bytes();
        self.kernel.resize(self.stream.tcp().as_fd(), bytes);
        self.stream.limit_read_buffer(bytes / 4);
        // The resize has unlocked the send buffer.
        if let Some(bytes) = self.send_bytes {
            let _ = SockRef::from(self.stream.tcp()).set_send_buffer_size(bytes);
        }
    }

    fn apply_send(&mut self) {
        let half = self.send.bytes() / 2;
        platform::limit_unsent(self.stream.tcp().as_fd(), half);
        self.stream.limit_write_buffer(half);
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;
    use crate::apis::fixture::LoneBroker;
    use crate::network::shared_stream::SharedStream;

    #[tokio::test]
    async fn the_kernels_buffer_grows_with_the_traffic_and_shrinks_with_the_limit() {
        let lone = LoneBroker::with_topics(&["a"]).await;
        let limit = &lone.context().shared.budgets.limit;
        let buffers = SocketBuffers::new(lone.context());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let stream = buffers.add(Stream::plain(listener.accept().await.unwrap().0));
        let size = || SockRef::from(stream.lock().tcp()).recv_buffer_size().unwrap();

        let (sent, mut received) = (vec![0; 8 << 20], vec![0; 8 << 20]);
        let mut source = SharedStream(Arc::clone(&stream));
        tokio::try_join!(client.write_all(&sent), source.read_exact(&mut received)).unwrap();
        assert!(size() > 2 << 20, "{}", size());
        limit.on_measured(64 << 20, u64::MAX);
        buffers.next_round(&buffers.open_streams());
        assert!((1 << 20..=2 << 20).contains(&size()), "{}", size());

        drop((source, stream));
        assert_eq!((buffers.receiving.bytes(), buffers.open_streams().len()), (0, 0));
    }
}
