//! The goal that the replicas of a partition are spread evenly over the racks. A broker without a rack shares none.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use types::BrokerId;

use super::draft::Draft;
use super::layout::MoveReason;

pub(super) fn spread(draft: &mut Draft<'_>) {
    let racks: BTreeSet<usize> = draft.placer.open().filter_map(|load| load.rack).collect();
    if racks.len() < 2 {
        return;
    }
    for at in 0..draft.partitions.len() {
        while let Some((from, to)) = step(draft, at, &racks) {
            draft.replace(at, from, to, MoveReason::Racks);
        }
    }
}

/// A move to a rack with fewer of the partition's replicas. Followers move first, and of those the busiest broker's.
fn step(draft: &Draft<'_>, at: usize, racks: &BTreeSet<usize>) -> Option<(BrokerId, BrokerId)> {
    let planned = Some(&draft.partitions[at]).filter(|planned| planned.is_free)?;
    let givers = planned
        .replicas
        .iter()
        .map(|id| draft.load(*id))
        .filter(|load| load.is_open());
    let steps = givers.filter_map(|from| {
        let shared = draft.others_in_rack(at, from.id, from.rack);
        let is_better = |rack: usize| draft.others_in_rack(at, from.id, Some(rack)) < shared;
        if shared == 0 || !racks.iter().copied().any(is_better) {
            return None;
        }
        let vacancy = draft.vacancy(at, from.id);
        let takers = draft
            .placer
            .open()
            .filter(|to| to.rack.is_some_and(is_better) && draft.fits(at, from, to));
        let to = takers.min_by_key(|to| draft.placer.rank(to, &vacancy))?;
        Some((
            (Reverse(shared), vacancy.leads, Reverse(from.count.replicas)),
            from.id,
            to.id,
        ))
    });
    steps.min().map(|(_, from, to)| (from, to))
}
