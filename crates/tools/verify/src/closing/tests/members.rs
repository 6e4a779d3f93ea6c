//! Group members that stop. Group 0 is cooperative, group 1 uses KIP-848, and group 2 is eager.

use super::mock_run::{MockRun, Swallow, wait_until};
use crate::group_members::GroupMembers;

fn violations_at_stop(swallow: Swallow) -> Vec<String> {
    let run = MockRun::start(swallow);
    let members = GroupMembers::start(&run.plan, &run.recorder, 0).unwrap();
    run.produce_one();
    wait_until("all groups have committed", || members.behind(&[1]).is_none());
    run.begin_swallowing();
    members.finish(&run.recorder).unwrap();
    run.violations()
}

#[test]
fn a_broker_that_answers_everything_violates_nothing() {
    assert_eq!(violations_at_stop(Swallow::Nothing), [""; 0]);
}

#[test]
fn a_broker_that_swallows_requests_to_leave_violates_live_1() {
    assert_eq!(
        violations_at_stop(Swallow::Leaves),
        [
            "reader 0 of group 0 got no response to its LeaveGroup",
            "reader 1 of group 1 got no response to its leaving ConsumerGroupHeartbeat",
            "reader 2 of group 2 got no response to its LeaveGroup",
        ]
    );
}

#[test]
fn a_broker_that_swallows_the_last_commit_violates_live_1() {
    let violations = violations_at_stop(Swallow::Commits);
    for number in 0..3 {
        let expected = format!("reader {number} of group {number} got no response to its last OffsetCommit");
        assert!(violations.contains(&expected), "{violations:?}");
    }
}
