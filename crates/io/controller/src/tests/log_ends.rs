//! The reports of log ends that an unclean election gets.

use metadata::proto::control_request::Request;
use metadata::proto::{ElectLeadersRequest, ReplicaLogEnd};
use tokio::time::{sleep, timeout};
use types::{BrokerEpoch, BrokerId, TopicIdPartition};

use super::fixture::{BEAT, Lone};

fn election() -> ElectLeadersRequest {
    ElectLeadersRequest {
        unclean: true,
        all: true,
        ..ElectLeadersRequest::default()
    }
}

/// A partition whose two eligible replicas are gone. The brokers 1 and 2 are active, and have the other replicas.
async fn without_leader(lone: &Lone) -> TopicIdPartition {
    lone.start_brokers(2).await;
    let mut sessions = [lone.register(3).await, lone.register(4).await];
    for session in &mut sessions {
        session.beat(false).await;
    }
    lone.until(|image| image.is_active(BrokerId(3)) && image.is_active(BrokerId(4)))
        .await;
    lone.create("t", 1, 4).await;
    for broker in 1..=4 {
        lone.fence(broker).await;
    }
    lone.until(|image| image.is_active(BrokerId(1)) && image.is_active(BrokerId(2)))
        .await;
    lone.controller.image().leaderless_partitions().next().unwrap()
}

fn report(lone: &Lone, id: TopicIdPartition, broker: i32) {
    let end = ReplicaLogEnd {
        partition: Some(id.into()),
        last_epoch: 0,
        log_end_offset: 5,
    };
    let (image, epoch) = (lone.controller.image(), BrokerEpoch(lone.epoch(broker)));
    let automatic = lone.controller.log_ends.gather(&image, BrokerId(broker), epoch, &[end]);
    assert!(
        automatic.partitions.is_empty(),
        "the brokers 3 and 4 are still eligible"
    );
}

async fn reporters(lone: &Lone) -> Vec<i32> {
    let items = lone.controller.log_ends_for(&election()).await;
    let reports = items.iter().flat_map(|item| &item.reports);
    reports.map(|report| report.broker_id).collect()
}

#[tokio::test(start_paused = true)]
async fn an_unclean_election_waits_for_a_late_report_but_not_for_ever() {
    let lone = Lone::start().await;
    let id = without_leader(&lone).await;
    report(&lone, id, 1);
    assert_eq!(timeout(BEAT * 9, reporters(&lone)).await.unwrap(), [1]);

    let late = async {
        sleep(BEAT * 2).await;
        report(&lone, id, 2);
    };
    let (got, ()) = tokio::join!(timeout(BEAT * 4, reporters(&lone)), late);
    assert_eq!(got.unwrap(), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn reports_from_before_the_last_leader_do_not_count() {
    let lone = Lone::start().await;
    let id = without_leader(&lone).await;
    report(&lone, id, 1);
    report(&lone, id, 2);
    lone.ask(Request::ElectLeaders(election())).await;
    let leader = lone.controller.image().partition(id).unwrap().leader.unwrap();
    lone.fence(leader.0).await;

    let image = lone.controller.image();
    assert_eq!(image.partition(id).unwrap().leader, None);
    assert_eq!(reporters(&lone).await, [0; 0]);
}
