//! The history of the share group: what its clients have sent and got, and what its leaders have stored.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::share_state::StateBatch;
use parking_lot::Mutex;
use records::Record;
use types::{LeaderEpoch, Offset, TopicId};

use crate::epochs::Exchange;
use crate::fabric::NodeId;
use crate::invariants::Violation;

/// A healthy cluster stores the end of a lock within this time.
const WRITE_MS: u64 = 200;

/// The number of a member. A member that starts again gets a new one.
pub(super) type MemberNumber = usize;
/// A partition of the topic, and an offset in it.
pub(super) type Position = (i32, Offset);

/// What a member says about a record. The numbers are those of the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AckType {
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
}

/// The outcome of an acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Confirmed,
    /// The leader has changed nothing.
    Refused,
    /// The response is lost or still due, or its error doesn't say whether the change was stored.
    Unknown,
}

/// A member has acquired an offset.
#[derive(Debug, Clone)]
pub(super) struct Delivery {
    pub(super) position: Position,
    pub(super) member: MemberNumber,
    /// An index into [`Queue::sessions`].
    pub(super) session: usize,
    pub(super) count: i16,
    /// `None` if the response had no record for this offset.
    pub(super) record: Option<Record>,
    pub(super) exchange: Exchange,
}

/// A member has sent an acknowledgement for an offset.
#[derive(Debug, Clone, Copy)]
pub(super) struct Ack {
    pub(super) position: Position,
    pub(super) member: MemberNumber,
    pub(super) ack_type: AckType,
    pub(super) outcome: Outcome,
    pub(super) exchange: Exchange,
}

/// A ShareFetch without a response. It may have acquired any records of the node's partitions.
#[derive(Debug, Clone, Copy)]
pub(super) struct BlindFetch {
    pub(super) member: MemberNumber,
    pub(super) node: NodeId,
    pub(super) sent_ms: u64,
}

/// A committed record of `__share_group_state`.
#[derive(Debug, Clone)]
pub(super) struct Stored {
    pub(super) topic_id: TopicId,
    pub(super) partition: i32,
    /// Only a snapshot has a state epoch.
    pub(super) state_epoch: Option<i32>,
    pub(super) leader_epoch: LeaderEpoch,
    /// Negative until the first leader has resolved it.
    pub(super) start_offset: Offset,
    pub(super) batches: Vec<StateBatch>,
    /// When the simulation first saw the record committed.
    pub(super) seen_ms: u64,
    /// The last time at which it certainly wasn't committed.
    pub(super) uncommitted_ms: u64,
    /// No dead letter at or above this offset was committed by then.
    pub(super) letters_end: Offset,
}

/// A start offset in a DescribeShareGroupOffsets response.
#[derive(Debug, Clone, Copy)]
pub(super) struct Described {
    pub(super) position: Position,
    pub(super) lag: i64,
    pub(super) exchange: Exchange,
}

/// The administrator's change of the group's offsets. A run has at most one, which may be sent many times.
#[derive(Debug, Clone)]
pub(super) struct Alteration {
    pub(super) sent_ms: u64,
    pub(super) start_offsets: BTreeMap<i32, Offset>,
    pub(super) is_confirmed: bool,
}

/// The group's settings, which differ from seed to seed.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct GroupSettings {
    pub(super) read_committed: bool,
    pub(super) has_letters: bool,
    /// Whether `share.auto.offset.reset` is `latest` instead of `earliest`.
    pub(super) starts_at_latest: bool,
    pub(super) has_retry_delay: bool,
    pub(super) is_ordered: bool,
    /// Whether the members answer within half a second, and don't die. A planned handover can then be quick.
    pub(super) has_prompt_members: bool,
    pub(super) lock_ms: u64,
}

impl GroupSettings {
    /// Whether the delivery limit gives a record up. An ordered queue needs a dead-letter topic for that.
    pub(super) fn has_limit(self) -> bool {
        self.has_letters || !self.is_ordered
    }
}

/// What the members do.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Conduct {
    /// They use every kind of acknowledgement, are late, crash and vanish.
    #[default]
    Unruly,
    /// They stay out of the group, so that its offsets can be altered.
    Away,
    /// They accept every record at once.
    Draining,
}

