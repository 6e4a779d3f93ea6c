use std::net::SocketAddr;

use futures::FutureExt;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use wire::ResponseFrame;

use super::*;
use crate::apis::Handling;
use crate::apis::fixture::exhaust;

const DELAYED: i32 = 100;

/// A fake dispatcher's state. The test decides when each request is answered. The order in which the handlers were
/// polled is recorded.
#[derive(Debug, Default)]
struct Script {
    polled: Mutex<Vec<i32>>,
    waiting: Mutex<Vec<(i32, oneshot::Sender<crate::apis::Handled>)>>,
    /// The throttle time for the client of the next request.
    mute: Mutex<Option<Duration>>,
    /// The memory of the next response.
    room: Mutex<Option<Reservation>>,
}

/// A shared handle to the script, so that the test can inspect it.
#[derive(Debug, Clone, Default)]
struct Scripted(Arc<Script>);

impl Dispatcher for Scripted {
    fn dispatch(&self, request: ApiRequest) -> Handling {
        let script = Arc::clone(&self.0);
        let id = request.header.correlation_id;
        *request.client.response_room.lock() = script.room.lock().take();
        if let Some(wait) = script.mute.lock().take() {
            request.client.mute(wait);
        }
        let client = Arc::clone(&request.client);
        async move {
            // A negative id stands for a partition of another broker.
            if id < 0 {
                misdirected::note_misdirected(id);
                return Self::frame(id);
            }
            script.polled.lock().push(id);
            // This request waits twice before its append, as for the disk and then for its check.
            if id == DELAYED {
                for _ in 0..2 {
                    let _pending = client.pending_append.try_lock();
                    tokio::time::sleep(Duration::from_secs(2)).await;
                }
            }
            let (answer, answered) = oneshot::channel();
            script.waiting.lock().push((id, answer));
            answered.await.unwrap()
        }
        .boxed()
    }
}

impl Scripted {
    fn polled(&self) -> Vec<i32> {
        self.0.polled.lock().clone()
    }

    fn answer(&self, id: i32, handled: crate::apis::Handled) {
        let mut waiting = self.0.waiting.lock();
        let at = waiting.iter().position(|(waiting, _)| *waiting == id).unwrap();
        waiting.swap_remove(at).1.send(handled).unwrap();
    }

    fn frame(id: i32) -> crate::apis::Handled {
        Ok(Some(ResponseFrame {
            chunks: vec![Bytes::copy_from_slice(&id.to_be_bytes())],
        }))
    }

    async fn until_polled(&self, expected: &[i32]) {
        while self.polled() != expected {
            tokio::task::yield_now().await;
        }
    }
}

