//! Prints the batches and records of a `.log` file.

use std::io::Write;
use std::path::Path;

use admin::printable::printable;
use anyhow::{Context as _, Result};
use bytes::Bytes;
use records::{Batch, BatchHeader, ControlRecordType, EndTransactionMarker, NO_SEQUENCE, Record, TimestampType};

use super::decoder::Decoder;
use super::segment::{Findings, Segment, base_offset, optional_long};
use crate::toolkit::options::Options;

/// The options that control how much of a `.log` file is printed.
#[derive(Debug)]
pub(super) struct LogDump {
    is_deep: bool,
    has_metadata: bool,
    decoder: Option<Decoder>,
    max_bytes: Option<u64>,
}

impl LogDump {
    pub(super) fn new(options: &Options) -> Result<Self> {
        let decoder = Decoder::of(options)?;
        Ok(Self {
            is_deep: decoder.is_some() || options.has("deep-iteration"),
            has_metadata: !options.has("skip-record-metadata"),
            decoder,
            max_bytes: options.number("max-bytes")?,
        })
    }

    pub(super) fn dump(&self, path: &Path, out: &mut impl Write, findings: &mut Findings) -> Result<()> {
        writeln!(out, "Log starting offset: {}", base_offset(path)?)?;
        let segment = Segment::open(path, self.max_bytes)?;
        let mut position = 0;
        let mut previous = None;
        while let Some(header) = segment.header(position)? {
            let batch = segment.batch(position, &header)?;
            write_batch(&batch, position, out)?;
            if self.is_deep {
                for record in batch.records()? {
                    let record = record?;
                    let offset = record.offset.0;
                    if let Some(previous) = previous.replace(offset).filter(|previous| previous + 1 != offset) {
                        findings.add(
                            "Non-consecutive offsets in ",
                            format!("  {previous} is followed by {offset}"),
                        );
                    }
                    self.write_record(&header, &record, out)?;
                }
            }
            position += header.size_bytes() as u64;
        }
        if position < segment.size && self.max_bytes.is_none() {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            writeln!(
                out,
                "Found {} invalid bytes at the end of {name}",
                segment.size - position
            )?;
        }
        Ok(())
    }

    fn write_record(&self, header: &BatchHeader, record: &Record, out: &mut impl Write) -> Result<()> {
        if self.has_metadata {
            write_metadata(header, record, out)?;
        }
        if let Some(decoder) = self.decoder.filter(|_| !header.is_control()) {
            let (key, value) = decoder.decode(record)?;
            let mut prefix = if self.has_metadata { " " } else { "| " };
            if let Some(key) = key {
                write!(out, "{prefix}key: {key}")?;
                prefix = " ";
            }
            if let Some(value) = value {
                write!(out, "{prefix}payload: {value}")?;
            }
        }
        Ok(writeln!(out)?)
    }
}

fn timestamp_name(header: &BatchHeader) -> &'static str {
    match header.timestamp_type() {
        TimestampType::CreateTime => "CreateTime",
        TimestampType::LogAppendTime => "LogAppendTime",
    }
}

fn write_batch(batch: &Batch, position: u64, out: &mut impl Write) -> Result<()> {
    let header = &batch.header;
    Ok(writeln!(
        out,
        "baseOffset: {} lastOffset: {} count: {} baseSequence: {} lastSequence: {} producerId: {} producerEpoch: {} \
         partitionLeaderEpoch: {} isTransactional: {} isControl: {} deleteHorizonMs: {} position: {position} {}: {} \
         size: {} magic: {} compresscodec: {} crc: {} isvalid: {}",
        header.base_offset.0,
        header.last_offset().0,
        header.record_count,
        header.base_sequence,
        header.last_sequence(),
        header.producer_id.0,
        header.producer_epoch.0,
        header.leader_epoch.0,
        header.is_transactional(),
        header.is_control(),
        optional_long(header.delete_horizon().map(|time| time.0)),
        timestamp_name(header),
        header.max_timestamp.0,
        header.size_bytes(),
        header.magic,
        header.compression()?.name(),
        header.crc,
        batch.check_crc().is_ok(),
    )?)
}

fn write_metadata(header: &BatchHeader, record: &Record, out: &mut impl Write) -> Result<()> {
    let size = |bytes: &Option<Bytes>| bytes.as_ref().map_or(-1, |bytes| bytes.len() as i64);
    let sequence = match header.base_sequence {
        ..0 => i64::from(NO_SEQUENCE),
        base => (record.offset.0 - header.base_offset.0 + i64::from(base)) & i64::from(i32::MAX),
    };
    let keys = record
        .headers
        .iter()
        .map(|header| String::from_utf8_lossy(&header.key).into_owned());
    write!(
        out,
        "| offset: {} {}: {} keySize: {} valueSize: {} sequence: {sequence} headerKeys: [{}]",
        record.offset.0,
        timestamp_name(header),
        record.timestamp.0,
        size(&record.key),
        size(&record.value),
        printable(&keys.collect::<Vec<_>>().join(",")),
    )?;
    if !header.is_control() {
        return Ok(());
    }
    if let Some(marker) = EndTransactionMarker::parse(record)? {
        let result = if marker.committed { "COMMIT" } else { "ABORT" };
        write!(
            out,
            " endTxnMarker: {result} coordinatorEpoch: {}",
            marker.coordinator_epoch
        )?;
    } else {
        let kind = record.key.as_deref().and_then(ControlRecordType::parse);
        write!(
            out,
            " controlType: UNKNOWN({})",
            kind.context("a control record has an invalid key")?.id()
        )?;
    }
    Ok(())
}
