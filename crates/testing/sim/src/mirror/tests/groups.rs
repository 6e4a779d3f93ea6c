//! The groups' offsets (MIR-5), and what ends with a stop.

use types::Offset;

use super::script::{ROUNDS_MS, script};
use crate::dialer::Site;
use crate::mirror::crew::{EARLY, LATE};
use crate::mirror::sites::{A, B, Outcome, Sites};
use crate::transactions::Place::{self, Input, Output, Table};

pub(super) fn commit(sites: &mut Sites<'_>, site: Site, group: &'static str, place: Place, offset: i64) -> Outcome {
    sites.perform(site, |mut actor| async move {
        actor.commit(group, place, Offset(offset)).await
    })
}

/// A group's offset on B.
pub(super) fn offset(sites: &mut Sites<'_>, group: &'static str, place: Place) -> Outcome<Option<i64>> {
    sites.perform(B, |mut actor| async move {
        actor.committed(group, place).await.map(|offset| offset.0)
    })
}

#[test]
fn a_restarted_sync_leaves_a_moved_group_alone_and_copies_a_group_without_members() {
    script!(2, |sites| {
        sites.begin(&[])?;
        commit(sites, A, EARLY, Input, 5)?;
        sites.run_for(ROUNDS_MS)?;
        assert_eq!(offset(sites, EARLY, Input)?, Some(5));
        commit(sites, B, EARLY, Input, 20)?;
        commit(sites, A, EARLY, Input, 7)?;
        sites.restart(B)?;
        commit(sites, A, LATE, Input, 9)?;
        sites.run_for(ROUNDS_MS)?;
        assert_eq!(offset(sites, LATE, Input)?, Some(9));
        assert_eq!(offset(sites, EARLY, Input)?, Some(20));
        Ok(())
    });
}

#[test]
fn a_group_stays_within_the_log_also_on_an_empty_partition() {
    script!(2, |sites| {
        sites.begin(&[])?.see(sites, "LIVE", Output, |it| it.is_following)?;
        sites.lose_fetches();
        for (place, end) in [(Input, 40), (Output, 10)] {
            sites.write(A, place, 1)?;
            commit(sites, A, LATE, place, end)?;
        }
        sites.run_for(ROUNDS_MS)?;
        assert_eq!(
            [offset(sites, LATE, Input)?, offset(sites, LATE, Output)?],
            [Some(30), Some(0)]
        );
        sites.restart(A)?;
        sites.expect(B, 0..40)?;
        sites.run_for(ROUNDS_MS)?;
        assert_eq!(
            [offset(sites, LATE, Input)?, offset(sites, LATE, Output)?],
            [Some(40), Some(10)]
        );
        Ok(())
    });
}

#[test]
fn a_stopped_mirror_copies_nothing_after_a_restart_or_a_deletion() {
    script!(2, |sites| {
        let mut operator = sites.begin(&[])?;
        commit(sites, A, LATE, Input, 10)?;
        operator.stop(sites, (), 0)?;
        commit(sites, A, LATE, Input, 25)?;
        sites.write(A, Input, 1)?;
        sites.delete(A, 20)?.unwrap();
        sites.create_topic(A, Table, &[])?;
        sites.restart(B)?;
        sites.run_for(ROUNDS_MS)?;
        assert_eq!(offset(sites, LATE, Input)?, Some(10));
        sites.expect(B, 0..30)?;
        sites.delete_topic(B, Input)?;
        sites.run_for(ROUNDS_MS)?;
        assert_eq!([sites.id(B, Input), sites.id(B, Table)], [None, None]);
        Ok(())
    });
}
