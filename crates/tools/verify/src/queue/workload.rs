//! Starts the members of the share group, waits until the queue has drained, and reads the dead letters.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use admin::groups::share_offsets;
use anyhow::{Context as _, Result, ensure};
use history::{Event, QueueEvent};
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use records::Record;
use wire::dead_letter;

use super::member::Member;
use super::setup::{DELIVERY_LIMIT, QueueSetup};
use crate::consumers::join;
use crate::plan::Plan;
use crate::probe::{Probe, failure, until};
use crate::recorder::Recorder;

/// The time limit for the queue to drain. It is longer than the default session timeout and lock together.
const DRAIN_WITHIN: Duration = Duration::from_secs(120);

/// The running members.
#[derive(Debug)]
pub(crate) struct QueueWorkload {
    setup: QueueSetup,
    stop: Arc<AtomicBool>,
    drain: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Result<()>>>,
}

impl QueueWorkload {
    pub(crate) fn start(plan: &Plan, setup: &QueueSetup, recorder: &Recorder, seed: u64) -> Result<Self> {
        let delivery_limit = DELIVERY_LIMIT;
        recorder.record(Event::Queue(QueueEvent::Begin { delivery_limit }));
        if let Some(lock_ms) = setup.ordered_lock_ms {
            recorder.record(Event::Queue(QueueEvent::Ordered { lock_ms }));
        }
        let stop = Arc::<AtomicBool>::default();
        let drain = Arc::<AtomicBool>::default();
        let start = |number: u16| {
            let member = Member {
                number,
                plan: plan.clone(),
                group: setup.group.clone(),
                recorder: recorder.clone(),
                stop: Arc::clone(&stop),
                drain: Arc::clone(&drain),
                is_ordered: setup.ordered_lock_ms.is_some(),
                random: StdRng::seed_from_u64(seed.wrapping_add(number.into())),
            };
            let builder = std::thread::Builder::new().name(format!("share-{number}"));
            builder.spawn(move || member.run())
        };
        Ok(Self {
            setup: setup.clone(),
            threads: (0..setup.members).map(start).collect::<Result<_, _>>()?,
            stop,
            drain,
        })
    }

    /// Waits until the group has passed `ends`, and stops the members. `probe` must be allowed to read the dead letters.
    pub(crate) fn finish(self, ends: &[u64], probe: &mut Probe, recorder: &Recorder) -> Result<()> {
        self.drain.store(true, Ordering::Relaxed);
        let mut starts = BTreeMap::new();
        let drained = until(DRAIN_WITHIN, || false, || self.check_drained(probe, ends, &mut starts));
        self.stop.store(true, Ordering::Relaxed);
        let results = join("share member", self.threads, recorder)?;
        // Only a member that has ended has recorded all its acknowledgements.
        let have_ended = results.len() == usize::from(self.setup.members);
        results.into_iter().collect::<Result<()>>()?;
        let letters = until(DRAIN_WITHIN, || false, || read_letters(probe, &self.setup.letters));
        for error in [drained.as_ref().err(), letters.as_ref().err()].into_iter().flatten() {
            recorder.record(failure("at the end", error));
        }
        if let Some(letters) = letters.ok().filter(|_| have_ended) {
            let passed = starts
                .into_iter()
                .map(|(partition, offset)| QueueEvent::Passed { partition, offset });
            for event in letters.into_iter().chain(passed) {
                recorder.record(Event::Queue(event));
            }
        }
        Ok(())
    }

    fn check_drained(&self, probe: &mut Probe, ends: &[u64], starts: &mut BTreeMap<u32, u64>) -> Result<()> {
        for ((_, partition), offset) in probe.ask(async |brokers| share_offsets(brokers, &self.setup.group).await)? {
            starts.insert(partition.try_into()?, offset.start_offset.unwrap_or(0).try_into()?);
        }
        for (partition, end) in (0..).zip(ends) {
            let start = starts.get(&partition).copied().unwrap_or(0);
            ensure!(
                start >= *end,
                "the share group is at offset {start} of {end} in partition {partition}"
            );
        }
        Ok(())
    }
}

fn read_letters(probe: &mut Probe, topic: &str) -> Result<Vec<QueueEvent>> {
    let place = (topic.to_owned(), 0);
    let (mut offsets, mut letters) = (probe.offsets(&place)?, Vec::new());
    while !offsets.is_empty() {
        for batch in probe.fetch(&place, offsets.start)? {
            offsets.start = batch.header.next_offset().0;
            for letter in batch.records()? {
                let letter = letter?;
                letters.push(QueueEvent::DeadLetter {
                    partition: header(&letter, dead_letter::PARTITION)?.try_into()?,
                    offset: header(&letter, dead_letter::OFFSET)?,
                });
            }
        }
    }
    Ok(letters)
}

fn header(letter: &Record, key: &str) -> Result<u64> {
    let found = letter.headers.iter().find(|header| header.key == key.as_bytes());
    let value = found.and_then(|header| header.value);
    let value = value.with_context(|| format!("dead letter {} lacks {key}", letter.offset))?;
    Ok(str::from_utf8(&value)?.parse()?)
}
