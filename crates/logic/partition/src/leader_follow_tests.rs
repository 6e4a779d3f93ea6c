//! Three replicas of a mirror through random elections, fetches and ISR changes. The source has one leader epoch, and each of
//! our leaders gets other batches from it.

use proptest::prelude::*;
use types::{Offset, PartitionEpoch};

use super::*;
use crate::follow::tests::Epochs;
use crate::follow::truncation_target;
use crate::{FollowerAck, LeadershipStart};

const SOURCE_EPOCH: i32 = 0;
const NOW: TimestampMs = TimestampMs(0);
const REPLICAS: [BrokerId; 3] = [BrokerId(0), BrokerId(1), BrokerId(2)];

#[derive(Debug, Clone, Copy)]
enum Event {
    Elect(usize),
    Fetch,
    /// The follower asks until it is accepted, and gets the leader's batches and high watermark.
    Replicate(usize),
    Shrink(usize),
}

#[derive(Debug, Clone, Default)]
struct Replica {
    /// For each offset, the leadership that fetched the batch.
    batches: Vec<LeaderEpoch>,
    high_watermark: Offset,
}

impl Replica {
    fn end(&self) -> Offset {
        Offset(self.batches.len().try_into().unwrap())
    }

    fn epochs(&self) -> Epochs {
        Epochs {
            start: 0,
            end: self.end().0,
            starts: self.batches.first().map(|_| (SOURCE_EPOCH, 0)).into_iter().collect(),
        }
    }
}

struct Mirror {
    replicas: [Replica; 3],
    leader: usize,
    state: LeaderState,
    committed: Vec<LeaderEpoch>,
    next_id: u64,
}

fn lead(local: BrokerId, replica: &Replica, isr: Vec<BrokerId>, leader_epoch: LeaderEpoch) -> LeaderState {
    let start = LeadershipStart {
        local,
        local_epoch: BrokerEpoch(1),
        leader_epoch,
        partition_epoch: PartitionEpoch(0),
        replicas: REPLICAS.to_vec(),
        isr,
        log_end_offset: replica.end(),
        acknowledgeable_end: replica.end(),
        high_watermark: replica.high_watermark,
        min_insync_replicas: crate::MinIsr::Set(1),
        lag_time_max_ms: 1,
    };
    let mut state = LeaderState::new(start, NOW).0;
    state.lead_mirror();
    state
}

impl Mirror {
    fn new() -> Self {
        Self {
            replicas: Default::default(),
            leader: 0,
            state: lead(REPLICAS[0], &Replica::default(), REPLICAS.to_vec(), LeaderEpoch(1)),
            committed: Vec::new(),
            next_id: 0,
        }
    }

    fn is_in_isr(&self, replica: usize) -> bool {
        self.state.isr.counts(REPLICAS[replica])
    }

    fn set_member(&mut self, replica: usize, is_member: bool) {
        let members = (0..3).filter(|at| if *at == replica { is_member } else { self.is_in_isr(*at) });
        let isr: Vec<BrokerId> = members.map(|at| REPLICAS[at]).collect();
        let epoch = PartitionEpoch(self.state.partition_epoch.0 + 1);
        let _ = self.state.on_partition_change(epoch, &REPLICAS, &isr, &|_| None, NOW);
    }

    fn ask(&mut self, follower: usize) -> FollowAnswer {
        self.next_id += 1;
        let replica = &self.replicas[follower];
        let request = FollowRequest {
            replica: REPLICAS[follower],
            broker_epoch: BrokerEpoch(1),
            follow_id: FollowId(self.next_id),
            leader_epoch: self.state.leader_epoch,
            offset: replica.end(),
            acknowledgeable_end: replica.end(),
            last_epoch: replica.epochs().latest_epoch().unwrap_or(LeaderEpoch::NONE),
            doubtful_from: (!self.is_in_isr(follower)).then_some(replica.high_watermark),
        };
        let log = self.replicas[self.leader].epochs();
        self.state.on_follow(&request, &log, &|_| None, NOW).unwrap().0
    }

    fn replicate(&mut self, follower: usize) {
        loop {
            let end = match self.ask(follower) {
                FollowAnswer::Append(_) => break,
                FollowAnswer::Truncate(end) => truncation_target(&self.replicas[follower].epochs(), end),
                FollowAnswer::RestartAtLogStart(start) => start,
            };
            assert!(end < self.replicas[follower].end(), "each answer makes progress");
            self.replicas[follower].batches.truncate(end.0.try_into().unwrap());
            self.check();
        }
        let batches = self.replicas[self.leader].batches.clone();
        let replica = &mut self.replicas[follower];
        assert!(
            batches.starts_with(&replica.batches),
            "accepted {replica:?} for {batches:?}"
        );
        replica.batches = batches;
        replica.high_watermark = replica.high_watermark.max(self.state.high_watermark());
        let ack = FollowerAck {
            replica: REPLICAS[follower],
            follow_id: FollowId(self.next_id),
            end: replica.end(),
        };
        let _ = self.state.on_follower_ack(ack, &|_| None, NOW);
        self.set_member(follower, true);
    }

    fn apply(&mut self, event: Event) {
        match event {
            Event::Elect(next) if self.is_in_isr(next) => {
                let (isr, epoch) = (self.state.isr.committed().to_vec(), self.state.leader_epoch.0 + 1);
                self.state = lead(REPLICAS[next], &self.replicas[next], isr, LeaderEpoch(epoch));
                self.leader = next;
            }
            Event::Fetch if self.state.admit_mirrored().is_ok() => {
                let leader = &mut self.replicas[self.leader];
                leader.batches.push(self.state.leader_epoch);
                let _ = self.state.on_local_append(leader.end(), leader.end());
            }
            Event::Replicate(follower) if follower != self.leader => self.replicate(follower),
            Event::Shrink(follower) if follower != self.leader => self.set_member(follower, false),
            Event::Elect(_) | Event::Fetch | Event::Replicate(_) | Event::Shrink(_) => {}
        }
        let leader = &mut self.replicas[self.leader];
        leader.high_watermark = self.state.high_watermark();
        let visible = &leader.batches[..leader.high_watermark.0.try_into().unwrap()];
        if visible.len() > self.committed.len() {
            self.committed = visible.to_vec();
        }
        self.check();
    }

    fn check(&self) {
        for member in (0..3).filter(|at| self.is_in_isr(*at)).map(|at| &self.replicas[at]) {
            assert!(
                member.batches.starts_with(&self.committed),
                "{member:?} lacks {:?}",
                self.committed
            );
        }
    }
}

#[test]
fn a_member_that_the_mirror_waits_for_leaves_the_isr_early_if_it_is_unreachable() {
    let mut mirror = Mirror::new();
    mirror.apply(Event::Replicate(1));
    let effects = mirror
        .state
        .leave_unreachable_behind(&REPLICAS[1..], false, &|_| Some(BrokerEpoch(1)));
    let stay = effects.isr_proposal.unwrap().new_isr;
    assert_eq!(Vec::from_iter(stay.iter().map(|member| member.0)), REPLICAS[..2]);
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        (0..3_usize).prop_map(Event::Elect),
        Just(Event::Fetch),
        (0..3_usize).prop_map(Event::Replicate),
        (0..3_usize).prop_map(Event::Shrink),
    ]
}

proptest! {
    #[test]
    fn the_replicas_of_a_mirror_stay_equal_and_keep_what_is_committed(events in prop::collection::vec(event(), 0..300)) {
        let mut mirror = Mirror::new();
        for event in events {
            mirror.apply(event);
        }
    }
}
