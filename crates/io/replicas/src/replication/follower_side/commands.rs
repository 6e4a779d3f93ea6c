//! The commands that wait for the task of a replication stream.
//!
//! Applying metadata must never wait for a stream, and a lost command would leave a partition without replication. So
//! the queue has one place for each partition, in which a newer command replaces those that it makes obsolete.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::mpsc;
use types::TopicIdPartition;

use crate::partition::FollowTurn;

/// A command for the task that runs one replication stream.
#[derive(Debug)]
pub(super) enum LaneCommand {
    /// Follow a partition's leader.
    Follow(FollowTurn),
    /// Stop following the partition.
    Unfollow(TopicIdPartition),
}

/// The commands for one partition, in the order of the fields.
#[derive(Debug, Default)]
struct Waiting {
    unfollow: bool,
    follow: Option<FollowTurn>,
}

type Queue = Arc<Mutex<BTreeMap<TopicIdPartition, Waiting>>>;

#[derive(Debug, Clone)]
pub(super) struct CommandSender {
    queue: Queue,
    wake: mpsc::Sender<()>,
}

#[derive(Debug)]
pub(super) struct Commands {
    queue: Queue,
    woken: mpsc::Receiver<()>,
}

impl CommandSender {
    pub(super) fn send(&self, command: LaneCommand) {
        match command {
            LaneCommand::Follow(turn) => {
                let mut queue = self.queue.lock();
                let waiting = queue.entry(turn.partition.id()).or_default();
                // The other stream may hand over an older command (REPL-4).
                if waiting.follow.as_ref().is_none_or(|other| other.number <= turn.number) {
                    waiting.follow = Some(turn);
                }
            }
            LaneCommand::Unfollow(id) => {
                let waiting = Waiting {
                    unfollow: true,
                    follow: None,
                };
                self.queue.lock().insert(id, waiting);
            }
        }
        // A full channel already holds a wake-up.
        let _ = self.wake.try_send(());
    }
}

impl Commands {
    pub(super) fn channel() -> (CommandSender, Self) {
        let (queue, (wake, woken)) = (Queue::default(), mpsc::channel(1));
        let sender = CommandSender {
            queue: Arc::clone(&queue),
            wake,
        };
        (sender, Self { queue, woken })
    }

    pub(super) fn try_recv(&self) -> Option<LaneCommand> {
        let mut queue = self.queue.lock();
        let mut first = queue.first_entry()?;
        let id = *first.key();
        if !std::mem::take(&mut first.get_mut().unfollow) {
            return first.remove().follow.map(LaneCommand::Follow);
        }
        if first.get().follow.is_none() {
            first.remove();
        }
        Some(LaneCommand::Unfollow(id))
    }

    /// Waits for a command. Returns `None` when none is left and all senders are gone. Cancelling it loses no command.
    pub(super) async fn recv(&mut self) -> Option<LaneCommand> {
        tokio::task::coop::consume_budget().await;
        loop {
            if let Some(command) = self.try_recv() {
                return Some(command);
            }
            self.woken.recv().await?;
        }
    }
}

#[cfg(test)]
mod tests {
    use types::{LeaderEpoch, PartitionIndex, TopicId, Uuid};

    use super::*;
    use crate::testing::LoneReplicas;

    #[tokio::test]
    async fn no_command_is_lost_while_the_task_is_blocked() {
        let (sender, mut commands) = Commands::channel();
        let topic_id = TopicId(Uuid::from_u128(1));
        for partition in (0..100_000).map(PartitionIndex) {
            sender.send(LaneCommand::Unfollow(TopicIdPartition { topic_id, partition }));
        }
        drop(sender);
        let mut count = 0;
        while commands.recv().await.is_some() {
            count += 1;
        }
        assert_eq!(count, 100_000);
    }

    #[tokio::test]
    async fn only_obsolete_commands_are_replaced() {
        let lone = LoneReplicas::with_topics(&["a"]).await;
        let partition = lone.replicas.partitions().remove(0);
        let (sender, commands) = Commands::channel();
        // A number stands for Follow, and 0 for Unfollow.
        for (sent, expected) in [([1, 3, 2], vec![3]), ([1, 0, 2], vec![0, 2]), ([0, 1, 0], vec![0])] {
            for number in sent {
                sender.send(match number {
                    0 => LaneCommand::Unfollow(partition.id()),
                    _ => LaneCommand::Follow(FollowTurn {
                        partition: Arc::clone(&partition),
                        leader_epoch: LeaderEpoch(1),
                        number,
                    }),
                });
            }
            let received = std::iter::from_fn(|| commands.try_recv()).map(|command| match command {
                LaneCommand::Follow(turn) => turn.number,
                LaneCommand::Unfollow(_) => 0,
            });
            assert_eq!(received.collect::<Vec<_>>(), expected);
        }
    }
}