/// The history of the share group. It stays empty in other workloads.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    pub(super) settings: GroupSettings,
    pub(crate) conduct: Conduct,
    /// The number of members that have started.
    pub(super) members: usize,
    /// For each share session, when the last request was sent that the broker accepted in it.
    pub(super) sessions: Vec<u64>,
    /// When each member began to close its sessions.
    pub(super) closed_ms: BTreeMap<MemberNumber, u64>,
    pub(super) deliveries: Vec<Delivery>,
    pub(super) acks: Vec<Ack>,
    pub(super) blind_fetches: Vec<BlindFetch>,
    pub(super) described: Vec<Described>,
    pub(super) alteration: Option<Alteration>,
    /// Each DeleteRecords, with the time at which it was sent.
    pub(super) deletions: Vec<(Position, u64)>,
    /// Those that have succeeded, with the time of the response.
    pub(super) confirmed_deletions: Vec<(Position, u64)>,
    pub(super) stored: Vec<Stored>,
    /// The share-partition of each snapshot in `__share_group_state`, and whether it has a state or is a tombstone.
    pub(super) snapshots: BTreeMap<Offset, (types::TopicIdPartition, bool)>,
    /// The offset in `__share_group_state` after the last record of `stored`.
    pub(super) stored_end: Offset,
    /// For offsets in `__share_group_state`, the last time at which no record from there on was committed.
    pub(super) state_ends: BTreeMap<Offset, u64>,
    /// Whether the coordinator has pruned records before the simulator saw them. Snapshots have replaced them.
    pub(super) has_missed_states: bool,
    pub(super) letters_end: Offset,
    /// The end of the committed records in each partition.
    pub(super) ends: BTreeMap<i32, Offset>,
    /// The start offsets that the group had in the cluster from which it has moved.
    pub(super) moved_at: BTreeMap<i32, Offset>,
    /// The dead letters below this offset are from that cluster.
    pub(super) letters_start: Offset,
}

/// The history, shared by the clients and the simulator.
pub(crate) type SharedQueue = Arc<Mutex<Queue>>;

impl Queue {
    /// Notes that the records below a position may be deleted from now on.
    pub(crate) fn on_deletion(&mut self, position: Position, now_ms: u64) {
        if position.1 > Offset::ZERO && self.deletions.iter().all(|(known, _)| *known != position) {
            self.deletions.push((position, now_ms));
        }
    }

    /// The group moves to a mirror, where it must get all records from its start offsets on (MIR-5).
    pub(crate) fn move_to(&self, mirror: &mut Self) {
        (mirror.settings, mirror.letters_start) = (self.settings, mirror.letters_end);
        for stored in &self.stored {
            let start = mirror.moved_at.entry(stored.partition).or_default();
            *start = stored.start_offset.max(*start);
        }
        // Until now, each state was an alteration by the mirror.
        let last = BTreeMap::from_iter(mirror.stored.drain(..).map(|it| (it.partition, it)));
        mirror.stored.extend(last.into_values());
    }

    /// Whether descriptions from after `since_ms` have shown all start offsets at the ends of their partitions.
    pub(crate) fn is_drained(&self, since_ms: u64) -> bool {
        self.ends.iter().all(|(partition, end)| {
            let described = self.last_described(*partition);
            described.is_some_and(|it| it.exchange.sent_ms > since_ms && (it.position.1, it.lag) == (*end, 0))
        })
    }

    /// Whether all locks have run out, and no straggler is left. The state then changes no more without new members.
    pub(crate) fn is_quiet(&self, now_ms: u64) -> bool {
        let renewals = self
            .acks
            .iter()
            .filter(|it| it.ack_type == AckType::Renew)
            .map(|it| it.exchange.sent_ms);
        let mut locks = self.deliveries.iter().map(|it| it.exchange.ended_ms).chain(renewals);
        locks.all(|locked_ms| locked_ms + self.settings.lock_ms + WRITE_MS < now_ms)
    }

    /// The violation of a queue that doesn't drain.
    pub(crate) fn stuck(&self) -> Violation {
        let described: Vec<_> = self.ends.keys().map(|it| self.last_described(*it)).collect();
        let why = format!(
            "the queue did not drain to {:?}: {described:?}, {:?}",
            self.ends, self.settings
        );
        Violation::new("LIVE", why)
    }

    /// The number of deliveries.
    pub(crate) fn delivered(&self) -> usize {
        self.deliveries.len()
    }

    /// The number of confirmed acknowledgements.
    pub(crate) fn confirmed(&self) -> usize {
        self.acks.iter().filter(|ack| ack.outcome == Outcome::Confirmed).count()
    }

    /// The newest description of a partition's start offset.
    pub(super) fn last_described(&self, partition: i32) -> Option<&Described> {
        self.described.iter().rev().find(|it| it.position.0 == partition)
    }
}
