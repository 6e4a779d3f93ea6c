//! Builds the batches of dead letters from the batches of the source partition.

use bytes::Bytes;
use records::{
    BATCH_HEADER_BYTES, Batch, BatchBuilder, BatchError, Compression, Decoders, NewRecord, Record, RecordHeader, Tail,
    batches,
};
use types::{Offset, TimestampMs, TopicName};
use wire::dead_letter as header;

use super::{DeadLetterCause, DeadRecords};

/// Letters are added to a batch up to this size. A single letter may be larger.
const BATCH_BYTES: usize = 512 << 10;
/// The size limit of a letter, whatever its topic allows. A call between brokers can carry 16 MiB.
pub(super) const LETTER_BYTES_MAX: usize = 15 << 20;
/// A record with more headers is too large for a letter. Decoded headers take many times their encoded size.
const HEADERS_MAX: usize = 10_000;
/// Upper bounds for the lengths and deltas in the encoding of a record, and of a header.
const RECORD_OVERHEAD_BYTES: usize = 40;
const HEADER_OVERHEAD_BYTES: usize = 10;

/// The values of the header [`header::OMITTED`].
const TOO_LARGE: &str = "too large";
const NOT_IN_THE_LOG: &str = "not in the log";
const UNREADABLE: &str = "unreadable";

/// Everything that the letters of some records depend on, except these records.
#[derive(Debug)]
pub(super) struct LetterForm {
    /// The records that still need a letter.
    pub(super) dead: DeadRecords,
    pub(super) source_topic: TopicName,
    /// Whether a letter has the record's key and value.
    pub(super) copies: bool,
    /// The largest batch that the dead-letter topic accepts.
    pub(super) max_bytes: usize,
    /// The largest record that the dead-letter topic accepts, before compression.
    pub(super) max_plain_bytes: usize,
    /// The codec that the dead-letter topic asks for.
    pub(super) compression: Option<Compression>,
    pub(super) now: TimestampMs,
    pub(super) decoders: Decoders,
}

/// The letters for the first offsets of a [`LetterForm`].
#[derive(Debug, Default)]
pub(super) struct Letters {
    /// `None` if the offsets were only transaction markers.
    pub(super) batch: Option<Bytes>,
    pub(super) count: u64,
    /// The letters with the header [`header::OMITTED`].
    pub(super) incomplete: u64,
    /// Whether a letter has no key.
    pub(super) lacks_key: bool,
    /// The first offset that still needs a letter.
    pub(super) next: Offset,
}

/// What the source partition has at an offset.
enum Source {
    Record(Record),
    /// No record, for the given reason.
    Missing(&'static str),
    /// A transaction marker, which needs no letter.
    Marker,
    /// A record that a broker with more memory could read. It gets no letter until then.
    NeedsMemory {
        bytes: usize,
    },
}

impl LetterForm {
    /// Builds one batch. `log` has whole batches of the source partition. Every offset below `read_to` that they lack
    /// has been deleted. At least the first offset is dealt with, so `read_to` must be above it.
    pub(super) fn build(&self, log: &[Bytes], read_to: Offset) -> Result<Letters, BatchError> {
        let room = self.max_bytes.min(self.max_plain_bytes).min(BATCH_BYTES);
        let (mut letters, mut size) = (Vec::new(), BATCH_HEADER_BYTES);
        let mut next = self.dead.first_offset;
        let log = Vec::from_iter(
            log.iter()
                .flat_map(|slice| batches(slice, Tail::MayBeTruncated))
                .flatten(),
        );
        for (offset, source) in self.sources(&log, read_to) {
            let letter = match &source {
                Source::Record(record) => Some(self.whole(record)),
                Source::Missing(reason) => Some(self.bare(offset, Some(reason))),
                Source::Marker => None,
                &Source::NeedsMemory { bytes } if offset == self.dead.first_offset => {
                    return Err(BatchError::NeedsMemory { bytes });
                }
                Source::NeedsMemory { .. } => break,
            };
            if let Some(letter) = letter {
                size += size_of(&letter);
                if size > room {
                    if letters.is_empty() {
                        return self.build_large(offset, letter, &source);
                    }
                    break;
                }
                letters.push(letter);
            }
            next = offset.next();
        }
        finish(letters, self.compression.unwrap_or(Compression::None), next)
    }

    /// Builds the batch of one letter that may not fit. It is tried whole, then compressed, then without key and value.
    /// The last resort has only the letter's own headers, and is written even above the topic's limit (LETTER-2).
    fn build_large(&self, offset: Offset, letter: NewRecord, source: &Source) -> Result<Letters, BatchError> {
        let plain = self.compression.unwrap_or(Compression::None);
        let mut bare = match source {
            Source::Record(record) => self.naming(record, Some(TOO_LARGE)),
            Source::Missing(_) | Source::Marker | Source::NeedsMemory { .. } => self.bare(offset, Some(TOO_LARGE)),
        };
        let own_headers = letter.headers.iter().filter(|header| !is_letter_header(header));
        let mut without_copy = bare.clone();
        without_copy.headers.extend(own_headers.cloned());
        let attempts = [
            (&letter, plain),
            (&letter, self.compression.unwrap_or(Compression::Zstd)),
            (&without_copy, plain),
        ];
        for (attempt, compression) in attempts {
            if size_of(attempt) <= self.max_plain_bytes.min(LETTER_BYTES_MAX) {
                let letters = finish(vec![attempt.clone()], compression, offset.next())?;
                if letters
                    .batch
                    .as_ref()
                    .is_some_and(|batch| batch.len() <= self.max_bytes)
                {
                    return Ok(letters);
                }
            }
        }
        if letter.key.is_none() && letter.value.is_none() && without_copy.headers.len() == bare.headers.len() {
            // The letter has nothing to leave out.
            bare = letter;
        }
        finish(vec![bare], plain, offset.next())
    }

