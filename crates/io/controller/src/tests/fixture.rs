//! A controller, and the broker's end of its sessions.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use metadata::MetadataImage;
use metadata::levels::Release;
use metadata::proto::control_request::Request;
use metadata::proto::{CreateTopicItem, CreateTopicsRequest, FenceBrokerRequest, Listener, RegisterBrokerRequest};
use metadata::record::decode_record;
use rpc::proto::broker_to_controller::Message as FromBroker;
use rpc::proto::controller_to_broker::Message as ToBroker;
use rpc::proto::*;
use rpc::{DialOutcome, Link, Network, NetworkError, PeerAddress, PeerIdentity};
use storage::testing::MemoryFileSystem;
use tokio::sync::{RwLock, mpsc};
use tokio::time::{Instant, interval, timeout};
use types::{BrokerEpoch, BrokerId, MetadataOffset};

use crate::writer::tests::{controller_config, quorum};
use crate::{Controller, ControllerConfig};

pub(super) const BEAT: Duration = Duration::from_millis(250);

/// A network without calls, on which every port accepts connections. A dial waits while the test holds the lock.
#[derive(Debug, Default)]
pub(super) struct OpenPorts(pub(super) RwLock<()>);

type Called<T> = Result<T, NetworkError>;

fn nobody<T>(to: &PeerAddress) -> Called<T> {
    let (to, reason) = (to.clone(), "there is no other node".to_owned());
    Err(NetworkError::Unreachable { to, reason })
}

#[async_trait]
impl Network for OpenPorts {
    async fn raft(&self, to: &PeerAddress, _: RaftCall, _: Duration) -> Called<RaftReply> {
        nobody(to)
    }
    async fn control(&self, to: &PeerAddress, _: ControlCall, _: Duration) -> Called<ControlReply> {
        nobody(to)
    }
    async fn quorum_status(&self, to: &PeerAddress, _: QuorumStatusCall, _: Duration) -> Called<QuorumStatusReply> {
        nobody(to)
    }
    async fn change_voters(&self, to: &PeerAddress, _: ChangeVotersCall, _: Duration) -> Called<ChangeVotersReply> {
        nobody(to)
    }
    async fn session(&self, to: &PeerAddress, _: Duration) -> Called<Link<BrokerToController, ControllerToBroker>> {
        nobody(to)
    }
    async fn replication(
        &self,
        to: &PeerAddress,
        _: Lane,
        _: usize,
        _: Duration,
    ) -> Called<Link<FollowerToLeader, LeaderToFollower>> {
        nobody(to)
    }
    async fn transactions(&self, to: &PeerAddress, _: Duration) -> Called<Link<TransactionCall, TransactionReply>> {
        nobody(to)
    }
    async fn shares(&self, to: &PeerAddress, _: Duration) -> Called<Link<ShareCall, ShareReply>> {
        nobody(to)
    }
    async fn schemas(&self, to: &PeerAddress, _: Duration) -> Called<Link<SchemaCall, SchemaReply>> {
        nobody(to)
    }
    async fn points(&self, to: &PeerAddress, _: Duration) -> Called<Link<PointCall, PointReply>> {
        nobody(to)
    }
    async fn probe(&self, to: &PeerAddress, _: PathProbe, _: Duration) -> Called<PathProbeReply> {
        nobody(to)
    }
    async fn dial(&self, _: &PeerAddress, _: Duration) -> DialOutcome {
        drop(self.0.read().await);
        DialOutcome::Accepted
    }
}

pub(super) struct Lone {
    pub(super) controller: Arc<Controller>,
    pub(super) ports: Arc<OpenPorts>,
}

impl Lone {
    pub(super) async fn start() -> Self {
        let config = ControllerConfig {
            rebalance_interval: Some(Duration::from_secs(300)),
            ..controller_config()
        };
        let (quorum, ports) = (quorum(&MemoryFileSystem::new()).await, Arc::<OpenPorts>::default());
        let identity = PeerIdentity::new(BrokerId(1), None);
        let controller = Controller::start(quorum, identity, Arc::<OpenPorts>::clone(&ports), config);
        let lone = Self { controller, ports };
        lone.until(|image| image.cluster_id().is_some()).await;
        lone
    }

    pub(super) async fn until(&self, is_done: impl Fn(&MetadataImage) -> bool) {
        let mut images = self.controller.quorum.images();
        let done = images.wait_for(|applied| is_done(&applied.image));
        timeout(Duration::from_secs(400), done).await.unwrap().unwrap();
    }

    pub(super) async fn ask(&self, request: Request) {
        let response = self.controller.submit(request).await.unwrap();
        assert_eq!(response.error_code, 0, "{}", response.error_message);
    }

