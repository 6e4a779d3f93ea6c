//! Combines consumed records with consecutive offsets into one event. The history then has one line per batch, not per
//! record.

use history::{Event, Identity, Records};
use rdkafka::Message;
use rdkafka::message::BorrowedMessage;

use super::recorder::Recorder;

/// The maximum number of consecutive records in one history event. The limit makes sure that reads reach the history
/// soon.
const RUN_MAX: u32 = 1_000;

/// Combines the consecutive records that one reader consumes into events for the history.
#[derive(Debug)]
pub(super) struct ReadRuns {
    recorder: Recorder,
    reader: u16,
    run_id: u64,
    open: Option<Open>,
}

#[derive(Debug)]
struct Open {
    us: u64,
    offset: u64,
    records: Records,
}

impl ReadRuns {
    /// Creates the state for consumer number `reader`. `run_id` identifies this run of `klamm verify`.
    pub(super) fn new(recorder: Recorder, reader: u16, run_id: u64) -> Self {
        Self {
            recorder,
            reader,
            run_id,
            open: None,
        }
    }

    /// Adds a consumed record.
    pub(super) fn add(&mut self, message: &BorrowedMessage<'_>) {
        let (Ok(partition), Ok(offset)) = (u32::try_from(message.partition()), u64::try_from(message.offset())) else {
            return;
        };
        match identify(message.key(), message.payload(), self.run_id, partition) {
            Ok(identity) => self.extend(identity, offset),
            Err(why) => {
                self.flush();
                let reader = self.reader;
                self.recorder.record(Event::Foreign {
                    reader,
                    partition,
                    offset,
                    why,
                });
            }
        }
    }

    /// Writes the records collected so far to the history, as one event.
    pub(super) fn flush(&mut self) {
        if let Some(open) = self.open.take() {
            let event = Event::Read {
                reader: self.reader,
                offset: open.offset,
                records: open.records,
            };
            self.recorder.record_at(open.us, event);
        }
    }

    fn extend(&mut self, identity: Identity, offset: u64) {
        if let Some(open) = &mut self.open {
            let count = u64::from(open.records.count);
            let records = &mut open.records;
            let follows = records.producer == identity.producer
                && records.partition == identity.partition
                && records.sequence + count == identity.sequence
                && open.offset + count == offset;
            if follows && records.count < RUN_MAX {
                records.count += 1;
                return;
            }
        }
        self.flush();
        self.open = Some(Open {
            us: self.recorder.us(),
            offset,
            records: Records {
                producer: identity.producer,
                partition: identity.partition,
                sequence: identity.sequence,
                count: 1,
            },
        });
    }
}

/// Checks that a record is undamaged, and belongs to this run and this partition.
pub(super) fn identify(
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    run_id: u64,
    partition: u32,
) -> Result<Identity, String> {
    let value = value.ok_or("a record has no value")?;
    let identity = Identity::read(key, value).map_err(|damage| damage.to_string())?;
    if identity.run != run_id {
        return Err(format!("a record belongs to run {:x}", identity.run));
    }
    if identity.partition != partition {
        return Err(format!(
            "a record belongs to another partition: partition {}, producer {}, sequence {}",
            identity.partition, identity.producer, identity.sequence
        ));
    }
    Ok(identity)
}
