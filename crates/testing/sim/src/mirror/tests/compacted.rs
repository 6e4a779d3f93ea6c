//! Compaction on the source overtakes the mirror (MIR-1, MIR-3).

use types::Offset;

use super::script::{RESUME, script};
use crate::mirror::COMPACTED;
use crate::mirror::sites::{A, B};
use crate::transactions::Place::Table;

#[test]
fn a_committed_transaction_whose_records_are_replaced_stays_committed() {
    script!(2, |sites| {
        sites.create_topic(A, Table, &COMPACTED)?;
        let mut operator = sites.begin(&[])?;
        let mut producer = sites.producer(A, Some("writer"))?;
        sites.send(A, Table, &mut producer)?.unwrap();
        sites.wait("LIVE", "the mirror has the open transaction", |sites| {
            sites.end(B, Table) == Offset(10)
        })?;
        operator.pause(sites)?;
        operator.see(sites, "LIVE", Table, |it| !it.is_following)?;
        // The cleaner keeps the header of the last batch, so the one before it leaves a gap.
        for _ in 0..2 {
            sites.send(A, Table, &mut producer)?.unwrap();
        }
        sites.perform(
            A,
            |mut actor| async move { actor.end(&mut producer, true).await.unwrap() },
        )?;
        let id = sites.id(A, Table).unwrap();
        while sites.worlds[A].invariants.committed().removed_from(id) < 50 {
            sites.write(A, Table, 2)?;
            sites.run_for(400)?;
        }
        operator.insist(sites, &RESUME)?;
        sites.wait("LIVE", "the mirror has caught up", |sites| {
            sites.end(B, Table) == sites.end(A, Table)
        })?;
        let copy = sites.written((B, sites.id(B, Table).unwrap()));
        assert!(copy.batches(Offset(10)).next().unwrap().header.base_offset > Offset(10));
        assert!(copy.is_visible(&copy.batches(Offset::ZERO).next().unwrap()));
        Ok(())
    });
}