struct Session {
    script: Scripted,
    client: DuplexStream,
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl Session {
    fn new() -> Self {
        Self::within(&little_memory())
    }

    fn within(memory: &MemoryBudgets) -> Self {
        let script = Scripted::default();
        let (client, server) = duplex(1 << 16);
        let (stop, stopping) = watch::channel(false);
        let settings = ConnectionSettings {
            deep_bytes: DeepBytes::default(),
            request_max_bytes: 8 << 20,
            max_idle: Duration::from_secs(600),
            turns: Turns::new(rpc::Delays::default()),
            memory: memory.clone(),
        };
        let client_of = ClientConnection::new("PLAINTEXT", SocketAddr::from(([192, 0, 2, 1], 40_000)), 0);
        let metrics = Arc::new(BrokerMetrics::default());
        let connection = Connection::new(Arc::new(script.clone()), settings, metrics, client_of);
        let (source, sink) = tokio::io::split(server);
        let task = tokio::spawn(connection.run(source, sink, stopping));
        Self {
            script,
            client,
            stop,
            task,
        }
    }

    async fn send(&mut self, key: ApiKey, id: i32) {
        self.client.write_all(&request(key, id, 0)).await.unwrap();
    }

    async fn next_answer(&mut self) -> Option<i32> {
        self.client.read_i32().await.ok()
    }

    async fn settle(&self) {
        for _ in 0..50 {
            tokio::task::yield_now().await;
        }
    }
}

#[tokio::test]
async fn requests_are_polled_as_they_come_and_answered_in_their_order() {
    let mut session = Session::new();
    for id in 1..=3 {
        session.send(ApiKey::Heartbeat, id).await;
    }
    session.script.until_polled(&[1, 2, 3]).await;
    for id in [3, 2, 1] {
        session.script.answer(id, Scripted::frame(id));
    }
    for id in 1..=3 {
        assert_eq!(session.next_answer().await, Some(id));
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_above_its_quota_is_answered_and_then_not_read_until_it_has_waited() {
    let mut session = Session::new();
    *session.script.0.mute.lock() = Some(Duration::from_secs(5));
    session.send(ApiKey::Heartbeat, 1).await;
    session.script.until_polled(&[1]).await;
    session.script.answer(1, Scripted::frame(1));
    assert_eq!(session.next_answer().await, Some(1));
    session.send(ApiKey::Heartbeat, 2).await;
    tokio::time::advance(Duration::from_millis(4_900)).await;
    session.settle().await;
    assert_eq!(session.script.polled(), [1]);
    tokio::time::advance(Duration::from_millis(200)).await;
    session.script.until_polled(&[1, 2]).await;
    session.script.answer(2, Scripted::frame(2));
    assert_eq!(session.next_answer().await, Some(2));
}

#[tokio::test]
async fn a_request_without_an_answer_leaves_no_gap() {
    let mut session = Session::new();
    session.send(ApiKey::Heartbeat, 1).await;
    session.send(ApiKey::Heartbeat, 2).await;
    session.script.until_polled(&[1, 2]).await;
    session.script.answer(1, Ok(None));
    session.script.answer(2, Scripted::frame(2));
    assert_eq!(session.next_answer().await, Some(2));
}

#[tokio::test]
async fn no_more_than_the_limit_are_in_work() {
    let mut session = Session::new();
    for id in 0..12 {
        session.send(ApiKey::Heartbeat, id).await;
    }
    let first: Vec<i32> = (0..8).collect();
    session.script.until_polled(&first).await;
    session.settle().await;
    assert_eq!(session.script.polled(), first);
    session.script.answer(0, Scripted::frame(0));
    assert_eq!(session.next_answer().await, Some(0));
    session.script.until_polled(&(0..9).collect::<Vec<_>>()).await;
}

#[tokio::test(start_paused = true)]
async fn a_thousand_small_produce_requests_are_in_work_but_few_large_ones() {
    for (body_bytes, sent, started) in [(0, 1_030, 1_024), (300_000, 12, 8), (100_000, 30, 21)] {
        let mut session = Session::new();
        // The ids skip `DELAYED`.
        let ids = 1_000..1_000 + sent;
        let requests = ids.flat_map(|id| request(ApiKey::Produce, id, body_bytes));
        session.takes(&Vec::from_iter(requests)).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        let ids = Vec::from_iter(1_000..1_000 + started);
        assert_eq!(session.script.polled(), ids);
        for id in ids.iter().rev() {
            session.script.answer(*id, Scripted::frame(*id));
        }
        for id in ids {
            assert_eq!(session.next_answer().await, Some(id));
        }
    }
}

#[tokio::test]
async fn a_second_fetch_waits_for_the_first_and_blocks_what_follows() {
    let mut session = Session::new();
    session.send(ApiKey::Fetch, 1).await;
    session.send(ApiKey::Fetch, 2).await;
    session.send(ApiKey::Heartbeat, 3).await;
    session.script.until_polled(&[1]).await;
    session.settle().await;
    assert_eq!(session.script.polled(), [1]);
    session.script.answer(1, Scripted::frame(1));
    session.script.until_polled(&[1, 2, 3]).await;
}

#[tokio::test]
async fn metadata_is_looked_up_when_everything_before_it_is_answered() {
    let mut session = Session::new();
    session.send(ApiKey::Produce, 1).await;
    session.send(ApiKey::Produce, 2).await;
    session.send(ApiKey::Metadata, 3).await;
    session.send(ApiKey::Produce, 4).await;
    session.script.until_polled(&[1, 2]).await;
    session.script.answer(1, Scripted::frame(1));
    assert_eq!(session.next_answer().await, Some(1));
    session.settle().await;
    assert_eq!(session.script.polled(), [1, 2]);
    session.script.answer(2, Scripted::frame(2));
    session.script.until_polled(&[1, 2, 3, 4]).await;
}

#[tokio::test]
async fn no_state_is_looked_up_while_an_earlier_request_waits() {
    for (waiting, behind) in [
        (ApiKey::Fetch, ApiKey::ListOffsets),
        (ApiKey::Fetch, ApiKey::OffsetForLeaderEpoch),
        (ApiKey::Produce, ApiKey::ListOffsets),
        (ApiKey::Produce, ApiKey::Fetch),
        (ApiKey::OffsetCommit, ApiKey::OffsetFetch),
        (ApiKey::CreateTopics, ApiKey::DescribeConfigs),
    ] {
        let mut session = Session::new();
        session.send(waiting, 1).await;
        session.script.until_polled(&[1]).await;
        session.send(behind, 2).await;
        session.settle().await;
        assert_eq!(session.script.polled(), [1], "{behind:?}");
        session.script.answer(1, Scripted::frame(1));
        session.script.until_polled(&[1, 2]).await;
    }
}

/// 8 MiB for responses, 4 MiB for Produce, and 1 MiB for other requests.
fn little_memory() -> MemoryBudgets {
    MemoryBudgets::new(config::MemoryConfig {
        configured_bytes: Some(64 << 20),
        detected_bytes: None,
    })
}

/// A request of API version 0, with `id` as its correlation id and no client id.
fn request(key: ApiKey, id: i32, body_bytes: usize) -> Vec<u8> {
    let (size, key) = ((10 + body_bytes as i32).to_be_bytes(), (key as i16).to_be_bytes());
    [
        &size[..],
        &key,
        &[0, 0],
        &id.to_be_bytes(),
        &[255, 255],
        &vec![0; body_bytes],
    ]
    .concat()
}

impl Session {
    /// Returns whether the broker has read the bytes within 10 s.
    async fn takes(&mut self, bytes: &[u8]) -> bool {
        let written = timeout(Duration::from_secs(10), self.client.write_all(bytes)).await;
        self.settle().await;
        matches!(written, Ok(Ok(())))
    }
}

#[tokio::test(start_paused = true)]
async fn only_large_produce_requests_wait_behind_produce_requests() {
    let memory = little_memory();
    let all = exhaust(&memory.produce_requests);
    let mut producer = Session::within(&memory);
    assert!(producer.takes(&request(ApiKey::Produce, 1, 60_000)).await);
    for (key, bytes) in [
        (ApiKey::Produce, 9_000),
        (ApiKey::Metadata, 0),
        (ApiKey::OffsetCommit, 200_000),
    ] {
        let mut other = Session::within(&memory);
        assert!(other.takes(&request(key, 2, bytes)).await);
        assert_eq!(other.script.polled(), [2]);
    }
    assert!(producer.script.polled().is_empty());
    drop(all);
    producer.script.until_polled(&[1]).await;
    assert_eq!(memory.produce_requests.used_bytes(), 0, "it only waits for followers");
}

#[tokio::test(start_paused = true)]
async fn a_member_that_waits_for_its_group_leaves_the_memory_to_the_other_members() {
    let memory = little_memory();
    let mut member = Session::within(&memory);
    assert!(member.takes(&request(ApiKey::JoinGroup, 1, 200_000)).await);
    assert_eq!(member.script.polled(), [1]);
    assert_eq!(memory.other_requests.used_bytes(), 0);
}

#[tokio::test(start_paused = true)]
async fn requests_that_fill_the_pool_halfway_through_all_arrive() {
    for bytes in [2_000_000, 3_100_000] {
        let (memory, large) = (little_memory(), request(ApiKey::Produce, 1, bytes));
        let senders = (0..8).map(|_| async {
            let mut session = Session::within(&memory);
            session.takes(&large).await && session.script.polled() == [1]
        });
        assert_eq!(futures::future::join_all(senders).await, [true; 8]);
    }
}

#[tokio::test(start_paused = true)]
async fn half_received_requests_do_not_wait_for_each_other_in_a_pool_that_has_shrunk() {
    let memory = MemoryBudgets::new(config::MemoryConfig {
        configured_bytes: None,
        detected_bytes: Some(1 << 30),
    });
    let (large, mut sessions) = (request(ApiKey::Produce, 1, 3_000_000), Vec::new());
    let (first, rest) = large.split_at(600_000);
    for _ in 0..6 {
        let mut session = Session::within(&memory);
        assert!(session.takes(first).await);
        sessions.push(session);
    }
    memory.limit.on_measured(64 << 20, u64::MAX);
    let senders = sessions
        .iter_mut()
        .map(|it| async { it.takes(rest).await || it.task.is_finished() });
    assert_eq!(futures::future::join_all(senders).await, [true; 6]);
    assert!(Session::within(&memory).takes(&large).await);
}

#[tokio::test(start_paused = true)]
async fn a_request_that_can_never_fit_closes_its_connection_at_once() {
    for (key, bytes) in [(ApiKey::Produce, 5_000_000), (ApiKey::Metadata, 1_000_000)] {
        let mut session = Session::new();
        assert!(session.takes(&request(key, 1, bytes)[..10_000]).await);
        assert!(session.task.is_finished());
    }
}

#[tokio::test(start_paused = true)]
async fn small_requests_wait_once_they_have_filled_their_pool() {
    let (memory, mut sessions) = (little_memory(), Vec::new());
    for _ in 0..300 {
        let mut session = Session::within(&memory);
        assert!(session.takes(&request(ApiKey::Produce, DELAYED, 16 << 10)).await);
        sessions.push(session);
    }
    let started = || sessions.iter().filter(|it| !it.script.polled().is_empty()).count();
    assert!((250..=256).contains(&started()));
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(started(), 300);
}

#[tokio::test(start_paused = true)]
async fn the_unread_response_of_every_api_is_counted_or_dropped() {
    for (api, has_room) in wire::served_apis().iter().flat_map(|api| [(api, true), (api, false)]) {
        let (memory, key) = (little_memory(), ApiKey::try_from(api.key).unwrap());
        let (mut session, pool) = (Session::within(&memory), &memory.responses);
        let _all = (!has_room).then(|| exhaust(pool));
        assert!(session.takes(&request(key, 1, 1)).await);
        let chunks = vec![vec![0; 1 << 20].into()];
        session.script.answer(1, Ok(Some(ResponseFrame { chunks })));
        session.settle().await;
        assert_eq!(session.task.is_finished(), !has_room, "{key:?}");
        assert!(pool.used_bytes() >= 1 << 20, "{key:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_sender_loses_its_connection_only_when_others_wait() {
    let (memory, large) = (little_memory(), request(ApiKey::Produce, 1, 900_000));
    let mut slow = Session::within(&memory);
    assert!(slow.takes(&large[..10_000]).await);
    let _rest = exhaust(&memory.produce_requests);
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert!(!slow.task.is_finished());
    assert!(Session::within(&memory).takes(&large).await);
    assert!(slow.task.is_finished());
}

#[tokio::test(start_paused = true)]
async fn a_reader_loses_its_connection_only_if_it_is_slower_than_the_others_and_they_wait() {
    for (own_rate, others_rate, is_wanted, stays) in [
        (0, 0, true, false),
        (1_000, 0, true, false),
        (0, 0, false, true),
        (60_000, 0, true, true),
        (1_000, 1 << 20, true, true),
    ] {
        let memory = little_memory();
        let (mut session, pool) = (Session::within(&memory), &memory.responses);
        *session.script.0.room.lock() = Some(pool.offer(1 << 20));
        assert!(session.takes(&request(ApiKey::Fetch, 1, 0)).await);
        let chunks = vec![vec![0; 1 << 20].into()];
        session.script.answer(1, Ok(Some(ResponseFrame { chunks })));
        let (_rest, mut other) = (exhaust(pool), pool.reservation());
        let waiting = tokio::spawn(async move { other.grow(usize::from(is_wanted) << 19).await });
        for _ in 0..10 {
            session.client.read_exact(&mut vec![0; own_rate]).await.unwrap();
            pool.note_moved(others_rate);
            tokio::time::sleep(Duration::from_millis(900)).await;
        }
        assert_eq!(session.task.is_finished(), !stays, "{own_rate} {others_rate}");
        assert_eq!(waiting.is_finished(), !(stays && is_wanted));
    }
}

#[tokio::test]
async fn a_fault_closes_the_connection_after_the_answers_before_it() {
    let mut session = Session::new();
    session.send(ApiKey::Heartbeat, 1).await;
    session.send(ApiKey::Heartbeat, 2).await;
    session.script.until_polled(&[1, 2]).await;
    session
        .script
        .answer(2, Err(ApiFault::UnacknowledgedFailure("no".to_owned())));
    session.script.answer(1, Scripted::frame(1));
    assert_eq!(session.next_answer().await, Some(1));
    assert_eq!(session.next_answer().await, None);
    session.task.await.unwrap();
}

#[tokio::test]
async fn bytes_that_are_no_request_close_the_connection_after_the_answers_before_them() {
    let mut session = Session::new();
    session.send(ApiKey::Heartbeat, 1).await;
    session.script.until_polled(&[1]).await;
    session.client.write_all(&(-5_i32).to_be_bytes()).await.unwrap();
    session.settle().await;
    session.script.answer(1, Scripted::frame(1));
    assert_eq!(session.next_answer().await, Some(1));
    session.task.await.unwrap();
}

#[tokio::test]
async fn a_stopping_node_still_answers_what_is_in_work() {
    let mut session = Session::new();
    session.send(ApiKey::Heartbeat, 1).await;
    session.script.until_polled(&[1]).await;
    session.stop.send(true).unwrap();
    session.settle().await;
    session.script.answer(1, Scripted::frame(1));
    assert_eq!(session.next_answer().await, Some(1));
    session.task.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn an_idle_connection_is_closed() {
    let mut session = Session::new();
    tokio::time::advance(Duration::from_secs(601)).await;
    assert_eq!(session.next_answer().await, None);
}

#[tokio::test(start_paused = true)]
async fn only_a_client_that_keeps_asking_for_the_same_foreign_partition_is_disconnected() {
    for (key, pause_s, step, answers) in [
        (ApiKey::Produce, 1, 0, 4),
        (ApiKey::Produce, 1, 1, 10),
        (ApiKey::Produce, 5, 0, 10),
        (ApiKey::DescribeGroups, 1, 0, 10),
    ] {
        let mut session = Session::new();
        for round in 0..answers {
            let partition = -1 - round * step;
            session.send(key, partition).await;
            assert_eq!(session.next_answer().await, Some(partition));
            tokio::time::sleep(Duration::from_secs(pause_s)).await;
        }
        tokio::time::sleep(LINGER).await;
        assert_eq!(session.task.is_finished(), answers < 10);
    }
}

#[tokio::test(start_paused = true)]
async fn a_misdirected_clients_input_is_discarded_until_it_closes_or_the_time_is_over() {
    for closes in [true, false] {
        let mut session = Session::new();
        for _ in 0..4 {
            tokio::time::sleep(Duration::from_secs(1)).await;
            session.send(ApiKey::Produce, -1).await;
            assert_eq!(session.next_answer().await, Some(-1));
        }
        let began = Instant::now();
        assert_eq!(session.next_answer().await, None);
        session.client.write_all(&vec![0; 1 << 18]).await.unwrap();
        if closes {
            session.client.shutdown().await.unwrap();
        }
        session.task.await.unwrap();
        assert_eq!(began.elapsed() < LINGER, closes);
    }
}

#[tokio::test(start_paused = true)]
async fn a_delayed_append_keeps_its_memory_and_is_never_overtaken() {
    let memory = little_memory();
    let mut session = Session::within(&memory);
    assert!(session.takes(&request(ApiKey::Produce, DELAYED, 60_000)).await);
    session.send(ApiKey::Produce, 1).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(session.script.polled(), [DELAYED]);
    assert!(memory.produce_requests.used_bytes() > 0);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(session.script.polled(), [DELAYED, 1]);
    assert_eq!(memory.produce_requests.used_bytes(), 0);
}

#[tokio::test]
async fn a_client_that_leaves_abandons_its_batches_unless_it_wants_no_acknowledgement() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut peer = tokio::net::TcpStream::connect(listener.local_addr().unwrap())
        .await
        .unwrap();
    let (tcp, address) = listener.accept().await.unwrap();
    peer.write_all(b"further requests").await.unwrap();
    tcp.readable().await.unwrap();
    let lone = crate::apis::fixture::LoneBroker::with_topics(&["a"]).await;
    let stream = crate::network::socket_buffers::SocketBuffers::new(lone.context()).add(tls::Stream::plain(tcp));
    let mut client = ClientConnection::new("PLAINTEXT", address, 0);
    client.stream = Arc::downgrade(&stream);
    let is_dropped = |acks: i16| {
        // Produce of version 3, without ids and topics.
        let mut frame = Bytes::from_iter(
            [0, 3, 0, 0, -1, -1, acks, 0, 0, 0, 0]
                .into_iter()
                .flat_map(i16::to_be_bytes),
        );
        is_abandoned(&client, &decode_header(&mut frame).unwrap(), &frame)
    };
    assert!(!is_dropped(-1));
    drop(peer);
    while !is_closed(stream.lock().tcp()) {
        tokio::task::yield_now().await;
    }
    assert_eq!([-1, 1, 0].map(is_dropped), [true, true, false]);
}
