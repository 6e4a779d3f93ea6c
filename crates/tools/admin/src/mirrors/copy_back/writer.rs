//! Appends records to a partition of the source, each exactly once.

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use client::{PRODUCE_WITH_NAMES, produce_request, produced_in};
use mirror::copy_back::sequence_at;
use records::{BatchBuilder, Committed, Record};
use types::{ErrorCode, Offset, ProducerEpoch, ProducerId};

use crate::error_advice::{accepted, is_refused_with};
use crate::groups::TopicPartition;
use crate::mirrors::side::{Side, subject};

#[derive(Debug)]
pub(super) struct Writer<'a> {
    pub(super) source: &'a mut Side,
    pub(super) place: &'a TopicPartition,
    pub(super) producer: ProducerId,
    /// The source's offset with the sequence 0.
    pub(super) first_copy: i64,
    /// The source's log end offset.
    pub(super) end: i64,
    /// Whether the source has replaced timestamps with its own time.
    pub(super) is_restamped: bool,
}

impl Writer<'_> {
    /// Appends the records as one batch, or as smaller ones if the source demands that.
    pub(super) async fn write(&mut self, mut records: &[Committed]) -> Result<()> {
        let mut count = records.len();
        while !records.is_empty() {
            let (batch, rest) = records.split_at(count.min(records.len()));
            let Err(error) = self.send(batch).await else {
                records = rest;
                continue;
            };
            let is = |code| is_refused_with(&error, code);
            ensure!(
                !is(ErrorCode::OutOfOrderSequenceNumber) && !is(ErrorCode::DuplicateSequenceNumber),
                "{}: another run of copy-back has written to the source meanwhile: run the command again",
                subject(self.place)
            );
            if batch.len() == 1 || !(is(ErrorCode::MessageTooLarge) || is(ErrorCode::RecordListTooLarge)) {
                return Err(error);
            }
            count = batch.len() / 2;
        }
        Ok(())
    }

    async fn send(&mut self, records: &[Committed]) -> Result<()> {
        let (topic, partition) = self.place;
        let request = produce_request(topic, *partition, self.batch(records)?, self.source.timeout_ms);
        let answer = self.source.at_leader(self.place, async |brokers, leader| {
            let found = produced_in(brokers.call_up_to(leader, &request, PRODUCE_WITH_NAMES).await?);
            let found = found.context("the response lacks the partition")?;
            accepted("writing", found.error_code, found.error_message.as_deref())?;
            Ok(found)
        });
        let written = answer.await?;
        ensure!(
            written.base_offset == self.end,
            "{}: another producer writes to the source, so {} records are at offset {} in place of {}",
            subject(self.place),
            records.len(),
            written.base_offset,
            self.end
        );
        // For a duplicate, Kafka returns the batch's own time in this field.
        let time = written.log_append_time_ms;
        self.is_restamped |= time >= 0 && records.iter().all(|one| one.record.timestamp.0 != time);
        self.end += records.len() as i64;
        Ok(())
    }

    fn batch(&self, records: &[Committed]) -> Result<Bytes> {
        let sequence = sequence_at(self.end, self.first_copy);
        let codec = records
            .first()
            .context("a batch needs a record")?
            .header
            .compression()?;
        let mut builder = BatchBuilder::new()
            .producer(self.producer, ProducerEpoch(0), sequence)
            .compression(codec);
        for (delta, one) in (0..).zip(records) {
            builder.retain(&Record {
                offset: Offset(delta),
                ..one.record.clone()
            });
        }
        Ok(builder.finish()?)
    }
}