    pub(super) async fn create(&self, name: &str, partitions: i32, replication_factor: u8) {
        let topics = vec![CreateTopicItem {
            name: name.to_owned(),
            partitions,
            replication_factor: replication_factor.into(),
            ..CreateTopicItem::default()
        }];
        self.ask(Request::CreateTopics(CreateTopicsRequest {
            topics,
            validate_only: false,
        }))
        .await;
    }

    pub(super) fn epoch(&self, id: i32) -> i64 {
        self.controller.image().broker(BrokerId(id)).unwrap().epoch.0
    }

    pub(super) async fn fence(&self, broker_id: i32) {
        let broker_epoch = self.epoch(broker_id);
        self.ask(Request::FenceBroker(FenceBrokerRequest {
            broker_id,
            broker_epoch,
            port_refuses: false,
        }))
        .await;
    }

    /// Registers a broker, which is still fenced.
    pub(super) async fn register(&self, id: u8) -> Session {
        let (mut link, far) = Link::<BrokerToController, ControllerToBroker>::pair();
        let controller = Arc::clone(&self.controller);
        tokio::spawn(async move { controller.serve_session(far).await });
        let header = PeerIdentity::new(BrokerId(id.into()), None).header(BrokerEpoch::NONE);
        let register = RegisterBrokerRequest {
            incarnation_id: vec![id; 16].into(),
            cluster_id: self.controller.image().cluster_id().unwrap().0.clone(),
            features: vec![Release::current().to_feature()],
            listeners: vec![Listener {
                name: "PLAINTEXT".to_owned(),
                host: format!("broker-{id}"),
                port: 9092,
                security_protocol: 0,
            }],
            ..RegisterBrokerRequest::default()
        };
        let hello = SessionHello {
            header: Some(header),
            register: Some(register),
            ..SessionHello::default()
        };
        let message = Some(FromBroker::Hello(hello));
        link.tx.send(BrokerToController { message }).await.unwrap();
        let answer = link.rx.recv().await.unwrap().message;
        let Some(ToBroker::Accepted(accepted)) = answer else {
            panic!("{answer:?}")
        };
        let applied_offset = accepted.broker_epoch + 1;
        Session { link, applied_offset }
    }

    /// Starts the unfenced brokers 1 to `count`. Returns the times between two replies to a broker's heartbeats.
    pub(super) async fn start_brokers(&self, count: u8) -> mpsc::Receiver<Duration> {
        let (tx, gaps) = mpsc::channel(100_000);
        for id in 1..=count {
            tokio::spawn(self.register(id).await.keep_alive(tx.clone()));
            self.until(|image| image.is_active(BrokerId(id.into()))).await;
        }
        gaps
    }
}

pub(super) struct Session {
    link: Link<BrokerToController, ControllerToBroker>,
    applied_offset: i64,
}

impl Session {
    pub(super) async fn beat(&mut self, want_shutdown: bool) {
        let message = Some(FromBroker::Heartbeat(Heartbeat {
            applied_offset: self.applied_offset,
            want_shutdown,
            ..Heartbeat::default()
        }));
        let _ = self.link.tx.send(BrokerToController { message }).await;
    }

    /// The next reply to a heartbeat. `None` if the session ends first.
    pub(super) async fn reply(&mut self) -> Option<HeartbeatReply> {
        loop {
            if let ToBroker::Heartbeat(reply) = self.link.rx.recv().await?.message? {
                return Some(reply);
            }
        }
    }

    /// Receives and replays the snapshot, with a heartbeat after each chunk. Also counts the replies between the chunks.
    pub(super) async fn snapshot(&mut self) -> (MetadataImage, usize) {
        let (mut records, mut replies) = (Vec::new(), 0);
        loop {
            let Some(ToBroker::Metadata(chunk)) = self.link.rx.recv().await.unwrap().message else {
                replies += 1;
                continue;
            };
            assert_eq!((chunk.snapshot, chunk.snapshot_start), (true, records.is_empty()));
            records.extend(chunk.records);
            if chunk.snapshot_end {
                let (offset, records) = (
                    MetadataOffset(chunk.base_offset),
                    records.into_iter().map(decode_record),
                );
                return (MetadataImage::from_decoded_snapshot(offset, records).unwrap(), replies);
            }
            self.beat(false).await;
        }
    }

    async fn keep_alive(mut self, gaps: mpsc::Sender<Duration>) {
        let (mut beats, mut answered) = (interval(BEAT), Instant::now());
        loop {
            tokio::select! {
                _ = beats.tick() => self.beat(false).await,
                reply = self.reply() => {
                    let _ = gaps.try_send(std::mem::replace(&mut answered, Instant::now()).elapsed());
                    if reply.is_none() {
                        return;
                    }
                }
            }
        }
    }
}
