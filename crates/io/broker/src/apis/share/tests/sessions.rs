//! Share sessions: their epochs, their partitions and their end.

use std::pin::pin;
use std::sync::Arc;

use share::AckType::Accept;
use tokio::time::Instant;
use types::ErrorCode;
use wire::messages::share_fetch_request::ForgottenTopic;

use super::queue::{Queue, TOPIC, VERSION, WAIT, acquired, assert_waits, at_once, named};
use crate::ClientConnection;
use crate::apis::exchange::text;
use crate::apis::fixture::topic_id_of;

#[tokio::test(start_paused = true)]
async fn requests_out_of_order_are_refused() {
    use ErrorCode::{InvalidRequest, InvalidShareSessionEpoch, ShareSessionNotFound};
    let queue = Queue::new().await;
    let fetch = queue.member("a").request(1);
    let at = |epoch| fetch.clone().with_share_session_epoch(epoch);
    for (request, expected) in [
        (at(1), ShareSessionNotFound),
        (at(-1), ShareSessionNotFound),
        (at(0).with_topics(vec![named(0, Some((0, 0)))]), InvalidRequest),
        (at(0).with_member_id(None), InvalidRequest),
        (at(0).with_is_renew_ack(true), InvalidRequest),
        (at(0), ErrorCode::None),
        (at(2), InvalidShareSessionEpoch),
        (at(1), ErrorCode::None),
        (at(1), InvalidShareSessionEpoch),
        (at(-1), ErrorCode::None),
        (at(2), ShareSessionNotFound),
    ] {
        let response = queue.lone.ask(VERSION, &request).await;
        assert_eq!(response.error_code, expected.code(), "{request:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_session_above_the_limit_is_refused_after_the_wait() {
    let queue = Queue::new().await;
    let request = queue.member("a").request(1).with_topics(Vec::new());
    for number in 0..queue.lone.context().config.share.max_sessions {
        let other = request.clone().with_member_id(Some(text(&number.to_string())));
        assert_eq!(queue.lone.ask(VERSION, &other).await.error_code, 0);
    }
    let began = Instant::now();
    let refused = queue.lone.ask(VERSION, &request).await;
    assert_eq!(refused.error_code, ErrorCode::ShareSessionLimitReached.code());
    assert!(began.elapsed() >= WAIT);
    queue.lone.context().share_partitions.on_connection_end(0);
    assert_eq!(queue.lone.ask(VERSION, &request).await.error_code, 0);
}

#[tokio::test(start_paused = true)]
async fn closing_applies_the_last_acknowledgements_and_releases_the_rest() {
    let queue = Queue::new().await;
    queue.produce(3).await;
    let (mut a, mut b) = (queue.member("a"), queue.member("b"));
    assert_eq!(a.fetch(3).await, [(0, 2, 1)]);
    let mut waiting = pin!(b.fetch(3));
    assert_waits(&mut waiting).await;
    a.epoch = -1;
    a.must(Accept, 0, 0).await;
    assert_eq!(at_once(waiting).await, [(1, 2, 2)]);
}

#[tokio::test(start_paused = true)]
async fn a_session_ends_only_with_the_connection_that_opened_it_last() {
    let mut queue = Queue::new().await;
    queue.produce(2).await;
    assert_eq!(queue.member("a").fetch(1).await, [(0, 0, 1)]);
    queue.lone.client = Arc::new(ClientConnection::new("PLAINTEXT", ([127, 0, 0, 1], 40_001).into(), 1));
    let (mut reopened, shares) = (queue.member("a"), &queue.lone.context().share_partitions);
    assert_eq!(reopened.fetch(1).await, [(1, 1, 1)]);
    shares.on_connection_end(0);
    reopened.must(Accept, 0, 0).await;
    shares.on_connection_end(1);
    assert_eq!(at_once(queue.member("b").fetch(9)).await, [(1, 1, 2)]);
}

#[tokio::test(start_paused = true)]
async fn a_partition_may_be_named_twice_and_forgotten_with_its_last_acknowledgements() {
    let queue = Queue::new().await;
    queue.produce(3).await;
    let mut member = queue.member("a");
    assert_eq!(member.fetch(2).await, [(0, 1, 1)]);
    let forgotten = ForgottenTopic::default()
        .with_topic_id(topic_id_of(TOPIC).0)
        .with_partitions(vec![0]);
    let request = member
        .request(9)
        .with_topics(vec![named(0, Some((0, 0))), named(0, Some((1, 1)))])
        .with_forgotten_topics_data(vec![forgotten]);
    let response = at_once(queue.lone.ask(VERSION, &request)).await;
    assert_eq!((acquired(&response), response.responses.len()), (vec![], 1));
    assert_eq!(queue.stored_start().await, 2);
    assert_eq!(member.fetch(9).await, [(2, 2, 1)]);
}
