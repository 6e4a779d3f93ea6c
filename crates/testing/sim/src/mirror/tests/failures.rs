//! Sources that lose records, fall silent or answer nonsense (MIR-9 to MIR-11).

use bytes::{Bytes, BytesMut};
use types::{ErrorCode, Offset, Uuid};
use wire::messages::fetch_response::PartitionData;
use wire::messages::{FetchResponse, ListOffsetsResponse, MetadataResponse};
use wire::protocol::{Decodable, Encodable};

use super::script::{RESUME, ROUNDS_MS, script};
use crate::dialer::Tamper;
use crate::mirror::operator::Operator;
use crate::mirror::sites::{A, B, FOR_LONG_MS, Outcome, Sites};
use crate::transactions::Place::{Input, Table};

/// A elects a replica that lacks the offsets 30 to 49, which B has, and writes 30 other records.
fn elect_uncleanly(sites: &mut Sites<'_>) -> Outcome<Operator> {
    let mut operator = sites.begin(&[("unclean.leader.election.enable", "true")])?;
    let behind = sites.depose(A)?;
    sites.write(A, Input, 2)?;
    sites.expect(B, 0..50)?;
    sites.finish_checks()?;
    let id = sites.id(A, Input).unwrap();
    let next = sites.image(A).partition(id).unwrap().leader_epoch.next();
    sites.lose(A)?;
    sites.worlds[A].invariants.allow_truncation(id, Offset(30), next);
    for (node, host) in &mut sites.worlds[A].hosts {
        host.has_broker = *node == behind;
    }
    sites.worlds[A].end_chaos();
    sites.wait("LIVE", "the replica leads", |sites| {
        sites.replicas(A, Input).any(|it| it.is_leader && it.node == behind)
    })?;
    for node in (1..=3).filter(|node| *node != behind) {
        sites.worlds[A].hosts.get_mut(&node).unwrap().has_broker = true;
        sites.worlds[A].kill(node, 20)?;
    }
    sites.bring_back(A)?;
    sites.write(A, Input, 3)?;
    sites.expect(A, 0..60)?;
    operator
        .see_failure(sites, "records that the source lacks")
        .map(|()| operator)
}

/// A new leader finds the failure again, and has all `end` records. After a forced stop it takes writes.
fn keeps_its_records(sites: &mut Sites<'_>, mut operator: Operator, words: &str, end: i64) -> Outcome {
    sites.depose(B)?;
    operator.see_failure(sites, words)?;
    sites.run_for(3 * ROUNDS_MS)?;
    operator.force(sites)?;
    sites.write(B, Input, 1)?;
    sites.expect(B, 0..end + 10)
}

#[test]
fn after_an_unclean_election_on_the_source_the_mirror_keeps_the_only_copy() {
    script!(2, |sites| {
        let operator = elect_uncleanly(sites)?;
        // The source's log start passes some of the records that it never had.
        sites.delete(A, 45)?.unwrap();
        keeps_its_records(sites, operator, "records that the source lacks", 50)
    });
}

fn await_stored(sites: &mut Sites<'_>, diverged: &[i32]) -> Outcome {
    let id = sites.id(B, Input).unwrap();
    sites.wait("MIR-9", &format!("the diverged partitions are {diverged:?}"), |sites| {
        sites
            .image(B)
            .mirror_topic(id.topic_id)
            .is_some_and(|it| it.diverged == diverged)
    })
}

#[test]
fn a_new_leader_keeps_a_diverged_log_whose_end_the_sources_start_has_passed() {
    script!(2, |sites| {
        let operator = elect_uncleanly(sites)?;
        sites.run_for(ROUNDS_MS)?;
        sites.delete(A, 55)?.unwrap();
        keeps_its_records(sites, operator, "records that the source lacks", 50)
    });
}

#[test]
fn a_stored_divergence_outlasts_a_restart_and_ends_with_a_truncation() {
    script!(2, |sites| {
        let mut operator = elect_uncleanly(sites)?;
        await_stored(sites, &[0])?;
        sites.delete(A, 55)?.unwrap();
        sites.restart(B)?;
        sites.run_for(4 * ROUNDS_MS)?;
        sites.expect(B, 0..50)?;
        operator.start_with_truncation(sites)?;
        sites.expect(B, 55..60)?;
        await_stored(sites, &[])
    });
}

#[test]
fn after_an_unclean_election_on_the_source_the_operator_can_truncate() {
    script!(2, |sites| {
        elect_uncleanly(sites)?.start_with_truncation(sites)?;
        sites.expect(B, 0..60)
    });
    script!(2, |sites| {
        let mut operator = elect_uncleanly(sites)?;
        sites.delete(A, 55)?.unwrap();
        operator.start_with_truncation(sites)?;
        sites.expect(B, 55..60)
    });
}

