//! Buffers consumed records for standard output, with the last offset of each partition.
//!
//! PRINT-1: an offset is stored for the next commit only after the records before it were written to standard output,
//! and taken by the reader if that is a pipe. Otherwise the group would skip records that nobody has read.

use std::collections::BTreeMap;
use std::io::Write;

use anyhow::{Context as _, Result};
use rdkafka::consumer::{Consumer as _, StreamConsumer};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{BorrowedMessage, Message as _};

use super::quiet::Quiet;
use super::record_output::RecordOutput;
use crate::stop_signal::StopSignal;

/// The buffer is flushed at this size, or as soon as no further record is waiting.
const BUFFER_BYTES: usize = 64 * 1024;
/// The buffer is also flushed after this many records. Otherwise a stream of empty records would never fill the buffer,
/// and the command couldn't be interrupted. Signals are handled only between flushes.
const RECORDS_MAX: usize = 10_000;

/// The consumed records that are buffered and not yet written to standard output.
#[derive(Debug, Default)]
pub struct Printed {
    bytes: Vec<u8>,
    records: usize,
    output: RecordOutput,
    /// The last record's offset, by topic and partition.
    offsets: BTreeMap<String, BTreeMap<i32, i64>>,
}

impl Printed {
    /// An empty buffer. Only a consumer in a group waits for the reader of a pipe.
    pub fn new(in_group: bool, stop: &StopSignal) -> Self {
        Self {
            output: if in_group {
                RecordOutput::of_member(stop)
            } else {
                RecordOutput::default()
            },
            ..Self::default()
        }
    }

    /// The output buffer, to which the caller appends the next record.
    pub fn bytes(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }

    /// Counts a record that was added to the buffer. Its offset is remembered only if the consumer is in a group.
    pub fn add(&mut self, record: &BorrowedMessage<'_>, in_group: bool) {
        self.records += 1;
        if in_group {
            self.remember(record.topic(), record.partition(), record.offset());
        }
    }

    fn remember(&mut self, topic: &str, partition: i32, offset: i64) {
        match self.offsets.get_mut(topic) {
            Some(partitions) => {
                partitions.insert(partition, offset);
            }
            None => {
                let first = BTreeMap::from([(partition, offset)]);
                self.offsets.insert(topic.to_owned(), first);
            }
        }
    }

    /// Whether no record is waiting for a flush.
    pub fn is_empty(&self) -> bool {
        self.records == 0
    }

    /// Whether the buffer must be flushed before the next record.
    pub fn is_full(&self) -> bool {
        self.output.takes_one() || self.bytes.len() >= BUFFER_BYTES || self.records >= RECORDS_MAX
    }

    /// Writes the records to standard output, then stores their offsets for the next commit.
    pub fn flush(&mut self, consumer: &StreamConsumer<Quiet>) -> Result<()> {
        self.flush_to(&mut self.output.clone(), |topic, partition, offset| {
            match consumer.store_offset(topic, partition, offset) {
                // The `State` error means that the partition was revoked. Its new owner reads these records again.
                Ok(()) | Err(KafkaError::StoreOffset(RDKafkaErrorCode::State)) => Ok(()),
                Err(error) => Err(error).with_context(|| format!("can't store offset {offset} of {topic}-{partition}")),
            }
        })
    }

    fn flush_to(&mut self, out: &mut impl Write, store: impl Fn(&str, i32, i64) -> Result<()>) -> Result<()> {
        out.write_all(&self.bytes)?;
        out.flush()?;
        self.bytes.clear();
        self.records = 0;
        for (topic, partitions) in std::mem::take(&mut self.offsets) {
            for (partition, offset) in partitions {
                store(&topic, partition, offset)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::io;

    use super::*;

    /// A writer whose reader has closed the pipe.
    struct BrokenPipe;

    impl Write for BrokenPipe {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(io::ErrorKind::BrokenPipe.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn two_records() -> Printed {
        let mut printed = Printed::default();
        for offset in [7, 8] {
            printed.bytes().extend_from_slice(b"record\n");
            printed.records += 1;
            printed.remember("t", 3, offset);
        }
        printed
    }

    #[test]
    fn an_offset_is_stored_after_its_record_was_written() {
        let mut printed = two_records();
        let (mut out, stored) = (Vec::new(), RefCell::new(Vec::new()));
        let store = |topic: &str, partition, offset| {
            stored.borrow_mut().push((topic.to_owned(), partition, offset));
            Ok(())
        };
        printed.flush_to(&mut out, store).unwrap();
        assert_eq!(out, b"record\nrecord\n");
        assert_eq!(*stored.borrow(), [("t".to_owned(), 3, 8)]);
        assert!(printed.is_empty());
        printed.flush_to(&mut out, store).unwrap();
        assert_eq!(stored.borrow().len(), 1);
    }

    #[test]
    fn an_offset_is_not_stored_when_the_pipe_is_closed() {
        let stored = RefCell::new(0);
        let store = |_: &str, _, _| {
            *stored.borrow_mut() += 1;
            Ok(())
        };
        two_records().flush_to(&mut BrokenPipe, store).unwrap_err();
        assert_eq!(*stored.borrow(), 0);
    }

    #[test]
    fn many_records_without_bytes_fill_the_buffer() {
        let printed = Printed {
            records: RECORDS_MAX,
            ..Printed::default()
        };
        assert!(printed.is_full() && !printed.is_empty());
    }
}
