//! Checks three kinds of lookups by consumers: the offset for a timestamp, the end offset of an epoch, and the
//! preferred read replica. A record is *visible* once a replica's high watermark has passed it.
//!
//! - The offset for a time belongs to the first visible record at or after that time (VIS-3).
//! - If such a record exists, the current leader never answers that there is none. Otherwise the consumer would skip to
//!   the end of the log (VIS-4).
//! - The end offset that the current leader returns for an epoch is after the epoch's last visible record, and before
//!   the visible records of later epochs (VIS-2). No consumer is told to truncate records that it has read (KIP-320,
//!   KIP-595).
//! - NEAR: a leader redirects a consumer only to a replica in the consumer's rack. That replica must be in the ISR
//!   according to the metadata of the leader's broker (KIP-392).
//! - When the current leader redirects a consumer, the chosen replica has the fetch offset, and won't refuse it as out
//!   of range (VIS-4).
//!
//! A deposed leader can't know about later records and truncations. It must refuse a request that carries the newest
//! leader epoch. So every leader that accepts the newest epoch must pass the checks for the current leader.

use partition::{FetchPosition, ReadView, Readable, Redirects};

use crate::checks::Violation;
use crate::controller::View;
use crate::log::{Record, offset};
use crate::node::{NOW, Node};
use crate::world::World;

impl World {
    /// Asks every replica as a consumer would, using the broker's real rules, and checks the answers.
    pub(crate) fn check_lookups(&self) -> Result<(), Violation> {
        let newest_epoch = self.latest().partition().map(|partition| partition.leader_epoch);
        for (node, learned) in self.nodes.iter().zip(self.learned) {
            let view = node.read_view();
            if !node.alive || view.check_leader(None).is_err() {
                continue;
            }
            let is_current = view.check_leader(newest_epoch).is_ok();
            let metadata = &self.views[learned];
            self.check_offsets_for_times(node, &view, is_current)?;
            self.check_nearest_replicas(node, &view, metadata, is_current)?;
            if is_current {
                self.check_epoch_ends(node, &view, metadata)?;
            }
        }
        Ok(())
    }

    /// Checks the offset that ListOffsets returns for each timestamp. A record's value serves as its timestamp, because
    /// the values rise with each append.
    fn check_offsets_for_times(&self, node: &Node, view: &ReadView, is_current: bool) -> Result<(), Violation> {
        for time in 1..=self.appended {
            let first_in = |records: &[Record]| {
                let mut kept = records.iter().enumerate().skip(node.log.start);
                kept.find(|(_, record)| record.value >= time).map(|(at, _)| offset(at))
            };
            let expected = first_in(&self.visible);
            let (id, answer) = match view.offset_for_time(first_in(&node.log.records)) {
                Ok(answer @ Some(_)) if answer != expected => ("VIS-3", answer),
                Ok(None) if is_current && expected.is_some() => ("VIS-4", None),
                _ => continue,
            };
            let why = format!(
                "{} returns {answer:?} for time {time}, visible is {:?}",
                node.id, self.visible
            );
            return Err(Violation::new(id, why));
        }
        Ok(())
    }

    /// Checks the answers to OffsetForLeaderEpoch and Fetch, for a consumer at the end of each epoch's visible records.
    fn check_epoch_ends(&self, node: &Node, view: &ReadView, metadata: &View) -> Result<(), Violation> {
        let standing = metadata.standing_of(node.id);
        for (at, record) in self.visible.iter().enumerate().skip(node.log.start) {
            let next = self.visible.get(at + 1);
            if next.is_some_and(|next| next.epoch == record.epoch) {
                continue;
            }
            let position = FetchPosition {
                offset: offset(at + 1),
                leader_epoch: Some(view.leader_epoch),
                last_fetched_epoch: Some(record.epoch),
                from_follower: false,
            };
            // The last visible epoch may end above the visible records, because it may also have uncommitted records.
            let highest = next.map_or(node.log.end(), |_| position.offset);
            let end = view.epoch_end(record.epoch, &node.log, &standing);
            let fetched = view.fetch(&position, &node.log, &standing);
            let is_end_right = matches!(end, Ok(Some(end))
                if end.epoch == record.epoch && (position.offset..=highest).contains(&end.end_offset));
            if !is_end_right || !matches!(fetched, Ok(Readable::Records(_))) {
                let why = format!("{} answers {position:?} with {end:?} and {fetched:?}", node.id);
                return Err(Violation::new("VIS-2", why));
            }
        }
        Ok(())
    }

    /// Checks the leader's choice of the preferred read replica (KIP-392). For each follower, a consumer in that
    /// follower's rack fetches at every offset.
    fn check_nearest_replicas(
        &self,
        node: &Node,
        view: &ReadView,
        metadata: &View,
        is_current: bool,
    ) -> Result<(), Violation> {
        let (Some(leader), Some(partition)) = (node.leader(), metadata.partition()) else {
            return Ok(());
        };
        for near in self.nodes.iter().filter(|near| near.id != node.id) {
            let mut redirects = Redirects::default();
            for from in (node.log.start..=node.log.records.len()).map(offset) {
                let Some(named) = redirects.nearest_replica(leader, view, from, &|id| id == near.id, NOW) else {
                    continue;
                };
                if named != near.id || !partition.isr.contains(&named) {
                    let why = format!("{} names {named} in the rack of {}: {partition:?}", node.id, near.id);
                    return Err(Violation::new("NEAR", why));
                }
                // A follower may have lost acknowledged records before the leader learns of it.
                if is_current && !self.lost && near.log.end() < from {
                    let why = format!("{} names {named} for offset {from}: {:?}", node.id, near.log);
                    return Err(Violation::new("VIS-4", why));
                }
            }
        }
        Ok(())
    }
}
