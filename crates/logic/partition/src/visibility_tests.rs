use super::*;
use crate::follow::tests::Epochs;

/// A `ReplicaStanding` stub with fixed answers: whether the broker may have been fenced, and whether the replica is in
/// sync.
struct Standing {
    lease_over: bool,
    in_sync: bool,
}

impl ReplicaStanding for Standing {
    fn is_lease_over(&self) -> bool {
        self.lease_over
    }
    fn is_in_sync(&self) -> bool {
        self.in_sync
    }
}

const GOOD: Standing = Standing {
    lease_over: false,
    in_sync: true,
};
const LEASE_OVER: Standing = Standing {
    lease_over: true,
    in_sync: true,
};

/// A log with offsets 3 to 9 in leader epochs 1 and 2, and offsets 10 and 11 in epoch 4.
fn log() -> Epochs {
    Epochs {
        start: 3,
        end: 12,
        starts: vec![(1, 3), (2, 6), (4, 10)],
    }
}

fn leader(high_watermark: i64) -> ReadView {
    ReadView {
        role: ReadRole::Leader {
            epoch_start: Offset(10),
        },
        leader_epoch: LeaderEpoch(4),
        log_start_offset: Offset(3),
        last_stable_offset: Offset(high_watermark),
        high_watermark: Offset(high_watermark),
        log_end_offset: Offset(12),
    }
}

fn follower(high_watermark: i64) -> ReadView {
    ReadView {
        role: ReadRole::Follower,
        ..leader(high_watermark)
    }
}

fn at(offset: i64) -> FetchPosition {
    FetchPosition {
        offset: Offset(offset),
        leader_epoch: None,
        last_fetched_epoch: None,
        from_follower: false,
    }
}

fn fetch(view: &ReadView, position: FetchPosition, standing: &Standing) -> Result<Readable, ReadRefusal> {
    view.fetch(&position, &log(), standing)
}

fn records(from: i64, to: i64) -> Result<Readable, ReadRefusal> {
    Ok(Readable::Records(Offset(from)..Offset(to)))
}

#[test]
fn a_consumer_reads_up_to_the_high_watermark() {
    let view = leader(8);
    assert_eq!(fetch(&view, at(3), &GOOD), records(3, 8));
    assert_eq!(fetch(&view, at(7), &GOOD), records(7, 8));
    for uncommitted in [8, 9, 12] {
        assert_eq!(fetch(&view, at(uncommitted), &GOOD), records(uncommitted, uncommitted));
    }
    assert_eq!(fetch(&leader(12), at(3), &GOOD), records(3, 12));
}

#[test]
fn an_offset_outside_the_log_is_out_of_range() {
    for outside in [i64::MIN, -1, 0, 2, 13, i64::MAX] {
        let refusal = Err(ReadRefusal::OutOfRange(Offset(outside)));
        assert_eq!(fetch(&leader(8), at(outside), &GOOD), refusal);
    }
}

#[test]
fn an_empty_log_has_nothing_to_read_and_its_start_is_valid() {
    let empty = ReadView {
        log_start_offset: Offset(0),
        log_end_offset: Offset(0),
        ..leader(0)
    };
    assert_eq!(fetch(&empty, at(0), &GOOD), records(0, 0));
    assert_eq!(fetch(&empty, at(1), &GOOD), Err(ReadRefusal::OutOfRange(Offset(1))));
}

#[test]
fn a_leader_without_a_lease_serves_records_and_denies_none() {
    let view = leader(8);
    assert_eq!(fetch(&view, at(3), &LEASE_OVER), records(3, 8));
    assert_eq!(fetch(&view, at(12), &LEASE_OVER), records(12, 12));
    assert_eq!(fetch(&view, at(13), &LEASE_OVER), Err(ReadRefusal::NotLeader));
    // OFFSET_OUT_OF_RANGE is safe below the log start offset even if this leader was replaced, because later leaders
    // have deleted those records too.
    assert_eq!(
        fetch(&view, at(2), &LEASE_OVER),
        Err(ReadRefusal::OutOfRange(Offset(2)))
    );
    let diverged = FetchPosition {
        last_fetched_epoch: Some(LeaderEpoch(3)),
        ..at(9)
    };
    assert_eq!(fetch(&view, diverged, &LEASE_OVER), Err(ReadRefusal::NotLeader));
}

#[test]
fn a_follower_answers_only_if_it_is_allowed_to_and_in_sync() {
    let view = follower(8);
    let allowed = FetchPosition {
        from_follower: true,
        ..at(3)
    };
    assert_eq!(fetch(&view, allowed, &GOOD), records(3, 8));
    assert_eq!(fetch(&view, at(3), &GOOD), Err(ReadRefusal::NotLeader));
    assert_eq!(fetch(&view, allowed, &LEASE_OVER), Err(ReadRefusal::NotLeader));
    let lagging = Standing {
        lease_over: false,
        in_sync: false,
    };
    assert_eq!(fetch(&view, allowed, &lagging), Err(ReadRefusal::NotLeader));
    // The leader answers even if this broker's metadata doesn't list it in the ISR.
    assert_eq!(fetch(&leader(8), at(3), &lagging), records(3, 8));
}

