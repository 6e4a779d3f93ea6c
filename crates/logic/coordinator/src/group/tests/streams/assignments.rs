//! The assignor: balance, stickiness and standbys.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::application::*;
use crate::group::tests::cluster::TestCluster;
use crate::streams::*;

/// KAFKA-19661
#[test]
fn restarted_instances_get_the_tasks_whose_state_is_on_their_disks() {
    let mut shell = with_tasks(4);
    let disks = [[1, 2], [0, 3]];
    let [mut a, mut b] = [("a", disks[0]), ("b", disks[1])].map(|(id, disk)| {
        Thread::new(id, id).with(|request| {
            request.settings.initial_rebalance_delay_ms = 3_000;
            request.task_offsets = Some(tasks(&disk, &[]).into_iter().map(|task| (task.id, 100)).collect());
        })
    });
    a.beat(&mut shell);
    b.beat(&mut shell);
    shell.pass(3_000);
    settle(&mut shell, &mut [&mut a, &mut b]);
    assert_eq!([a.tasks, b.tasks], disks.map(|disk| tasks(&disk, &[])));
}

#[test]
fn the_tasks_of_a_member_that_leaves_go_to_their_standbys() {
    let mut shell = with_tasks(3);
    let [mut a, mut b, mut c] = ["a", "b", "c"].map(|id| Thread::new(id, id).with_standbys(1));
    settle(&mut shell, &mut [&mut a, &mut b, &mut c]);
    let with_state = [&a, &b].map(|thread| thread.tasks.iter().map(|task| task.id.clone()).collect::<Vec<_>>());
    c.leave(&mut shell, -1);
    settle(&mut shell, &mut [&mut a, &mut b]);
    for (thread, with_state) in [a, b].iter().zip(with_state) {
        let mut active = thread.tasks.iter().filter(|task| task.role == Role::Active);
        assert!(active.all(|task| with_state.contains(&task.id)));
    }
}

#[test]
fn a_standby_is_in_another_zone_than_its_active_task() {
    let mut shell = with_tasks(4);
    let mut threads = [("a", "1"), ("b", "1"), ("c", "2"), ("d", "2")].map(|(id, zone)| {
        Thread::new(id, id).with_standbys(1).with(|request| {
            request.client_tags = Some(vec![("zone".into(), zone.into())]);
            request.settings.assignor.rack_aware_tags = vec!["zone".into()];
        })
    });
    settle(&mut shell, &mut threads.each_mut());
    for zone in threads.chunks(2) {
        let held: BTreeSet<_> = zone.iter().flat_map(|each| &each.tasks).map(|task| &task.id).collect();
        assert_eq!(held.len(), 4);
    }
    let mut untagged = Thread::new("e", "e").with(|request| request.settings = threads[0].joining.settings.clone());
    assert_eq!(codes(&untagged.beat(&mut shell)), [StatusCode::MissingClientTags]);
}

/// The targets of members in these processes. Subtopology `0` has state, and `1` has none.
fn targets(processes: &[u8], previous: &[Tasks], (stateful, stateless): (i32, i32), standbys: usize) -> Vec<Tasks> {
    let mut topology = counting();
    topology.subtopologies.push(reading("1", &["other"]));
    let cluster = TestCluster::with(&[("in", stateful), ("log", stateful), ("other", stateless)]);
    let metadata = processes.iter().map(|process| StreamsMemberMetadata {
        process_id: process.to_string(),
        ..StreamsMemberMetadata::default()
    });
    let metadata: Vec<_> = metadata.collect();
    let members = metadata.iter().enumerate().map(|(at, metadata)| Assignee {
        metadata,
        previous: previous.get(at),
        offsets: None,
    });
    let settings = AssignorSettings {
        standby_replicas: standbys,
        rack_aware_tags: Vec::new(),
    };
    let configured = ConfiguredTopology::new(&topology, &cluster).unwrap();
    assign(&members.collect::<Vec<_>>(), &configured, &settings)
}

fn active(target: &Tasks) -> BTreeSet<&Task> {
    target.iter().filter(|task| task.role == Role::Active).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, rng_seed: RngSeed::Fixed(46), ..ProptestConfig::default() })]

    #[test]
    fn assignments_are_complete_balanced_and_sticky(
        processes in prop::collection::vec(0_u8..4, 2..9),
        counts in (1_i32..12, 1_i32..12),
        standbys in 0_usize..3,
    ) {
        let before = targets(&processes[..processes.len() - 1], &[], counts, standbys);
        let after = targets(&processes, &before, counts, standbys);

        let loads: Vec<usize> = after.iter().map(|target| active(target).len()).collect();
        prop_assert!(loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 1, "{loads:?}");
        let all: BTreeSet<&Task> = after.iter().flat_map(active).collect();
        prop_assert_eq!([all.len(), loads.iter().sum()], [usize::try_from(counts.0 + counts.1).unwrap(); 2]);

        let mut holders: BTreeMap<&TaskId, BTreeSet<u8>> = BTreeMap::new();
        for (process, target) in processes.iter().zip(&after) {
            for task in target {
                prop_assert!(holders.entry(&task.id).or_default().insert(*process), "{task:?} twice in {process}");
            }
        }
        let copies = (standbys + 1).min(processes.iter().collect::<BTreeSet<_>>().len());
        for (task, holders) in holders {
            prop_assert_eq!(holders.len(), if &*task.subtopology == "0" { copies } else { 1 });
        }

        // Only the new member gets active tasks that it didn't have.
        for (before, after) in before.iter().zip(&after) {
            prop_assert!(active(after).is_subset(&active(before)), "{before:?} became {after:?}");
        }
        let again = targets(&processes, &after, counts, standbys);
        prop_assert!(again.iter().map(active).eq(after.iter().map(active)));
    }
}
