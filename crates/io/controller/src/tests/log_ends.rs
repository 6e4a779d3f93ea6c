//! The reports of log ends that an unclean election gets.

use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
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
        details: None,
    };
    let (image, epoch) = (lone.controller.image(), BrokerEpoch(lone.epoch(broker)));
    let automatic = lone.controller.log_ends.gather(&image, BrokerId(broker), epoch, &[end]);
    assert!(automatic.partitions.is_empty(), "broker 4 is still eligible");
}

/// Runs an unclean election with the reports that it gets. Returns the error message, which is empty if it succeeds.
async fn elect(lone: &Lone) -> String {
    let log_ends = lone.controller.log_ends_for(&election()).await;
    let request = Request::ElectLeaders(ElectLeadersRequest { log_ends, ..election() });
    match lone.controller.submit(request).await.unwrap().response {
        Some(Response::ElectLeaders(answer)) => answer.partitions[0].error_message.clone(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn an_unclean_election_waits_for_a_late_report_and_is_refused_without_it() {
    let lone = Lone::start().await;
    let id = without_leader(&lone).await;
    report(&lone, id, 1);
    let refusal = timeout(BEAT * 9, elect(&lone)).await.unwrap();
    assert!(refusal.starts_with("broker 2 may have the longest log"), "{refusal}");
    assert_eq!(lone.controller.image().partition(id).unwrap().leader, None);

    let late = async {
        sleep(BEAT * 2).await;
        report(&lone, id, 2);
    };
    let (error, ()) = tokio::join!(timeout(BEAT * 4, elect(&lone)), late);
    assert_eq!(error.unwrap(), "");
}

#[tokio::test(start_paused = true)]
async fn an_unclean_election_awaits_a_broker_that_is_starting_until_it_is_stopped() {
    let lone = Lone::start().await;
    let id = without_leader(&lone).await;
    let session = lone.register(3).await;
    report(&lone, id, 1);
    report(&lone, id, 2);
    let items = lone.controller.reported_so_far(vec![id]);
    assert_eq!(items[0].awaited_broker_ids, [3]);

    drop(session);
    assert_eq!(elect(&lone).await, "");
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
    assert_eq!(lone.controller.reported_so_far(vec![id])[0].reports, []);
}