#[test]
fn a_topic_that_the_source_deletes_keeps_its_records() {
    script!(2, |sites| {
        let operator = sites.begin(&[])?;
        sites.delete_topic(A, Input)?;
        keeps_its_records(sites, operator, "no longer has the topic", 30)
    });
}

#[test]
fn a_topic_that_the_source_creates_anew_keeps_its_records() {
    script!(2, |sites| {
        let operator = sites.begin(&[])?;
        sites.delete_topic(A, Input)?;
        sites.create_topic(A, Input, &[])?;
        sites.write(A, Input, 5)?;
        sites.delete(A, 40)?.unwrap();
        keeps_its_records(sites, operator, "created again", 30)
    });
}

/// Moves the leader epochs of Metadata as a restore does, and starts each log at 20.
fn as_restored((key, version): (i16, i16), mut response: Bytes) -> Option<Bytes> {
    if key != 2 && key != 3 {
        return Some(response);
    }
    let mut changed = BytesMut::from(&response.split_to(5)[..]);
    if key == 2 {
        // The library lacks the newest version, whose response has the same form.
        let version = version.min(9);
        let mut listed = ListOffsetsResponse::decode(&mut response, version).unwrap();
        for partition in listed.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            (partition.error_code, partition.offset) = (0, 20);
        }
        listed.encode(&mut changed, version).unwrap();
    } else {
        let mut metadata = MetadataResponse::decode(&mut response, version).unwrap();
        for partition in metadata.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            partition.leader_epoch += 1_000;
        }
        metadata.encode(&mut changed, version).unwrap();
    }
    Some(changed.freeze())
}

#[test]
fn a_source_that_is_restored_without_its_first_records_deletes_none_here() {
    script!(2, |sites| {
        let operator = sites.begin(&[("retention.ms", "-1")])?;
        sites.tamper(Some((A, as_restored)));
        keeps_its_records(sites, operator, "lacks the records below offset 20", 30)
    });
}

fn without_topic_ids((key, version): (i16, i16), mut response: Bytes) -> Bytes {
    if key != 3 {
        return response;
    }
    let mut changed = BytesMut::from(&response.split_to(5)[..]);
    let mut metadata = MetadataResponse::decode(&mut response, version).unwrap();
    for topic in &mut metadata.topics {
        topic.topic_id = Uuid::nil();
    }
    metadata.encode(&mut changed, version).unwrap();
    changed.freeze()
}

#[test]
fn without_topic_ids_the_log_start_of_a_new_topic_deletes_no_record_of_the_old_one() {
    script!(2, |sites| {
        sites.tamper(Some((A, |api, response| Some(without_topic_ids(api, response)))));
        let mut operator = sites.begin(&[])?;
        sites.delete_topic(A, Input)?;
        operator.see_failure(sites, "no longer has the topic")?;
        operator.pause(sites)?;
        sites.create_topic(A, Input, &[])?;
        sites.write(A, Input, 5)?;
        sites.delete(A, 40)?.unwrap();
        operator.insist(sites, &RESUME)?;
        keeps_its_records(sites, operator, "records that the source lacks", 30)
    });
}

/// The broker that is down has records that the source never had, at the offsets of the source's next ones.
#[test]
fn a_topic_is_deleted_and_mirrored_again_while_a_broker_is_down() {
    script!(2, |sites| {
        let mut operator = sites.begin(&[])?;
        operator.force(sites)?;
        sites.write(B, Input, 1)?;
        sites.expect(B, 0..40)?;
        let old = sites.id(B, Input);
        sites.worlds[B].kill(3, FOR_LONG_MS)?;
        sites.delete_topic(B, Input)?;
        sites.write(A, Input, 2)?;
        operator.start(sites)?;
        sites.expect(B, 0..50)?;
        sites.bring_back(B)?;
        assert_ne!(sites.id(B, Input), old);
        sites.expect(B, 0..50)?;
        // A topic that is still mirrored returns by itself.
        sites.delete_topic(B, Input)?;
        sites.expect(B, 0..50)?;
        sites.read_all(B)
    });
}

#[test]
fn a_topic_that_was_copied_anew_fails_back() {
    script!(2, |sites| {
        let mut operator = sites.begin(&[])?;
        sites.delete_topic(B, Input)?;
        sites.run_for(ROUNDS_MS)?;
        sites.expect(B, 0..30)?;
        assert_ne!(sites.id(A, Input), sites.id(B, Input));
        operator.force(sites)?;
        sites.write(A, Input, 1)?;
        sites.write(B, Input, 2)?;
        Operator::create(sites, B, A)?.start_with_truncation(sites)?;
        sites.expect(A, 0..50)
    });
}

