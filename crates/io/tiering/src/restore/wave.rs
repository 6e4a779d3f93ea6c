//! Restores many replicas together, so that each block of a journal is read once for all of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use ::tier::points::PlannedBlock;
use ::tier::proto::Point;
use bucket::catalogue::{load_journal_block, plan_journals};
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use tokio::time::{Instant, sleep};
use types::TopicIdPartition;

use super::replica::RestoredReplica;
use crate::Tier;
use crate::marks::PAUSE;
use crate::rounds::Stop;

/// The most replicas that download pieces, or blocks of journals that are downloaded, at a time.
pub(super) const AT_ONCE: usize = 16;
/// The memory of a replica that downloads a piece.
const PIECE_BYTES: usize = 8 << 20;
/// A block of a journal ends with the read that takes it past 2 MiB.
const JOURNAL_BLOCK_BYTES: usize = 3 << 20;
/// The marks of one request.
const MARKS_MAX: usize = 2_000;

struct Wave<'a> {
    tier: &'a Tier,
    /// The replicas that have lacked nothing so far.
    intact: BTreeMap<TopicIdPartition, RestoredReplica>,
}

/// Loads the replicas and lets them lead. Those that lack an object go on waiting (RESTORE-6).
pub(super) async fn restore(tier: &Tier, point: &Point, replicas: Vec<RestoredReplica>) {
    let began = Instant::now();
    let mut wave = Wave {
        tier,
        intact: replicas
            .into_iter()
            .map(|replica| (replica.partition.id(), replica))
            .collect(),
    };
    let blocks = wave.plan(point).await;
    wave.try_bad_blocks(&blocks).await;
    wave.for_each(|replica, tier| replica.begin(tier).boxed()).await;
    wave.append_journals(blocks).await;
    wave.for_each(|replica, tier| replica.end(tier).boxed()).await;
    let loaded: Vec<_> = wave
        .intact
        .values()
        .map(|replica| Arc::clone(&replica.partition))
        .collect();
    if !loaded.is_empty() && tier.replicas.finish_recovery(&loaded).await {
        wave.publish().await;
        tracing::info!(partition_count = loaded.len(), took = ?began.elapsed(), "restored partitions from the bucket");
    }
}

impl Wave<'_> {
    /// A restore takes the whole memory share of downloads, because no consumer needs it yet.
    fn downloads_at_once(&self, each_bytes: usize) -> usize {
        let limit = &self.tier.replicas.shared().budgets.limit;
        (limit.bytes_for(config::MemoryShare::Downloads) / each_bytes).clamp(1, AT_ONCE)
    }

    fn leave_out(&mut self, id: TopicIdPartition, stop: &Stop) {
        let Some(replica) = self.intact.remove(&id) else { return };
        if let Stop::Bucket(error) = stop {
            self.tier.skips.on_stopped(id, replica.finding(error));
        } else if self.tier.warnings.is_due("an interrupted load", Instant::now()) {
            tracing::warn!(topic = %replica.partition.topic(), partition = %id.partition, reason = %stop,
                hint = "if the disks are too small, empty them and append ,lazy to klamm.bucket.restore",
                "the restore of a partition begins again");
        }
    }

    /// Leaves out the replicas that would stop at the same block of a journal as before.
    async fn try_bad_blocks(&mut self, blocks: &[PlannedBlock]) {
        let tier = self.tier;
        for block in blocks {
            let key = (block.journal.clone(), block.range.start);
            let was_bad = tier.skips.bad_journals.lock().contains(&key);
            if was_bad && let Err(error) = tier.until_answered(|| load_journal_block(&*tier.bucket, block)).await {
                let stop = Stop::Bucket(error);
                for id in block.partitions().filter(|id| !tier.skips.is_allowed(*id)) {
                    self.leave_out(id, &stop);
                }
            }
        }
    }

    async fn plan(&mut self, point: &Point) -> Vec<PlannedBlock> {
        let (tier, ids) = (self.tier, Vec::from_iter(self.intact.keys().copied()));
        let planned = tier.until_answered(|| plan_journals(&*tier.bucket, point, &ids)).await;
        let (mut blocks, gaps) =
            planned.unwrap_or_else(|error| (Vec::new(), ids.iter().map(|id| (*id, error.clone())).collect()));
        for (id, error) in gaps {
            if let Some(Err(stop)) = self.intact.get_mut(&id).map(|replica| replica.lack_journal(error)) {
                self.leave_out(id, &stop);
            }
        }
        blocks.retain(|block| block.partitions().any(|id| self.intact.contains_key(&id)));
        blocks
    }

    async fn for_each(&mut self, work: for<'a> fn(&'a RestoredReplica, &'a Tier) -> BoxFuture<'a, Result<(), Stop>>) {
        let mut jobs = Vec::new();
        for (&id, replica) in &self.intact {
            jobs.push(work(replica, self.tier).map(move |result| (id, result)).boxed());
        }
        let results = stream::iter(jobs)
            .buffer_unordered(self.downloads_at_once(PIECE_BYTES))
            .collect::<Vec<_>>()
            .boxed();
        for (id, result) in results.await {
            if let Err(stop) = result {
                self.leave_out(id, &stop);
            }
        }
    }

    async fn append_journals(&mut self, blocks: Vec<PlannedBlock>) {
        let tier = self.tier;
        let mut blocks = stream::iter(blocks)
            .map(|block| async move {
                (
                    tier.until_answered(|| load_journal_block(&*tier.bucket, &block)).await,
                    block,
                )
            })
            .buffered(self.downloads_at_once(JOURNAL_BLOCK_BYTES));
        while !self.intact.is_empty()
            && let Some((parts, block)) = blocks.next().await
        {
            for replica in block.resumed.iter().filter_map(|id| self.intact.get(id)) {
                replica.pass_lost_journal();
            }
            let parts = parts.unwrap_or_else(|error| {
                tier.skips
                    .bad_journals
                    .lock()
                    .insert((block.journal.clone(), block.range.start));
                for id in block.partitions() {
                    if let Some(Err(stop)) = self.intact.get(&id).map(|replica| replica.lose(error.clone(), None)) {
                        self.leave_out(id, &stop);
                    }
                }
                Vec::new()
            });
            for (id, bytes) in parts {
                let Some(replica) = self.intact.get(&id) else { continue };
                if let Err(stop) = replica.append(tier, &block.journal, bytes).await {
                    self.leave_out(id, &stop);
                }
            }
        }
    }

    async fn publish(&self) {
        loop {
            let marks: Vec<_> = self
                .intact
                .values()
                .filter_map(RestoredReplica::proposal)
                .take(MARKS_MAX)
                .collect();
            if marks.is_empty() {
                return;
            }
            if self.tier.propose(marks).await.contains(&false) {
                sleep(PAUSE).await;
            }
        }
    }
}
