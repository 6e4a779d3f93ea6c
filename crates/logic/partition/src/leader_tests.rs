//! Unit tests of `LeaderState`, and a property test with three replicas.

use super::*;
use crate::follow::tests::Epochs;
use crate::follow::{FollowAnswer, FollowRefusal, FollowRequest};
use crate::{EpochMismatch, ReadRefusal, ReadView};

fn leader(isr: &[i32], min: usize) -> LeaderState {
    LeaderState::new(
        LeadershipStart {
            local: BrokerId(1),
            local_epoch: BrokerEpoch(10),
            leader_epoch: LeaderEpoch(3),
            partition_epoch: PartitionEpoch(5),
            replicas: vec![BrokerId(1), BrokerId(2), BrokerId(3)],
            isr: isr.iter().copied().map(BrokerId).collect(),
            log_end_offset: Offset(10),
            acknowledgeable_end: Offset(10),
            high_watermark: Offset(8),
            min_insync_replicas: crate::MinIsr::Set(min),
            lag_time_max_ms: 1_000,
        },
        TimestampMs(0),
    )
    .0
}

fn log(end: i64) -> Epochs {
    Epochs {
        start: 0,
        end,
        starts: vec![(2, 0), (3, 10)],
    }
}

fn everyone(id: BrokerId) -> Option<BrokerEpoch> {
    Some(BrokerEpoch(i64::from(id.0) * 10))
}

fn nobody(_: BrokerId) -> Option<BrokerEpoch> {
    None
}

fn follow(replica: i32, id: u64, offset: i64, last_epoch: i32) -> FollowRequest {
    FollowRequest {
        replica: BrokerId(replica),
        broker_epoch: BrokerEpoch(i64::from(replica) * 10),
        follow_id: FollowId(id),
        leader_epoch: LeaderEpoch(3),
        offset: Offset(offset),
        acknowledgeable_end: Offset(offset),
        last_epoch: LeaderEpoch(last_epoch),
        doubtful_from: None,
    }
}

fn ack(replica: i32, id: u64, end: i64) -> FollowerAck {
    FollowerAck {
        replica: BrokerId(replica),
        follow_id: FollowId(id),
        end: Offset(end),
    }
}

#[test]
fn a_slow_broker_joins_only_an_isr_below_its_minimum_or_when_it_has_recovered() {
    for (min, joins_at_once) in [(2, false), (3, true)] {
        let mut state = leader(&[1, 2], min);
        assert_eq!(state.on_slow_followers(&[BrokerId(3)], &everyone).isr_proposal, None);
        let followed = state.on_follow(&follow(3, 1, 10, 2), &log(10), &everyone, TimestampMs(1));
        assert_eq!(followed.unwrap().1.isr_proposal.is_some(), joins_at_once);
        assert_eq!(state.on_tick(&everyone, TimestampMs(2)).isr_proposal, None);
        let recovered = state.on_slow_followers(&[], &everyone);
        assert_eq!(recovered.isr_proposal.is_some(), !joins_at_once);
    }
}

#[test]
fn a_late_follower_of_a_mirror_keeps_nothing_that_an_earlier_leader_has_fetched() {
    let mut state = leader(&[1, 2], 2);
    state.lead_mirror();
    let _ = state.on_local_append(Offset(20), Offset(20));
    let source = Epochs {
        starts: vec![(2, 0)],
        ..log(20)
    };
    let mut answer = |id, offset| {
        let answered = state.on_follow(&follow(3, id, offset, 2), &source, &everyone, TimestampMs(1));
        answered.unwrap().0
    };
    let start = types::EpochEnd {
        epoch: LeaderEpoch(2),
        end_offset: Offset(10),
    };
    assert_eq!(answer(1, 15), FollowAnswer::Truncate(start));
    assert_eq!(answer(2, 10), FollowAnswer::Append(Offset(10)));
    assert_eq!(
        answer(3, 15),
        FollowAnswer::Append(Offset(15)),
        "these came from this leader"
    );
}

