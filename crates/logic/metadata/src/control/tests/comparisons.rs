//! Elections that compare logs, because no eligible replica is active.

use types::TopicIdPartition;

use super::cluster::Cluster;
use crate::control::must_store_deletion;
use crate::image::LeaderRecovery;
use crate::proto::control_request::Request;
use crate::proto::control_response::Response;
use crate::proto::{self, LogDetails, LogEndReport, LogEpoch};

/// How a broker returns after a power cut.
#[derive(Clone, Copy, PartialEq)]
enum Disk {
    Synced,
    Unsynced,
    Empty,
}

fn return_with(cluster: &mut Cluster, broker: i32, disk: Disk) {
    let synced = proto::SyncedTopic {
        name: "t".to_owned(),
        partitions: vec![0],
    };
    let request = proto::RegisterBrokerRequest {
        unclean_shutdown: true,
        previous_broker_epoch: (disk != Disk::Empty).then(|| cluster.epoch(broker)),
        synced_topics: Vec::from_iter((disk == Disk::Synced).then_some(synced)),
        ..cluster.registration(broker)
    };
    assert_eq!(cluster.request(Request::RegisterBroker(request)).error_code, 0);
    cluster.unfence(broker);
}

/// The report of a log whose records have these leader epochs.
fn log(cluster: &Cluster, broker: i32, records: &[i32]) -> LogEndReport {
    let entry = |(start_offset, &epoch)| LogEpoch { epoch, start_offset };
    let mut epochs: Vec<_> = (0..).zip(records).map(entry).collect();
    epochs.dedup_by_key(|entry| entry.epoch);
    LogEndReport {
        broker_id: broker,
        broker_epoch: cluster.epoch(broker),
        last_epoch: records.last().copied().unwrap_or(-1),
        log_end_offset: records.len().try_into().unwrap(),
        details: Some(LogDetails {
            epochs,
            ..LogDetails::default()
        }),
    }
}

fn changed(mut report: LogEndReport, change: impl FnOnce(&mut LogDetails)) -> LogEndReport {
    change(report.details.as_mut().unwrap());
    report
}

fn missing(cluster: &Cluster, broker: i32) -> LogEndReport {
    changed(log(cluster, broker, &[]), |details| details.is_missing = true)
}

fn item(id: TopicIdPartition, reports: &[LogEndReport]) -> Vec<proto::LastKnownItem> {
    vec![proto::LastKnownItem {
        partition: Some(id.into()),
        reports: reports.to_vec(),
        awaited_broker_ids: Vec::new(),
    }]
}

/// Returns the leader after these reports, or -1.
fn compare(cluster: &mut Cluster, id: TopicIdPartition, reports: &[LogEndReport]) -> i32 {
    let partitions = item(id, reports);
    cluster.request(Request::ElectLastKnown(proto::ElectLastKnownRequest { partitions }));
    cluster.state(id).0
}

/// Three brokers that have all gone down. Broker 3 left the ISR first.
fn cut(min_isr: usize) -> (Cluster, TopicIdPartition) {
    let mut cluster = Cluster::with_brokers(3, min_isr);
    let id = cluster.topic("t", &[1, 2, 3]);
    for broker in [3, 2, 1] {
        cluster.fence(broker);
    }
    (cluster, id)
}

#[test]
fn a_newer_last_batch_does_not_beat_a_log_that_was_current_later() {
    let mut cluster = Cluster::with_brokers(3, 2);
    let id = cluster.topic("t", &[1, 2, 3]);
    // Broker 1 appends in epoch 0, and broker 2 in epoch 1. Then brokers 1 and 3 commit the older record.
    for broker in [3, 1, 2] {
        cluster.fence(broker);
    }
    cluster.unfence(1);
    cluster.unfence(3);
    cluster.propose(id, &[1, 3]);
    for broker in [1, 2, 3] {
        return_with(&mut cluster, broker, Disk::Unsynced);
    }
    let reports = [log(&cluster, 1, &[0]), log(&cluster, 2, &[1]), log(&cluster, 3, &[0])];
    assert_ne!(compare(&mut cluster, id, &reports), 2);
    assert!(cluster.partition(id).leader.is_some());
}

