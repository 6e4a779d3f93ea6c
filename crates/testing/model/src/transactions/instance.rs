//! One instance of the transactional producer. It has one request in flight at a time, and runs transactions until it
//! is fenced.

use std::collections::VecDeque;

use coordinator::transaction::{AddPartitions, EndTransaction, InitProducerId, ProducerOperation};
use rand::RngExt;
use types::TransactionVersion::{V1, V2};
use types::{ErrorCode, PartitionIndex, ProducerIdAndEpoch, TopicName, TopicPartition, TransactionVersion};

use super::checks::{History, Stage, Transaction};
use super::events::{Batch, Call, Caller, Event, Events};

/// `transaction.timeout.ms`. Two slow messages can exceed it.
const TIMEOUT_MS: i32 = 500;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Init,
    Add(u8),
    Produce(u8),
    Commit,
    Abort,
}

#[derive(Debug)]
pub(super) struct Instance {
    /// The request that is waiting for its response.
    pub(super) call: Call,
    pub(super) producer: ProducerIdAndEpoch,
    version: TransactionVersion,
    sequences: [i32; 2],
    transaction: usize,
    /// The remaining steps. The request of the first step is in flight.
    steps: VecDeque<Step>,
}

impl Instance {
    pub(super) fn start(instance: usize, version: TransactionVersion, events: &mut Events) -> Self {
        let started = Self {
            call: Call { instance, serial: 0 },
            producer: ProducerIdAndEpoch::NONE,
            version,
            sequences: [0; 2],
            transaction: 0,
            steps: [Step::Init].into(),
        };
        started.send(events);
        started
    }

    /// Handles a response and sends the next request. Returns false if this producer instance has ended.
    pub(super) fn on_response(
        &mut self,
        result: Result<ProducerIdAndEpoch, ErrorCode>,
        history: &mut History,
        events: &mut Events,
    ) -> bool {
        self.call.serial += 1;
        let Some(step) = self.steps.pop_front() else {
            return false;
        };
        match (step, result) {
            (_, Ok(producer)) => self.on_success(step, producer, history),
            (
                _,
                Err(ErrorCode::NotCoordinator | ErrorCode::NotLeaderOrFollower | ErrorCode::ConcurrentTransactions),
            ) => self.steps.push_front(step),
            (Step::Init | Step::Commit | Step::Abort, Err(_)) => return false,
            _ if self.version == V2 => self.steps = [Step::Abort].into(),
            // The timed-out batch may still arrive. Only a new producer epoch keeps it out of the next transaction
            // (KIP-360).
            (_, Err(ErrorCode::RequestTimedOut)) => self.steps = [Step::Abort, Step::Init].into(),
            _ => self.steps = [Step::Init].into(),
        }
        if self.steps.is_empty() {
            self.begin(history, events);
        }
        if step != Step::Commit && self.steps.front() == Some(&Step::Commit) {
            let is_fenced = history.newest > Some(self.producer);
            history.transactions[self.transaction].stage = if is_fenced { Stage::Fenced } else { Stage::Committing };
        }
        self.send(events);
        true
    }

    fn on_success(&mut self, step: Step, producer: ProducerIdAndEpoch, history: &mut History) {
        match step {
            Step::Init => history.newest = history.newest.max(Some(producer)),
            Step::Produce(partition) => self.sequences[usize::from(partition)] += 1,
            Step::Commit => history.transactions[self.transaction].stage = Stage::Committed,
            Step::Add(_) | Step::Abort => {}
        }
        if producer != self.producer {
            (self.producer, self.sequences) = (producer, [0; 2]);
        }
    }

    fn begin(&mut self, history: &mut History, events: &mut Events) {
        let records = events.dice.random_range(1..=3);
        self.transaction = history.transactions.len();
        history.transactions.push(Transaction {
            records,
            stage: Stage::Uncommitted,
        });
        for _ in 0..records {
            let partition = events.dice.random_range(0..2);
            if self.version == V1 && !self.steps.contains(&Step::Add(partition)) {
                self.steps.push_back(Step::Add(partition));
            }
            self.steps.push_back(Step::Produce(partition));
        }
        self.steps.push_back(if events.dice.random_ratio(1, 4) {
            Step::Abort
        } else {
            Step::Commit
        });
    }

    fn send(&self, events: &mut Events) {
        let Self {
            call,
            producer,
            version,
            transaction,
            ..
        } = *self;
        let Some(&step) = self.steps.front() else { return };
        let connection = (events.now.0.unsigned_abs() << 32) | u64::from(call.serial);
        let operation = match step {
            Step::Init => ProducerOperation::Init(InitProducerId {
                timeout_ms: TIMEOUT_MS,
                expected: (producer != ProducerIdAndEpoch::NONE).then_some(producer),
            }),
            Step::Add(partition) => ProducerOperation::Add(AddPartitions {
                connection: Some(connection),
                producer,
                partitions: vec![name(partition)],
                topic_ids: Vec::new(),
                version,
            }),
            Step::Commit | Step::Abort => ProducerOperation::End(EndTransaction {
                // The coordinator sets it on arrival.
                next_connection: 0,
                connection: Some(connection),
                producer,
                commit: step == Step::Commit,
                version,
            }),
            Step::Produce(partition) => {
                if events.dice.random_ratio(1, 3) {
                    events.within(100, Event::Response(call, Err(ErrorCode::RequestTimedOut)));
                }
                let sequence = self.sequences[usize::from(partition)];
                return events.send(Event::Produce(Batch {
                    call,
                    to: name(partition),
                    producer,
                    sequence,
                    version,
                    transaction,
                }));
            }
        };
        events.send(Event::Request(Caller::Producer(call), operation));
    }
}

fn name(partition: u8) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new("t"),
        partition: PartitionIndex(partition.into()),
    }
}
