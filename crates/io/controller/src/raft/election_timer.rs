//! Starts an election when the leader is silent, or the last election has no winner (RAFT-12).
//!
//! openraft's own timer has fixed timeouts. An election takes seven syncs in a row, so on slow disks that timer starts
//! the next one before the last can end. This timer needn't know how slow the others are. Every election begins with a
//! pre-vote, and a voter refuses that while it knows a reason to wait:
//!
//! - It is writing its vote.
//! - It has just voted for another node, which needs about as long to store its victory.
//! - It or the node that it follows is busy, and that explains the silence (SLACK-2).
//!
//! So an election that needs a slow voter goes at that voter's pace, and a quick majority waits for nobody. Refusing a
//! pre-vote is always safe, and each reason ends by itself.

use std::sync::Arc;
use std::time::Duration;

use openraft::Instant as _;
use tokio::time::{Instant, sleep};

use super::QuorumConfig;
use super::node::Node;
use super::runtime::RaftRandom;
use super::type_config::Metrics;

/// The pause after the second election in a row. It doubles with each further one.
const BACKOFF: Duration = Duration::from_millis(100);
/// Keeps a timeout of zero from using a whole core.
const TIMEOUT_MIN: Duration = Duration::from_millis(100);

/// Runs until the node stops.
pub(super) async fn run(node: Arc<Node>) {
    let mut leadership = node.leadership.subscribe();
    let (mut tried, mut led_term) = (Instant::now(), node.log.vote_term());
    let mut chance = RaftRandom::fraction();
    if led_term > 0 {
        // A restarted voter renews its leader's lease. After a restart of all, an earlier try would be refused, and
        // postpone the next.
        let lease = node.config.election_max.mul_f64(1.02 + RaftRandom::fraction() / 6.0);
        node.unless_stopped(sleep(lease)).await;
    }
    loop {
        let metrics = node.metrics();
        if metrics.current_leader.is_some() {
            led_term = metrics.current_term;
        }
        // A refused pre-vote raises no term. So a node that was cut off doesn't back off.
        let retry = retry_timeout(&node.config, metrics.current_term.saturating_sub(led_term), chance);
        let timeout = match metrics.last_leader_contact {
            Some(_) => silence_timeout(&node.config, chance),
            None => retry,
        };
        let left = if metrics.state.is_leader() {
            silence_timeout(&node.config, chance)
        } else {
            let next_try = (retry + node.config.delays.own_slack()).saturating_sub(tried.elapsed());
            node.wait_left(&metrics, timeout).max(next_try)
        };
        if left.is_zero() {
            // A voter that lost acknowledged entries in a disk restore could win without them (RAFT-8).
            if node.may_stand() {
                let _ = node.raft.trigger().elect(true).await;
            }
            (tried, chance) = (Instant::now(), RaftRandom::fraction());
            continue;
        }
        tokio::select! {
            biased;
            () = node.stopped() => return,
            _ = leadership.changed() => chance = RaftRandom::fraction(),
            () = sleep(left) => {}
        }
    }
}

/// How long a follower bears its leader's silence. It outlasts the lease. `chance` is from 0 to 1.
pub(super) fn silence_timeout(config: &QuorumConfig, chance: f64) -> Duration {
    let longest = config.fetch_timeout.max(config.election_max * 7 / 5);
    longest.mul_f64(0.75 + chance / 4.0)
}

/// How long a node without a leader waits, after this many elections in a row.
fn retry_timeout(config: &QuorumConfig, elections: u64, chance: f64) -> Duration {
    let doublings = elections.checked_sub(2);
    let backoff = doublings.map_or(Duration::ZERO, |doublings| BACKOFF * (1_u32 << doublings.min(24)));
    let longest = config.election_timeout.max(TIMEOUT_MIN) + backoff.min(config.election_backoff_max);
    longest.mul_f64(0.5 + chance / 2.0)
}

impl Node {
    /// Whether this node refuses pre-votes, for a reason that openraft's lease doesn't know.
    pub(super) fn has_reason_to_wait(&self) -> bool {
        let metrics = self.metrics();
        let timeout = match metrics.last_leader_contact {
            Some(_) => self.config.election_max,
            None => Duration::ZERO,
        };
        !self.wait_left(&metrics, timeout).is_zero()
    }

    /// What is left of `timeout` and of the reasons to wait, since the last sign of a leader or an election.
    fn wait_left(&self, metrics: &Metrics, timeout: Duration) -> Duration {
        let times = self.log.times();
        if times.is_writing_vote() {
            return self.config.heartbeat;
        }
        let chosen = metrics.vote.leader_id.voted_for;
        let (sign, slack) = if metrics.state.is_leader() {
            (metrics.last_quorum_acked, self.quorum_slack(metrics))
        } else {
            (metrics.last_leader_contact, self.wire.slack(chosen))
        };
        let left = |timeout: Duration, elapsed| (timeout + slack).saturating_sub(self.config.delays.awake(elapsed));
        let after_vote = times.last_vote().map(|vote| {
            let for_winner = if chosen == self.raft_id() {
                Duration::ZERO
            } else {
                vote.expected_of_others()
            };
            left(timeout + for_winner, vote.ended.elapsed())
        });
        sign.map(|at| left(timeout, at.elapsed()))
            .max(after_vote)
            .unwrap_or_default()
    }

    /// The slack within which a majority answers this leader.
    pub(super) fn quorum_slack(&self, metrics: &Metrics) -> Duration {
        let mut slacks = Vec::from_iter(
            metrics
                .membership_config
                .voter_ids()
                .map(|voter| self.wire.slack(voter)),
        );
        slacks.sort_unstable();
        slacks.get(slacks.len() / 2).copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elections_without_a_winner_back_off_up_to_the_limit() {
        let mut config = QuorumConfig::new(types::BrokerId(1), "test", 1, "/metadata");
        let longest = |config: &QuorumConfig| [1, 2, 3, 5, u64::MAX].map(|n| retry_timeout(config, n, 1.0).as_millis());
        assert_eq!(longest(&config), [1_000, 1_100, 1_200, 1_800, 2_000]);
        (config.election_timeout, config.election_backoff_max) = (Duration::ZERO, Duration::from_secs(9));
        assert_eq!(longest(&config), [100, 200, 300, 900, 9_100]);
    }
}
