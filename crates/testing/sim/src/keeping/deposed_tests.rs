//! Scripted runs with a leader that may have a successor (BARRIER-1). Below level 6 there is no read barrier, which shows
//! that each script reaches its fault.

use std::sync::Arc;
use std::time::Duration;

use records::{BatchBuilder, NewRecord};
use types::{ErrorCode, TimestampMs, TopicIdPartition};
use wire::messages::OffsetCommitResponse;

use super::offsets::{COMMIT_VERSION, Committer, FETCH_VERSION};
use super::schedule::UNTIL_STARTED_MS;
use super::scripted_tests::{Outcome, Script, keeps_the_promises, scenario};
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::invariants::Violation;
use crate::run::run_with;
use crate::transactions::Router;
use crate::view::OFFSETS_TOPIC;
use crate::world::{Scenario, World};

const ANSWER: Duration = Duration::from_secs(3);
/// A request and a round trip between the nodes take less. The next regular heartbeat usually comes later.
const QUICK_MS: u64 = 40;

fn needs_the_barrier(script: Script, promise: &str) {
    keeps_the_promises(script);
    let starts_old = true;
    let violation = run_with(
        Scenario {
            starts_old,
            ..scenario(None)
        },
        1,
        script,
    )
    .violation;
    assert!(violation.as_ref().is_some_and(|it| it.id == promise), "{violation:?}");
}

fn others(node: NodeId) -> [NodeId; 2] {
    [node % 3 + 1, (node + 1) % 3 + 1]
}

impl World {
    fn committer(&mut self) -> Committer {
        Committer {
            router: Router::new(self.clients.clone(), self.seed()),
            ledger: Arc::clone(&self.keeping.ledger),
        }
    }

    fn commit(&mut self, id: TopicIdPartition, offset: i64) -> Outcome {
        let mut committer = self.committer();
        self.perform("a commit", async move { committer.commit(id, offset).await })
    }

    fn coordinator(&self) -> Option<NodeId> {
        let id = self.first_partition(OFFSETS_TOPIC).ok()?;
        Some(self.invariants.newest()?.partition(id)?.leader?.0)
    }

    /// The group's offset, unless this node refuses the request.
    fn offset_at(&mut self, node: NodeId, id: TopicIdPartition) -> Result<Option<i64>, Violation> {
        let mut committer = self.committer();
        let request = committer.fetch_request(id);
        self.perform("a fetch", async move {
            let sent = committer.router.client.call(node, FETCH_VERSION, &request, ANSWER);
            let response = sent.await.unwrap();
            (response.error_code == 0).then(|| response.topics[0].partitions[0].committed_offset)
        })
    }

    /// Cuts the node off from the other nodes, but not from the clients.
    fn cut_off(&mut self, node: NodeId) -> Outcome {
        for other in others(node) {
            self.inflict(Fault::CutPair(node, other, 60_000))?;
        }
        Ok(())
    }

    fn expect_quick_offsets(&mut self, node: NodeId, id: TopicIdPartition, offset: i64) -> Outcome {
        for _ in 0..3 {
            let began_ms = self.now_ms;
            assert_eq!(self.offset_at(node, id)?, Some(offset));
            assert!(self.now_ms - began_ms <= QUICK_MS, "{} ms", self.now_ms - began_ms);
        }
        Ok(())
    }

    fn expect_no_old_offset(&mut self, node: NodeId, id: TopicIdPartition) -> Outcome {
        // The commit must not reach the old coordinator, because its reads would wait for that record.
        self.wait("no successor is elected", |world| {
            world.coordinator().is_some_and(|it| it != node)
        })?;
        let (successor, mut committer) = (self.coordinator().unwrap(), self.committer());
        let request = committer.commit_request(id, 2);
        self.perform("the successor's commit", async move {
            let client = &mut committer.router.client;
            let is_done = |it: OffsetCommitResponse| it.topics[0].partitions[0].error_code == 0;
            while !client
                .call(successor, COMMIT_VERSION, &request, ANSWER)
                .await
                .is_ok_and(is_done)
            {
                client.back_off().await;
            }
        })?;
        self.keeping.ledger.lock().group_offsets.insert(id, 2);
        let found = self.offset_at(node, id)?;
        self.end_chaos();
        found.map_or(Ok(()), |old| {
            Err(Violation::new("GRP-1", format!("node {node} reports {old}")))
        })
    }
}

