//! The thread that receives all events of a `klamm verify` run. It writes them to the history, checks them as they
//! arrive, and updates the progress counters.
//!
//! The order of events matters. A record's `Sent` event is queued before the record is given to librdkafka, so a `Read`
//! event for that record can't precede it.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::Instant;

use anyhow::{Result, anyhow};
use history::{AckOutcome, Entry, Event, Ledger, QueueEvent, Timeline, TransactionEvent};

use super::history_file::HistoryWriter;
use super::plan::Plan;

/// The capacity of the event queue to the recorder's thread. Clients block while the queue is full.
const QUEUE: usize = 100_000;

/// Counters for the progress of the run.
#[derive(Debug, Default)]
pub(super) struct Counters {
    pub(super) acked: AtomicU64,
    pub(super) failed: AtomicU64,
    pub(super) read: AtomicU64,
    pub(super) faults: AtomicU64,
    /// The number of `Acked` events, by producer.
    acked_by: Vec<AtomicU64>,
    /// The sent and the acknowledged records, by partition.
    by_partition: Vec<[AtomicU64; 2]>,
    /// The number of `Read` events, by consumer or group. The members of a group share a counter, because a member
    /// without assigned partitions reads nothing and would look stuck.
    read_by: Vec<AtomicU64>,
    /// For each reader, the index of its counter in `read_by`.
    reader_places: Vec<usize>,
    /// The number of confirmed `Acknowledged` events, if the run has a share group.
    queue: Option<AtomicU64>,
}

impl Counters {
    fn of(plan: &Plan) -> Self {
        let some = |count: u16| (0..count).map(|_| AtomicU64::new(0)).collect();
        let consumers = usize::from(plan.consumers);
        let members =
            (0..plan.groups).flat_map(|group| vec![consumers + usize::from(group); usize::from(plan.members)]);
        Self {
            acked_by: some(plan.producers),
            by_partition: (0..plan.partitions).map(|_| Default::default()).collect(),
            read_by: some(plan.consumers + plan.groups),
            reader_places: (0..consumers).chain(members).collect(),
            queue: plan.queue.as_ref().map(|_| AtomicU64::new(0)),
            ..Self::default()
        }
    }

    /// The number of `Acked` events of each producer, then the number of `Read` events of each consumer or group, then
    /// the confirmed acknowledgements of the share group.
    pub(super) fn progress(&self) -> Vec<u64> {
        let clients = self.acked_by.iter().chain(&self.read_by).chain(&self.queue);
        clients.map(|count| count.load(Ordering::Relaxed)).collect()
    }

    /// The sent and the acknowledged records of each partition.
    pub(super) fn by_partition(&self) -> Vec<[u64; 2]> {
        let load = |counts: &[AtomicU64; 2]| counts.each_ref().map(|count| count.load(Ordering::Relaxed));
        self.by_partition.iter().map(load).collect()
    }

    /// Describes the first client that has made no progress since `before`, which is an earlier result of `progress`.
    /// Returns `None` if every client has made progress.
    pub(super) fn idle_since(&self, before: &[u64]) -> Option<String> {
        let now = self.progress();
        let idle = now.iter().zip(before).position(|(now, before)| now <= before)?;
        Some(match idle.checked_sub(self.acked_by.len()) {
            None => format!("producer {idle} got no acknowledgement"),
            Some(reader) if reader == self.read_by.len() => "the share group finished no records".to_owned(),
            Some(reader) => match self.reader_places.iter().filter(|place| **place == reader).count() {
                0 | 1 => format!("reader {reader} got no records"),
                members => format!("a group of {members} members got no records"),
            },
        })
    }
}

/// The state built from a history's events. `ledger` checks the guarantees, and `timeline` holds statistics over time.
#[derive(Debug)]
pub(super) struct Recorded {
    pub(super) ledger: Ledger,
    pub(super) timeline: Timeline,
}

/// Sends events to the history.
#[derive(Debug, Clone)]
pub(super) struct Recorder {
    began: Instant,
    /// The queue to the recorder's thread. Sending `None` ends the history.
    sender: SyncSender<Option<Entry>>,
    pub(super) counters: Arc<Counters>,
}

/// The recorder's thread.
#[derive(Debug)]
pub(super) struct Recording {
    thread: JoinHandle<Result<Recorded>>,
    sender: SyncSender<Option<Entry>>,
}