    /// What the source partition has at each offset, in order. Batches are decoded only when they are reached.
    fn sources<'a>(&'a self, log: &'a [Batch], read_to: Offset) -> impl Iterator<Item = (Offset, Source)> + 'a {
        let (first, end) = (self.dead.first_offset, self.dead.last_offset.next().min(read_to));
        let mut left = log.iter().peekable();
        let mut decoded = None;
        (first.0..end.0).map(Offset).map(move |offset| {
            while left.next_if(|batch| batch.header.next_offset() <= offset).is_some() {
                decoded = None;
            }
            let Some(batch) = left.peek().copied().filter(|batch| batch.header.base_offset <= offset) else {
                return (offset, Source::Missing(NOT_IN_THE_LOG));
            };
            if batch.header.is_control() {
                return (offset, Source::Marker);
            }
            let decode = || batch.check_crc().map(|()| batch.stream(&self.decoders).peekable());
            let Ok(records) = decoded.get_or_insert_with(decode) else {
                return (offset, Source::Missing(UNREADABLE));
            };
            while records
                .next_if(|next| next.as_ref().is_ok_and(|record| record.offset < offset))
                .is_some()
            {}
            let source = match records.peek() {
                Some(Ok(record)) if record.offset == offset => Source::Record(record.clone()),
                Some(&Err(BatchError::NeedsMemory { bytes })) => Source::NeedsMemory { bytes },
                Some(Err(_)) => Source::Missing(UNREADABLE),
                Some(Ok(_)) | None => Source::Missing(NOT_IN_THE_LOG),
            };
            (offset, source)
        })
    }

    /// The letter with the record's own headers, and with its key and value if the group asks for them.
    fn whole(&self, record: &Record) -> NewRecord {
        if record.headers.iter().nth(HEADERS_MAX).is_some() {
            return self.naming(record, Some(TOO_LARGE));
        }
        let has_copy = self.copies && (record.key.is_some() || record.value.is_some());
        let mut letter = if has_copy {
            self.bare(record.offset, None)
        } else {
            self.naming(record, None)
        };
        // A record that was a letter itself gets new letter headers, so that each of them has one value.
        let own_headers = record.headers.iter().filter(|header| !is_letter_header(header));
        letter.headers.extend(own_headers);
        if self.copies {
            (letter.key, letter.value) = (record.key.clone(), record.value.clone());
        }
        letter
    }

    /// The letter by which a redrive finds the record, and no other.
    fn naming(&self, record: &Record, omitted: Option<&str>) -> NewRecord {
        let bytes = record.key.iter().chain(&record.value).map(Bytes::len).sum();
        let mut letter = self.bare(record.offset, omitted);
        letter.headers.push(RecordHeader {
            key: Bytes::from_static(header::RECORD.as_bytes()),
            value: Some(header::fingerprint(record.timestamp.0, bytes).into()),
        });
        letter
    }

    /// The letter with nothing of the record.
    fn bare(&self, offset: Offset, omitted: Option<&str>) -> NewRecord {
        let message = match self.dead.cause {
            DeadLetterCause::Rejected => "Offset rejected by client.",
            DeadLetterCause::DeliveryLimit => "Offset delivery count exceeded the threshold.",
        };
        let headers = [
            (header::TOPIC, self.source_topic.to_string()),
            (header::PARTITION, self.dead.key.partition.partition.to_string()),
            (header::OFFSET, offset.to_string()),
            (header::GROUP, self.dead.key.group_id.to_string()),
            (header::DELIVERY_COUNT, self.dead.delivery_count.to_string()),
            (header::MESSAGE, message.to_owned()),
        ];
        let omitted = omitted.map(|reason| (header::OMITTED, reason.to_owned()));
        let headers = headers.into_iter().chain(omitted).map(|(key, value)| RecordHeader {
            key: Bytes::from_static(key.as_bytes()),
            value: Some(value.into()),
        });
        NewRecord {
            timestamp: self.now,
            key: None,
            value: None,
            headers: headers.collect(),
        }
    }
}

fn is_letter_header(header: &RecordHeader) -> bool {
    std::str::from_utf8(&header.key).is_ok_and(header::is_letter_header)
}

/// An upper bound for the size of an encoded letter.
fn size_of(letter: &NewRecord) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers = letter.headers.iter();
    let headers = headers.map(|header| HEADER_OVERHEAD_BYTES + header.key.len() + length(&header.value));
    RECORD_OVERHEAD_BYTES + length(&letter.key) + length(&letter.value) + headers.sum::<usize>()
}

fn finish(records: Vec<NewRecord>, compression: Compression, next: Offset) -> Result<Letters, BatchError> {
    let mut letters = Letters {
        next,
        ..Letters::default()
    };
    let mut builder = BatchBuilder::new().compression(compression);
    for record in records {
        letters.count += 1;
        letters.incomplete += u64::from(record.headers.iter().any(|own| own.key == header::OMITTED));
        letters.lacks_key |= record.key.is_none();
        builder.append(record);
    }
    letters.batch = (letters.count > 0).then(|| builder.finish()).transpose()?;
    Ok(letters)
}
