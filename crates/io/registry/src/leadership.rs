//! Proves that no other broker has taken over `_schemas`. A deposed leader would answer "not found" for a schema that
//! its successor has committed (SCH-2).
//!
//! The session lease is no proof, because the controller also moves the leadership of a broker that isn't fenced.

use futures::future::try_join_all;
use rpc::proto::schema_call::Call;
use subjects::TOPIC;
use tokio::time::Instant;
use types::{ErrorCode, LeaderEpoch};

use crate::Registry;
use crate::service::envelope;
use crate::shard::Shard;
use crate::topic::{PARTITION, partition_id};

impl Registry {
    /// Succeeds if no later leader had committed a record when the call began. The followers prove that in one round
    /// trip. If one of them is silent, the next heartbeat to the controller does (CONFIRM-1).
    pub(crate) async fn prove_leadership(&self, shard: &Shard) -> Result<(), ErrorCode> {
        let confirmed = self.replicas.shared().confirmation.wait_for(Instant::now());
        tokio::select! {
            biased;
            Some(()) = self.ask_successors(shard) => {}
            true = confirmed => {}
            else => return Err(ErrorCode::NotLeaderOrFollower),
        }
        shard.status().map(drop)
    }

    /// Asks each replica that the controller could have elected.
    async fn ask_successors(&self, shard: &Shard) -> Option<()> {
        let (image, leadership) = (self.image(), self.calls.leadership(TOPIC, PARTITION)?);
        let registration = image.partition(shard.id).filter(|it| it.leader_epoch == shard.epoch)?;
        let mut asked = Vec::new();
        for &replica in &registration.replicas {
            if replica != self.config.node_id && (registration.relies_on(replica) || shard.partition.waits_for(replica))
            {
                asked.push(
                    self.calls
                        .call_during(leadership, replica, envelope(Call::ConfirmEpoch(shard.epoch.0))),
                );
            }
        }
        try_join_all(asked).await.ok().map(drop)
    }

    /// Whether this broker's replica has never been in a later epoch. After a restart only its log can show that.
    pub(crate) fn is_in_epoch(&self, epoch: LeaderEpoch) -> bool {
        let replica = partition_id(&self.image()).and_then(|id| self.replicas.partition(id));
        replica.is_some_and(|it| it.status().leader_epoch == epoch && it.log_end().0 <= epoch)
    }
}