#[test]
fn an_outdated_log_wins_only_if_it_continues_the_current_ones() {
    for (outdated, leader) in [(&[0, 0, 0][..], 3), (&[0, 0], 1), (&[0], 1)] {
        let (mut cluster, id) = cut(2);
        for broker in [1, 2, 3] {
            return_with(&mut cluster, broker, Disk::Unsynced);
        }
        let reports = [
            log(&cluster, 1, &[0, 0]),
            log(&cluster, 2, &[0]),
            log(&cluster, 3, outdated),
        ];
        assert_eq!(compare(&mut cluster, id, &reports), leader, "{outdated:?}");
    }
}

#[test]
fn an_outdated_log_does_not_beat_one_whose_records_have_expired() {
    let (mut cluster, id) = cut(1);
    for broker in [1, 2, 3] {
        return_with(&mut cluster, broker, Disk::Unsynced);
    }
    let expired = LogEndReport {
        log_end_offset: 5,
        ..changed(log(&cluster, 2, &[]), |details| details.log_start_offset = 5)
    };
    // Broker 1 has lost its unsynced records.
    let reports = [log(&cluster, 1, &[]), expired, log(&cluster, 3, &[0, 0])];
    assert_eq!(compare(&mut cluster, id, &reports), 2);
}

#[test]
fn a_majority_elects_cleanly_only_with_a_synced_log_that_was_eligible_last() {
    for (second, third, leader) in [(Disk::Synced, Disk::Unsynced, 2), (Disk::Unsynced, Disk::Synced, -1)] {
        let (mut cluster, id) = cut(2);
        return_with(&mut cluster, 2, second);
        let alone = [log(&cluster, 2, &[0, 0])];
        assert_eq!(compare(&mut cluster, id, &alone), -1);
        return_with(&mut cluster, 3, third);
        let reports = [log(&cluster, 2, &[0, 0]), log(&cluster, 3, &[0])];
        assert_eq!(compare(&mut cluster, id, &reports), leader);
        assert_eq!(cluster.partition(id).recovery, LeaderRecovery::Recovered);
    }
}

#[test]
fn a_high_watermark_exposes_a_volume_snapshot() {
    let (mut cluster, id) = cut(2);
    return_with(&mut cluster, 2, Disk::Synced);
    return_with(&mut cluster, 3, Disk::Synced);
    let further = changed(log(&cluster, 3, &[0, 0]), |details| details.high_watermark = 2);
    let reports = [log(&cluster, 2, &[0]), further];
    assert_eq!(compare(&mut cluster, id, &reports), -1, "broker 1 may have more");
}

#[test]
fn a_disk_from_before_an_unclean_election_does_not_outrank_the_current_logs() {
    for disk in [Disk::Synced, Disk::Unsynced] {
        let (mut cluster, id) = cut(2);
        (1..=3).for_each(|broker| return_with(&mut cluster, broker, disk));
        let old = changed(log(&cluster, 3, &[0, 0, 0]), |details| {
            (details.log_start_offset, details.high_watermark) = (1, 3);
        });
        let reports = [log(&cluster, 1, &[1]), log(&cluster, 2, &[1]), old];
        assert_eq!(compare(&mut cluster, id, &reports), 1);
        assert_eq!(cluster.partition(id).deleted, None);
    }
}

#[test]
fn a_partition_waits_for_the_disks_that_were_current() {
    let (mut cluster, id) = cut(2);
    for (broker, disk) in [(1, Disk::Empty), (2, Disk::Empty), (3, Disk::Synced)] {
        return_with(&mut cluster, broker, disk);
    }
    let reports = [missing(&cluster, 1), missing(&cluster, 2), log(&cluster, 3, &[0])];
    assert_eq!(compare(&mut cluster, id, &reports), -1);
    cluster.elect_with("t", true, item(id, &reports));
    assert_eq!(cluster.state(id).0, 3, "the operator has accepted the loss");
}

#[test]
fn a_missing_disk_is_passed_over_with_a_witness_or_the_topics_own_min_isr_of_1() {
    // Without a witness, the missing disk may have records that the power cut took from broker 2.
    for (min_isr, own, second, leader) in [
        (2, None, Disk::Synced, 2),
        (2, None, Disk::Unsynced, -1),
        (1, None, Disk::Unsynced, -1),
        (1, Some("1"), Disk::Unsynced, 2),
    ] {
        let (mut cluster, id) = cut(min_isr);
        cluster.set_config(proto::ConfigResourceType::Topic, "t", "min.insync.replicas", own);
        for (broker, disk) in [(1, Disk::Empty), (2, second), (3, Disk::Unsynced)] {
            return_with(&mut cluster, broker, disk);
        }
        let reports = [missing(&cluster, 1), log(&cluster, 2, &[0, 0]), log(&cluster, 3, &[0])];
        assert_eq!(compare(&mut cluster, id, &reports), leader);
    }
}

