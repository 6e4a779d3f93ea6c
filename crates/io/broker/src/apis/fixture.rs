//! A single broker for API tests. It has real logs in a temporary directory and no controller. The test supplies the
//! metadata.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ::metadata::MetadataImage;
use ::metadata::proto::{ClusterIdentity, Listener, MetadataRecord, Partition, RegisterBroker, Topic};
use async_trait::async_trait;
use bytes::{Buf, Bytes, BytesMut};
use config::{Properties, ServerConfig};
use rpc::proto::{
    BrokerToController, ChangeVotersCall, ChangeVotersReply, ControlCall, ControlReply, ControllerToBroker,
    FollowerToLeader, Lane, LeaderToFollower, QuorumStatusCall, QuorumStatusReply, RaftCall, RaftReply,
    TransactionCall, TransactionReply,
};
use rpc::{DialOutcome, Link, Network, NetworkError, PeerAddress, PeerIdentity};
use storage::FileSystem;
use tempfile::TempDir;
use types::{BootId, BrokerId, TopicId, Uuid};
use wire::protocol::{Decodable, Encodable, Message, Request};
use wire::{RequestHeader, response_header_version};

use super::exchange::respond;
use super::{Handled, Handling, dispatch};
use crate::metadata::MetadataPublisher;
use crate::{
    ApiRequest, BlockingPool, Broker, BrokerContext, BrokerEnvironment, ClientConnection, NewUuid, SystemClock,
};

/// The topic's id: the first byte of its name, repeated 16 times.
pub(crate) fn topic_id_of(name: &str) -> TopicId {
    TopicId(Uuid::from_bytes([name.as_bytes()[0]; 16]))
}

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
        let text = format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:9093\n\
             listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093\n\
             controller.listener.names=CONTROLLER\nlog.dirs={}\n",
            paths.join(",")
        );
        let (config, _) = ServerConfig::from_properties(&Properties::parse(&text)).unwrap();
        let environment = BrokerEnvironment {
            config: Arc::new(config),
            file_system,
            network: Arc::new(NoNetwork(None)),
            identity: PeerIdentity::new(BrokerId(1), None),
            clock: Arc::new(SystemClock),
            boot_id: BootId("boot".to_owned()),
            security: Arc::default(),
            pool,
            new_uuid: Arc::new(Counter::default()),
            controllers: Vec::new(),
            advertised: Vec::new(),
            inter_broker_listener: "PLAINTEXT".to_owned(),
        };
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
        ApiRequest {
            header,
            body: body.freeze(),
            client: Arc::clone(&self.client),
        }
    }

    /// Dispatches a request to its handler.
    pub(super) fn send<T: Request + Encodable>(&self, version: i16, request: &T) -> Handling {
        dispatch(self.context(), self.incoming(version, request))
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

/// Decodes a response. If `version` is newer than the codec supports, the codec's newest version is used, which has the
/// same encoding.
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
    let response = T::Response::decode(&mut frame, version.min(T::Response::VERSIONS.max)).unwrap();
    assert!(frame.is_empty());
    response
}

fn connection(listener: &str) -> Arc<ClientConnection> {
    let peer = SocketAddr::from(([127, 0, 0, 1], 40_000));
    Arc::new(ClientConnection::new(listener, peer, 0))
}

/// Builds metadata with two unfenced brokers and the given topics.
pub(crate) fn image(topics: &[&str]) -> MetadataImage {
    let listener = |name: &str, port| Listener {
        name: name.to_owned(),
        host: "host".to_owned(),
        port,
        security_protocol: 0,
    };
    let broker = |broker_id: i32, listeners| RegisterBroker {
        broker_id,
        broker_epoch: i64::from(broker_id),
        incarnation_id: vec![1; 16].into(),
        listeners,
        rack: Some("rack".to_owned()),
        directory_ids: Vec::new(),
        fenced: false,
        in_controlled_shutdown: false,
        features: Vec::new(),
        ..RegisterBroker::default()
    };
    let mut records: Vec<MetadataRecord> = vec![
        ClusterIdentity {
            cluster_id: "cluster".to_owned(),
        }
        .into(),
        broker(1, vec![listener("PLAINTEXT", 9092), listener("OTHER", 9192)]).into(),
        broker(2, vec![listener("PLAINTEXT", 9094)]).into(),
    ];
    for name in topics {
        let topic_id = Bytes::copy_from_slice(topic_id_of(name).0.as_bytes());
        records.push(
            Topic {
                topic_id: topic_id.clone(),
                name: (*name).to_owned(),
            }
            .into(),
        );
        for (index, leader) in [(0, 1), (1, 2), (2, -1)] {
            let replicas = vec![leader.max(1)];
            let partition = Partition {
                topic_id: topic_id.clone(),
                index,
                isr: replicas.clone(),
                replicas,
                leader,
                ..Partition::default()
            };
            records.push(partition.into());
        }
    }
    let mut image = MetadataImage::new();
    image.replay_all(&records).unwrap();
    image
}

#[derive(Debug, Default)]
struct Counter(AtomicU64);

impl NewUuid for Counter {
    fn new_uuid(&self) -> Uuid {
        let next = self.0.fetch_add(1, Ordering::Relaxed) + 1;
        Uuid::from_u64_pair(next << 32, next)
    }
}

/// A fake network that reaches no node. If it has a `MetadataPublisher`, it also acts as the controller and handles
/// controller requests against this broker's metadata.
#[derive(Debug)]
pub(super) struct NoNetwork(pub(super) Option<Arc<MetadataPublisher>>);

fn nobody<T>(to: &PeerAddress) -> Result<T, NetworkError> {
    Err(NetworkError::Unreachable {
        to: to.clone(),
        reason: "a lone broker".to_owned(),
    })
}

#[async_trait]
impl Network for NoNetwork {
    async fn raft(&self, to: &PeerAddress, _: RaftCall, _: Duration) -> Result<RaftReply, NetworkError> {
        nobody(to)
    }
    async fn control(&self, to: &PeerAddress, call: ControlCall, _: Duration) -> Result<ControlReply, NetworkError> {
        match &self.0 {
            Some(publisher) => Ok(super::secured_fixture::decide(publisher, call).await),
            None => nobody(to),
        }
    }
    async fn quorum_status(
        &self,
        to: &PeerAddress,
        _: QuorumStatusCall,
        _: Duration,
    ) -> Result<QuorumStatusReply, NetworkError> {
        nobody(to)
    }
    async fn change_voters(
        &self,
        to: &PeerAddress,
        _: ChangeVotersCall,
        _: Duration,
    ) -> Result<ChangeVotersReply, NetworkError> {
        nobody(to)
    }
    async fn session(
        &self,
        to: &PeerAddress,
        _: Duration,
    ) -> Result<Link<BrokerToController, ControllerToBroker>, NetworkError> {
        nobody(to)
    }
    async fn replication(
        &self,
        to: &PeerAddress,
        _: Lane,
        _: Duration,
    ) -> Result<Link<FollowerToLeader, LeaderToFollower>, NetworkError> {
        nobody(to)
    }
    async fn transactions(
        &self,
        to: &PeerAddress,
        _: Duration,
    ) -> Result<Link<TransactionCall, TransactionReply>, NetworkError> {
        nobody(to)
    }
    async fn dial(&self, _: &PeerAddress, _: Duration) -> DialOutcome {
        DialOutcome::Silent
    }
}
