//! Producer ids, transactions and leader epochs across a failover.

use types::ErrorCode;

use super::script::{ROUNDS_MS, script};
use crate::dialer::Site;
use crate::mirror::course::COMPACTED;
use crate::mirror::operator::Operator;
use crate::mirror::sites::{A, B, Sites};
use crate::transactions::Place::{Input, Table};

const C: Site = 2;

#[test]
fn after_a_failover_only_a_real_retry_is_a_duplicate() {
    script!(2, |sites| {
        let mut operator = sites.begin(&[])?;
        let (mut old, mut new) = (sites.producer(A, None)?, sites.producer(B, None)?);
        assert_eq!(sites.send(B, Input, &mut new)?, Err(ErrorCode::PolicyViolation));
        assert_eq!(sites.send(A, Input, &mut old.clone())?, Ok(30));
        sites.expect(B, 0..40)?;
        sites.lose(A)?;
        operator.force(sites)?;
        // The retry has the same values.
        sites.journal.lock().next_value -= 10;
        assert_eq!(sites.send(B, Input, &mut old)?, Ok(30));
        assert_eq!(sites.send(B, Input, &mut new)?, Ok(40));
        assert_eq!(sites.send(B, Input, &mut old)?, Ok(50));
        Ok(())
    });
}

#[test]
fn the_end_of_a_chain_follows_through_a_failover_to_its_middle() {
    script!(3, |sites| {
        let mut first = sites.begin(&[])?;
        let mut second = sites.mirror(B, C)?;
        let mut open = sites.producer(A, Some("first"))?;
        sites.send(A, Input, &mut open)?.unwrap();
        sites.expect(C, 0..40)?;
        sites.lose(A)?;
        let findings = first.force(sites)?.findings;
        let aborted = format!("producer {} from offset 30", open.identity.id);
        assert!(findings.iter().any(|it| it.text.contains(&aborted)), "{findings:?}");
        sites.write(B, Input, 2)?;
        second.stop(sites, (), 0)?;
        sites.write(C, Input, 2)?;
        sites.expect(C, 0..81)?;
        sites.read_all(C)?;
        assert_eq!(sites.journal.lock().counts.consumed, 3 * 70);
        Ok(())
    });
}

#[test]
fn markers_that_arrive_after_a_leader_change_decide_their_transactions() {
    script!(2, |sites| {
        sites.begin(&[])?;
        // B has a transaction coordinator, which knows neither transaction.
        sites.producer(B, Some("first"))?;
        let mut open = [
            (sites.producer(A, Some("first"))?, false),
            (sites.producer(A, Some("second"))?, true),
        ];
        for (producer, _) in &mut open {
            sites.send(A, Input, producer)?.unwrap();
        }
        sites.expect(B, 0..50)?;
        sites.depose(B)?;
        sites.run_for(ROUNDS_MS)?;
        assert!(sites.replicas(B, Input).all(|it| it.last_stable_offset.0 == 30));
        for (mut producer, commit) in open {
            sites.perform(
                A,
                |mut actor| async move { actor.end(&mut producer, commit).await.unwrap() },
            )?;
        }
        sites.expect(B, 0..52)?;
        sites.bring_back(B)?;
        sites.read_all(B)?;
        assert_eq!(sites.journal.lock().counts.consumed, 3 * 40);
        Ok(())
    });
}

/// B aborts a transaction that A commits. A's marker begins a segment, and is all that B lacks.
#[test]
fn a_failback_restores_the_values_that_compaction_replaced_with_an_aborted_transaction() {
    script!(2, |sites| {
        sites.create_topic(A, Table, &COMPACTED)?;
        let mut forth = sites.begin(&[])?;
        sites.write(A, Table, 1)?;
        let mut open = sites.producer(A, Some("first"))?;
        sites.send(A, Table, &mut open)?.unwrap();
        sites.run_for(ROUNDS_MS)?;
        forth.force(sites)?;
        sites.perform(A, |mut actor| async move { actor.end(&mut open, true).await.unwrap() })?;
        sites.wait("LIVE", "A has compacted", |sites| {
            sites.worlds[A].invariants.committed().removed() > 0
        })?;
        let mut back = Operator::create(sites, B, A)?;
        back.start_with_truncation(sites)?;
        back.stop(sites, (), 0)?;
        sites.read_all(A)?;
        assert_eq!(sites.journal.lock().counts.consumed, 3 * 40);
        Ok(())
    });
}

fn epoch(sites: &Sites<'_>, site: Site) -> i32 {
    sites
        .image(site)
        .partition(sites.id(site, Input).unwrap())
        .unwrap()
        .leader_epoch
        .0
}

/// A's epoch jumps when it begins to follow B. C follows A all the time.
#[test]
fn the_leader_epoch_is_renewed_when_that_of_the_source_comes_close() {
    script!(3, |sites| {
        let mut forth = sites.begin(&[])?;
        sites.mirror(A, C)?;
        let before = epoch(sites, C);
        forth.stop(sites, (), 0)?;
        sites.write(B, Input, 1)?;
        Operator::create(sites, B, A)?.start_with_truncation(sites)?;
        sites.expect(C, 0..40)?;
        assert!(epoch(sites, A) > before && epoch(sites, C) > epoch(sites, A) + 500);
        Ok(())
    });
}

#[test]
fn a_producer_that_stays_on_the_source_is_reported() {
    script!(2, |sites| {
        let mut operator = sites.begin(&[])?;
        operator.stop(sites, (), 0)?;
        sites.write(A, Input, 1)?;
        sites.write(B, Input, 2)?;
        operator
            .see(sites, "MIR-7", Input, |it| it.records_after_stop == 10)
            .map(drop)
    });
}
