//! Chooses faults. The same seed gives the same faults in the same order.
//!
//! A fault's target is chosen as a role: the leader of a partition, the active controller, or a group's coordinator.
//! The fault is applied to the node that has this role when the fault begins. Each kind of fault occurs once before any
//! kind is repeated.

use std::collections::BTreeSet;
use std::time::Duration;

use processes::DiskRole;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};

use super::fault::{Action, Cut, Damage, Fault, FaultKind, Harm, Roles, Step};
use super::{host_faults, power_overlap};

/// The number of kills in `kill-again`.
const KILLS_AGAIN: u32 = 10;
/// How far a `clock` fault moves the wall clocks of all nodes, in seconds.
const CLOCK_JUMP: (&str, i64) = ("an hour", 3_600);
/// How far it moves one node's clock: beyond the default retention of records and offsets.
const ONE_CLOCK_JUMP: (&str, i64) = ("8 days", 8 * 86_400);

/// How the node that a fault affects is selected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Target {
    Leader,
    Controller,
    Coordinator,
    Random,
    SameAgain,
    Two,
    All,
}

/// Generates the sequence of faults for a chaos test from a random seed.
#[derive(Debug)]
pub(crate) struct Schedule {
    random: StdRng,
    kinds: Vec<FaultKind>,
    /// The kinds of faults that must still be chosen before any kind is repeated.
    remaining: Vec<FaultKind>,
    overlap: bool,
    last: Vec<i32>,
    /// The nodes that a `swap` fault has upgraded from `--other-binary` to the binary that runs this test.
    upgraded: BTreeSet<i32>,
}

/// The steps and the description of one kind of fault, from which a `Fault` is built.
pub(super) struct Draft {
    pub(super) words: String,
    pub(super) steps: Vec<Step>,
}

impl Schedule {
    /// A schedule for these kinds. With `overlap`, a second fault may begin during the first.
    pub(crate) fn new(seed: u64, kinds: &[FaultKind], overlap: bool) -> Self {
        let kinds: BTreeSet<FaultKind> = kinds.iter().copied().collect();
        Self {
            random: StdRng::seed_from_u64(seed),
            kinds: kinds.into_iter().collect(),
            remaining: Vec::new(),
            overlap,
            last: Vec::new(),
            upgraded: BTreeSet::new(),
        }
    }

    /// Chooses the partition whose leader the next fault may affect.
    pub(crate) fn partition(&mut self, partitions: u32) -> u32 {
        self.random.random_range(0..partitions.max(1))
    }

    /// Chooses the group whose coordinator the next fault may affect.
    pub(crate) fn group(&mut self, groups: u16) -> u16 {
        self.random.random_range(0..groups.max(1))
    }

    /// Chooses the next fault. Returns `None` if no kind of fault is enabled or there are no nodes.
    pub(crate) fn next(&mut self, roles: &Roles) -> Option<Fault> {
        let kind = self.next_kind()?;
        let mut fault = self.one(kind, roles)?;
        self.last.clone_from(&fault.nodes);
        if self.overlap && !kind.is_of_host() && self.random.random_ratio(1, 3) {
            self.overlap_with_another(kind, &mut fault, roles);
        }
        Some(fault)
    }

    fn next_kind(&mut self) -> Option<FaultKind> {
        if self.remaining.is_empty() {
            self.remaining.clone_from(&self.kinds);
            self.remaining.shuffle(&mut self.random);
        }
        self.remaining.pop()
    }

    fn overlap_with_another(&mut self, first: FaultKind, fault: &mut Fault, roles: &Roles) {
        let spared = |id: &i32| !fault.nodes.contains(id);
        let others = Roles {
            nodes: roles.nodes.iter().copied().filter(spared).collect(),
            leader: roles.leader.filter(spared),
            controller: roles.controller.filter(spared),
            coordinator: roles.coordinator.filter(spared),
            metadata_disks: roles.metadata_disks.clone(),
        };
        let fits = |kind: &FaultKind| match kind {
            FaultKind::PowerAll => power_overlap::may_interrupt(first),
            _ => !(kind.is_of_host() || (first.loses_data() && kind.loses_data())),
        };
        let mut kinds: Vec<FaultKind> = self.kinds.iter().copied().filter(fits).collect();
        // Two wrong clocks may be a majority, which rightly lets records expire.
        kinds.retain(|kind| (first, *kind) != (FaultKind::Clock, FaultKind::Clock));
        let Some(kind) = kinds.choose(&mut self.random) else {
            return;
        };
        let is_cut = *kind == FaultKind::PowerAll;
        let Some(second) = self.one(*kind, if is_cut { roles } else { &others }) else {
            return;
        };
        let length = fault.steps.last().map_or(Duration::ZERO, |step| step.at);
        let begin = self.between(Duration::ZERO, length);
        let name = format!("{}, {} s later {}", fault.name, seconds(begin), second.name);
        if is_cut {
            if power_overlap::interrupt(fault, &second, begin) {
                fault.name = name;
            }
            return;
        }
        fault.name = name;
        let later = second.steps.into_iter().map(|step| Step {
            at: step.at + begin,
            ..step
        });
        fault.steps.extend(later);
        fault.steps.sort_by_key(|step| step.at);
        fault.nodes.extend(second.nodes);
        fault.kinds.extend(second.kinds);
    }