#[test]
fn the_high_watermark_waits_for_every_member_of_the_isr() {
    let mut state = leader(&[1, 2, 3], 2);
    let (_, effects) = state
        .on_follow(&follow(2, 1, 10, 2), &log(10), &everyone, TimestampMs(1))
        .unwrap();
    assert_eq!(effects.high_watermark, None, "replica 3 hasn't followed yet");
    let (_, effects) = state
        .on_follow(&follow(3, 1, 9, 2), &log(10), &everyone, TimestampMs(1))
        .unwrap();
    assert_eq!(effects.high_watermark, Some(Offset(9)));
    let latest = |state: &LeaderState| ReadView::of_leader(state, &log(10)).latest_offset();
    assert_eq!(latest(&state), Err(ReadRefusal::OffsetNotAvailable));
    let effects = state.on_follower_ack(ack(3, 1, 10), &everyone, TimestampMs(2));
    assert_eq!(effects.high_watermark, Some(Offset(10)));
    assert_eq!(latest(&state), Ok(Offset(10)));
}

#[test]
fn an_unreachable_member_leaves_only_if_it_is_awaited_and_min_isr_members_stay() {
    let (two, three) = (BrokerId(2), BrokerId(3));
    let nothing = LeaderEffects::default();
    let marked = |min_isr| leader(&[1, 2], min_isr).leave_unreachable_behind(&[two], true, &everyone);
    assert!(marked(1).isr_proposal.is_some() && marked(2) == nothing);
    assert_eq!(
        leader(&[1, 2], 1).leave_unreachable_behind(&[two], false, &everyone),
        nothing
    );
    let mut state = leader(&[1, 2, 3], 2);
    assert_eq!(state.leave_unreachable_behind(&[two, three], false, &everyone), nothing);
    let _ = state
        .on_follow(&follow(2, 1, 10, 2), &log(10), &everyone, TimestampMs(1))
        .unwrap();
    assert_eq!(state.awaited().collect::<Vec<_>>(), [three]);
    assert_eq!(state.leave_unreachable_behind(&[two], false, &everyone), nothing);
    assert_eq!(state.leave_unreachable_behind(&[three], false, &nobody), nothing);

    let effects = state.leave_unreachable_behind(&[three], false, &everyone);
    let stay = [(BrokerId(1), BrokerEpoch(10)), (two, BrokerEpoch(20))];
    assert_eq!(effects.isr_proposal.unwrap().new_isr, stay);
    assert_eq!(state.high_watermark(), Offset(8), "the change isn't committed yet");
    assert_eq!(state.leave_unreachable_behind(&[three], false, &everyone), nothing);
}

#[test]
fn an_acknowledgement_of_another_follow_changes_nothing() {
    let mut state = leader(&[1, 2], 1);
    let _ = state
        .on_follow(&follow(2, 7, 9, 2), &log(10), &everyone, TimestampMs(1))
        .unwrap();
    assert_eq!(
        state.on_follower_ack(ack(2, 6, 10), &everyone, TimestampMs(2)),
        LeaderEffects::default()
    );
    assert_eq!(
        state.on_follower_ack(ack(2, 7, 11), &everyone, TimestampMs(2)),
        LeaderEffects::default()
    );
    assert_eq!(
        state.on_follow(&follow(2, 6, 9, 2), &log(10), &everyone, TimestampMs(3)),
        Err(FollowRefusal::Superseded(BrokerId(2)))
    );
    assert_eq!(
        state
            .on_follower_ack(ack(2, 7, 10), &everyone, TimestampMs(2))
            .high_watermark,
        Some(Offset(10))
    );
}

#[test]
fn the_high_watermark_stays_while_the_isr_is_below_min_isr() {
    let mut state = leader(&[1], 2);
    let effects = state.on_local_append(Offset(12), Offset(12));
    assert_eq!(effects, LeaderEffects::default());
    let (_, effects) = state
        .on_follow(&follow(2, 1, 10, 2), &log(12), &everyone, TimestampMs(1))
        .unwrap();
    let proposal = effects.isr_proposal.unwrap();
    assert_eq!(
        proposal.new_isr,
        vec![(BrokerId(1), BrokerEpoch(10)), (BrokerId(2), BrokerEpoch(20))]
    );
    assert_eq!(effects.high_watermark, None);
    let effects = state.on_partition_change(
        PartitionEpoch(6),
        &[1, 2, 3].map(BrokerId),
        &[1, 2].map(BrokerId),
        &everyone,
        TimestampMs(2),
    );
    assert_eq!(effects.high_watermark, Some(Offset(10)));
}

