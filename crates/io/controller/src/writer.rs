//! The active controller's writer. It turns queued requests into metadata records, in order, and commits the records.
//!
//! Each request of a batch is evaluated against the current metadata image, plus the records of the requests before it.
//! The records of the whole batch become one Raft entry. Only a single large request is split into several entries
//! (BATCH-1 of `metadata::control`).
//!
//! - WRITE-1: at most one batch is in flight. A request is answered when its records are committed and applied on this
//!   controller.
//! - WRITE-2: the response to a request that produces no records waits until a majority confirms that this node is
//!   still the leader (ReadIndex). So a deposed controller never answers from outdated metadata.
//! - WRITE-3: a controller that loses leadership drops all decisions that aren't committed.
//! - WRITE-4: a batch that is in flight when leadership is lost is answered once its outcome is known. So a short stall
//!   of the controller fails no request.
//! - WRITE-5: once the cluster is formed or raised, the first record of each term is a mark (HISTORY-2 of `metadata`).

use std::sync::Arc;

use auditing::Collector;
use metadata::control::{
    AuditedChange, BatchDecision, ChangeKind, ChangeReport, ControlContext, Denial, Loads, MutationAccount,
    decide_batch,
};
use metadata::levels::Level;
use metadata::proto::control_request::Request;
use metadata::proto::{ControlRequest, ControlResponse, MarkHistoryRequest};
use parking_lot::Mutex;
use quota::Windows;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;
use types::MetadataOffset;

use crate::active::ControllerConfig;
use crate::mutation_quotas::MutationQuotas;
use crate::raft::{MetadataQuorum, ReadError, WriteError, WriteOutcome, run_blocking, run_for_records};
use crate::write_totals::WriteTotals;

/// Maximum number of requests whose metadata records are combined into one Raft entry. Their records stay far below the
/// size limit of an entry.
const BATCH_REQUESTS: usize = 256;

/// Why a request has no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum WriteFailure {
    /// None of the request's records were applied. The caller should retry on the active controller.
    #[error("the write wasn't carried out")]
    NotActive,
    /// Leadership was lost while the records were in flight, so they may or may not be committed.
    #[error("the write may or may not be committed")]
    Unknown,
}

type Answer = Result<ControlResponse, WriteFailure>;

/// A controller request that waits in the writer's queue.
#[derive(Debug)]
pub(crate) struct WriteRequest {
    pub(crate) request: ControlRequest,
    pub(crate) reply: oneshot::Sender<Answer>,
}

/// Submits requests to the writer.
#[derive(Debug, Clone)]
pub(crate) struct WriterHandle(mpsc::Sender<WriteRequest>);

impl WriterHandle {
    /// Size of the writer's request queue. `submit` waits while the queue is full.
    const DEPTH: usize = 4096;

    pub(crate) fn channel() -> (Self, mpsc::Receiver<WriteRequest>) {
        let (tx, rx) = mpsc::channel(Self::DEPTH);
        (Self(tx), rx)
    }

    /// Queues the request, and waits until the controller has handled it and committed its metadata records.
    pub(crate) async fn submit(&self, request: ControlRequest) -> Answer {
        let (reply, answer) = oneshot::channel();
        self.0
            .send(WriteRequest { request, reply })
            .await
            .map_err(|_| WriteFailure::NotActive)?;
        answer.await.unwrap_or(Err(WriteFailure::Unknown))
    }
}

/// A batch of handled requests whose responses wait until their metadata records are committed.
struct Waiting {
    replies: Vec<oneshot::Sender<Answer>>,
    decision: BatchDecision,
    audit: Arc<Collector>,
}

impl Waiting {
    fn answer(self, outcome: Result<(), WriteFailure>) {
        if outcome.is_ok() {
            self.decision.reports.iter().for_each(log_changes);
            self.decision.changes.iter().for_each(log_audited);
            for denial in &self.decision.denials {
                log_denial(denial, &self.audit);
            }
        }
        let mut responses = self.decision.responses.into_iter();
        for reply in self.replies {
            let answer = outcome.and_then(|()| responses.next().ok_or(WriteFailure::Unknown));
            let _ = reply.send(answer);
        }
    }

