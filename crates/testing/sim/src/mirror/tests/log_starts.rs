//! The log start follows the source's, and nothing else deletes records (MIR-9).

use std::time::Duration;

use metadata::proto::mirror_call::Call;
use metadata::proto::{ConfigureMirror, MirrorSetting};
use types::ErrorCode;

use super::script::{RESUME, ROUNDS_MS, script};
use crate::clients::{TOPIC, configuration};
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::mirror::operator::Operator;
use crate::mirror::sites::{A, B, FOR_LONG_MS, Outcome, Sites};
use crate::transactions::Place::Input;

#[test]
fn the_log_start_follows_on_an_idle_partition_inside_a_batch_and_after_leader_changes() {
    script!(2, |sites| {
        sites.begin(&[])?;
        sites.delete(A, 10)?.unwrap();
        sites.expect(B, 10..30)?;
        sites.delete(A, 15)?.unwrap();
        sites.expect(B, 15..30)?;
        sites.depose(B)?;
        sites.depose(A)?;
        sites.write(A, Input, 1)?;
        sites.expect(B, 15..40)?;
        sites.delete(A, 40)?.unwrap();
        sites.expect(B, 40..40)?;
        sites.bring_back(B)?;
        sites.write(A, Input, 1)?;
        sites.expect(B, 40..50)
    });
}

#[test]
fn a_log_start_beyond_the_log_end_restarts_the_log() {
    script!(2, |sites| {
        let mut operator = sites.begin(&[])?;
        // Inside the next batch, inside a later one, at a batch's edge, and at the source's end.
        for offsets in [35..60, 75..90, 110..120, 150..150] {
            operator.pause(sites)?;
            sites.write(A, Input, 3)?;
            sites.delete(A, offsets.start)?.unwrap();
            operator.insist(sites, &RESUME)?;
            sites.expect(B, offsets)?;
        }
        sites.restart(B)?;
        let skipped = operator.see(sites, "MIR-9", Input, |_| true)?.skipped.unwrap();
        assert_eq!((skipped.count, skipped.start..skipped.end), (70, 120..150));
        operator.stop(sites, (), 0)?;
        sites.write(B, Input, 1)?;
        sites.expect(B, 150..160)
    });
}

#[test]
fn retention_and_clients_delete_nothing_until_the_stop() {
    script!(2, |sites| {
        let mut operator = sites.begin(&[])?;
        let settings = vec![MirrorSetting {
            key: "topic.properties.exclude".to_owned(),
            value: "retention.ms".to_owned(),
        }];
        operator.insist(
            sites,
            &Call::Alter(ConfigureMirror {
                settings,
                ..ConfigureMirror::default()
            }),
        )?;
        let request = configuration(2, TOPIC.into(), &[("retention.ms", "1")]);
        let answer = sites.perform(B, |mut actor| async move {
            actor.router.client.call(1, 1, &request, Duration::from_secs(5)).await
        })?;
        assert_eq!(answer.unwrap().responses[0].error_code, 0);
        assert_eq!(sites.delete(B, 10)?, Err(ErrorCode::PolicyViolation));
        sites.run_for(2 * ROUNDS_MS)?;
        sites.expect(B, 0..30)?;
        sites.watch.has_retention = true;
        operator.stop(sites, (), 0)?;
        sites.expect(B, 30..30)
    });
}

/// Both sites have 30 common records. Then A commits a transaction of 30 records, and B gets 30 others. They delete up to
/// these offsets, and A follows B. One broker of A is down meanwhile.
fn fail_back(sites: &mut Sites<'_>, start_of_a: i64, start_of_b: i64) -> Outcome {
    sites.begin(&[])?.force(sites)?;
    let mut producer = sites.producer(A, Some("first"))?;
    for _ in 0..3 {
        sites.send(A, Input, &mut producer)?.unwrap();
    }
    sites.perform(
        A,
        |mut actor| async move { actor.end(&mut producer, true).await.unwrap() },
    )?;
    sites.write(B, Input, 3)?;
    sites.delete(A, start_of_a)?.unwrap();
    sites.delete(B, start_of_b)?.unwrap();
    sites.depose(A)?;
    let mut back = Operator::create(sites, B, A)?;
    back.start_with_truncation(sites)?;
    sites.write(B, Input, 1)?;
    back.stop(sites, (), 0)?;
    sites.bring_back(A)?;
    sites.expect(A, start_of_b..70)?;
    sites.read_all(A)
}

#[test]
fn a_failback_leaves_no_transaction_open_if_the_source_has_deleted_beyond_the_common_records() {
    script!(2, |sites| fail_back(sites, 0, 40));
    script!(2, |sites| fail_back(sites, 0, 45));
    script!(2, |sites| fail_back(sites, 0, 60));
}

#[test]
fn a_failback_copies_the_records_at_offsets_that_this_cluster_had_deleted() {
    script!(2, |sites| fail_back(sites, 45, 30));
    script!(2, |sites| fail_back(sites, 61, 30));
}

/// No batch shows the difference, and the source has a batch that begins at the log end.
#[test]
fn a_failback_copies_an_empty_log_anew_that_ends_beyond_the_common_records() {
    script!(2, |sites| {
        sites.begin(&[])?.force(sites)?;
        sites.write(A, Input, 1)?;
        sites.delete(A, 40)?.unwrap();
        sites.write(B, Input, 2)?;
        // The cut reaches the leader long after its first fetch.
        let leader = sites.worlds[A].leader_of(0).unwrap();
        sites.worlds[A].inflict(Fault::Slow(leader % 3 + 1, 30, FOR_LONG_MS))?;
        Operator::create(sites, B, A)?.start_with_truncation(sites)?;
        sites.expect(A, 0..50)
    });
}

/// Some disks of B fill up. `is_full` gets a broker and the leader. Then A deletes 12 MB.
fn fill_up(sites: &mut Sites<'_>, is_full: fn(NodeId, NodeId) -> bool) -> Outcome {
    sites.begin(&[])?;
    let mut producer = sites.producer(A, None)?;
    producer.padding = 100_000;
    for _ in 0..12 {
        sites.send(A, Input, &mut producer)?.unwrap();
    }
    sites.expect(B, 0..150)?;
    let leader = sites.worlds[B].leader_of(0).unwrap();
    for node in (1..=3).filter(|node| is_full(*node, leader)) {
        sites.worlds[B].inflict(Fault::DiskFull(node, 0, FOR_LONG_MS))?;
    }
    sites.send(A, Input, &mut producer)?.unwrap();
    sites.run_for(ROUNDS_MS)?;
    assert!(sites.replicas(B, Input).any(|it| it.log_end.0 == 150));
    sites.delete(A, 150)?.unwrap();
    sites.expect(B, 150..160)
}

#[test]
fn a_deletion_on_the_source_frees_full_disks() {
    script!(2, |sites| fill_up(sites, |_, _| true));
    script!(2, |sites| fill_up(sites, |node, leader| node != leader));
    script!(2, |sites| fill_up(sites, |node, leader| node == leader % 3 + 1));
}
