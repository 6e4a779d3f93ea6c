//! The goal that no broker has many more bytes than the mean.
//!
//! A large replica moves alone if the counts of replicas and leaders allow it. Otherwise a small one moves the other way.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use types::BrokerId;

use super::counts::Counted;
use super::draft::Draft;
use super::layout::MoveReason;
use super::load::{Band, Load, TOLERANCE};

/// A broker may always have this much more than the mean. In a nearly empty cluster, any write would exceed 10 %.
const TOLERATED_BYTES: u64 = 100_000_000;
/// A step is worth its copies if it shifts at least this part of what a broker may have.
const SMALLEST_PART: u64 = 1_000;
/// The smallest replicas of a broker that one plan tries in exchange.
const EXCHANGES_MAX: usize = 100;

/// The most bytes on a broker that need no move.
pub(super) fn most_bytes(draft: &Draft<'_>) -> u64 {
    let sum = draft.placer.open().map(|load| load.bytes).fold(0, u64::saturating_add);
    let mean = sum / draft.placer.open().count().max(1) as u64;
    mean.saturating_add(TOLERATED_BYTES.max(mean / 100 * TOLERANCE as u64))
}

struct Leveller {
    most: u64,
    replicas: Band,
    leaders: Band,
    smallest: BTreeMap<BrokerId, Vec<usize>>,
}

pub(super) fn level(draft: &mut Draft<'_>) {
    let most = most_bytes(draft);
    let mut leveller = Leveller {
        most,
        replicas: Counted::Replicas.band(draft.placer.open()),
        leaders: Counted::Leaders.band(draft.placer.open()),
        smallest: BTreeMap::new(),
    };
    let mut givers: Vec<BrokerId> = draft
        .placer
        .open()
        .filter(|load| load.bytes > most)
        .map(|load| load.id)
        .collect();
    givers.sort_by_key(|id| Reverse(draft.load(*id).bytes));
    for from in givers {
        for at in draft.largest_on(from) {
            if draft.load(from).bytes <= most {
                break;
            }
            if let Some((to, exchanged)) = leveller.step(draft, at, draft.load(from)) {
                draft.replace(at, from, to, MoveReason::Bytes);
                if let Some(small) = exchanged {
                    draft.replace(small, to, from, MoveReason::Bytes);
                }
            }
        }
    }
}

impl Leveller {
    /// The broker that takes the replica, and the partition that it gives in exchange.
    fn step(&mut self, draft: &Draft<'_>, at: usize, from: &Load) -> Option<(BrokerId, Option<usize>)> {
        let large = &draft.partitions[at];
        let (bytes, leads, least) = (large.slot.bytes, large.is_led_by(from.id), self.most / SMALLEST_PART);
        if bytes < least {
            return None;
        }
        let mut takers: Vec<&Load> = draft.placer.open().filter(|to| draft.admits(at, from, to)).collect();
        takers.sort_by_key(|to| (draft.topic_of(at).on(to.id).replicas, to.bytes));
        takers.into_iter().find_map(|to| {
            let useful = least..=self.most.saturating_sub(to.bytes);
            if useful.contains(&bytes) && self.keeps_counts(from, to, leads) {
                return Some((to.id, None));
            }
            let smallest = self.smallest.entry(to.id).or_insert_with(|| smallest_on(draft, to.id));
            let exchanged = smallest.iter().copied().find(|other| {
                let small = &draft.partitions[*other];
                useful.contains(&bytes.saturating_sub(small.slot.bytes))
                    && small.slot.bytes <= bytes / 2
                    && small.is_led_by(to.id) == leads
                    && draft.admits(*other, to, from)
            })?;
            Some((to.id, Some(exchanged)))
        })
    }

    fn keeps_counts(&self, from: &Load, to: &Load, leads: bool) -> bool {
        // A new broker would be filled up again.
        !from.slot.is_new
            && self.replicas.allows(from.count.replicas, to.count.replicas)
            && (!leads || self.leaders.allows(from.count.leaders, to.count.leaders))
    }
}

fn smallest_on(draft: &Draft<'_>, id: BrokerId) -> Vec<usize> {
    let mut partitions = draft.largest_on(id);
    partitions.sort_by_key(|at| draft.partitions[*at].slot.bytes);
    partitions.truncate(EXCHANGES_MAX);
    partitions
}
