//! The loop of a transactional client, which is either a writer or a copy job. A writer produces new records, and a
//! copy job consumes them and produces copies. Each transaction is committed, aborted, or abandoned by a simulated
//! producer crash.
//!
//! After any error, the client starts a new producer instance with the same transactional id, as a restarted
//! application does.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use history::{Decision, Event, Isolation, RecordId, TransactionEvent, TransactionId};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::instance::Instance;
use super::reader::{Reader, Received};
use super::setup::{COPY_JOBS, INPUTS, OUTPUTS, PARTITIONS, TRANSACTION_TIMEOUT, WRITERS, name};
use crate::mirror::Mover;
use crate::plan::Plan;
use crate::recorder::Recorder;

/// The most records in a writer's transaction.
const RECORDS_MAX: u32 = 6;
/// The maximum number of records that a client consumes for one transaction.
const READS_MAX: usize = 1_000;
/// The longest time that a client spends consuming for one transaction, in milliseconds. This time determines how many
/// transactions a client runs per second.
const READ_MS_MAX: u64 = 300;
/// The pause after an error.
const BACKOFF: Duration = Duration::from_millis(100);
/// A copy job replaces its consumer after this many failures in a row to fetch its offsets. After all brokers were down,
/// a consumer of librdkafka 2.12 may never reach its coordinator again. A fault of the cluster stops the new one, too.
const RESUMES_PER_CONSUMER: u32 = 3;
/// The `transaction.timeout.ms` of the transaction that `leave_orphan` leaves open at the end of the run. One second is
/// the lowest value that librdkafka accepts.
const ORPHAN_TIMEOUT: Duration = Duration::from_secs(1);

/// Flags that tell all transactional clients to stop.
#[derive(Debug, Default)]
pub(super) struct Signals {
    /// When set, writers commit one more transaction, and copy jobs continue to the end of their input.
    pub(super) finish: AtomicBool,
    /// Set when the run is over. Clients then stop retrying.
    pub(super) give_up: AtomicBool,
}

/// The reason why a producer instance ends without an error.
enum Exit {
    /// The client has finished its work.
    Done,
    /// A new producer instance with the same transactional id takes over.
    Replaced,
    /// The client moves to the new cluster. It has no open transaction and no zombie.
    Moves,
    /// The producer instance freezes in this transaction. It continues as a zombie after its successor has fenced it.
    Frozen(TransactionId),
}

/// A transactional client: a writer or a copy job, with its own transactional id and its own consumer.
pub(super) struct Client {
    number: u16,
    plan: Plan,
    recorder: Recorder,
    signals: Arc<Signals>,
    reader: Reader,
    failed_resumes: u32,
    random: SmallRng,
    begun: u32,
    /// The open transaction, if any. It is kept so that the history can name it after an error.
    current: Option<TransactionId>,
    zombie: Option<(Instance, TransactionId)>,
}

impl Client {
    pub(super) fn new(number: u16, plan: &Plan, recorder: &Recorder, signals: Arc<Signals>, seed: u64) -> Result<Self> {
        Ok(Self {
            number,
            plan: plan.clone(),
            recorder: recorder.clone(),
            signals,
            reader: reader(number, plan, recorder)?,
            failed_resumes: 0,
            random: SmallRng::seed_from_u64(seed ^ u64::from(number)),
            begun: 0,
            current: None,
            zombie: None,
        })
    }

    /// Runs the client until its work is done. It then closes its consumer.
    pub(super) fn run(mut self) -> Result<()> {
        let result = self.run_instances();
        if let Some((zombie, _)) = self.zombie {
            zombie.kill();
        }
        self.reader.close(&format!("transactional client {}", self.number));
        result
    }

    /// Runs one producer instance after another, until the work is done.
    fn run_instances(&mut self) -> Result<()> {
        while !self.signals.give_up.load(Ordering::Relaxed) {
            let mut instance = Instance::new(&self.plan, &self.recorder, self.number, TRANSACTION_TIMEOUT)?;
            match self.work(&mut instance) {
                Ok(Exit::Done) => {
                    instance.kill();
                    return if self.number == WRITERS.start {
                        self.leave_orphan()
                    } else {
                        Ok(())
                    };
                }
                Ok(Exit::Replaced) => instance.kill(),
                Ok(Exit::Moves) => {
                    instance.kill();
                    self.move_over()?;
                }
                Ok(Exit::Frozen(id)) => self.zombie = Some((instance, id)),
                Err(error) => {
                    self.on_error(&error);
                    instance.kill();
                    std::thread::park_timeout(BACKOFF);
                }
            }
        }
        Ok(())
    }

    /// A writer's new reader begins at offset 0, so it reads on the new cluster what it has read on the source (MIR-3).
    fn move_over(&mut self) -> Result<()> {
        self.plan.move_over(Mover::Transactional(self.number));
        let new = reader(self.number, &self.plan, &self.recorder)?;
        std::mem::replace(&mut self.reader, new).close(&format!("transactional client {} on the source", self.number));
        Ok(())
    }

