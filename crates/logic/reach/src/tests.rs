//! Clusters of combined nodes, from the outcomes of their probes to their roles.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use types::{BrokerEpoch, BrokerId};

use crate::*;

const EPOCH: BrokerEpoch = BrokerEpoch(7);
const SETTINGS: Settings = Settings {
    session_timeout: Duration::from_secs(2),
    slow_round_trip: Duration::from_millis(150),
};

fn takes(ms: u64) -> Outcome {
    Outcome {
        round_trip: Some(Duration::from_millis(ms)),
        ..Outcome::default()
    }
}

fn closed_if(is_closed: bool) -> Outcome {
    Outcome {
        connection: if is_closed {
            Connection::Failed
        } else {
            Connection::Opened
        },
        ..takes(1)
    }
}

/// Nodes 1 to 3 vote, and node 1 is the first active controller.
#[derive(Default)]
struct Cluster {
    now: Duration,
    dead: Vec<i32>,
    loads: BTreeMap<i32, Load>,
    brokers: BTreeMap<BrokerId, BrokerState>,
    watches: BTreeMap<(BrokerId, BrokerId, Port), PathWatch>,
    survey: Survey,
    marks: Marks,
    successions: BTreeMap<BrokerId, Succession>,
    controllers: Vec<i32>,
    mark_changes: usize,
}

impl Cluster {
    fn of(nodes: i32) -> Self {
        let broker = BrokerState {
            epoch: EPOCH,
            is_active: true,
            is_marked: false,
        };
        let mut cluster = Self {
            brokers: (1..=nodes).map(|id| (BrokerId(id), broker)).collect(),
            controllers: vec![1],
            ..Self::default()
        };
        cluster.run(5, |_, _| takes(1));
        cluster
    }

    /// Returns the marked brokers.
    fn run(&mut self, rounds: u32, network: impl Fn(i32, i32) -> Outcome) -> Vec<i32> {
        let voters = BTreeSet::from([1, 2, 3].map(BrokerId));
        let ring = Vec::from_iter(self.brokers.keys().map(|id| (*id, false)));
        for _ in 0..rounds {
            self.now += ROUND;
            for from in ring.iter().map(|(id, _)| *id).filter(|id| !self.dead.contains(&id.0)) {
                let brokers = neighbours(from, &ring).into_iter().map(|to| (to, Port::Broker(EPOCH)));
                let controllers = voters
                    .iter()
                    .filter(|to| **to != from)
                    .map(|to| (*to, Port::Controller));
                let paths = brokers.chain(controllers).filter_map(|(to, port)| {
                    let watch = self.watches.entry((from, to, port)).or_default();
                    watch.on_round(network(from.0, to.0));
                    watch.state().map(|state| Path { to, port, state })
                });
                let report = Report {
                    from,
                    broker_epoch: EPOCH,
                    paths: paths.collect(),
                    load: self.loads.get(&from.0).copied().unwrap_or_default(),
                };
                self.survey.hear(report, Duration::ZERO, self.now);
            }
            let view = self.survey.view(&SETTINGS, self.now);
            for id in self.marks.on_view(&view, &self.brokers, &SETTINGS, self.now) {
                self.brokers.get_mut(&id).unwrap().is_marked ^= true;
                self.mark_changes += 1;
            }
            for voter in &voters {
                let succession = self.successions.entry(*voter).or_default();
                let successor = succession.on_view(&view, *voter, &voters, &SETTINGS, self.now);
                if self.controllers.last() == Some(&voter.0) {
                    self.controllers.extend(successor.map(|id| id.0));
                }
            }
        }
        let marked = self.brokers.iter().filter(|(_, broker)| broker.is_marked);
        marked.map(|(id, _)| id.0).collect()
    }

    fn problems(&self) -> Vec<String> {
        let troubles = self.survey.view(&SETTINGS, self.now).troubles();
        troubles.into_iter().map(|trouble| trouble.problem).collect()
    }
}

#[test]
fn a_node_with_closed_ports_gives_up_its_roles_until_they_open() {
    for nodes in [3, 4, 30] {
        let mut cluster = Cluster::of(nodes);
        assert_eq!(cluster.run(4, |_, to| closed_if(to == 1)), [1]);
        assert_eq!(cluster.controllers, [1, 2]);
        cluster.run(30, |_, to| closed_if(to == 1));
        assert_eq!(cluster.run(4, |_, _| takes(1)), [1]);
        assert_eq!(cluster.run(1, |_, _| takes(1)), []);
        assert_eq!((cluster.mark_changes, cluster.controllers.len()), (2, 2));
    }
}

#[test]
fn a_node_that_accuses_all_others_is_marked_itself() {
    let mut cluster = Cluster::of(4);
    assert_eq!(cluster.run(20, |from, _| closed_if(from == 4)), [4]);
    assert_eq!(cluster.controllers, [1]);
}

#[test]
fn new_brokers_behind_a_firewall_are_marked_although_they_are_the_majority() {
    assert_eq!(Cluster::of(7).run(4, |_, to| closed_if(to > 3)), [4, 5, 6, 7]);
}

#[test]
fn new_brokers_that_reach_only_each_other_keep_the_marks_of_their_start() {
    let mut cluster = Cluster::of(3);
    let marked = BrokerState {
        is_marked: true,
        ..cluster.brokers[&BrokerId(1)]
    };
    cluster.brokers.extend((4..=7).map(|id| (BrokerId(id), marked)));
    assert_eq!(cluster.run(30, |from, to| closed_if(from <= 3 && to > 3)), [4, 5, 6, 7]);
    assert_eq!(cluster.mark_changes, 0);
}