#[test]
fn a_proposed_member_counts_before_the_controller_answers() {
    let mut state = leader(&[1], 1);
    assert_eq!(
        state.high_watermark(),
        Offset(10),
        "the only member of the ISR has everything"
    );
    let effects = state.on_local_append(Offset(11), Offset(11));
    assert_eq!(effects.high_watermark, Some(Offset(11)));
    let (_, effects) = state
        .on_follow(&follow(2, 1, 11, 3), &log(11), &everyone, TimestampMs(1))
        .unwrap();
    assert!(effects.isr_proposal.is_some());
    assert_eq!(
        state.on_local_append(Offset(15), Offset(15)).high_watermark,
        None,
        "replica 2 may be in the ISR"
    );
    // The controller refuses the proposal: it commits the unchanged ISR with a new partition epoch.
    let replicas = [1, 2, 3].map(BrokerId);
    let effects = state.on_partition_change(PartitionEpoch(6), &replicas, &[BrokerId(1)], &nobody, TimestampMs(2));
    assert_eq!(effects.high_watermark, Some(Offset(15)));
}

#[test]
fn a_replica_that_caught_up_during_a_proposal_is_proposed_after_it() {
    let mut state = leader(&[1], 1);
    let (_, first) = state
        .on_follow(&follow(2, 1, 10, 2), &log(10), &everyone, TimestampMs(1))
        .unwrap();
    let (_, second) = state
        .on_follow(&follow(3, 1, 10, 2), &log(10), &everyone, TimestampMs(1))
        .unwrap();
    assert!(first.isr_proposal.is_some() && second.isr_proposal.is_none());
    let (replicas, isr) = ([1, 2, 3].map(BrokerId), [1, 2].map(BrokerId));
    let proposal = state
        .on_partition_change(PartitionEpoch(6), &replicas, &isr, &everyone, TimestampMs(2))
        .isr_proposal
        .unwrap();
    assert_eq!(
        proposal.new_isr.iter().map(|member| member.0.0).collect::<Vec<_>>(),
        vec![1, 2, 3]
    );
    assert_eq!(proposal.partition_epoch, PartitionEpoch(6));
}

#[test]
fn a_replica_that_has_just_left_the_isr_is_not_proposed_at_once() {
    let mut state = leader(&[1, 2, 3], 1);
    for replica in [2, 3] {
        let _ = state.on_follow(&follow(replica, 1, 10, 2), &log(10), &everyone, TimestampMs(1));
    }
    let (replicas, isr) = ([1, 2, 3].map(BrokerId), [1, 2].map(BrokerId));
    // Replica 3 hangs with its replication stream open. The controller removes it from the ISR now, and will fence its
    // broker in the next metadata record.
    let effects = state.on_partition_change(PartitionEpoch(6), &replicas, &isr, &everyone, TimestampMs(2));
    assert_eq!(effects.isr_proposal, None);
    let proposal = state.on_tick(&everyone, TimestampMs(3)).isr_proposal.unwrap();
    assert_eq!(proposal.new_isr.len(), 3);
}

#[test]
fn a_replica_joins_only_from_the_start_of_the_epoch() {
    let mut state = leader(&[1], 1);
    let (_, effects) = state
        .on_follow(&follow(2, 1, 9, 2), &log(10), &everyone, TimestampMs(1))
        .unwrap();
    assert_eq!(
        effects.isr_proposal, None,
        "it has reached the high watermark, but not the start of the epoch"
    );
    assert!(
        state
            .on_follower_ack(ack(2, 1, 10), &everyone, TimestampMs(1))
            .isr_proposal
            .is_some()
    );
}