    fn one(&mut self, kind: FaultKind, roles: &Roles) -> Option<Fault> {
        let (target_kind, nodes) = self.targets(kind, roles)?;
        let role = match target_kind {
            Target::Leader => "leader ",
            Target::Controller => "controller ",
            Target::Coordinator => "coordinator ",
            Target::SameAgain => "again ",
            Target::Random | Target::Two | Target::All => "",
        };
        let ids: Vec<String> = nodes.iter().map(ToString::to_string).collect();
        let target = format!("{role}{}", ids.join("+"));
        let chosen = self.draft(kind, &target, &nodes, roles)?;
        Some(Fault {
            name: chosen.words,
            kinds: vec![kind],
            steps: chosen.steps,
            nodes,
        })
    }

    fn draft(&mut self, kind: FaultKind, target: &str, nodes: &[i32], roles: &Roles) -> Option<Draft> {
        let downtime = self.between(Duration::from_millis(100), Duration::from_secs(5));
        let duration = self.between(Duration::from_secs(3), Duration::from_secs(10));
        let draft =
            |verb: &str, begin: &[Action], end, hold| temporary(format!("{verb} {target}"), nodes, begin, end, hold);
        Some(match kind {
            FaultKind::Kill => draft("kill", &[Action::Kill], Action::Start, downtime),
            FaultKind::Stop => draft("stop", &[Action::Stop], Action::Start, downtime),
            FaultKind::Pause => draft("pause", &[Action::Pause], Action::Resume, Duration::from_secs(3)),
            FaultKind::PauseLong => draft("pause", &[Action::Pause], Action::Resume, Duration::from_secs(30)),
            FaultKind::Power | FaultKind::PowerAll => {
                // Pause all target nodes before the first power cut, so that they all stop writing at the same moment.
                let begin = [Action::Pause, Action::PowerOff];
                draft("cut the power of", &begin, Action::PowerOn, downtime)
            }
            FaultKind::Wipe => draft("wipe", &[Action::Kill, Action::Wipe], Action::Start, downtime),
            // The module `wipe_all` runs it, without a schedule.
            FaultKind::WipeAll => return None,
            FaultKind::Restore => restored(target, *nodes.first()?, duration, downtime),
            FaultKind::FsyncError => draft("fail the syncs of", &[Action::FailSyncs], Action::Start, downtime),
            FaultKind::Clock => {
                let (span, jump) = if nodes.len() < roles.nodes.len() {
                    ONE_CLOCK_JUMP
                } else {
                    CLOCK_JUMP
                };
                let (words, jump) = *[("ahead", jump), ("behind", -jump)].choose(&mut self.random)?;
                let words = format!("set the clock of {target} {span} {words}");
                temporary(words, nodes, &[Action::SetClock(jump)], Action::ResetClock, duration)
            }
            FaultKind::DiskFull => {
                let apart = nodes.iter().all(|node| roles.metadata_disks.contains(node));
                let (verb, role) = if apart && self.random.random_ratio(1, 2) {
                    ("fill the metadata disk of", DiskRole::Metadata)
                } else {
                    ("fill the disk of", DiskRole::Data)
                };
                draft(verb, &[Action::Fill(role)], Action::Free(role), duration)
            }
            FaultKind::Swap => self.swap(target, *nodes.first()?, downtime)?,
            FaultKind::Corrupt => self.damage(Harm::FLIPS, target, *nodes.first()?, downtime)?,
            FaultKind::RemoveFiles => self.damage(Harm::REMOVALS, target, *nodes.first()?, downtime)?,
            FaultKind::KillAgain => self.again_and_again(target, *nodes.first()?),
            FaultKind::ClosedPort
            | FaultKind::NoOutgoing
            | FaultKind::LargePackets
            | FaultKind::Slow
            | FaultKind::SwapAddresses => host_faults::draft(kind, target, nodes, &mut self.random)?,
            FaultKind::Partition => self.partition_of(target, *nodes.first()?, roles),
        })
    }

