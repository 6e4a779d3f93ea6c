//! Heartbeats beside long work, and the return of leaderships.

use std::time::Duration;

use metadata::proto::control_request::Request;
use metadata::proto::{AlterPartitionItem, AlterPartitionRequest, IsrMember};
use rpc::proto::{PathProbe, PeerHeader};
use rpc::{PeerIdentity, Plane, ProbeService};
use tokio::time::{Instant, advance, sleep, timeout};
use types::{BrokerEpoch, BrokerId};

use super::fixture::{BEAT, Lone};

#[tokio::test(start_paused = true)]
async fn each_heartbeat_gets_one_reply_while_a_decision_takes_long() {
    let lone = Lone::start().await;
    let mut session = lone.register(1).await;
    let unfencing = lone.ports.0.write().await;
    session.beat(false).await;
    for _ in 0..20 {
        sleep(BEAT).await;
        session.beat(false).await;
        assert!(timeout(BEAT, session.reply()).await.unwrap().unwrap().fenced);
    }
    assert!(session.reply().await.unwrap().fenced);
    drop(unfencing);
    assert!(timeout(BEAT, session.reply()).await.is_err());
    session.beat(false).await;
    assert!(!session.reply().await.unwrap().fenced);
}

#[tokio::test(start_paused = true)]
async fn the_reply_has_the_outcome_of_a_quick_decision() {
    let lone = Lone::start().await;
    let mut session = lone.register(1).await;
    for want_shutdown in [false, true] {
        session.beat(want_shutdown).await;
        let reply = session.reply().await.unwrap();
        assert_eq!((reply.fenced, reply.may_stop), (false, want_shutdown));
    }
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_dies_while_it_is_being_unfenced_is_fenced_again() {
    let lone = Lone::start().await;
    let mut session = lone.register(1).await;
    let unfencing = lone.ports.0.write().await;
    session.beat(false).await;
    sleep(BEAT).await;
    drop(session);
    sleep(BEAT).await;
    drop(unfencing);
    lone.until(|image| image.is_active(BrokerId(1))).await;
    lone.until(|image| !image.is_active(BrokerId(1))).await;
}

#[tokio::test(start_paused = true)]
async fn heartbeats_are_answered_between_the_chunks_of_a_snapshot() {
    let lone = Lone::start().await;
    lone.start_brokers(1).await;
    lone.create("a", 10_000, 1).await;
    lone.create("b", 10_000, 1).await;
    let (image, replies) = lone.register(2).await.snapshot().await;
    assert!(image.topics().eq(lone.controller.image().topics()));
    assert!(replies > 0);
}

#[tokio::test(start_paused = true)]
async fn one_check_returns_all_leaderships_a_thousand_each_second() {
    let lone = Lone::start().await;
    lone.start_brokers(2).await;
    lone.create("a", 5_000, 2).await;
    lone.fence(1).await;
    lone.until(|image| image.is_active(BrokerId(1))).await;
    let member = |broker_id| IsrMember {
        broker_id,
        broker_epoch: lone.epoch(broker_id),
    };
    let image = lone.controller.image();
    let partitions = image
        .topic("a")
        .unwrap()
        .partitions_with_ids()
        .map(|(id, partition)| AlterPartitionItem {
            partition: Some(id.into()),
            leader_epoch: partition.leader_epoch.0,
            partition_epoch: partition.partition_epoch.0,
            new_isr: vec![member(1), member(2)],
            recovering: false,
        });
    let caught_up = AlterPartitionRequest {
        broker_id: 2,
        broker_epoch: lone.epoch(2),
        partitions: partitions.collect(),
    };
    lone.ask(Request::AlterPartition(caught_up)).await;
    lone.until(|image| image.partitions_led_by(BrokerId(1)).count() == 1_000)
        .await;
    let began = Instant::now();
    lone.until(|image| image.partitions_led_by(BrokerId(1)).count() == 2_500)
        .await;
    assert!((Duration::from_secs(2)..Duration::from_secs(3)).contains(&began.elapsed()));
}

/// Unfences broker 2, which then stays silent. Returns the time from the end of `event` until it is fenced.
async fn fenced_after(event: impl AsyncFnOnce(&Lone)) -> Duration {
    let lone = Lone::start().await;
    tokio::spawn(lone.controller.identity.delays().clone().measure(Plane::Control));
    let mut session = lone.register(2).await;
    session.beat(false).await;
    assert!(!session.reply().await.unwrap().fenced);
    event(&lone).await;
    let began = Instant::now();
    lone.until(|image| !image.is_active(BrokerId(2))).await;
    began.elapsed()
}

#[tokio::test(start_paused = true)]
async fn a_pause_of_the_controller_counts_against_no_session() {
    let waited = fenced_after(async |_| advance(Duration::from_secs(30)).await).await;
    assert!((1_700..2_100).contains(&waited.as_millis()), "{waited:?}");
}

#[tokio::test(start_paused = true)]
async fn an_idle_controller_waits_longer_only_for_the_broker_that_is_busy() {
    for (node_id, delay_ms, seconds) in [(2, 500, 6), (2, u32::MAX, 12), (3, 500, 2)] {
        let header = PeerHeader {
            delay_ms,
            ..PeerIdentity::new(BrokerId(node_id), None).header(BrokerEpoch::NONE)
        };
        let probe = PathProbe {
            header: Some(header),
            ..PathProbe::default()
        };
        let waited = fenced_after(async |lone| drop(lone.controller.probe(probe).unwrap())).await;
        assert!(waited.abs_diff(Duration::from_secs(seconds)) < BEAT, "{waited:?}");
    }
}