#[test]
fn a_fenced_broker_or_one_with_an_old_epoch_is_not_proposed() {
    let mut state = leader(&[1], 1);
    let fenced = |_| None;
    let (_, effects) = state
        .on_follow(&follow(2, 1, 10, 2), &log(10), &fenced, TimestampMs(1))
        .unwrap();
    assert_eq!(effects.isr_proposal, None);
    let newer = |_| Some(BrokerEpoch(99));
    assert_eq!(state.on_tick(&newer, TimestampMs(2)).isr_proposal, None);
    assert!(state.on_tick(&everyone, TimestampMs(2)).isr_proposal.is_some());
}

#[test]
fn isr_shrinks_when_a_follower_lags_past_the_limit() {
    let mut state = leader(&[1, 2, 3], 1);
    let _ = state
        .on_follow(&follow(2, 1, 10, 2), &log(10), &everyone, TimestampMs(1))
        .unwrap();
    let _ = state
        .on_follow(&follow(3, 1, 10, 2), &log(10), &everyone, TimestampMs(1))
        .unwrap();
    let _ = state.on_local_append(Offset(11), Offset(11));
    let _ = state.on_follower_ack(ack(2, 1, 11), &everyone, TimestampMs(500));
    assert_eq!(
        state.on_tick(&everyone, TimestampMs(1_000)).isr_proposal,
        None,
        "still within its lag period"
    );
    let proposal = state.on_tick(&everyone, TimestampMs(1_100)).isr_proposal.unwrap();
    assert_eq!(
        proposal.new_isr.iter().map(|member| member.0.0).collect::<Vec<_>>(),
        vec![1, 2]
    );
    assert_eq!(
        state.high_watermark(),
        Offset(10),
        "the old member counts until the change is committed"
    );
    let effects = state.on_partition_change(
        PartitionEpoch(6),
        &[1, 2, 3].map(BrokerId),
        &[1, 2].map(BrokerId),
        &everyone,
        TimestampMs(2),
    );
    assert_eq!(effects.high_watermark, Some(Offset(11)));
}

#[test]
fn a_follower_that_reaches_recent_log_ends_stays_in_the_isr() {
    let mut state = leader(&[1, 2], 1);
    let _ = state
        .on_follow(&follow(2, 1, 10, 2), &log(10), &everyone, TimestampMs(0))
        .unwrap();
    for step in 1..100_i64 {
        let _ = state.on_local_append(Offset(10 + step), Offset(10 + step));
        let _ = state.on_follower_ack(ack(2, 1, 10 + step - 1), &everyone, TimestampMs(step * 100));
        assert_eq!(
            state.on_tick(&everyone, TimestampMs(step * 100 + 50)).isr_proposal,
            None
        );
    }
}

#[test]
fn follow_requests_with_other_epochs_are_refused() {
    let mut state = leader(&[1, 2], 1);
    let older = FollowRequest {
        leader_epoch: LeaderEpoch(2),
        ..follow(2, 1, 10, 2)
    };
    let newer = FollowRequest {
        leader_epoch: LeaderEpoch(4),
        ..follow(2, 1, 10, 2)
    };
    let now = TimestampMs(1);
    assert!(matches!(
        state.on_follow(&older, &log(10), &everyone, now),
        Err(FollowRefusal::Epoch(EpochMismatch::Fenced(_)))
    ));
    assert!(matches!(
        state.on_follow(&newer, &log(10), &everyone, now),
        Err(FollowRefusal::Epoch(EpochMismatch::Unknown(_)))
    ));
    assert!(matches!(
        state.on_follow(&follow(4, 1, 1, 2), &log(10), &everyone, now),
        Err(FollowRefusal::NotReplica(_))
    ));
}