#[test]
fn the_lag_grows_while_the_source_is_silent() {
    script!(2, |sites| {
        let mut operator = sites.begin(&[])?;
        sites.run_for(ROUNDS_MS)?;
        assert_eq!(operator.see(sites, "MIR-11", Input, |_| true)?.lag_ms, 0);
        sites.silence(A);
        for silent_ms in [2_000, 4_000] {
            sites.run_for(2_000)?;
            let lag_ms = operator.see(sites, "MIR-11", Input, |_| true)?.lag_ms;
            assert!((silent_ms..silent_ms + 1_000).contains(&lag_ms), "{lag_ms}");
        }
        sites.restart(A)?;
        operator.see(sites, "MIR-11", Input, |it| it.lag_ms == 0).map(drop)
    });
}

/// Changes each partition of a response to Fetch.
fn lie((key, version): (i16, i16), mut response: Bytes, change: fn(&mut PartitionData)) -> Option<Bytes> {
    if key != 1 {
        return Some(response);
    }
    let mut changed = BytesMut::from(&response.split_to(5)[..]);
    let mut fetched = FetchResponse::decode(&mut response, version).unwrap();
    fetched
        .responses
        .iter_mut()
        .flat_map(|topic| &mut topic.partitions)
        .for_each(change);
    fetched.encode(&mut changed, version).unwrap();
    Some(changed.freeze())
}

/// Flips a bit in the first batch.
fn flip(data: &mut PartitionData, position: usize) {
    let mut records = data.records.take().unwrap_or_default().to_vec();
    if let Some(byte) = records.get_mut(position) {
        *byte ^= 0x40;
    }
    data.records = Some(records.into());
}

const NONSENSE: [Tamper; 12] = [
    |_, _| None,
    |_, response| Some(response.slice(..response.len() / 2)),
    |_, response| Some([&response[..5], &[0xff; 200]].concat().into()),
    |_, response| Some(response.iter().rev().copied().collect()),
    // The base offset, the length, the leader epoch, and a record.
    |api, response| lie(api, response, |data| flip(data, 3)),
    |api, response| lie(api, response, |data| flip(data, 8)),
    |api, response| lie(api, response, |data| flip(data, 13)),
    |api, response| lie(api, response, |data| flip(data, 70)),
    |api, response| {
        lie(api, response, |data| {
            (data.log_start_offset, data.high_watermark) = (i64::MAX, i64::MAX)
        })
    },
    |api, response| lie(api, response, |data| data.high_watermark = 0),
    |api, response| {
        lie(api, response, |data| {
            data.error_code = ErrorCode::OffsetOutOfRange.code()
        })
    },
    |api, response| {
        lie(api, response, |data| {
            (data.diverging_epoch.epoch, data.diverging_epoch.end_offset) = (0, 0)
        })
    },
];

#[test]
fn a_source_that_hangs_or_answers_nonsense_costs_no_record_and_delays_no_other_topic() {
    script!(2, |sites| {
        sites.begin(&[])?;
        sites.create_topic(B, Table, &[])?;
        let mut local = sites.producer(B, None)?;
        for (batches, nonsense) in (4..).zip(NONSENSE) {
            sites.tamper(Some((A, nonsense)));
            sites.write(A, Input, 1)?;
            for _ in 0..3 {
                sites.run_for(200)?;
                let sent_ms = sites.now_ms();
                sites.send(B, Table, &mut local)?.unwrap();
                assert!(
                    sites.now_ms() - sent_ms < 100,
                    "a write took {} ms",
                    sites.now_ms() - sent_ms
                );
            }
            sites.tamper(None);
            sites.expect(B, 0..batches * 10)?;
        }
        await_stored(sites, &[])?;
        sites.read_all(B)
    });
}

/// Only a leader answers ListOffsets, which a planned stop needs.
#[test]
fn a_mirror_leaves_the_wrong_brokers_when_the_sources_names_are_right_again() {
    script!(2, |sites| {
        let mut operator = sites.begin(&[])?;
        sites.worlds[A].swap_addresses(&[1, 2, 3], 3_000)?;
        sites.run_for(3_000)?;
        sites.recover(A)?;
        sites.write(A, Input, 1)?;
        sites.expect(B, 0..40)?;
        operator.stop(sites, (), 0)
    });
}