#[test]
fn a_deposed_coordinator_reports_no_offsets() {
    let script = |world: &mut World| {
        let id = world.create(&[1, 2, 3], &[])?;
        world.commit(id, 1)?;
        let old = world.coordinator().unwrap();
        world.expect_quick_offsets(old, id, 1)?;
        world.cut_off(old)?;
        world.expect_no_old_offset(old, id)
    };
    needs_the_barrier(script, "GRP-1");
}

#[test]
fn a_coordinator_alone_in_its_isr_reports_offsets_only_while_it_reaches_the_controller() {
    let script = |world: &mut World| {
        let id = world.create(&[1, 2, 3], &[])?;
        world.commit(id, 1)?;
        let (old, offsets) = (world.coordinator().unwrap(), world.first_partition(OFFSETS_TOPIC)?);
        let [eligible, outdated] = others(old);
        world.restart_with_broker(outdated, false)?;
        world.wait("a follower stays in the ISR", |world| world.isr_size(offsets) == 2)?;
        world.run_for(1_000)?;
        world.inflict(Fault::Kill(vec![(eligible, UNTIL_STARTED_MS)]))?;
        world.wait("a follower stays in the ISR", |world| world.isr_size(offsets) == 1)?;
        world.run_for(1_000)?;
        world.expect_quick_offsets(old, id, 1)?;
        world.cut_off(old)?;
        world.start_after(eligible, 0);
        world.restart_with_broker(outdated, true)?;
        world.expect_no_old_offset(old, id)
    };
    needs_the_barrier(script, "GRP-1");
}

#[test]
fn a_silent_follower_does_not_block_the_offsets() {
    keeps_the_promises(|world| {
        let id = world.create(&[1, 2, 3], &[])?;
        world.commit(id, 1)?;
        let (node, active) = (world.coordinator().unwrap(), world.active_controller());
        let silent = others(node).into_iter().find(|it| Some(*it) != active).unwrap();
        world.inflict(Fault::Freeze(silent, 1_000))?;
        let began_ms = world.now_ms;
        assert_eq!(world.offset_at(node, id)?, Some(1));
        assert!(world.now_ms - began_ms < 500);
        Ok(())
    });
}

#[test]
fn only_a_confirmed_leader_refuses_a_sequence() {
    let script = |world: &mut World| {
        // The active controller's node could confirm itself for as long as its lease rules out a successor.
        let active = world.active_controller().unwrap();
        let [leader, other] = others(active);
        let id = world.create(&[leader, other, active], &[])?;
        let producer = world.producer(None);
        let known = world.write(producer, vec![(1, true)], None)?.identity;
        // For 5 s after an election, every gap gets a retriable error (ADM-5).
        world.run_for(5_500)?;
        let send_with_gap = |world: &mut World| {
            let mut batch = BatchBuilder::new().producer(known.id, known.epoch, 5);
            batch.append(NewRecord::new(TimestampMs(0), "key", "value"));
            let mut producer = world.producer(None);
            world.perform("a write", async move {
                producer.produce(id, batch.finish().ok()).await.unwrap().0
            })
        };
        assert_eq!(send_with_gap(world)?, ErrorCode::OutOfOrderSequenceNumber);
        world.cut_off(leader)?;
        let code = send_with_gap(world)?;
        world.end_chaos();
        let is_retriable = code == ErrorCode::NotLeaderOrFollower;
        is_retriable
            .then_some(())
            .ok_or_else(|| Violation::new("IDEM", code.to_string()))
    };
    needs_the_barrier(script, "IDEM");
}

#[test]
fn commits_on_one_connection_keep_their_order() {
    keeps_the_promises(|world| {
        let id = world.create(&[1, 2, 3], &[])?;
        world.commit(id, 0)?;
        let (node, mut committer) = (world.coordinator().unwrap(), world.committer());
        world.perform("the commits", async move {
            let connection = committer.router.client.connection(node).await.unwrap();
            for last in [3, 9, 70] {
                let mut due = Vec::new();
                for offset in 1..=last {
                    let request = committer.commit_request(id, offset);
                    due.push(connection.send(COMMIT_VERSION, &request).await.unwrap());
                }
                for response in due {
                    response.answer(ANSWER).await.unwrap();
                }
                assert_eq!(committer.fetch(id).await, Some(last));
            }
            committer.commit(id, 100).await;
        })
    });
}