#[test]
fn a_cut_link_marks_one_end_and_the_controller_goes_to_the_node_that_both_reach() {
    let mut cluster = Cluster::of(3);
    assert_eq!(cluster.run(60, |from, to| closed_if(from + to == 3)), [2]);
    assert_eq!((cluster.mark_changes, cluster.controllers), (1, vec![1, 3]));
}

#[test]
fn a_fault_of_all_paths_moves_no_role_and_is_named() {
    let only_small = Outcome {
        small_passed: true,
        ..Outcome::default()
    };
    let mut cluster = Cluster::of(3);
    cluster.run(20, |_, _| takes(400));
    cluster.run(20, |_, _| Outcome {
        connection: Connection::Unnamed,
        ..takes(1)
    });
    assert!(cluster.problems().is_empty());
    cluster.run(20, |_, _| only_small);
    assert_eq!(
        cluster.problems()[0],
        "nodes 2, 3 can't reach the controller port of node 1: small packets arrive, and large ones are lost"
    );
    assert_eq!((cluster.mark_changes, cluster.controllers.len()), (0, 1));
}

#[test]
fn a_node_is_slow_only_above_the_limit_and_without_a_near_neighbour() {
    let apart = |first: i32, ms| move |from, to| takes(if (from > first) == (to > first) { 1 } else { ms });
    let mut cluster = Cluster::of(5);
    assert_eq!(cluster.run(10, apart(1, 100)), []);
    assert_eq!(cluster.run(10, apart(2, 300)), []);
    assert_eq!(cluster.run(5, apart(1, 300)), [1]);
    assert_eq!(cluster.controllers, [1, 2]);
    let problem = "node 1 is slow: its round trips take 300 ms, and those between the other nodes 1 ms";
    assert_eq!(cluster.problems(), [problem]);
}

#[test]
fn dead_returning_and_briefly_busy_nodes_are_not_marked() {
    let mut cluster = Cluster::of(3);
    cluster.dead.push(3);
    for round in 0..10 {
        cluster.dead.retain(|_| round < 8);
        cluster.run(1, |_, to| closed_if(to == 3));
        assert!(cluster.problems().is_empty(), "round {round}");
    }
    cluster.run(5, |_, _| takes(1));
    cluster.run(6, |_, to| if to == 1 { Outcome::default() } else { takes(1) });
    assert_eq!((cluster.mark_changes, cluster.controllers.len()), (0, 1));
}

#[test]
fn a_flapping_node_stays_marked_until_another_broker_needs_it() {
    let mut cluster = Cluster::of(3);
    for _ in 0..20 {
        cluster.run(6, |_, to| closed_if(to == 3));
        cluster.run(12, |_, _| takes(1));
    }
    assert_eq!(cluster.mark_changes, 5);
    assert_eq!(
        cluster.run(6, |from, to| takes(if from == 1 || to == 1 { 300 } else { 1 })),
        [1, 3]
    );
    cluster.run(1, |_, _| takes(1));
    assert_eq!(cluster.run(4, |_, to| closed_if(to == 2)), [2]);
}

#[test]
fn one_node_does_not_drive_the_controller_around() {
    let mut cluster = Cluster::of(4);
    for voter in [1, 2, 3].repeat(10) {
        cluster.run(7, |from, to| closed_if((from, to) == (4, voter)));
    }
    assert_eq!(cluster.controllers, [1, 2, 3]);
}

#[test]
fn a_path_that_loses_only_jumbo_frames_stays_broken() {
    let mut watch = PathWatch::default();
    watch.on_round(takes(1));
    for _ in 0..10 {
        let plan = watch.plan();
        watch.on_round(Outcome {
            round_trip: (plan.padding_bytes < 4_000).then_some(Duration::ZERO),
            connection: Connection::Opened,
            small_passed: plan.is_thorough,
        });
    }
    assert_eq!(watch.state(), Some(PathState::Broken(PathFault::LargePackets, 8)));
}

const BUSY: Load = Load {
    cpu_delay: Duration::from_millis(200),
    is_link_full: false,
};
const FULL: Load = Load {
    cpu_delay: Duration::ZERO,
    is_link_full: true,
};

/// Runs three nodes, of which the first has this outcome on all its paths.
fn marked_under(loads: &[Load], outcome: Outcome) -> (Vec<i32>, Cluster) {
    let mut cluster = Cluster::of(3);
    cluster.loads = (1..).zip(loads.iter().copied()).collect();
    let marked = cluster.run(30, |from, to| if from == 1 || to == 1 { outcome } else { takes(1) });
    (marked, cluster)
}

#[test]
fn a_full_link_and_equally_busy_nodes_move_no_role() {
    let only_small = Outcome {
        small_passed: true,
        ..Outcome::default()
    };
    for outcome in [takes(600), only_small, Outcome::default()] {
        for loads in [&[FULL][..], &[BUSY; 3]] {
            let (_, cluster) = marked_under(loads, outcome);
            assert_eq!((cluster.mark_changes, cluster.controllers.len()), (0, 1));
            assert!(cluster.problems().is_empty());
        }
        assert_eq!(marked_under(&[BUSY], outcome).0, [1], "the others have CPU to spare");
    }
}

#[test]
fn load_doesnt_hide_a_closed_port() {
    assert_eq!(marked_under(&[BUSY; 3], closed_if(true)).0, [1]);
    assert_eq!(marked_under(&[FULL], closed_if(true)).0, [1]);
}
