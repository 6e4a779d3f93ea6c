//! Connects clients to a broker, and checks that the broker answers every request.
//!
//! REPLY-1: a broker that serves clients answers each request within its API's deadline, or closes the connection. Time
//! during which the process is frozen (SIGSTOP) doesn't count.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use broker::ClientStreams;
use bytes::{Buf, Bytes};
use futures::future::join;
use parking_lot::Mutex;
use rpc::Link;
use tokio::io::{AsyncRead, AsyncWriteExt, duplex, split};
use tokio::sync::{mpsc, watch};
use wire::messages::ApiKey;
use wire::{FrameReader, SOCKET_REQUEST_MAX_BYTES_DEFAULT};

use crate::clients::{COMMIT_MS, CREATE_MS, FETCH_WAIT_MS, REBALANCE_MS};
use crate::clock::SimClock;

/// Size of a socket's buffer in each direction.
const SOCKET_BYTES: usize = 64 << 10;
/// Time allowed for every response beyond the request's own wait.
const GRACE_MS: u64 = 1_000;
/// `offsets.commit.timeout.ms` of the simulated brokers.
pub(crate) const OFFSETS_COMMIT_MS: u64 = 2_000;
/// The time allowed for requests that wait for the controller: FindCoordinator, which may create the offsets topic, and
/// InitProducerId.
const CONTROLLER_WAIT_MS: u64 = 5_000;
/// The time allowed for IncrementalAlterConfigs, which has no timeout field.
const CONFIGS_WAIT_MS: u64 = 17_000;
/// The time allowed for a transaction coordinator's response. The coordinator waits for the previous transaction's
/// markers, and then for the commit of its own record.
const TRANSACTION_WAIT_MS: u64 = 7_000;
/// The time that a Metadata request may wait while the broker probes whether the leaders are alive (PEER-3).
const LEADERS_SPEAK_MS: u64 = 3_500;
/// The time for which a broker retries a call to the coordinator of a share-partition's state.
const SHARE_STATE_WAIT_MS: u64 = 5_000;
/// The time allowed for a call about a mirror. It may wait for the source, the other brokers and the controller.
const MIRROR_CALL_MS: u64 = 30_000;

/// A request that the broker hasn't answered yet.
#[derive(Debug, Clone, Copy)]
struct Waiting {
    api_key: i16,
    since_ms: u64,
}

impl Waiting {
    /// Whether this request may wait for the disk, and so may be late while the disk stalls.
    fn may_wait_for_disk(&self) -> bool {
        matches!(
            ApiKey::try_from(self.api_key),
            Ok(ApiKey::Produce | ApiKey::Fetch | ApiKey::ListOffsets | ApiKey::ShareFetch | ApiKey::DescribeLogDirs)
        )
    }
}

type Requests = Mutex<BTreeMap<u64, VecDeque<Waiting>>>;

/// The broker's side of the clients' connections.
#[derive(Debug)]
pub(crate) struct Entrance {
    streams: ClientStreams,
    clock: SimClock,
    requests: Requests,
    next: AtomicU64,
    /// Whether the broker's disk is responding. It is false during a simulated disk stall.
    disk: watch::Receiver<bool>,
}

/// The time within which a broker must answer.
fn deadline_ms(api_key: i16) -> u64 {
    let waits = match ApiKey::try_from(api_key) {
        Ok(ApiKey::Produce) => u64::from(COMMIT_MS.unsigned_abs()),
        Ok(ApiKey::Fetch) => u64::from(FETCH_WAIT_MS.unsigned_abs()),
        // After the request's timeout, the controller waits up to a second until the brokers have applied the change.
        Ok(
            ApiKey::CreateTopics
            | ApiKey::DeleteTopics
            | ApiKey::CreatePartitions
            | ApiKey::AlterPartitionReassignments
            | ApiKey::ElectLeaders
            | ApiKey::AlterReplicaLogDirs
            | ApiKey::DeleteRecords,
        ) => u64::from(CREATE_MS.unsigned_abs()) + 2_000,
        Ok(ApiKey::IncrementalAlterConfigs) => CONFIGS_WAIT_MS,
        Ok(ApiKey::InitProducerId | ApiKey::FindCoordinator) => CONTROLLER_WAIT_MS,
        Ok(ApiKey::Metadata) => LEADERS_SPEAK_MS,
        Ok(ApiKey::JoinGroup | ApiKey::SyncGroup) => u64::from(REBALANCE_MS.unsigned_abs()) + OFFSETS_COMMIT_MS,
        Ok(ApiKey::OffsetCommit | ApiKey::OffsetFetch | ApiKey::LeaveGroup) => OFFSETS_COMMIT_MS,
        Ok(ApiKey::AddPartitionsToTxn | ApiKey::AddOffsetsToTxn | ApiKey::EndTxn) => TRANSACTION_WAIT_MS,
        Ok(ApiKey::TxnOffsetCommit) => TRANSACTION_WAIT_MS + OFFSETS_COMMIT_MS,
        Ok(ApiKey::ShareFetch | ApiKey::ShareAcknowledge) => 2 * SHARE_STATE_WAIT_MS,
        Ok(ApiKey::ShareGroupHeartbeat | ApiKey::StreamsGroupHeartbeat | ApiKey::StreamsGroupDescribe) => {
            OFFSETS_COMMIT_MS + GRACE_MS
        }
        Ok(ApiKey::DescribeShareGroupOffsets | ApiKey::AlterShareGroupOffsets) => {
            2 * (OFFSETS_COMMIT_MS + SHARE_STATE_WAIT_MS)
        }
        Ok(ApiKey::ListGroups | ApiKey::DescribeGroups | ApiKey::ConsumerGroupDescribe) => OFFSETS_COMMIT_MS,
        Ok(ApiKey::DescribeCluster) => MIRROR_CALL_MS,
        _ => 0,
    };
    waits + GRACE_MS
}

