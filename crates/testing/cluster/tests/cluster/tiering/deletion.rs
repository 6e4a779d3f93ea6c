//! The three ways in which tiered records are deleted, and an undelete.

use anyhow::ensure;
use cluster::wait_until;

use super::tiered::{HOUR_MS, Tiered};

#[test]
fn delete_records_and_retention_raise_the_start_within_the_bucket() {
    let mut tiered = Tiered::start(1);
    let producer = tiered.producer(None);
    // A piece ends at offset 60.
    tiered.fill(&producer, 0..60);
    tiered.fill(&producer, 60..150);
    tiered.delete_below(27);
    assert_eq!(["earliest", "0"].map(|time| tiered.offset(time).unwrap()), [27, 27]);

    tiered.cluster.kill9(1).unwrap();
    tiered.cluster.restart(1).unwrap();
    tiered.await_offset("latest", 150);
    tiered.assert_holds(27..150);

    // The records that only the bucket has return too, and retention still reaches them.
    drop(producer);
    tiered.run("topic delete old");
    tiered.run("topic undelete old");
    tiered.await_offset("latest", 150);
    tiered.assert_holds(27..150);

    tiered.run(&format!(
        "config alter topic old -c message.timestamp.type=CreateTime -c retention.ms={}",
        940 * HOUR_MS + HOUR_MS / 2
    ));
    tiered.await_offset("earliest", 60);
    tiered.run("config alter topic old -c retention.bytes=6000");
    // A record has over 200 bytes, and a piece at most 5,000.
    let start = wait_until("retention by size", 60, || {
        let start = tiered.offset("earliest")?;
        ensure!((95..=130).contains(&start), "the log starts at {start}");
        Ok(Some(start))
    });
    tiered.assert_holds(start.unwrap()..150);
}

#[test]
fn an_erasure_in_a_deleted_topic_still_names_the_tiered_records_after_the_undelete() {
    let tiered = Tiered::start(1);
    tiered.fill(&tiered.producer(None), 0..30);
    tiered.run("topic delete old");
    tiered.run(&format!("erase old {:.<200} --yes --no-wait", "<0>"));
    tiered.run("topic undelete old");
    tiered.await_offset("latest", 30);
    tiered.assert_holds(1..30);
    let status = tiered.cluster.klamm(&["erase", "--status"]).unwrap();
    let status = String::from_utf8(status.stdout).unwrap();
    assert!(status.contains("only the bucket has offsets 0 to 29"), "{status}");
}

#[test]
fn turning_the_tier_off_needs_consent_and_leaves_the_local_records() {
    let tiered = Tiered::start(1);
    let producer = tiered.producer(None);
    tiered.fill(&producer, 0..50);
    tiered.run("config alter topic old -c remote.log.copy.disable=true -c local.retention.ms=-2");
    tiered.send(&producer, 50..100);
    let off = "config alter topic old -c remote.storage.enable=false";
    let refusal = tiered.try_run(off).unwrap_err().to_string();
    assert!(refusal.contains("remote.log.delete.on.disable"), "{refusal}");
    tiered.assert_holds(0..100);
    assert_eq!(tiered.offset("latest-tiered").unwrap(), 49);

    tiered.run(&format!("{off} -c remote.log.delete.on.disable=true"));
    tiered.await_offset("earliest", 50);
    assert_eq!(tiered.offset("latest-tiered").unwrap(), -1);

    tiered.run(
        "config alter topic old -c remote.storage.enable=true -c remote.log.copy.disable=false -c local.retention.ms=1",
    );
    tiered.await_offset("earliest-local", 100);
    tiered.assert_holds(50..100);
}