    /// Plans a fault that stops a node and restarts it with the other release's binary.
    fn swap(&mut self, target: &str, node: i32, downtime: Duration) -> Option<Draft> {
        let (how, end) = *[("stop", Action::Stop), ("kill", Action::Kill)].choose(&mut self.random)?;
        let direction = if self.upgraded.remove(&node) {
            "down"
        } else {
            self.upgraded.insert(node);
            "up"
        };
        let words = format!("swap {target} {direction}: {how}");
        Some(temporary(
            words,
            &[node],
            &[end, Action::SwapBinary],
            Action::Start,
            downtime,
        ))
    }

    /// Plans a fault that damages files of a node, while it runs or after it was stopped or killed.
    fn damage(&mut self, harms: &[Harm], target: &str, node: i32, downtime: Duration) -> Option<Draft> {
        let (harm, seed) = (*harms.choose(&mut self.random)?, self.random.random());
        let (damage, words) = (Action::Damage(Damage { harm, seed }), harm.words());
        let (how, end) = *[("stop", Action::Stop), ("kill", Action::Kill)].choose(&mut self.random)?;
        let (words, begin) = match (harm, self.random.random_bool(0.5)) {
            // A running node holds its segments open, so it wouldn't miss them.
            (Harm::RemoveSegment | Harm::RemoveDirectory, _) | (_, false) => {
                (format!("{words} after a {how} of {target}"), [end, damage])
            }
            (Harm::FlipInHeader | Harm::FlipInRecords | Harm::FlipInIndex | Harm::RemoveIndexes, true) => {
                let (at, action) = (Duration::ZERO, damage);
                return Some(Draft {
                    words: format!("{words} of {target} while it runs"),
                    steps: vec![Step { at, action, node }],
                });
            }
            // A node reads the other files only at its start. Without a restart, unnoticed damage could add up on all
            // replicas of a partition.
            (_, true) => (format!("{words} before a {how} of {target}"), [damage, end]),
        };
        Some(temporary(words, &[node], &begin, Action::Start, downtime))
    }

    /// Plans a fault that repeatedly kills a node while it is starting up.
    fn again_and_again(&mut self, target: &str, node: i32) -> Draft {
        let mut steps = Vec::new();
        let mut at = Duration::ZERO;
        let mut step = |at, action| steps.push(Step { at, action, node });
        for _ in 0..KILLS_AGAIN {
            step(at, Action::Kill);
            at += self.between(Duration::from_millis(50), Duration::from_millis(1_000));
            step(at, Action::Start);
            at += self.between(Duration::from_millis(100), Duration::from_millis(4_000));
        }
        let last = steps.last().map_or(Duration::ZERO, |step| step.at);
        Draft {
            words: format!("kill {target} {KILLS_AGAIN} times in {} s", seconds(last)),
            steps,
        }
    }

    fn partition_of(&mut self, target: &str, node: i32, roles: &Roles) -> Draft {
        let peers: Vec<i32> = roles.nodes.iter().copied().filter(|id| *id != node).collect();
        let hold = self.between(Duration::from_secs(3), Duration::from_secs(15));
        let peer = peers.choose(&mut self.random).copied();
        let (cut, words) = match (self.random.random_range(0..5), peer) {
            (0, Some(peer)) => (Cut::Link(peer), format!("cut the link of {target} to {peer}")),
            (1, Some(peer)) => (Cut::Incoming(peer), format!("drop packets from {peer} to {target}")),
            (2, Some(_)) => (
                Cut::Peers,
                format!("cut {target} off from its peers, but not from clients"),
            ),
            (3, Some(_)) => {
                return Draft {
                    words: format!("flap the network of {target} for {} s", seconds(hold)),
                    steps: flapping(node, hold, &mut self.random),
                };
            }
            _ => (Cut::All, format!("isolate {target}")),
        };
        temporary(words, &[node], &[Action::Cut(cut)], Action::Heal, hold)
    }

