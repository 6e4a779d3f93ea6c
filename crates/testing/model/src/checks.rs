//! The properties that must hold in every state of the model. A record is *visible* once a replica's high watermark has
//! passed it.
//!
//! - HW-1 to HW-3 of `partition::leader`, for the high watermark.
//! - VIS-1 to VIS-4 of docs/reference/promises.md. Below its high watermark, each replica's log matches the visible
//!   records. Every replica returns only visible records to consumers. The current leader's latest offset isn't below a
//!   visible record (KIP-207).
//! - ACK: every member of the committed ISR and of the ELR has all visible records, because each may be elected. So has a
//!   witness. A node that is down is exempt if its registration will admit a loss, because it serves nobody before that.
//!   A record is given up only when no disk has it.
//! - DEL: the current leader has no record whose deletion was answered.
//! - MAJORITY: after any power cuts, two replicas of a synced topic get a leader (`comparison`).
//! - LEAD: an epoch has one leader. A deposed leader can't make records visible. The check of ACK covers this, because
//!   the new leader would lack those records.
//! - META: the invariants of the cluster's metadata hold after every metadata record.
//!
//! `lookup_checks` checks the offset lookup by timestamp, OffsetForLeaderEpoch, and the choice of a follower to fetch
//! from.

use partition::{FetchPosition, Readable};
use types::Offset;

use crate::log::{Record, index, offset};
use crate::node::{Node, Role};
use crate::world::World;

/// A property that doesn't hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The id of the violated property, such as `VIS-3`.
    pub id: &'static str,
    /// A description of the state that violates the property.
    pub why: String,
}

impl Violation {
    pub(crate) fn new(id: &'static str, why: impl Into<String>) -> Self {
        Self { id, why: why.into() }
    }
}

impl World {
    /// Called when the node's high watermark has risen. Marks the records below it as visible to consumers.
    pub(crate) fn on_visible(&mut self, at: usize) -> Result<(), Violation> {
        let node = &self.nodes[at];
        let end = index(node.high_watermark());
        let Some(rest) = node.log.records.get(self.visible.len()..end) else {
            return Ok(());
        };
        let mut visible = self.visible.clone();
        visible.extend_from_slice(rest);
        let has = |node: &&std::sync::Arc<Node>| node.log.starts_with(&visible);
        let copies = self.nodes.iter().filter(has).count();
        // An acknowledged copy may be gone with a disk, or because the topic doesn't sync.
        if copies < self.settings.min_isr && !self.lost {
            let why = format!(
                "{} made offset {} visible, which {copies} replicas have",
                node.id,
                end - 1
            );
            return Err(Violation::new("HW-3", why));
        }
        self.visible = visible;
        Ok(())
    }

    pub(crate) fn check(&self, before: &Self) -> Result<(), Violation> {
        for (node, earlier) in self.nodes.iter().zip(&before.nodes) {
            check_high_watermark(node, earlier)?;
            check_visible(node, &self.visible)?;
        }
        self.check_reads()?;
        self.check_electable()?;
        self.check_leaders()?;
        // This check runs last. A lost record also fails it, but the checks above name the real cause.
        self.check_lookups()
    }

    /// Reads from every replica as a consumer would, using the broker's real fetch rules, and checks the results.
    pub(crate) fn check_reads(&self) -> Result<(), Violation> {
        for (node, learned) in self.nodes.iter().zip(self.learned) {
            if !node.alive {
                continue;
            }
            let from_start = FetchPosition {
                offset: offset(node.log.start),
                leader_epoch: None,
                last_fetched_epoch: None,
                from_follower: true,
            };
            let standing = self.views[learned].standing_of(node.id);
            let Ok(Readable::Records(read)) = node.read_view().fetch(&from_start, &node.log, &standing) else {
                continue;
            };
            let end = index(read.end);
            if end > self.visible.len() {
                let why = format!(
                    "{} returns the records below {end}, visible is {:?}",
                    node.id, self.visible
                );
                return Err(Violation::new("VIS-3", why));
            }
            if node.log.records.get(..end) != self.visible.get(..end) {
                let why = format!(
                    "{} returns {:?}, visible is {:?}",
                    node.id, node.log.records, self.visible
                );
                return Err(Violation::new("VIS-2", why));
            }
        }
        self.check_latest_offset()
    }

    fn check_latest_offset(&self) -> Result<(), Violation> {
        let Some(partition) = self.latest().partition() else {
            return Ok(());
        };
        // A deposed leader may report an older end or start, as a delayed Fetch response does. A consumer that begins
        // there skips nothing, and one that names the newest leader epoch is refused (KIP-320).
        let current = self.nodes.iter().find(|node| {
            let leads = node.leader().map(|leader| leader.leader_epoch());
            partition.leader == Some(node.id) && leads == Some(partition.leader_epoch)
        });
        if let Some(node) = current.filter(|node| node.log.start < self.deleted) {
            let why = format!("{} has {:?}, deleted below {}", node.id, node.log, self.deleted);
            return Err(Violation::new("DEL", why));
        }
        match current.map(|node| node.read_view().latest_offset()) {
            Some(Ok(latest)) if latest < offset(self.visible.len()) => {
                let why = format!("the latest offset is {latest}, visible is {:?}", self.visible);
                Err(Violation::new("VIS-4", why))
            }
            _ => Ok(()),
        }
    }

    fn check_electable(&self) -> Result<(), Violation> {
        let Some(partition) = self.latest().partition() else {
            return Ok(());
        };
        for node in self.nodes.iter().filter(|node| partition.relies_on(node.id)) {
            if !node.will_admit_loss() && !node.log.starts_with(&self.visible) {
                let why = format!(
                    "{} has {:?}, visible is {:?}: {partition:?}",
                    node.id, node.log, self.visible
                );
                return Err(Violation::new("ACK", why));
            }
        }
        Ok(())
    }

    fn check_leaders(&self) -> Result<(), Violation> {
        let mut led: Vec<_> = self.nodes.iter().filter_map(|node| node.leader()).collect();
        led.sort_by_key(|leader| leader.leader_epoch());
        match led
            .windows(2)
            .find(|two| matches!(two, [a, b] if a.leader_epoch() == b.leader_epoch()))
        {
            Some(two) => Err(Violation::new("LEAD", format!("two leaders of one epoch: {two:?}"))),
            None => Ok(()),
        }
    }
}

fn check_high_watermark(node: &Node, earlier: &Node) -> Result<(), Violation> {
    let now = node.high_watermark();
    if now > node.log.end() {
        return Err(Violation::new("HW-1", format!("above the log end: {node:?}")));
    }
    let same_leadership = matches!((&node.role, &earlier.role), (Role::Leader(now), Role::Leader(then))
        if now.leader_epoch() == then.leader_epoch());
    if same_leadership && now < earlier.high_watermark() {
        return Err(Violation::new("HW-2", format!("went back: {node:?}")));
    }
    Ok(())
}

fn check_visible(node: &Node, visible: &[Record]) -> Result<(), Violation> {
    let end: Offset = node.high_watermark();
    let agrees = end <= offset(visible.len())
        && visible
            .get(..index(end))
            .is_some_and(|below| node.log.starts_with(below));
    if agrees {
        return Ok(());
    }
    Err(Violation::new(
        "VIS-1",
        format!(
            "the log has {:?} below the high watermark {end}, but {visible:?} is visible",
            node.log.records
        ),
    ))
}
