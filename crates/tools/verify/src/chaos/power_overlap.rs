//! Plans a power cut of all nodes in the midst of another fault. The replicas then differ, and an election must choose.

use std::time::Duration;

use super::fault::{Action, Fault, FaultKind, Step};

/// Whether a power cut of all nodes may come during a fault of this kind.
///
/// A wipe or a single cut leaves the synced logs of the other nodes. The excluded kinds have steps or checks that need a running
/// process or a mounted disk.
pub(super) fn may_interrupt(kind: FaultKind) -> bool {
    use FaultKind::{Clock, Kill, Partition, Pause, PauseLong, Power, Stop, Wipe};
    matches!(kind, Kill | Stop | Pause | PauseLong | Partition | Clock | Power | Wipe)
}

/// Adds the steps of `cut` to `fault`, from `begin` on. Returns false, and adds nothing, if no node is running then.
///
/// A node that is down already starts at its planned time. A paused node gets its power back when its pause would have ended.
pub(super) fn interrupt(fault: &mut Fault, cut: &Fault, begin: Duration) -> bool {
    let undo_of = |node: i32| {
        let mut own = fault.steps.iter().filter(|step| step.node == node);
        own.next_back().map(|step| step.action)
    };
    let is_needed = |step: &&Step| match undo_of(step.node) {
        Some(Action::Start | Action::PowerOn) => false,
        Some(Action::Resume) => step.action == Action::PowerOff,
        _ => true,
    };
    let later = cut.steps.iter().filter(is_needed).map(|step| Step {
        at: step.at + begin,
        ..step.clone()
    });
    let mut steps: Vec<Step> = later.collect();
    if steps.is_empty() {
        return false;
    }
    // At equal times the fault begins before the cut, and ends after it.
    let (beginning, mut rest): (Vec<Step>, Vec<Step>) = fault.steps.drain(..).partition(|step| !step.action.undoes());
    for step in rest.iter_mut().filter(|step| step.action == Action::Resume) {
        step.action = Action::PowerOn;
    }
    steps.splice(..0, beginning);
    steps.extend(rest);
    steps.sort_by_key(|step| step.at);
    fault.steps = steps;
    fault.nodes.clone_from(&cut.nodes);
    fault.kinds.push(FaultKind::PowerAll);
    true
}

#[cfg(test)]
mod tests {
    use super::super::fault::Roles;
    use super::super::schedule::Schedule;
    use super::*;

    #[derive(Debug, Clone, Copy, PartialEq)]
    enum Process {
        Running,
        Paused,
        Ended,
        WithoutPower,
    }

    #[test]
    fn each_step_finds_its_node_in_a_state_that_allows_it() {
        use FaultKind::{Clock, Kill, Partition, Pause, Power, PowerAll, Stop, Wipe};
        let roles = Roles {
            nodes: vec![1, 2, 3],
            leader: Some(2),
            controller: Some(3),
            coordinator: Some(1),
            metadata_disks: Vec::new(),
        };
        let mut schedule = Schedule::new(1, &[Kill, Stop, Pause, Partition, Clock, Power, Wipe, PowerAll], true);
        let faults: Vec<Fault> = (0..1_000).map(|_| schedule.next(&roles).unwrap()).collect();
        for first in [Kill, Stop, Pause, Partition, Clock, Power, Wipe] {
            assert!(faults.iter().any(|it| it.kinds == [first, PowerAll]), "{first:?}");
        }
        for (fault, node) in faults.iter().flat_map(|it| [(it, 1), (it, 2), (it, 3)]) {
            let actions = fault.steps.iter().filter(|it| it.node == node).map(|it| it.action);
            let last = actions.fold(Process::Running, |process, action| match (process, action) {
                (Process::Running, Action::Kill | Action::Stop) | (Process::Ended, Action::Wipe) => Process::Ended,
                (Process::Running, Action::Pause) => Process::Paused,
                (Process::Paused, Action::PowerOff) => Process::WithoutPower,
                (Process::Paused, Action::Resume)
                | (Process::Ended, Action::Start)
                | (Process::WithoutPower, Action::PowerOn) => Process::Running,
                (_, Action::Cut(_) | Action::Heal | Action::SetClock(_) | Action::ResetClock) => process,
                _ => panic!("node {node} is {process:?} at {action:?}: {fault:?}"),
            });
            assert_eq!(last, Process::Running, "{fault:?}");
        }
    }
}