#[test]
fn only_the_current_leader_stores_a_deletion() {
    let mut cluster = Cluster::with_brokers(3, 2);
    let id = cluster.topic("t", &[1, 2, 3]);
    assert!(!must_store_deletion(&cluster.image, id, &|_| true));
    assert!(must_store_deletion(&cluster.image, id, &|broker| broker.0 != 3));
    for (broker, leader_epoch, is_stored) in [(2, 0, false), (1, 1, false), (1, 0, true)] {
        let deletion = proto::UnconfirmedDeletion {
            partition: Some(id.into()),
            leader_epoch,
            log_start_offset: 7,
        };
        let answer = cluster.request(Request::StoreDeletions(proto::StoreDeletionsRequest {
            broker_id: broker,
            broker_epoch: cluster.epoch(broker),
            deletions: vec![deletion],
        }));
        assert!(matches!(answer.response, Some(Response::StoreDeletions(it)) if it.stored == [is_stored]));
        assert_eq!(cluster.partition(id).deleted.map(|it| it.below), is_stored.then_some(7));
    }
}

#[test]
fn a_log_on_an_intact_disk_is_a_witness_beside_a_missing_disk() {
    for (age, leader) in [(0, 1), (1, -1)] {
        let (mut cluster, id) = cut(2);
        let request = proto::RegisterBrokerRequest {
            unclean_shutdown: true,
            previous_broker_epoch: None,
            synced_broker_epoch: Some(cluster.epoch(1) - age),
            synced_topics: vec![proto::SyncedTopic {
                name: "t".to_owned(),
                partitions: vec![0],
            }],
            ..cluster.registration(1)
        };
        assert_eq!(cluster.request(Request::RegisterBroker(request)).error_code, 0);
        cluster.unfence(1);
        return_with(&mut cluster, 3, Disk::Synced);
        let reports = [log(&cluster, 1, &[0, 0]), log(&cluster, 3, &[0])];
        assert_eq!(compare(&mut cluster, id, &reports), leader, "{age}");
    }
}

/// Starts broker 1 with these directories. `newest` is the highest broker epoch in them.
fn start_on(cluster: &mut Cluster, directories: &[u8], newest: Option<i64>, returned: Option<TopicIdPartition>) -> i64 {
    let request = proto::RegisterBrokerRequest {
        unclean_shutdown: true,
        directory_ids: directories.iter().map(|id| vec![*id; 16].into()).collect(),
        previous_broker_epoch: newest.filter(|_| directories.len() == 1),
        synced_broker_epoch: newest.filter(|_| directories.len() > 1),
        returned_partitions: Vec::from_iter(returned.map(Into::into)),
        ..cluster.registration(1)
    };
    assert_eq!(cluster.request(Request::RegisterBroker(request)).error_code, 0);
    cluster.unfence(1);
    cluster.epoch(1)
}

#[test]
fn a_disk_that_returns_after_its_loss_was_accepted_does_not_replace_the_later_records() {
    for (has_second_disk, is_accepted) in [(false, false), (false, true), (true, false), (true, true)] {
        let with = |disk| Vec::from_iter([disk].into_iter().chain(has_second_disk.then_some(9)));
        let mut cluster = Cluster::with_brokers(1, 1);
        let first = start_on(&mut cluster, &with(7), None, None);
        let id = cluster.topic("t", &[1]);
        cluster.set_config(proto::ConfigResourceType::Topic, "t", "min.insync.replicas", Some("1"));
        let second = start_on(&mut cluster, &with(8), has_second_disk.then_some(first), None);
        if is_accepted {
            let reports = [missing(&cluster, 1)];
            cluster.elect_with("t", true, item(id, &reports));
            assert_eq!(cluster.state(id).0, 1);
        }
        let newest = if has_second_disk { second } else { first };
        let third = start_on(&mut cluster, &with(7), Some(newest), has_second_disk.then_some(id));
        // A further restart proves nothing.
        start_on(&mut cluster, &with(7), Some(third), None);
        let reports = [log(&cluster, 1, &[0])];
        assert_eq!(compare(&mut cluster, id, &reports), if is_accepted { -1 } else { 1 });
        cluster.elect_with("t", true, item(id, &reports));
        assert_eq!(cluster.state(id).0, 1);
    }
}
