//! Retention and DeleteRecords, as `replicas/partition/deletion` carries them out.

use metadata::control::must_store_deletion;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{StoreDeletionsRequest, UnconfirmedDeletion};
use types::BrokerId;

use crate::checks::Violation;
use crate::log::{index, offset};
use crate::world::World;

impl World {
    pub(crate) fn expire(&mut self, at: usize) -> bool {
        self.budget.expiries -= 1;
        let node = self.node_mut(at);
        node.log.delete_below(node.high_watermark());
        true
    }

    pub(crate) fn delete(&mut self, at: usize) -> bool {
        self.budget.deletions -= 1;
        let node = self.node_mut(at);
        node.log.delete_below(node.high_watermark());
        node.deleting = Some(node.high_watermark());
        true
    }

    /// Possible once the replicas of all unfenced brokers have confirmed the deletion.
    pub(crate) fn answer_delete(&mut self, at: usize) -> Result<bool, Violation> {
        let (node, view) = (&self.nodes[at], &self.views[self.learned[at]]);
        let (Some(before), Some(leader), Some(id)) = (node.deleting, node.leader(), view.id) else {
            return Ok(false);
        };
        let has_confirmed = |broker: BrokerId| {
            let mut slots = node.slots.iter();
            broker == node.id || slots.any(|slot| self.nodes[slot.replica].id == broker && slot.log_start >= before)
        };
        if !self
            .nodes
            .iter()
            .all(|it| has_confirmed(it.id) || view.is_fenced(it.id))
        {
            return Ok(false);
        }
        let mut is_stored = true;
        if must_store_deletion(&view.image, id, &has_confirmed) {
            let stored = view.partition().and_then(|partition| partition.deleted);
            let repeated = stored.map_or(0, |stored| stored.below.min(offset(node.log.start).0));
            let request = StoreDeletionsRequest {
                broker_id: node.id.0,
                broker_epoch: node.epoch.0,
                deletions: vec![UnconfirmedDeletion {
                    partition: Some(id.into()),
                    leader_epoch: leader.leader_epoch().0,
                    log_start_offset: before.0.max(repeated),
                }],
            };
            let (response, _) = self.decide(Request::StoreDeletions(request), false)?;
            is_stored = matches!(response, Some(Response::StoreDeletions(response)) if response.stored == [true]);
        }
        self.node_mut(at).deleting = None;
        if is_stored {
            self.deleted = self.deleted.max(index(before));
        }
        Ok(true)
    }
}
