//! The leader epochs that the nodes have known over time. Responses don't say in which leader epoch a broker acted, so
//! the checks of groups look it up here.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use types::{LeaderEpoch, TopicIdPartition};

use crate::fabric::NodeId;
use crate::view::NodeView;

/// A request and its response, as the client saw them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Exchange {
    pub(crate) node: NodeId,
    pub(crate) sent_ms: u64,
    /// When the response arrived, or the client gave up.
    pub(crate) ended_ms: u64,
}

/// A leader epoch that a replica had at one check of the invariants, and not at the check before.
#[derive(Debug, Clone, Copy)]
struct Rise {
    epoch: LeaderEpoch,
    after_ms: u64,
    until_ms: u64,
}

/// The rises of each replica's leader epoch.
#[derive(Debug, Default)]
pub(crate) struct Epochs {
    rises: BTreeMap<(TopicIdPartition, NodeId), Vec<Rise>>,
    looked_ms: u64,
}

impl Epochs {
    pub(crate) fn on_look(&mut self, views: &[NodeView], now_ms: u64) {
        for replica in views.iter().flat_map(|view| view.replicas.values()) {
            let rises = self.rises.entry((replica.id, replica.node)).or_default();
            if rises.last().is_none_or(|last| last.epoch < replica.leader_epoch) {
                rises.push(Rise {
                    epoch: replica.leader_epoch,
                    after_ms: self.looked_ms,
                    until_ms: now_ms,
                });
            }
        }
        self.looked_ms = now_ms;
    }

    /// Adds the epochs of a partition's predecessor, which are all lower.
    pub(crate) fn inherit(&mut self, id: TopicIdPartition, former: TopicIdPartition) {
        for ((_, node), rises) in self.rises.clone().into_iter().filter(|((of, _), _)| *of == former) {
            self.rises.remove(&(former, node));
            self.rises.entry((id, node)).or_default().splice(..0, rises);
        }
    }

    /// The leader epochs in which the node may have handled the request.
    pub(crate) fn of(&self, id: TopicIdPartition, exchange: Exchange) -> RangeInclusive<LeaderEpoch> {
        let lowest = self.last(id, exchange.node, |rise| rise.until_ms <= exchange.sent_ms);
        lowest..=self.last(id, exchange.node, |rise| rise.after_ms <= exchange.ended_ms)
    }

    fn last(&self, id: TopicIdPartition, node: NodeId, counts: impl Fn(&Rise) -> bool) -> LeaderEpoch {
        let rises = self.rises.get(&(id, node)).into_iter().flatten();
        rises
            .rev()
            .find(|rise| counts(rise))
            .map_or(LeaderEpoch(-1), |rise| rise.epoch)
    }
}
