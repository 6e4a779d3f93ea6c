//! A streams group across a restore.

use wire::messages::streams_group_describe_response::DescribedGroup;
use wire::messages::{GroupId, StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest};

use super::tests::begin;
use crate::run::run_with;
use crate::streams::topology;
use crate::transactions::{Router, Target};
use crate::world::Scenario;

const GROUP: &str = "application";
const COORDINATOR: Target = Target::OtherGroup(GROUP);

/// Sends the heartbeats of the only member until it has tasks, and describes the group. A fenced member fails the run.
async fn work(mut router: Router, mut epoch: i32) -> DescribedGroup {
    let describe = StreamsGroupDescribeRequest::default().with_group_ids(vec![GroupId(GROUP.into())]);
    loop {
        let mut request = StreamsGroupHeartbeatRequest::default()
            .with_group_id(GroupId(GROUP.into()))
            .with_member_id("member".into())
            .with_member_epoch(epoch);
        if epoch == 0 {
            request.rebalance_timeout_ms = 60_000;
            request.topology = Some(topology());
            request.process_id = Some("process".into());
            request.client_tags = Some(Vec::new());
            request.active_tasks = Some(Vec::new());
            request.standby_tasks = Some(Vec::new());
            request.warmup_tasks = Some(Vec::new());
        }
        let sent = router.ask(COORDINATOR, 0, &request, |it| Some(it.error_code));
        epoch = sent.await.unwrap().member_epoch;
        let sent = router.ask(COORDINATOR, 0, &describe, |it| Some(it.groups.first()?.error_code));
        let group = sent.await.unwrap().groups.remove(0);
        if group.group_state.as_str() == "Stable" && group.members[0].assignment.active_tasks.len() == 2 {
            return group;
        }
        router.client.rest(100..200).await;
    }
}

#[test]
fn a_streams_group_keeps_its_topology_its_member_and_its_tasks_through_a_restore() {
    let report = run_with(Scenario::with_bucket(1), 1, |world| {
        let router = begin(world, false)?.actor().router;
        let before = world.perform("the first assignment", work(router, 0))?;
        world.wait_for_uploads()?;
        world.lose_all_disks()?;
        let router = world.actor().router;
        let after = world.perform(
            "a heartbeat after the restore",
            work(router, before.members[0].member_epoch),
        )?;
        assert!(after.topology.is_some());
        assert_eq!(after.topology, before.topology);
        assert_eq!(after.members[0].assignment, before.members[0].assignment);
        Ok(())
    });
    assert_eq!(report.violation, None);
}
