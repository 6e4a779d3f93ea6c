//! Random runs, and each deliberate bug beside the mishap that shows it.

use bugs::Bug;

use super::course::{Plan, follow};
use super::moves::Move;
use super::restores::Restore;
use crate::run::{run, run_with};
use crate::tests::{assert_found, assert_kept, run_one_seed_twice, run_seeds};
use crate::world::Scenario;

#[test]
fn one_trust_seed_twice_gives_the_same_trace() {
    run_one_seed_twice(Scenario::with_trust);
}

#[test]
fn every_yes_agrees_with_the_history_of_the_clients() {
    let reports = run_seeds(Scenario::with_trust, 6, "one_trust_seed");
    for kind in ["judged point", "judged yes", "restore"] {
        assert!(reports.iter().any(|it| it.faults.contains_key(kind)), "no {kind}");
    }
}

#[test]
fn the_copy_of_a_share_group_is_finished_after_a_crash_of_its_coordinator() {
    assert_eq!(run(Scenario::with_trust(394), 1).violation, None);
}

/// The source's brokers return blank, but its tiered topic still matches the standby's. In the second seed, the forced
/// stop comes during a round that would remove a share group's start offset.
#[test]
fn a_standby_keeps_the_offsets_that_its_source_has_lost() {
    for seed in [31, 59] {
        assert_eq!(run(Scenario::with_trust(seed), 1).violation, None);
    }
}

#[test]
fn a_failback_refuses_to_truncate_tiered_records_and_copies_them_anew() {
    let report = run_with(Scenario::with_trust(1), 60, |world| {
        let plan = Plan {
            moving: Some(Move::Failback),
            is_tiered: true,
            ..Plan::default()
        };
        follow(world, plan)
    });
    assert_kept(1, &report);
    assert!(report.faults.contains_key("refused truncation of tiered records"));
}

#[test]
fn a_mirror_waits_at_its_sources_gap_until_the_operator_deletes_it() {
    let report = run_with(Scenario::with_trust(1), 60, |world| {
        let plan = Plan {
            restore: Some(Restore::LostManifest),
            moving: Some(Move::Plain),
            restores_first: true,
            ..Plan::default()
        };
        follow(world, plan)
    });
    assert_kept(1, &report);
    assert!(report.faults.contains_key("source with a gap"));
}

/// Each test runs one mishap on the smallest clusters. The run must break TRUE with the bug, and pass without it.
macro_rules! found {
    ($($name:ident: $bug:ident, $part:ident = $mishap:expr;)*) => {$(
        #[test]
        fn $name() {
            assert_found(Bug::$bug, &["TRUE"], 1, Scenario::with_trust, |world| {
                follow(world, Plan { $part: Some($mishap), ..Plan::default() })
            });
        }
    )*};
}

found! {
    a_group_moves_only_with_all_its_topics: GroupCheckSkipsOtherTopics, moving = Move::OneTopic;
    a_share_group_skips_nothing_after_a_failback: ShareStartAboveCut, moving = Move::FailbackWithoutQueue;
    a_share_group_moves_with_its_backlog: ShareOffsetsStayBehind, moving = Move::Plain;
    a_deleted_key_stays_deleted: MirrorTrustsOldRetention, moving = Move::ShortRetention;
    a_stop_waits_for_the_sources_min_isr: StopBelowMinIsr, moving = Move::BelowMinIsr;
    a_standby_keeps_its_acls: AclsFollowEmptySource, moving = Move::EmptySource;
    blank_brokers_make_no_complete_point: CopyFollowsLoss, restore = Restore::BlankBrokers;
    a_point_needs_nothing_from_another_bucket: UploadToOtherBucket, restore = Restore::OtherBucket;
    a_point_needs_no_lost_manifest: LostManifestStaysComplete, restore = Restore::LostManifest;
    the_sweep_replaces_a_cut_piece: SweepIgnoresSizes, restore = Restore::CutPiece;
    latest_takes_no_test_copy: LatestTakesTrial, restore = Restore::Trial;
    a_restore_takes_only_a_whole_point: RestoreWithoutCheck, restore = Restore::LateJournal;
}