    fn targets(&mut self, kind: FaultKind, roles: &Roles) -> Option<(Target, Vec<i32>)> {
        const ONE: [Target; 8] = [
            Target::Leader,
            Target::Leader,
            Target::Leader,
            Target::Controller,
            Target::Controller,
            Target::Coordinator,
            Target::Random,
            Target::SameAgain,
        ];
        let (one, many): (&[Target], &[Target]) = match kind {
            FaultKind::PowerAll | FaultKind::WipeAll => (&[], &[Target::All]),
            FaultKind::SwapAddresses => (&[], &[Target::Two, Target::All]),
            FaultKind::ClosedPort | FaultKind::NoOutgoing | FaultKind::LargePackets | FaultKind::Slow => {
                (&[Target::Controller, Target::Leader], &[])
            }
            FaultKind::Kill | FaultKind::DiskFull => (&ONE, &[Target::Two, Target::All]),
            FaultKind::Pause => (&ONE, &[Target::Two]),
            FaultKind::Clock => (&ONE, &[Target::All, Target::All]),
            // These faults affect one node only. During `kill-again` and controlled shutdowns, the other nodes must
            // still form a majority. A network fault is defined for a single node. Data that one node loses must still
            // exist on the others.
            FaultKind::KillAgain
            | FaultKind::PauseLong
            | FaultKind::Stop
            | FaultKind::Partition
            | FaultKind::Power
            | FaultKind::FsyncError
            | FaultKind::Wipe
            | FaultKind::Restore
            | FaultKind::Swap
            | FaultKind::Corrupt
            | FaultKind::RemoveFiles => (&ONE, &[]),
        };
        let all: Vec<Target> = one.iter().chain(many).copied().collect();
        let chosen = *all.choose(&mut self.random)?;
        let mut shuffled = roles.nodes.clone();
        shuffled.shuffle(&mut self.random);
        let random = *shuffled.first()?;
        let again = self.last.first().copied().filter(|id| roles.nodes.contains(id));
        let role = |node: Option<i32>| node.map_or((Target::Random, vec![random]), |id| (chosen, vec![id]));
        Some(match chosen {
            Target::Leader => role(roles.leader),
            Target::Controller => role(roles.controller),
            Target::Coordinator => role(roles.coordinator),
            Target::SameAgain => role(again),
            Target::Random => (chosen, vec![random]),
            Target::Two => (chosen, shuffled.into_iter().take(2).collect()),
            Target::All => (chosen, roles.nodes.clone()),
        })
    }

    fn between(&mut self, least: Duration, most: Duration) -> Duration {
        let (least, most) = (least.as_millis() as u64, most.as_millis() as u64);
        Duration::from_millis(self.random.random_range(least..=most.max(least)))
    }
}

/// Plans a fault that runs the actions of `begin` on all `nodes`, and runs `end` on them after `hold`. Each action runs
/// on every node before the next action starts.
fn temporary(words: String, nodes: &[i32], begin: &[Action], end: Action, hold: Duration) -> Draft {
    let of_all = |at: Duration, action: Action| nodes.iter().map(move |&node| Step { at, action, node });
    let mut steps: Vec<Step> = begin
        .iter()
        .flat_map(|action| of_all(Duration::ZERO, *action))
        .collect();
    steps.extend(of_all(hold, end));
    Draft {
        words: format!("{words} for {} s", seconds(hold)),
        steps,
    }
}

/// Plans a fault that copies a node's data, lets the node run for a while, and restores the copy. The node then lacks
/// its recent data.
fn restored(target: &str, node: i32, goes_on: Duration, down: Duration) -> Draft {
    let steps = [
        (Duration::ZERO, Action::Stop),
        (Duration::ZERO, Action::Copy),
        (Duration::ZERO, Action::Start),
        (goes_on, Action::Stop),
        (goes_on, Action::Restore),
        (goes_on + down, Action::Start),
    ];
    Draft {
        words: format!("restore {target} from a copy of {} s ago", seconds(goes_on)),
        steps: steps.map(|(at, action)| Step { at, action, node }).to_vec(),
    }
}

/// The steps that repeatedly cut and restore the node's links to its peers. Some cuts last long enough for the cluster
/// to detect them, and others don't.
fn flapping(node: i32, hold: Duration, random: &mut StdRng) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut at = Duration::ZERO;
    let mut step = |at, action| steps.push(Step { at, action, node });
    while at < hold {
        step(at, Action::Cut(Cut::Peers));
        at += Duration::from_millis(random.random_range(100..2_500));
        step(at, Action::Heal);
        at += Duration::from_millis(random.random_range(100..1_500));
    }
    steps
}

