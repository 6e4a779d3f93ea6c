//! Turns hits into the lines of a file, until the file is full.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use admin::printable::starts_binary;
use admin::record_json::{RecordJson, hex};
use bytes::Bytes;
use chrono::{DateTime, SecondsFormat};
use http_server::{HttpMemory, Purpose};
use records::Record;
use serde::de::IgnoredAny;

use super::csv;
use crate::messages::columns::Column;
use crate::messages::framing::plain_value;
use crate::messages::readable::Readable;
use crate::messages::search::Part;

/// The size of all lines of a file. It is held in memory, so that its name can say whether it is complete.
const BYTES_MAX: usize = 32_000_000;
/// The memory that a header takes while its line is built, beside its bytes.
const HEADER_BYTES: usize = 1024;
/// The memory of a row beside its line.
const ROW_BYTES: usize = 500;

/// The room for the rows of one file. It leaves a third of what rows may have to lists.
pub(super) fn room_bytes(memory: &HttpMemory) -> usize {
    (BYTES_MAX + super::ROWS_MAX * ROW_BYTES).min(memory.bytes_max(Purpose::Rows) / 3 * 2)
}

/// The size that no file exceeds.
pub(crate) fn bytes_max(memory: &HttpMemory) -> usize {
    BYTES_MAX.min(room_bytes(memory))
}

/// The format of a file, and the room that is taken in it.
#[derive(Debug)]
pub(crate) struct Sheet {
    topic: String,
    is_csv: bool,
    columns: Arc<[Column]>,
    bytes: AtomicUsize,
    lines: AtomicUsize,
    room_bytes: usize,
}

impl Sheet {
    pub(super) fn new(topic: &str, is_csv: bool, columns: Arc<[Column]>, room_bytes: usize) -> Self {
        Self {
            topic: topic.to_owned(),
            is_csv,
            columns,
            bytes: AtomicUsize::new(0),
            lines: AtomicUsize::new(0),
            room_bytes,
        }
    }

    /// Whether a hit has found no room. No later one gets any, so a partition's lines have no gap.
    pub(crate) fn is_full(&self) -> bool {
        let bytes = self.bytes.load(Ordering::Relaxed);
        bytes > BYTES_MAX || bytes + self.lines.load(Ordering::Relaxed) * ROW_BYTES > self.room_bytes
    }

    /// What stands before the lines. Excel reads UTF-8 only after a byte order mark.
    pub(super) fn head(&self) -> String {
        if !self.is_csv {
            return String::new();
        }
        let own = ["time", "partition", "offset", "key", "value", "tombstone", "headers"].map(str::to_owned);
        let names = own.into_iter().chain(self.columns.iter().map(|it| it.name.clone()));
        format!("\u{feff}{}", csv::line(names))
    }

    /// The line of a hit, if there is room for it.
    pub(crate) fn line(&self, partition: i32, stored: &Record, readable: &Readable) -> Option<Bytes> {
        let (shown, size) = (&readable.record, |bytes: &Option<Bytes>| {
            bytes.as_ref().map_or(0, Bytes::len)
        });
        let headers: usize = shown
            .headers
            .iter()
            .map(|it| HEADER_BYTES + it.key.len() + size(&it.value))
            .sum();
        if self.is_full() || headers + size(&shown.key) + size(&shown.value) > BYTES_MAX.min(self.room_bytes) {
            self.bytes.store(BYTES_MAX + 1, Ordering::Relaxed);
            return None;
        }
        let line = if self.is_csv {
            self.csv_line(partition, shown)
        } else {
            self.json_line(partition, stored, readable)
        };
        self.bytes.fetch_add(line.len(), Ordering::Relaxed);
        self.lines.fetch_add(1, Ordering::Relaxed);
        (!self.is_full()).then(|| Bytes::from(line))
    }

