//! Writes and reads the administrator's topic, and commits offsets for it.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use admin::error_advice::accepted;
use admin::groups::{TopicPartition, commit_offsets, committed_offsets};
use admin::message_fields::{produce_request, produced_in};
use anyhow::{Context as _, Result, ensure};
use history::Property;
use records::{BatchBuilder, NewRecord};
use types::TimestampMs;

use super::rounds::Administrator;
use crate::probe::{VERSION_WITH_NAMES, Violation};

/// The size of a round's writes. With ten records in a batch, most DeleteRecords requests end inside a batch.
const BATCHES: usize = 3;
const RECORDS_PER_BATCH: u64 = 10;

impl Administrator {
    /// Writes some batches, and commits the offset after them.
    pub(super) fn write(&mut self, place: &TopicPartition) -> Result<()> {
        for _ in 0..BATCHES {
            self.persist(|this| this.produce(place))?;
        }
        let end = self.logs.entry(place.1).or_default().offsets().end;
        let offsets = BTreeMap::from([(place.clone(), end)]);
        self.persist(|this| {
            this.probe
                .ask(async |brokers| commit_offsets(brokers, &place.0, &offsets).await)
        })?;
        self.committed.extend(offsets);
        Ok(())
    }

    /// Checks that each partition has its acknowledged records, and that the group has exactly the offsets that were
    /// committed since the topic was last created.
    pub(super) fn check(&mut self) -> Result<()> {
        for index in self.partitions() {
            let place = (self.name.clone(), index);
            self.persist(|this| this.read(&place))
                .with_context(|| format!("partition {index}"))?;
        }
        self.persist(|this| {
            let found = this
                .probe
                .ask(async |brokers| committed_offsets(brokers, &this.name).await)?;
            let found: BTreeMap<_, _> = found.into_iter().map(|(place, found)| (place, found.offset)).collect();
            let words = format!("the group has the offsets {found:?} instead of {:?}", this.committed);
            let has_all = this
                .committed
                .iter()
                .all(|(place, offset)| found.get(place) == Some(offset));
            ensure!(has_all, Violation(Property::Grp1, words));
            // The coordinator removes a deleted topic's offsets when it learns of the deletion, which META lets take longer.
            ensure!(found == this.committed, words);
            Ok(())
        })
    }

    /// Sends one batch. Each attempt has new records, so that no record can be written twice.
    fn produce(&mut self, place: &TopicPartition) -> Result<()> {
        let leader = self.probe.partition(place)?.leader;
        let serials = self.serials.next..self.serials.next + RECORDS_PER_BATCH;
        self.serials.next = serials.end;
        let now = TimestampMs(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis().try_into()?);
        let mut batch = BatchBuilder::new();
        for serial in serials.clone() {
            batch.append(NewRecord::new(now, serial.to_string(), serial.to_string()));
        }
        let request = produce_request(&place.0, place.1, batch.finish()?, self.probe.connection.timeout_ms());
        let answer = self.probe.ask(async |brokers| {
            let response = brokers.call_up_to(leader, &request, VERSION_WITH_NAMES).await?;
            let result = produced_in(response).context("the Produce response has no partition")?;
            accepted("producing", result.error_code, result.error_message.as_deref())?;
            Ok(result.base_offset)
        });
        let base_offset = answer.inspect_err(|_| self.serials.unanswered.extend(serials.clone()))?;
        self.logs
            .entry(place.1)
            .or_default()
            .on_acknowledged(base_offset, serials)
    }

    fn read(&mut self, place: &TopicPartition) -> Result<()> {
        let id = *self.ids.last().context("the topic was never created")?;
        let log = self.logs.entry(place.1).or_default();
        let (expected, found) = (log.offsets(), self.probe.offsets(place)?);
        // Every DeleteRecords is repeated until it is confirmed, so no leader may start earlier (DEL-3).
        ensure!(
            found.start == expected.start && found.end >= expected.end,
            "the log has the offsets {found:?}, but must have {expected:?}"
        );
        let mut next = expected.start;
        while next < expected.end {
            let from = next;
            for batch in self.probe.fetch_by_id(place, id, from)? {
                for record in batch.records()? {
                    let record = record?;
                    if record.offset.0 >= from {
                        let value = record.value.as_deref().and_then(|value| str::from_utf8(value).ok());
                        log.check(
                            next,
                            record.offset.0,
                            value.and_then(|text| text.parse().ok()),
                            &self.serials,
                        )?;
                        next += 1;
                    }
                }
            }
            ensure!(next > from, "a fetch at offset {from} returns only earlier records");
        }
        Ok(())
    }
}