    fn work(&mut self, instance: &mut Instance) -> Result<Exit> {
        instance.initialize(self.number)?;
        self.wake_zombie();
        self.resume()?;
        while !self.signals.give_up.load(Ordering::Relaxed) {
            if self.plan.must_move(Mover::Transactional(self.number)) {
                return Ok(Exit::Moves);
            }
            let finishing = self.signals.finish.load(Ordering::Relaxed);
            let id = if !self.is_copy_job() {
                self.write(instance)?
            } else if let Some(id) = self.copy(instance)? {
                id
            } else if self.reader.unfinished().is_empty() {
                // Call `resume` once more, because it fetches the committed offsets. That adds the offsets that the
                // last transaction committed to the history.
                self.resume()?;
                self.recorder.transaction(TransactionEvent::CopiedAll(self.number));
                return Ok(Exit::Done);
            } else {
                continue;
            };
            if !finishing && self.random.random_ratio(1, 15) {
                self.die(id);
                return Ok(if self.random.random() {
                    Exit::Frozen(id)
                } else {
                    Exit::Replaced
                });
            }
            let aborts = !finishing && self.random.random_ratio(1, 6);
            instance.end(id, if aborts { Decision::Abort } else { Decision::Commit })?;
            self.current = None;
            if aborts {
                self.resume()?;
            } else if finishing && !self.is_copy_job() {
                return Ok(Exit::Done);
            }
        }
        Ok(Exit::Replaced)
    }

    /// Begins a transaction and produces new records. The client then consumes while the transaction is open, to test
    /// that it receives no uncommitted records.
    fn write(&mut self, instance: &mut Instance) -> Result<TransactionId> {
        let id = self.begin(instance)?;
        for _ in 0..self.random.random_range(1..=RECORDS_MAX) {
            instance.send(id, self.random.random_range(INPUTS), None)?;
        }
        instance.flush()?;
        self.read(id);
        Ok(id)
    }

    /// Consumes input records, begins a transaction and produces a copy of each. Returns `None` if there is no input.
    fn copy(&mut self, instance: &mut Instance) -> Result<Option<TransactionId>> {
        let inputs = self.read(self.next_id());
        if inputs.is_empty() {
            return Ok(None);
        }
        let id = self.begin(instance)?;
        for input in inputs {
            instance.send(id, self.random.random_range(OUTPUTS), Some(input))?;
        }
        instance.send_offsets(id, &self.reader)?;
        instance.flush()?;
        Ok(Some(id))
    }

    fn read(&mut self, by: TransactionId) -> Vec<RecordId> {
        let deadline = Instant::now() + Duration::from_millis(self.random.random_range(1..=READ_MS_MAX));
        let received = std::iter::from_fn(|| self.reader.next(deadline));
        let record = |received: Received| {
            self.recorder.transaction(TransactionEvent::Read {
                by,
                position: received.position,
                offset: received.offset,
                record: received.record,
            });
            received.record
        };
        received.take(READS_MAX).map(record).collect()
    }

    /// Makes a copy job continue reading at its committed offsets.
    fn resume(&mut self) -> Result<()> {
        if self.is_copy_job() {
            if self.failed_resumes == RESUMES_PER_CONSUMER {
                let new = reader(self.number, &self.plan, &self.recorder)?;
                std::mem::replace(&mut self.reader, new).abandon();
                self.failed_resumes = 0;
            }
            self.reader.resume().inspect_err(|_| self.failed_resumes += 1)?;
            self.failed_resumes = 0;
            self.recorder
                .transaction(TransactionEvent::OffsetsFetched(self.number, self.reader.positions()));
        }
        Ok(())
    }

    /// Makes the zombie, a frozen producer instance that its successor has fenced, try to commit its transaction. A
    /// writer's zombie sometimes sends another record first.
    fn wake_zombie(&mut self) {
        let Some((mut zombie, id)) = self.zombie.take() else {
            return;
        };
        let sent = if !self.is_copy_job() && self.random.random() {
            zombie.send(id, self.random.random_range(INPUTS), None)
        } else {
            Ok(())
        };
        if let Err(error) = sent.and_then(|()| zombie.end(id, Decision::Commit)) {
            self.recorder
                .transaction(TransactionEvent::Failed(id, error.to_string()));
        }
        zombie.kill();
    }

    /// Kills the producer during a transaction, and starts no successor. `read_committed` consumers can then reach the
    /// end of the partition only if the coordinator aborts the transaction when it times out.
    fn leave_orphan(&mut self) -> Result<()> {
        let mut instance = Instance::new(&self.plan, &self.recorder, self.number, ORPHAN_TIMEOUT)?;
        match instance
            .initialize(self.number)
            .and_then(|()| self.write(&mut instance))
        {
            Ok(id) => self.die(id),
            Err(error) => self.on_error(&error),
        }
        instance.kill();
        Ok(())
    }

    fn begin(&mut self, instance: &mut Instance) -> Result<TransactionId> {
        let id = self.next_id();
        self.begun += 1;
        self.current = Some(id);
        instance.begin(id).map(|()| id)
    }

    fn die(&mut self, id: TransactionId) {
        self.current = None;
        self.recorder.transaction(TransactionEvent::ClientKilled(id));
    }

    fn on_error(&mut self, error: &anyhow::Error) {
        self.recorder.record(match self.current.take() {
            Some(id) => Event::Transaction(TransactionEvent::Failed(id, error.to_string())),
            None => Event::Note {
                text: format!("transactional client {}: {error}", self.number),
            },
        });
    }

    fn next_id(&self) -> TransactionId {
        TransactionId {
            client: self.number,
            number: self.begun,
        }
    }

    fn is_copy_job(&self) -> bool {
        COPY_JOBS.contains(&self.number)
    }
}

/// The consumer of a client. A copy job reads only the inputs.
fn reader(number: u16, plan: &Plan, recorder: &Recorder) -> Result<Reader> {
    let partitions = if COPY_JOBS.contains(&number) {
        INPUTS.end
    } else {
        PARTITIONS
    };
    Reader::new(
        plan,
        recorder,
        &name(plan, number),
        Isolation::ReadCommitted,
        partitions,
    )
}
