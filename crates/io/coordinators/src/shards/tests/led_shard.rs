//! A shard's task on a [`FakeLog`].

use std::sync::Arc;

use metadata::MetadataImage;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use types::{Clock, LeaderEpoch, PartitionIndex, TimestampMs};

use super::FakeLog;
use crate::shards::coordinator_kind::{CoordinatorKind, Request, Response};
use crate::shards::image_view::ImageSource;
use crate::shards::shard_clock::ShardClock;
use crate::shards::shard_gate::ShardGate;
use crate::shards::shard_handle::{Operation, Phase, ShardHandle, Write};
use crate::shards::shard_log::ShardLog;
use crate::shards::shard_task::ShardTask;

#[derive(Debug)]
struct RuntimeClock(tokio::time::Instant);

impl Clock for RuntimeClock {
    fn now(&self) -> TimestampMs {
        TimestampMs(1_000_000 + self.0.elapsed().as_millis() as i64)
    }
}

/// An `ImageSource` whose metadata contains the given topics.
#[derive(Debug)]
struct Topics(&'static [&'static str]);

impl ImageSource for Topics {
    fn image(&self) -> Arc<MetadataImage> {
        Arc::new(replicas::testing::image(self.0))
    }
}

/// A shard that runs for one leader epoch, with its log, handle and task.
pub(in crate::shards) struct LedShard<Kind: CoordinatorKind> {
    pub(in crate::shards) log: Arc<FakeLog>,
    pub(in crate::shards) handle: ShardHandle<Kind>,
    pub(in crate::shards) task: JoinHandle<()>,
    pub(super) gate: ShardGate,
    pub(in crate::shards) memory: Arc<replicas::ClientMemory>,
}

impl<Kind: CoordinatorKind> LedShard<Kind> {
    /// Begins to load the shard in `leader_epoch`, in a cluster with `topics`.
    pub(in crate::shards) fn begin(
        kind: Kind,
        log: &Arc<FakeLog>,
        leader_epoch: i32,
        topics: &'static [&'static str],
    ) -> Self {
        let memory = Arc::default();
        let (task, handle) = ShardTask::new(
            Arc::new(kind),
            PartitionIndex(0),
            LeaderEpoch(leader_epoch),
            Arc::clone(log) as Arc<dyn ShardLog>,
            Arc::new(Topics(topics)),
            ShardClock::new(Arc::new(RuntimeClock(tokio::time::Instant::now()))),
            Arc::clone(&memory),
        );
        let gate = ShardGate::default();
        Self {
            log: Arc::clone(log),
            handle,
            task: tokio::spawn(task.behind(gate.clone()).run()),
            gate,
            memory,
        }
    }

    /// Waits until the shard is loaded.
    pub(in crate::shards) async fn active(&self) {
        while self.handle.state.phase() != Phase::Active {
            tokio::task::yield_now().await;
        }
    }

    /// Queues a request, without waiting for its response.
    pub(in crate::shards) async fn send(&self, request: Request<Kind>) -> oneshot::Receiver<Response<Kind>> {
        self.send_as(Write::Records, request).await
    }

    /// Queues a request that may belong to a transaction, without waiting for its response.
    pub(in crate::shards) async fn send_as(
        &self,
        write: Write,
        request: Request<Kind>,
    ) -> oneshot::Receiver<Response<Kind>> {
        let (response, responded) = oneshot::channel();
        self.handle
            .operations
            .send(Operation {
                request,
                write,
                response,
            })
            .await
            .unwrap();
        responded
    }

    /// Queues a request, and waits until its records are appended to the log.
    pub(in crate::shards) async fn write(&self, request: Request<Kind>) -> oneshot::Receiver<Response<Kind>> {
        let before = self.log.end();
        let responded = self.send(request).await;
        while self.log.end() == before {
            tokio::task::yield_now().await;
        }
        responded
    }
}
