//! The faults of one host or address, and the check that writes resume while they last (REACH).

use std::time::Duration;

use admin::error_advice::accepted;
use anyhow::{Result, ensure};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use wire::messages::InitProducerIdRequest;

use super::fault::{Action, Cut, FaultKind, Step};
use super::schedule::Draft;
use crate::probe::{Probe, until};
use crate::recorder::Counters;

/// The cluster's time to get over the fault. Earlier writes prove nothing, because a wrong reaction takes seconds, too.
const SETTLE: Duration = Duration::from_secs(10);
/// The clients' time after that. A request to a closed port takes 10 s to time out.
const CLIENTS_WITHIN: Duration = Duration::from_secs(15);
const NAMES_FOLLOW: Duration = Duration::from_secs(3);

const CLOSED_PORTS: [(&str, &[Cut]); 3] = [
    ("close the controller port of", &[Cut::ControllerPort]),
    ("close the broker port of", &[Cut::BrokerPort]),
    ("close both ports of", &[Cut::ControllerPort, Cut::BrokerPort]),
];

/// Plans a fault. `None` if the kind isn't one of a host.
pub(super) fn draft(kind: FaultKind, target: &str, nodes: &[i32], random: &mut StdRng) -> Option<Draft> {
    let (verb, cuts): (_, &[Cut]) = match kind {
        FaultKind::ClosedPort => *CLOSED_PORTS.choose(random)?,
        FaultKind::NoOutgoing => ("drop the outgoing connections of", &[Cut::Outgoing]),
        FaultKind::LargePackets => ("drop the large packets of", &[Cut::LargePackets]),
        FaultKind::Slow => ("delay the packets of", &[Cut::Slow]),
        FaultKind::SwapAddresses => ("swap the addresses of", &[]),
        _ => return None,
    };
    let node = *nodes.first()?;
    let mut steps = if kind == FaultKind::SwapAddresses {
        swap(nodes)
    } else {
        Vec::new()
    };
    let begin = cuts.iter().map(|cut| (Duration::ZERO, Action::Cut(*cut)));
    let end = [(SETTLE, Action::AwaitWrites), (SETTLE, Action::Heal)];
    steps.extend(begin.chain(end).map(|(at, action)| Step { at, action, node }));
    Some(Draft {
        words: format!("{verb} {target}"),
        steps,
    })
}

fn swap(nodes: &[i32]) -> Vec<Step> {
    let of_all = |at, action| nodes.iter().map(move |&node| Step { at, action, node });
    let at = Duration::ZERO;
    let heirs = nodes.iter().zip(nodes.iter().cycle().skip(1));
    of_all(at, Action::Kill)
        .chain(heirs.map(|(&node, &heir)| Step {
            at,
            action: Action::Misdirect(heir),
            node,
        }))
        .chain(of_all(at, Action::Start))
        .chain(of_all(NAMES_FOLLOW, Action::CorrectName))
        .collect()
}

/// Waits until each partition with waiting records has acknowledged one. With a `probe`, a new producer must also get
/// its id, which needs a controller that can commit.
pub(super) fn await_writes(counters: &Counters, probe: Option<&mut Probe>, stop: impl Fn() -> bool) -> Result<()> {
    let before = counters.by_partition();
    until(CLIENTS_WITHIN, &stop, || {
        let stalled = stalled(&before, &counters.by_partition());
        ensure!(stalled.is_empty(), "the partitions {stalled:?} take no writes");
        Ok(())
    })?;
    let Some(probe) = probe else { return Ok(()) };
    let request = InitProducerIdRequest::default().with_transactional_id(None);
    until(CLIENTS_WITHIN, &stop, || {
        accepted("starting a producer", probe.call_any(&request)?.error_code, None)
    })
}

/// Both lists have the sent and the acknowledged records of each partition.
fn stalled(before: &[[u64; 2]], now: &[[u64; 2]]) -> Vec<usize> {
    let partitions = before.iter().zip(now).enumerate();
    let stalled = partitions.filter(|(_, ([sent, acked], [_, acked_now]))| sent > acked && acked_now == acked);
    stalled.map(|(partition, _)| partition).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_is_stalled_if_records_wait_and_none_is_acknowledged() {
        assert_eq!(stalled(&[[5, 5], [5, 3], [5, 3]], &[[6, 5], [9, 3], [9, 4]]), [1]);
    }
}
