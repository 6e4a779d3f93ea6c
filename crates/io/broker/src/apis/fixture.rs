//! A single broker for API tests. It has real logs in a temporary directory and no controller. The test supplies the
//! metadata.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::{Buf, Bytes, BytesMut};
use replicas::testing::{NoNetwork, lone_config};
pub(crate) use replicas::testing::{image, topic_id_of};
use rpc::PeerIdentity;
use storage::FileSystem;
use tempfile::TempDir;
use types::{BootId, BrokerId, NewUuid, Uuid};
use wire::protocol::{Decodable, Encodable, Message, Request};
use wire::{RequestHeader, response_header_version};

use super::exchange::respond;
use super::{Handled, Handling, dispatch};
use crate::{ApiRequest, BlockingPool, Broker, BrokerContext, BrokerEnvironment, ClientConnection, SystemClock};

/// A single broker with node id 1.
pub(crate) struct LoneBroker {
    pub(super) broker: Broker,
    pub(super) client: Arc<ClientConnection>,
    _directory: Option<TempDir>,
}

impl LoneBroker {
    /// A broker that leads partition 0 of each of `topics`. Broker 2 leads partition 1, and listens only on PLAINTEXT.
    pub(crate) async fn with_topics(topics: &[&str]) -> Self {
        Self::with_directories(topics, 1).await
    }

    /// As [`Self::with_topics`], with this number of data directories.
    pub(crate) async fn with_directories(topics: &[&str], count: usize) -> Self {
        let directory = TempDir::new().unwrap();
        let paths = (0..count).map(|at| directory.path().join(at.to_string()).display().to_string());
        let paths: Vec<String> = paths.collect();
        let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
        let lone = Self::on_disk(topics, &paths, Arc::new(storage::RealFileSystem), BlockingPool::Inline).await;
        Self {
            _directory: Some(directory),
            ..lone
        }
    }

    /// As [`Self::with_topics`], with the caller's data directories.
    pub(crate) async fn on_disk(
        topics: &[&str],
        paths: &[&str],
        file_system: Arc<dyn FileSystem>,
        pool: BlockingPool,
    ) -> Self {
        Self::in_environment(topics, Self::environment(paths, file_system, pool)).await
    }

    /// An environment without a bucket and without other nodes.
    pub(crate) fn environment(
        paths: &[&str],
        file_system: Arc<dyn FileSystem>,
        pool: BlockingPool,
    ) -> BrokerEnvironment {
        BrokerEnvironment {
            bucket: None,
            dialer: Arc::new(client::TcpDialer),
            config: Arc::new(lone_config(paths)),
            file_system,
            network: Arc::new(NoNetwork::default()),
            identity: PeerIdentity::new(BrokerId(1), None),
            clock: Arc::new(SystemClock),
            boot_id: BootId("boot".to_owned()),
            security: Arc::default(),
            pool,
            new_uuid: Arc::new(Counter::default()),
            controllers: Vec::new(),
            advertised: Vec::new(),
            inter_broker_listener: "PLAINTEXT".to_owned(),
        }
    }

    /// As [`Self::with_topics`], in the caller's environment.
    pub(crate) async fn in_environment(topics: &[&str], environment: BrokerEnvironment) -> Self {
        let (broker, _session) = Broker::open(environment).await.unwrap();
        let lone = Self {
            broker,
            client: connection("PLAINTEXT"),
            _directory: None,
        };
        // Sets a broker epoch, as if the broker had registered. An unregistered broker doesn't apply metadata to its
        // replicas (PUB-1).
        let shared = &lone.context().shared;
        shared
            .broker_epoch
            .store(i64::from(shared.local.0), std::sync::atomic::Ordering::Release);
        lone.context().publisher.publish_snapshot(image(topics)).await;
        lone
    }

    pub(crate) fn context(&self) -> &Arc<BrokerContext> {
        self.broker.context()
    }

    /// Sends all further requests through this listener.
    pub(super) fn through(&mut self, listener: &str) {
        self.client = connection(listener);
    }

    /// A request as the network layer passes it on.
    pub(super) fn incoming<T: Request + Encodable>(&self, version: i16, request: &T) -> ApiRequest {
        let mut body = BytesMut::new();
        request.encode(&mut body, version).unwrap();
        let header = RequestHeader {
            api_key: T::KEY,
            api_version: version,
            correlation_id: 7,
            client_id: None,
        };
        ApiRequest::new(header, body.freeze(), Arc::clone(&self.client))
    }

    /// Dispatches a request to its handler, and fills in the deferred records of its response.
    pub(super) fn send<T: Request + Encodable>(&self, version: i16, request: &T) -> Handling {
        let (handling, client) = (
            dispatch(self.context(), self.incoming(version, request)),
            Arc::clone(&self.client),
        );
        Box::pin(async move {
            let (handled, mut sent) = (handling.await?, Vec::new());
            let deferred = std::mem::take(&mut *client.deferred.lock());
            if deferred.is_empty() {
                return Ok(handled);
            }
            let frame = handled.unwrap();
            crate::network::write_with_deferred(&mut sent, frame, deferred, |_| {}, || {})
                .await
                .unwrap();
            Ok(Some(wire::ResponseFrame {
                chunks: vec![sent.into()],
            }))
        })
    }

    /// Sends a request, and decodes the response.
    pub(crate) async fn ask<T: Request + Encodable>(&self, version: i16, request: &T) -> T::Response
    where
        T::Response: Decodable + Message,
    {
        answer::<T>(version, self.send(version, request).await)
    }
}

/// Encodes a response and decodes it again: what a client of this version receives.
pub(super) fn received<T: Request>(version: i16, response: &T::Response) -> T::Response
where
    T::Response: Encodable + Decodable + Message,
{
    let header = RequestHeader {
        api_key: T::KEY,
        api_version: version,
        correlation_id: 7,
        client_id: None,
    };
    answer::<T>(version, respond(&header, response))
}

/// Decodes a response.
pub(super) fn answer<T: Request>(version: i16, handled: Handled) -> T::Response
where
    T::Response: Decodable + Message,
{
    let mut frame: Bytes = handled.unwrap().unwrap().to_bytes();
    assert_eq!(frame.get_i32() as usize, frame.len());
    assert_eq!(frame.get_i32(), 7);
    if response_header_version(T::KEY, version) == Some(1) {
        assert_eq!(frame.get_u8(), 0);
    }
    let response = T::Response::decode(&mut frame, version).unwrap();
    assert!(frame.is_empty());
    response
}

/// Reserves all of a pool but its lane.
pub(crate) fn exhaust(pool: &Arc<replicas::MemoryPool>) -> replicas::Reservation {
    let mut all = pool.reservation();
    assert!(all.try_grow(pool.unused_bytes()) && pool.unused_bytes() == 0);
    all
}

fn connection(listener: &str) -> Arc<ClientConnection> {
    let peer = SocketAddr::from(([127, 0, 0, 1], 40_000));
    Arc::new(ClientConnection::new(listener, peer, 0))
}

#[derive(Debug, Default)]
struct Counter(AtomicU64);

impl NewUuid for Counter {
    fn new_uuid(&self) -> Uuid {
        let next = self.0.fetch_add(1, Ordering::Relaxed) + 1;
        Uuid::from_u64_pair(next << 32, next)
    }
}