/// A guard that stops tracking a connection's unanswered requests when the connection closes.
struct Open<'a>(&'a Requests, u64);

impl Drop for Open<'_> {
    fn drop(&mut self) {
        self.0.lock().remove(&self.1);
    }
}

impl Entrance {
    pub(crate) fn new(streams: ClientStreams, clock: SimClock, disk: watch::Receiver<bool>) -> Arc<Self> {
        Arc::new(Self {
            streams,
            clock,
            requests: Mutex::default(),
            next: AtomicU64::new(0),
            disk,
        })
    }

    /// Closes the connections, as a stopping broker does.
    pub(crate) fn stop(&self) {
        self.streams.stop();
    }

    /// Serves a client's connection until one side closes it.
    pub(crate) async fn serve(&self, link: Link<Bytes, Bytes>) {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        self.requests.lock().insert(id, VecDeque::new());
        let _open = Open(&self.requests, id);
        let (wires, broker) = duplex(SOCKET_BYTES);
        let (source, sink) = split(broker);
        let (answers, mut frames) = split(wires);
        let Link { tx, mut rx } = link;
        let inward = async {
            while let Some(frame) = rx.recv().await {
                self.note_request(id, &frame);
                if frames.write_all(&frame).await.is_err() {
                    return;
                }
            }
        };
        let serving = self
            .streams
            .serve(source, sink, "PLAINTEXT", SocketAddr::from(([127, 0, 0, 1], 0)));
        // Responses that the broker wrote before it closed are still delivered.
        let outward = join(serving, self.outward(id, answers, &tx));
        tokio::select! {
            () = inward => {}
            ((), ()) = outward => {}
        }
    }

    async fn outward(&self, id: u64, mut answers: impl AsyncRead + Unpin, tx: &mpsc::Sender<Bytes>) {
        let mut reader = FrameReader::new(SOCKET_REQUEST_MAX_BYTES_DEFAULT);
        while let Ok(Some(frame)) = reader.next(&mut answers).await {
            self.note_answer(id);
            if tx.send(frame).await.is_err() {
                return;
            }
        }
    }

    fn note_request(&self, id: u64, frame: &Bytes) {
        let mut header: &[u8] = frame;
        header.advance(4.min(header.len()));
        let waiting = Waiting {
            api_key: header.try_get_i16().unwrap_or(-1),
            since_ms: self.clock.now_ms(),
        };
        if let Some(requests) = self.requests.lock().get_mut(&id) {
            requests.push_back(waiting);
        }
    }

    fn note_answer(&self, id: u64) {
        let now = self.clock.now_ms();
        if let Some(requests) = self.requests.lock().get_mut(&id) {
            requests.pop_front();
            // The next request's deadline starts now, because it may have been queued behind the answered one.
            if let Some(next) = requests.front_mut() {
                next.since_ms = now;
            }
        }
    }

    /// Describes a request that is past its deadline. Must be called inside the broker's runtime.
    pub(crate) fn overdue(&self) -> Option<String> {
        let now = self.clock.now_ms();
        let mut requests = self.requests.lock();
        if !self.streams.is_serving() {
            for waiting in requests.values_mut().flatten() {
                waiting.since_ms = now;
            }
            return None;
        }
        if !*self.disk.borrow() {
            for waiting in requests
                .values_mut()
                .flatten()
                .filter(|waiting| waiting.may_wait_for_disk())
            {
                waiting.since_ms = now;
            }
        }
        requests.iter().find_map(|(id, waiting)| {
            let first = waiting.front()?;
            let limit = deadline_ms(first.api_key);
            (now > first.since_ms + limit).then(|| {
                let api = ApiKey::try_from(first.api_key);
                format!(
                    "{api:?} of connection {id} has had no response for {} ms, the limit is {limit}",
                    now - first.since_ms
                )
            })
        })
    }

    /// Extends all deadlines by `ms`, the time for which the process was frozen (SIGSTOP).
    pub(crate) fn excuse(&self, ms: u64) {
        for waiting in self.requests.lock().values_mut().flatten() {
            waiting.since_ms += ms;
        }
    }
}
