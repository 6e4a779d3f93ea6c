//! A run against librdkafka's mock broker, behind a proxy that can swallow responses.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use admin::connection::Connection;
use history::{Event, Property, ReaderKind};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};
use rdkafka::types::RDKafkaApiKey;
use rdkafka::{ClientConfig, bindings};
use tempfile::TempDir;

use crate::plan::Plan;
use crate::recorder::{Recorder, Recording};

/// Only a failing test waits this long.
const WITHIN: Duration = Duration::from_secs(120);
/// The sign bit of a correlation id. The proxy sets it in a request, and drops the response that repeats it.
const MARK: u8 = 0x80;

/// The requests that the broker executes without a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Swallow {
    Nothing,
    Leaves,
    Commits,
}

/// A plan with one partition and three groups of one member, and the run's history.
pub(crate) struct MockRun {
    pub(crate) plan: Plan,
    pub(crate) recorder: Recorder,
    recording: Recording,
    is_swallowing: Arc<AtomicBool>,
    /// The client that owns the mock broker.
    producer: BaseProducer,
    _folder: TempDir,
}

impl MockRun {
    pub(crate) fn start(swallow: Swallow) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let proxy = listener.local_addr().unwrap();
        let mut plan = Plan {
            run: 1,
            connection: Connection::to(proxy.to_string(), WITHIN),
            topic: "records".to_owned(),
            partitions: 1,
            topic_configs: Vec::new(),
            producers: 0,
            consumers: 0,
            groups: 3,
            members: 1,
            churn: None,
            rate: None,
            transactions: false,
            administrator: false,
            queue: None,
            moves: None,
            properties: Vec::new(),
        };
        if swallow == Swallow::Commits {
            // Shortens each attempt. Other requests that time out on a slow machine are retried.
            plan.properties.push(("socket.timeout.ms".into(), "1000".into()));
        }
        let producer: BaseProducer = ClientConfig::new().set("test.mock.num.brokers", "1").create().unwrap();
        let broker = {
            let cluster = producer.client().mock_cluster().unwrap();
            cluster.create_topic(&plan.topic, 1, 1).unwrap();
            cluster.create_topic(&plan.transactions_topic(), 2, 1).unwrap();
            cluster.bootstrap_servers()
        };
        configure(&producer, proxy.port());
        let is_swallowing = Arc::<AtomicBool>::default();
        let switch = Arc::clone(&is_swallowing);
        std::thread::spawn(move || run_proxy(&listener, &broker, swallow, &switch));

        let folder = TempDir::new().unwrap();
        let (recorder, recording) = Recorder::start(&folder.path().join("history"), &plan).unwrap();
        recorder.record(Event::Begin {
            run: plan.run,
            partitions: plan.partitions,
            producers: plan.producers,
            groups: plan.groups,
            readers: (0..plan.groups).map(|group| ReaderKind::Member { group }).collect(),
        });
        Self {
            plan,
            recorder,
            recording,
            is_swallowing,
            producer,
            _folder: folder,
        }
    }

    pub(crate) fn produce_one(&self) {
        let record = BaseRecord::<(), str>::to(&self.plan.topic).payload("one").partition(0);
        self.producer.send(record).unwrap();
        self.producer.flush(WITHIN).unwrap();
    }

    pub(crate) fn begin_swallowing(&self) {
        self.is_swallowing.store(true, Ordering::Relaxed);
    }

    /// Ends the run, and returns its violations of LIVE-1 in alphabetical order.
    pub(crate) fn violations(self) -> Vec<String> {
        let violations = self.recording.finish().unwrap().ledger.check();
        let mut named = violations.named(Property::Live1).to_vec();
        named.sort();
        named
    }
}

pub(crate) fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + WITHIN;
    while !condition() {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        std::thread::park_timeout(Duration::from_millis(10));
    }
}

/// Makes the mock broker advertise the proxy, form groups at once, and use Kafka's heartbeat interval.
#[expect(unsafe_code, reason = "only librdkafka's C interface has these settings")]
fn configure(owner: &BaseProducer, proxy_port: u16) {
    // SAFETY: `owner` has a mock cluster and keeps it alive. librdkafka copies the host name.
    unsafe {
        let cluster = bindings::rd_kafka_handle_mock_cluster(owner.client().native_ptr());
        bindings::rd_kafka_mock_broker_set_host_port(cluster, 1, c"127.0.0.1".as_ptr(), proxy_port.into());
        bindings::rd_kafka_mock_group_initial_rebalance_delay_ms(cluster, 0);
        bindings::rd_kafka_mock_set_group_consumer_heartbeat_interval_ms(cluster, 5_000);
    }
}

fn run_proxy(listener: &TcpListener, broker: &str, swallow: Swallow, is_swallowing: &Arc<AtomicBool>) {
    for client in listener.incoming().flatten() {
        let Ok(broker) = TcpStream::connect(broker) else { return };
        let (to_client, from_broker) = (client.try_clone().unwrap(), broker.try_clone().unwrap());
        let is_swallowing = Arc::clone(is_swallowing);
        std::thread::spawn(move || {
            forward(&client, &broker, |request| {
                if is_swallowing.load(Ordering::Relaxed) && swallow.includes(request) {
                    request[4] |= MARK;
                }
                true
            });
        });
        std::thread::spawn(move || forward(&from_broker, &to_client, |response| response[0] & MARK == 0));
    }
}

/// Copies the frames that `keeps` accepts, until one of the connections closes.
fn forward(mut from: &TcpStream, mut to: &TcpStream, keeps: impl Fn(&mut [u8]) -> bool) {
    let mut copy_frame = || -> io::Result<()> {
        let mut length = [0; 4];
        from.read_exact(&mut length)?;
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        from.read_exact(&mut frame)?;
        if keeps(&mut frame) {
            to.write_all(&[&length[..], &frame].concat())?;
        }
        Ok(())
    };
    while copy_frame().is_ok() {}
    let _ = to.shutdown(Shutdown::Both);
}

impl Swallow {
    fn includes(self, request: &[u8]) -> bool {
        const CONSUMER_GROUP_HEARTBEAT: i16 = 68;
        let key = i16::from_be_bytes([request[0], request[1]]);
        match self {
            Self::Nothing => false,
            Self::Commits => key == RDKafkaApiKey::OffsetCommit as i16,
            Self::Leaves if key == CONSUMER_GROUP_HEARTBEAT => member_epoch(request) == -1,
            Self::Leaves => key == RDKafkaApiKey::LeaveGroup as i16,
        }
    }
}

/// The member epoch of a ConsumerGroupHeartbeat. It follows the client id, the header's tags and two short strings.
fn member_epoch(request: &[u8]) -> i32 {
    let group_id = 10 + usize::from(request[9]) + 1;
    let member_id = group_id + usize::from(request[group_id]);
    let epoch = member_id + usize::from(request[member_id]);
    i32::from_be_bytes(request[epoch..epoch + 4].try_into().unwrap())
}