#[test]
fn a_read_with_another_leader_epoch_is_refused() {
    let with = |epoch| FetchPosition {
        leader_epoch: Some(LeaderEpoch(epoch)),
        ..at(3)
    };
    assert_eq!(fetch(&leader(8), with(4), &GOOD), records(3, 8));
    let current = LeaderEpoch(4);
    assert_eq!(
        fetch(&leader(8), with(3), &GOOD),
        Err(EpochMismatch::Fenced(current).into())
    );
    assert_eq!(
        fetch(&leader(8), with(5), &GOOD),
        Err(EpochMismatch::Unknown(current).into())
    );
}

#[test]
fn a_diverged_client_learns_where_its_last_epoch_ends() {
    let after = |epoch, offset| FetchPosition {
        last_fetched_epoch: Some(LeaderEpoch(epoch)),
        from_follower: true,
        ..at(offset)
    };
    let ends = |epoch, end| {
        Ok(Readable::Diverging(EpochEnd {
            epoch: LeaderEpoch(epoch),
            end_offset: Offset(end),
        }))
    };
    let view = leader(12);
    assert_eq!(fetch(&view, after(2, 10), &GOOD), records(10, 12));
    assert_eq!(fetch(&view, after(2, 11), &GOOD), ends(2, 10));
    // This log has no record of epoch 3.
    assert_eq!(fetch(&view, after(3, 10), &GOOD), ends(2, 10));
    // An epoch older than all epochs of the log ends where the first one starts.
    assert_eq!(fetch(&view, after(0, 4), &GOOD), ends(0, 3));
    assert_eq!(fetch(&view, after(0, 3), &GOOD), records(3, 12));
    assert_eq!(fetch(&follower(12), after(2, 11), &GOOD), records(11, 12));
}

#[test]
fn a_new_leader_returns_no_latest_offset_before_its_epoch_is_committed() {
    assert_eq!(leader(9).latest_offset(), Err(ReadRefusal::OffsetNotAvailable));
    assert_eq!(leader(10).latest_offset(), Ok(Offset(10)));
    assert_eq!(leader(11).latest_offset(), Ok(Offset(11)));
    assert_eq!(follower(12).latest_offset(), Err(ReadRefusal::OffsetNotAvailable));
}

#[test]
fn a_look_up_by_time_returns_visible_records_only() {
    let found = |offset| Some(Offset(offset));
    assert_eq!(leader(9).offset_for_time(found(8)), Ok(found(8)));
    // The record at 9 may be committed, and a new leader doesn't know it yet.
    assert_eq!(
        leader(9).offset_for_time(found(9)),
        Err(ReadRefusal::OffsetNotAvailable)
    );
    assert_eq!(leader(9).offset_for_time(None), Err(ReadRefusal::OffsetNotAvailable));
    assert_eq!(leader(10).offset_for_time(found(9)), Ok(found(9)));
    assert_eq!(leader(10).offset_for_time(found(10)), Ok(None));
    assert_eq!(leader(10).offset_for_time(found(i64::MAX)), Ok(None));
    assert_eq!(leader(10).offset_for_time(None), Ok(None));
}

#[test]
fn only_the_leader_lists_offsets() {
    let current = LeaderEpoch(4);
    assert_eq!(leader(8).check_leader(None), Ok(()));
    assert_eq!(leader(8).check_leader(Some(current)), Ok(()));
    assert_eq!(
        leader(8).check_leader(Some(LeaderEpoch(3))),
        Err(EpochMismatch::Fenced(current).into())
    );
    assert_eq!(follower(8).check_leader(Some(current)), Err(ReadRefusal::NotLeader));
}

#[test]
fn the_leaders_own_epoch_ends_at_the_log_end() {
    let end = |epoch, standing: &Standing| leader(8).epoch_end(LeaderEpoch(epoch), &log(), standing);
    let ends = |epoch, end| {
        Ok(Some(EpochEnd {
            epoch: LeaderEpoch(epoch),
            end_offset: Offset(end),
        }))
    };
    assert_eq!(end(-1, &GOOD), Ok(None));
    assert_eq!(end(0, &GOOD), ends(0, 3));
    assert_eq!(end(1, &GOOD), ends(1, 6));
    assert_eq!(end(3, &GOOD), ends(2, 10));
    assert_eq!(end(4, &LEASE_OVER), ends(4, 12));
    assert_eq!(end(5, &GOOD), Ok(None));
    assert_eq!(end(5, &LEASE_OVER), Err(ReadRefusal::NotLeader));
}
