//! Plans the moves of a cluster, one goal after the other.
//!
//! The plans come to rest, because each step brings its goal nearer, and breaks no goal that weighs more. The order is:
//! racks, drains, disks, replicas, preferred leaders, bytes. Only a drain puts more replicas into one rack, and only if no
//! other rack can take them.

use super::counts::Counted;
use super::draft::Draft;
use super::layout::{Goals, Layout, Plan};
use super::{bytes, counts, disks, drains, racks};

/// Plans all moves towards `goals`. The same layout gives the same plan. When its moves have ended, the next plan may
/// find a few more, because they have made room.
#[must_use]
pub fn plan(layout: &Layout, goals: Goals) -> Plan {
    let mut brokers = layout.brokers.values();
    if goals < Goals::All && !brokers.any(|broker| broker.leaving.is_some() || broker.is_new) {
        return Plan::default();
    }
    let mut draft = Draft::new(layout);
    // Drains are planned first, since they choose by rack and may save the move that would mend a partition's racks.
    let stuck = drains::empty_leaving_brokers(&mut draft);
    if goals == Goals::All {
        racks::spread(&mut draft);
        disks::relieve(&mut draft);
    }
    if goals >= Goals::NewBrokers {
        counts::level(&mut draft, Counted::Replicas, goals);
        counts::level(&mut draft, Counted::Leaders, goals);
    }
    if goals == Goals::All {
        bytes::level(&mut draft);
    }
    Plan {
        moves: draft.into_moves(),
        stuck,
    }
}