    /// The stored bytes, which `klamm produce` writes again, and the JSON that they decode to.
    fn json_line(&self, partition: i32, stored: &Record, readable: &Readable) -> String {
        let fields = RecordJson {
            topic: &self.topic,
            partition,
            offset: stored.offset.0,
            timestamp: Some(stored.timestamp.0).filter(|time| *time >= 0),
            key: stored.key.as_deref(),
            value: stored.value.as_deref(),
        };
        let mut line = fields
            .with_headers(stored.headers.iter().map(|it| (it.key, it.value)))
            .to_string();
        line.pop();
        for part in [Part::Key, Part::Value] {
            if let Some(bytes) = part
                .of(&readable.record)
                .filter(|bytes| Some(*bytes) != part.of(stored))
            {
                let text = String::from_utf8_lossy(bytes);
                let has_schema = readable.label(part).is_some_and(|label| label.id.is_some());
                let json = match serde_json::from_str::<IgnoredAny>(&text) {
                    Ok(_) if has_schema || text.starts_with('{') => text.replace(['\n', '\r'], " "),
                    _ => serde_json::Value::String(text.to_string()).to_string(),
                };
                line.push_str(&format!(r#","{}Decoded":{json}"#, part.name()));
            }
        }
        line + "}\n"
    }

    fn csv_line(&self, partition: i32, shown: &Record) -> String {
        let time = DateTime::from_timestamp_millis(shown.timestamp.0).filter(|_| shown.timestamp.0 >= 0);
        let headers = shown
            .headers
            .iter()
            .map(|it| format!("{}={}", text(Some(&it.key[..])), text(it.value.as_deref())));
        let own = [
            time.map(|it| it.to_rfc3339_opts(SecondsFormat::Millis, true))
                .unwrap_or_default(),
            partition.to_string(),
            shown.offset.0.to_string(),
            text(shown.key.as_deref()),
            text(shown.value.as_deref()),
            if shown.value.is_none() { "yes" } else { "no" }.to_owned(),
            Vec::from_iter(headers).join(", "),
        ];
        csv::line(
            own.into_iter()
                .chain(self.columns.iter().map(|column| text(column.cell(shown).as_deref()))),
        )
    }
}

fn text(bytes: Option<&[u8]>) -> String {
    let bytes = bytes.unwrap_or_default();
    match (plain_value(bytes), str::from_utf8(bytes)) {
        (Some((_, shown)), _) => shown,
        (None, Ok(text)) if !starts_binary(bytes) => text.to_owned(),
        (None, _) => format!("0x{}", hex(bytes)),
    }
}

#[cfg(test)]
mod tests {
    use records::{Batch, BatchBuilder, NewRecord};
    use types::TimestampMs;

    use super::*;

    fn line(sheet: &Sheet, value: &'static str) -> Option<Bytes> {
        let bytes = BatchBuilder::new()
            .with(NewRecord::new(TimestampMs(5), "\0\0\0*", value))
            .finish()
            .unwrap();
        let record = Batch::parse(&bytes)
            .unwrap()
            .records()
            .unwrap()
            .next()
            .unwrap()
            .unwrap();
        sheet.line(3, &record, &Readable::of(record.clone(), None))
    }

    #[test]
    fn csv_has_what_the_list_shows_and_its_columns() {
        let sheet = Sheet::new(
            "t",
            true,
            Column::parse_all("a.b, value.a.1, absent").unwrap().into(),
            usize::MAX,
        );
        let written = line(&sheet, r#"{"a":[{"b":"=x"},{"b":2}]}"#).unwrap();
        assert_eq!(
            String::from_utf8_lossy(&written).replace("\"\"", "").replace('"', "|"),
            "|1970-01-01T00:00:00.005Z|,3,0,42,|{a:[{b:=x},{b:2}]}|,|no|,,|'=x, 2|,|{b:2}|,\r\n"
        );
        Column::parse_all(&"a,".repeat(9)).unwrap_err();
    }

    #[test]
    fn a_full_file_takes_no_smaller_line() {
        let sheet = Sheet::new("t", false, Arc::default(), usize::MAX);
        let size = line(&sheet, "").unwrap().len();
        sheet.bytes.store(BYTES_MAX - size, Ordering::Relaxed);
        assert_eq!((line(&sheet, "longer"), line(&sheet, "")), (None, None));
    }

    #[test]
    fn a_file_ends_with_its_room() {
        let sheet = Sheet::new("t", false, Arc::default(), 10 * ROW_BYTES);
        assert!((1..10).contains(&std::iter::from_fn(|| line(&sheet, "")).count()));
    }
}
