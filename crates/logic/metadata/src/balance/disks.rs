//! The goal that no disk is more than 80 % full.
//!
//! A replica moves only to a disk that stays clearly below that. So nothing moves between brokers that share a filesystem,
//! where a move would free no space.

use std::cmp::Reverse;

use types::BrokerId;

use super::draft::Draft;
use super::layout::MoveReason;
use super::load::{DISK_HIGH, DISK_LOW};

/// A replica is worth a move if it takes at least this part of its disk. Other files may have filled the disk.
const SMALLEST_PART: u64 = 1_000_000;

pub(super) fn relieve(draft: &mut Draft<'_>) {
    let too_full = draft.placer.open().filter(|load| load.final_usage() > DISK_HIGH);
    let mut givers: Vec<BrokerId> = too_full.map(|load| load.id).collect();
    givers.sort_by_key(|id| Reverse(draft.load(*id).final_usage()));
    for from in givers {
        for at in draft.largest_on(from) {
            if draft.load(from).final_usage() <= DISK_HIGH {
                break;
            }
            if let Some(to) = target(draft, at, from) {
                draft.replace(at, from, to, MoveReason::Disk);
            }
        }
    }
}

fn target(draft: &Draft<'_>, at: usize, from: BrokerId) -> Option<BrokerId> {
    let (from, bytes) = (draft.load(from), draft.partitions[at].slot.bytes);
    if bytes <= from.slot.disk?.total / SMALLEST_PART {
        return None;
    }
    let roomy = draft
        .placer
        .open()
        .filter(|to| to.slot.disk.is_some() && to.usage_with(bytes) <= DISK_LOW);
    let takers = roomy.filter(|to| draft.admits(at, from, to));
    takers.min_by_key(|to| to.usage_with(bytes)).map(|to| to.id)
}