proptest::proptest! {
    /// The high watermark invariants HW-1 to HW-3 (see `leader.rs`) hold for any order of appends, acknowledgements,
    /// ISR changes and periodic ISR checks.
    #[test]
    fn the_high_watermark_keeps_its_rules(steps in proptest::collection::vec((0_u8..7, 1_i32..4, 0_i64..5), 1..80)) {
        let mut state = leader(&[1, 2, 3], 2);
        let mut end = 10_i64;
        let mut now = 0_i64;
        let mut epoch = 5;
        let mut before = state.high_watermark();
        let mut follows = 0;
        for (kind, replica, amount) in steps {
            now += amount * 200;
            let at = TimestampMs(now);
            match kind {
                0 => {
                    end += amount;
                    let _ = state.on_local_append(Offset(end), Offset(end - amount / 2));
                }
                1 if replica > 1 => {
                    follows += 1;
                    let from = (end - amount).max(10);
                    let _ = state.on_follow(&follow(replica, follows, from, 3), &log(end), &everyone, at);
                }
                2 | 3 => {
                    let _ = state.on_follower_ack(ack(replica, follows, end - amount), &everyone, at);
                }
                4 => {
                    let _ = state.on_tick(&everyone, at);
                }
                5 => {
                    let members: Vec<BrokerId> = match state.isr() {
                        Isr::Pending { proposed, .. } => proposed.clone(),
                        Isr::Committed { members } => members.clone(),
                    };
                    epoch += 1;
                    let _ = state.on_partition_change(PartitionEpoch(epoch), &[1, 2, 3].map(BrokerId), &members, &everyone, at);
                }
                _ => {
                    epoch += 1;
                    let members = state.isr().committed().to_vec();
                    let _ = state.on_partition_change(PartitionEpoch(epoch), &[1, 2, 3].map(BrokerId), &members, &everyone, at);
                }
            }
            let high = state.high_watermark();
            assert!(high >= before && high.0 <= end);
            if high > before {
                assert!(state.isr().committed().len() >= 2);
                for (id, remote) in state.remotes() {
                    assert!(!state.isr().counts(id) || remote.end >= Some(high));
                }
            }
            before = high;
        }
    }
}

#[test]
fn a_full_member_leaves_as_soon_as_it_lacks_a_record() {
    let mut state = leader(&[1, 2, 3], 1);
    for replica in [2, 3] {
        let _ = state
            .on_follow(&follow(replica, 1, 10, 2), &log(10), &everyone, TimestampMs(0))
            .unwrap();
    }
    let is_full = |id: BrokerId| id == BrokerId(3);
    assert_eq!(
        state.leave_full_behind(&is_full, &everyone),
        LeaderEffects::default(),
        "it has every record"
    );
    let _ = state.on_local_append(Offset(11), Offset(11));
    let all_full = state.leave_full_behind(&|_| true, &everyone);
    assert_eq!(
        all_full,
        LeaderEffects::default(),
        "a full leader accepts no more records"
    );
    let proposal = state.leave_full_behind(&is_full, &everyone).isr_proposal.unwrap();
    let proposed: Vec<i32> = proposal.new_isr.iter().map(|member| member.0.0).collect();
    assert_eq!(proposed, [1, 2]);
}

#[test]
fn a_leader_is_idle_only_while_no_tick_could_change_the_isr() {
    let mut state = leader(&[1, 2], 1);
    assert!(!state.is_idle(), "a member that never follows must leave");
    let _ = state.on_follow(&follow(2, 1, 10, 2), &log(10), &everyone, TimestampMs(1));
    assert!(state.is_idle());
    assert_eq!(state.on_tick(&everyone, TimestampMs(9_000)), LeaderEffects::default());
    let _ = state.on_follow(&follow(3, 1, 10, 2), &log(10), &nobody, TimestampMs(9_000));
    assert!(!state.is_idle(), "replica 3 joins when its broker is unfenced");
}

#[test]
fn lag_counts_from_the_end_of_the_idle_time() {
    let mut state = leader(&[1, 2], 1);
    let _ = state.on_follow(&follow(2, 1, 10, 2), &log(10), &everyone, TimestampMs(1));
    let _ = state.on_local_append(Offset(11), Offset(11));
    assert!(!state.is_idle());
    state.on_idle_until(TimestampMs(60_000));
    assert!(state.on_tick(&everyone, TimestampMs(61_000)).isr_proposal.is_none());
    assert!(state.on_tick(&everyone, TimestampMs(61_001)).isr_proposal.is_some());
}