impl Recorder {
    /// Creates the history file and starts the recorder's thread.
    pub(super) fn start(path: &Path, plan: &Plan) -> Result<(Self, Recording)> {
        let writer = HistoryWriter::create(path)?;
        let (sender, receiver) = sync_channel(QUEUE);
        let counters = Arc::new(Counters::of(plan));
        let own = Arc::clone(&counters);
        let thread = std::thread::Builder::new()
            .name("recorder".to_owned())
            .spawn(move || record(&receiver, writer, &own))?;
        let recorder = Self {
            began: Instant::now(),
            sender: sender.clone(),
            counters,
        };
        Ok((recorder, Recording { thread, sender }))
    }

    /// The time since the start of the run, in microseconds.
    pub(super) fn us(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Adds an event to the history, with the current time.
    pub(super) fn record(&self, event: Event) {
        self.record_at(self.us(), event);
    }

    /// Adds an operation of a transactional client to the history.
    pub(super) fn transaction(&self, event: TransactionEvent) {
        self.record(Event::Transaction(event));
    }

    /// Adds an event to the history, with an earlier time. `us` is in microseconds since the start of the run.
    pub(super) fn record_at(&self, us: u64, event: Event) {
        // Sending fails if the recorder's thread has ended. [`Recording::finish`] returns that thread's error, if any.
        let _ = self.sender.send(Some(Entry { us, event }));
    }
}

impl Recording {
    /// Whether the thread has ended because of an error.
    pub(super) fn is_finished(&self) -> bool {
        self.thread.is_finished()
    }

    /// Ends the history. Later events are dropped.
    pub(super) fn finish(self) -> Result<Recorded> {
        let _ = self.sender.send(None);
        self.thread
            .join()
            .map_err(|_| anyhow!("the thread that records the history panicked"))?
    }
}

fn record(receiver: &Receiver<Option<Entry>>, mut writer: HistoryWriter, counters: &Counters) -> Result<Recorded> {
    let mut recorded = Recorded::new();
    while let Ok(Some(entry)) = receiver.recv() {
        writer.write(&entry)?;
        recorded.record(&entry)?;
        count(&entry.event, counters);
    }
    writer.finish()?;
    Ok(recorded)
}

impl Recorded {
    /// The state of an empty history.
    pub(super) fn new() -> Self {
        Self {
            ledger: Ledger::new(),
            timeline: Timeline::new(),
        }
    }

    /// Checks an event against the guarantees and adds it to the statistics.
    pub(super) fn record(&mut self, entry: &Entry) -> Result<()> {
        self.ledger.record(entry)?;
        self.timeline.record(entry);
        Ok(())
    }
}

fn count(event: &Event, counters: &Counters) {
    if let Event::Sent(records) | Event::Acked { records, .. } = event
        && let Some([sent, acked]) = counters.by_partition.get(records.partition as usize)
    {
        let counter = if matches!(event, Event::Sent(_)) { sent } else { acked };
        counter.fetch_add(records.count.into(), Ordering::Relaxed);
    }
    let client = match event {
        Event::Acked { records, .. } => counters.acked_by.get(usize::from(records.producer)),
        Event::Read { reader, .. } => counters
            .reader_places
            .get(usize::from(*reader))
            .and_then(|place| counters.read_by.get(*place)),
        Event::Queue(QueueEvent::Acknowledged(_, _, AckOutcome::Confirmed)) => counters.queue.as_ref(),
        _ => None,
    };
    if let Some(client) = client {
        client.fetch_add(1, Ordering::Relaxed);
    }
    let (counter, more) = match event {
        Event::Acked { records, .. } => (&counters.acked, records.count),
        Event::Refused { records, .. } | Event::Unknown { records, .. } => (&counters.failed, records.count),
        Event::Read { records, .. } => (&counters.read, records.count),
        Event::FaultBegan { .. } => (&counters.faults, 1),
        Event::Begin { .. }
        | Event::Sent(_)
        | Event::Rebalanced { .. }
        | Event::Assigned { .. }
        | Event::Foreign { .. }
        | Event::OutOfRange { .. }
        | Event::Commit { .. }
        | Event::Committed { .. }
        | Event::End { .. }
        | Event::Transaction(_)
        | Event::Queue(_)
        | Event::FaultEnded { .. }
        | Event::Whole { .. }
        | Event::Moved { .. }
        | Event::Stalled { .. }
        | Event::Violated { .. }
        | Event::Note { .. } => return,
    };
    counter.fetch_add(u64::from(more), Ordering::Relaxed);
}