    /// Answers the requests of a batch that was being committed when leadership was lost, once the outcome is known. If
    /// the batch was discarded, the requests can be retried on the next active controller.
    async fn answer_by_outcome(self, quorum: MetadataQuorum, term: u64, decided_on: MetadataOffset) {
        let fate = quorum.write_outcome(term, decided_on, &self.decision.records).await;
        let (write_outcome, answer) = match fate {
            Some(WriteOutcome::Written(_)) => ("committed", Ok(())),
            Some(WriteOutcome::Discarded) => ("discarded", Err(WriteFailure::NotActive)),
            None => ("unknown", Err(WriteFailure::Unknown)),
        };
        tracing::info!(
            raft_term = term, metadata_offset = %decided_on, write_outcome,
            "lost the quorum's leadership during a metadata write"
        );
        self.answer(answer);
    }
}

/// The task that turns controller requests into metadata records and commits them.
pub(crate) struct Writer {
    quorum: MetadataQuorum,
    config: Arc<ControllerConfig>,
    random: StdRng,
    mutations: MutationQuotas,
    loads: watch::Receiver<Loads>,
    /// The last term in which this writer has committed its mark (WRITE-5).
    marked_term: Option<u64>,
    pub(crate) totals: Arc<Mutex<WriteTotals>>,
}

impl Writer {
    pub(crate) fn new(quorum: MetadataQuorum, config: Arc<ControllerConfig>, loads: watch::Receiver<Loads>) -> Self {
        let random = StdRng::seed_from_u64(config.seed);
        let windows = config.mutation_windows;
        let mutations = MutationQuotas::new(Windows::new(windows.windows, windows.window));
        Self {
            quorum,
            config,
            random,
            mutations,
            loads,
            marked_term: None,
            totals: Arc::default(),
        }
    }

    /// Handles the queued requests in batches, until all senders of `requests` are dropped.
    pub(crate) async fn run(mut self, mut requests: mpsc::Receiver<WriteRequest>) {
        let mut waiting = Vec::new();
        while requests.recv_many(&mut waiting, BATCH_REQUESTS).await > 0 {
            self.write(std::mem::take(&mut waiting)).await;
        }
    }

    async fn write(&mut self, batch: Vec<WriteRequest>) {
        let (mut requests, mut replies): (Vec<ControlRequest>, Vec<oneshot::Sender<Answer>>) = batch
            .into_iter()
            .map(|waiting| (waiting.request, waiting.reply))
            .unzip();
        while !requests.is_empty() {
            let leadership = self.quorum.leadership().borrow().clone();
            if !leadership.active {
                for reply in replies {
                    let _ = reply.send(Err(WriteFailure::NotActive));
                }
                return;
            }
            let applied = self.quorum.images().borrow().clone();
            let marks = applied.image.level() >= Level::OLDEST && self.marked_term != Some(leadership.term);
            if marks {
                let controller_id = leadership.leader.as_ref().map_or(-1, |(id, _)| id.0);
                requests.insert(0, Request::MarkHistory(MarkHistoryRequest { controller_id }).into());
                replies.insert(0, oneshot::channel().0);
            }
            let decision = run_blocking(|| self.decide(&applied.image, &requests));
            let decided = decision.responses.len().clamp(1, requests.len());
            let outcome = if decision.records.is_empty() {
                match self.quorum.read_barrier().await {
                    Ok(_) => Ok(()),
                    Err(ReadError::NotLeader) => Err(WriteFailure::NotActive),
                    Err(ReadError::Fatal(_)) => Err(WriteFailure::Unknown),
                }
            } else {
                self.commit(leadership.term, applied.offset, &decision).await
            };
            if marks && outcome.is_ok() {
                self.marked_term = Some(leadership.term);
            }
            let waiting = Waiting {
                replies: replies.drain(..decided).collect(),
                decision,
                audit: Arc::clone(&self.config.audit),
            };
            if outcome == Err(WriteFailure::Unknown) && waiting.decision.entries().len() == 1 {
                // Wait for the outcome in a separate task, so that the writer can handle the next requests.
                let quorum = self.quorum.clone();
                tokio::spawn(waiting.answer_by_outcome(quorum, leadership.term, applied.offset));
            } else {
                // This also frees the records, and the image that they were tried on.
                run_for_records(waiting.decision.records.len(), || waiting.answer(outcome));
            }
            requests.drain(..decided);
            if marks && decided == 1 && outcome.is_err() {
                // No client's request was decided. Without this return, the loop could retry the mark for ever.
                for reply in replies {
                    let _ = reply.send(Err(WriteFailure::NotActive));
                }
                return;
            }
        }
    }

