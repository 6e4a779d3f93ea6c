//! The goal that a leaving broker has no replicas.

use std::cmp::Reverse;

use types::BrokerId;

use super::draft::Draft;
use super::layout::{Leaving, MoveReason, Stuck, StuckCause};
use super::load::Load;

/// Moves every replica that can leave, and returns the others.
pub(super) fn empty_leaving_brokers(draft: &mut Draft<'_>) -> Vec<Stuck> {
    let mut replicas = Vec::new();
    for (at, planned) in draft.partitions.iter().enumerate() {
        if !planned.is_free && !planned.slot.is_moving {
            let leaving = |id: &BrokerId| Some((at, *id, draft.placer.loads.get(id)?.slot.leaving?));
            replicas.extend(planned.replicas.iter().filter_map(leaving));
        }
    }
    // A replica with a replacement chooses first, and a dead one before a live one: there may be a broker for only one of
    // them. Then come the largest, because small ones still fit when little space is left.
    replicas.sort_by_cached_key(|(at, from, leaving)| {
        let planned = &draft.partitions[*at];
        let is_alive = draft.load(*from).slot.is_alive;
        (
            leaving.replacement.is_none(),
            is_alive,
            Reverse(planned.slot.bytes),
            !planned.is_led_by(*from),
        )
    });
    let mut stuck = Vec::new();
    for (partition, broker, leaving) in replicas {
        match target(draft, partition, broker, leaving) {
            Ok(to) => draft.replace(partition, broker, to, leaving.reason),
            Err(cause) => stuck.push(Stuck {
                partition,
                broker,
                cause,
            }),
        }
    }
    stuck
}

fn target(draft: &Draft<'_>, at: usize, from: BrokerId, leaving: Leaving) -> Result<BrokerId, StuckCause> {
    let (placer, planned) = (&draft.placer, &draft.partitions[at]);
    if let Some(replacement) = leaving.replacement
        && !placer.loads.get(&replacement).is_some_and(Load::is_open)
    {
        return Err(StuckCause::Replacement(replacement));
    }
    let free = placer.open().filter(|load| !planned.replicas.contains(&load.id));
    free.clone().next().ok_or(StuckCause::TooFewBrokers)?;
    let below_limit = free.filter(|load| !load.is_at_limit());
    below_limit.clone().next().ok_or(StuckCause::ReplicaLimit)?;

    let vacancy = draft.vacancy(at, from);
    let in_old_rack = placer.rank(draft.load(from), &vacancy).in_rack;
    let lost_spread = |load: &Load| placer.rank(load, &vacancy).in_rack.saturating_sub(in_old_rack);
    let with_room = below_limit.filter(|load| load.can_receive(vacancy.bytes));
    let best = with_room.min_by_key(|load| {
        let is_other = Some(load.id) != leaving.replacement;
        let returns = planned.slot.left.contains(&load.id);
        (
            lost_spread(load),
            is_other,
            returns,
            placer.rank(load, &vacancy),
            load.bytes,
        )
    });
    let best = best.ok_or(StuckCause::NoRoom)?;
    // A restart of another broker must not cost the partition a rack for good. Healing doesn't wait, because the policy
    // that heals also mends racks.
    let may_lose_rack = lost_spread(best) > 0 || (best.rack.is_none() && draft.load(from).rack.is_some());
    if may_lose_rack && leaving.reason == MoveReason::Drain && leaving.replacement.is_none() {
        let mut away = placer
            .loads
            .values()
            .filter(|load| is_expected_back(load) && !planned.replicas.contains(&load.id));
        if let Some(better) = away.find(|load| load.rack.is_some() && lost_spread(load) == 0) {
            return Err(StuckCause::Rack(better.id));
        }
    }
    Ok(best.id)
}

fn is_expected_back(Load { slot, .. }: &Load) -> bool {
    let is_down = slot.accepts_replicas && !slot.is_alive;
    let is_in_maintenance = !slot.accepts_replicas && !slot.accepts_leaders;
    slot.leaving.is_none() && (is_down || is_in_maintenance)
}