fn seconds(time: Duration) -> String {
    format!("{:.1}", time.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum as _;

    use super::*;

    fn all() -> Vec<FaultKind> {
        let kinds = FaultKind::value_variants().iter().copied();
        kinds.filter(|kind| *kind != FaultKind::WipeAll).collect()
    }

    fn roles() -> Roles {
        Roles {
            nodes: vec![1, 2, 3],
            leader: Some(2),
            controller: Some(3),
            coordinator: Some(1),
            metadata_disks: vec![2],
        }
    }

    fn faults(seed: u64, kinds: &[FaultKind], overlap: bool) -> Vec<Fault> {
        let mut schedule = Schedule::new(seed, kinds, overlap);
        (0..1_600).map(|_| schedule.next(&roles()).unwrap()).collect()
    }

    #[test]
    fn the_order_of_the_kinds_does_not_change_the_faults_of_a_seed() {
        let mut turned = all();
        turned.reverse();
        assert_eq!(faults(7, &all(), true), faults(7, &turned, true));
        assert_ne!(faults(7, &all(), true), faults(8, &all(), true));
    }

    #[test]
    fn every_kind_and_every_target_occurs() {
        let names: String = faults(1, &all(), true)
            .iter()
            .map(|fault| format!("{}\n", fault.name))
            .collect();
        for word in [
            "kill leader 2",
            "kill controller 3",
            "kill coordinator 1",
            "kill 1+2+3",
            "kill again",
            "10 times in",
            "pause leader 2 for 3.0",
            "for 30.0 s",
            "stop controller 3",
            "cut the link",
            "drop packets from",
            "from its peers",
            "flap",
            "isolate",
            "close the controller port of controller 3",
            "close both ports of leader 2",
            "swap the addresses of 1+2+3",
            "cut the power of leader 2",
            "cut the power of 1+2+3",
            "fill the disk of 1+2+3",
            "fill the metadata disk of leader 2",
            "fail the syncs of controller 3",
            "an hour ahead",
            "an hour behind",
            "8 days ahead",
            "8 days behind",
            "set the clock of 1+2+3",
            "wipe leader 2",
            "restore controller 3 from a copy",
            "s later",
            "flip a bit in a batch header",
            "while it runs",
            "remove a segment after a",
        ] {
            assert!(names.contains(word), "{word} doesn't occur in\n{names}");
        }
    }

    #[test]
    fn every_kind_comes_once_before_one_comes_again() {
        for round in faults(9, &all(), true).chunks_exact(all().len()) {
            let first: BTreeSet<FaultKind> = round.iter().filter_map(|fault| fault.kinds.first().copied()).collect();
            assert_eq!(first.len(), all().len(), "{round:?}");
        }
    }

    #[test]
    fn swaps_take_each_node_up_and_down_in_turn_by_stops_and_kills() {
        let swaps = faults(2, &[FaultKind::Swap], false);
        for node in roles().nodes {
            let own = swaps.iter().filter(|fault| fault.nodes == [node]);
            for (fault, direction) in own.zip([" up:", " down:"].into_iter().cycle()) {
                assert!(fault.name.contains(direction), "{fault:?}");
            }
        }
        for words in ["up: stop", "up: kill", "down: stop", "down: kill"] {
            assert!(swaps.iter().any(|fault| fault.name.contains(words)), "{words}");
        }
    }

    #[test]
    fn every_fault_is_undone_at_its_end() {
        for fault in faults(3, &all(), true) {
            for node in &fault.nodes {
                let last = fault.steps.iter().rev().find(|step| step.node == *node).unwrap();
                let runs_on = fault.steps.iter().filter(|step| step.node == *node).count() == 1;
                assert!(
                    last.action.undoes() || (runs_on && matches!(last.action, Action::Damage(_))),
                    "{fault:?}"
                );
            }
            assert!(fault.steps.is_sorted_by_key(|step| step.at), "{fault:?}");
        }
    }

    #[test]
    fn overlapping_faults_affect_different_nodes_and_at_most_one_loses_data() {
        for fault in faults(5, &all(), true) {
            let different: BTreeSet<i32> = fault.nodes.iter().copied().collect();
            assert_eq!(different.len(), fault.nodes.len(), "{fault:?}");
            assert!(
                fault.kinds.len() == 1 || !fault.kinds.iter().any(|kind| kind.is_of_host()),
                "{fault:?}"
            );
            // A run with `power-all` syncs its records, so that fault loses none.
            let losing = fault.kinds.iter().filter(|kind| kind.loses_data());
            assert!(
                losing.filter(|kind| **kind != FaultKind::PowerAll).count() <= 1,
                "{fault:?}"
            );
        }
        assert!(
            faults(5, &all(), false)
                .iter()
                .all(|fault| !fault.name.contains("later"))
        );
    }

    #[test]
    fn wipes_restores_and_power_cuts_affect_only_one_node() {
        for fault in faults(6, &[FaultKind::Wipe, FaultKind::Restore, FaultKind::Power], true) {
            assert_eq!(fault.nodes.len(), 1, "{fault:?}");
        }
    }
}