    /// Commits the entries of a batch in order. Each entry builds on the previous one, so the first failure ends the
    /// batch.
    async fn commit(
        &self,
        term: u64,
        decided_on: MetadataOffset,
        decision: &BatchDecision,
    ) -> Result<(), WriteFailure> {
        let (mut offset, mut reports) = (decided_on, decision.reports.as_slice());
        for entry in run_for_records(decision.records.len(), || decision.entries()) {
            let began = Instant::now();
            offset = self.quorum.write(term, offset, entry).await.map_err(|error| {
                let failure = failure(&error);
                // If earlier entries of the batch are committed, the request was partly applied. Report its outcome as
                // unknown.
                if offset > decided_on {
                    WriteFailure::Unknown
                } else {
                    failure
                }
            })?;
            self.totals.lock().add(entry, began.elapsed());
            // They count with the first entry, so that a batch that fails halfway hides none.
            self.totals.lock().add_elections(std::mem::take(&mut reports));
        }
        Ok(())
    }

    fn decide(&mut self, image: &metadata::MetadataImage, requests: &[ControlRequest]) -> BatchDecision {
        let disks = self.loads.borrow().disks();
        let replica_limits = self.loads.borrow().replica_limits();
        let mut context = ControlContext {
            now: self.config.clock.now(),
            disks: &disks,
            replica_limits: &replica_limits,
            defaults: &self.config.defaults,
            random: &mut || self.random.next_u64(),
            config_rules: self.config.config_rules.as_ref(),
            mutations: &mut self.mutations,
            account: MutationAccount::default(),
        };
        decide_batch(image, requests, &mut context)
    }
}

/// Logs the fields as strings, so that control characters from clients are escaped.
fn log_audited(change: &AuditedChange) {
    let AuditedChange {
        event,
        subject,
        principal,
        host,
    } = change;
    tracing::info!(subject, principal, host, "{event}");
}

/// Logs a denial under the target of the brokers' audit log, and counts it in the audit trail.
pub(crate) fn log_denial(denial: &Denial, audit: &Collector) {
    audit.count(|| denial.record.clone());
    tracing::info!(target: "kafka.authorizer.logger", "{denial}");
}

fn log_changes(report: &ChangeReport) {
    let (partition_count, reason, examples) = (report.partitions, &report.reason, report.first.join("; "));
    match report.kind {
        ChangeKind::UncleanElection => {
            tracing::warn!(
                partition_count,
                reason,
                examples,
                effect = "acknowledged records may be lost",
                "performed an unclean leader election"
            );
        }
        ChangeKind::LeaderLost => tracing::info!(partition_count, reason, examples, "partitions have no leader"),
        ChangeKind::LeaderElected => tracing::info!(partition_count, reason, examples, "elected leaders"),
        ChangeKind::IsrShrank => tracing::info!(partition_count, reason, examples, "shrank the ISR"),
        ChangeKind::IsrExpanded => tracing::info!(partition_count, reason, examples, "expanded the ISR"),
    }
}

fn failure(error: &WriteError) -> WriteFailure {
    match error {
        // Leadership has changed, or this node is stopping. The caller retries.
        WriteError::NotLeader => WriteFailure::NotActive,
        WriteError::Unknown => WriteFailure::Unknown,
        // Another controller has changed the metadata since the records were computed. The caller retries, so that they
        // are computed from the new metadata.
        WriteError::Refused { .. } => WriteFailure::NotActive,
        WriteError::TooLarge { .. } | WriteError::Invalid(_) => {
            tracing::warn!(%error, "failed to write a batch of metadata records");
            WriteFailure::NotActive
        }
        // The quorum itself reports the fatal error (unless the node is stopping), so it isn't logged here.
        WriteError::Fatal(_) => WriteFailure::Unknown,
    }
}

#[cfg(test)]
#[path = "writer_tests.rs"]
pub(crate) mod tests;
