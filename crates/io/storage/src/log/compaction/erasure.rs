//! A log's progress with the requests of `klamm erase`. Each segment is searched up to its first covered record. Only a
//! segment with such a record is rewritten, by a pass of compaction ([`Log::plan_erasure`]).
//!
//! - ERASED-1: the file `klamm.erased` says that no segment has a covered record. It is written after the old segments are
//!   durably gone. Without it the log is searched again.
//! - ERASED-2: another replica or the bucket may still have the records. So the file is durably removed before the log
//!   takes a batch below the requests' end, or a repaired segment. Either also ends a search.

use partition::erasure::Eraser;
use types::{LeaderEpoch, LogPosition, Offset, TimestampMs, TopicId};

use super::cleaning::CleaningStep;
use crate::atomic_file::{read_text_leniently, write_file_atomically};
use crate::file_names::{DELETED, ERASED};
use crate::log::{Log, LogWriter, SegmentCheck};
use crate::log_error::{LogError, StorageContext};

/// The requests up to an id, and the place below which they cover records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Requests {
    id: u64,
    end: LogPosition,
}

impl Requests {
    fn of(eraser: &Eraser) -> Self {
        Self {
            id: eraser.id,
            end: eraser.end,
        }
    }

    /// A rescued log has another topic id, to which other requests may apply.
    fn encode(self, topic: TopicId) -> String {
        format!("{topic} {} {} {}\n", self.id, self.end.epoch.0, self.end.offset.0)
    }

    fn decode(text: &str, topic: TopicId) -> Option<Self> {
        let mut words = text.split_whitespace();
        words.next().and_then(TopicId::parse).filter(|id| *id == topic)?;
        Some(Self {
            id: words.next()?.parse().ok()?,
            end: LogPosition {
                epoch: LeaderEpoch(words.next()?.parse().ok()?),
                offset: Offset(words.next()?.parse().ok()?),
            },
        })
    }
}

/// A search that has begun. The offsets from `from` to `until` are left.
#[derive(Debug, Clone, Copy)]
struct Search {
    requests: Requests,
    from: Offset,
    until: Offset,
}

#[derive(Debug, Default)]
pub(crate) struct ErasureProgress {
    /// The content of `klamm.erased`.
    applied: Option<Requests>,
    search: Option<Search>,
}

/// The result of a step of [`SegmentCheck::search`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Searched {
    /// The search needs more steps.
    More,
    /// The segment has a covered record.
    Found,
    /// The log has none from the segment's start up to this offset.
    Clean(Offset),
}

impl SegmentCheck {
    /// Searches about `bytes` more bytes for a covered record. Also returns the bytes read. Blocks on the disk.
    ///
    /// # Errors
    /// The disk has failed, or a batch is damaged or can't be decoded.
    pub fn search(&mut self, eraser: &Eraser, bytes: u64) -> Result<(u64, Searched), LogError> {
        let mut read = 0;
        while read < bytes {
            let Some(batch) = self.scan()?.next_whole_batch()? else {
                return Ok((read, Searched::Clean(self.end_offset())));
            };
            read += batch.bytes.len() as u64;
            if eraser.is_beyond(&batch.header) {
                return Ok((read, Searched::Clean(Offset(i64::MAX))));
            } else if eraser.matches(&batch)? {
                return Ok((read, Searched::Found));
            }
        }
        Ok((read, Searched::More))
    }
}

impl Log {
    /// The id of the newest request that the log has applied.
    #[must_use]
    pub fn applied_erasure(&self) -> Option<u64> {
        self.erasure.applied.map(|applied| applied.id)
    }

    /// Whether the log has no record that the requests up to `id` cover below `end`.
    #[must_use]
    pub fn has_erased(&self, id: u64, end: LogPosition) -> bool {
        self.erasure.applied.is_some_and(|it| it.id == id && it.end >= end)
    }

    /// Begins or continues the search, and returns its next segment. `None` if [`LogWriter::finish_erasure`] is next.
    pub fn next_search(&mut self, eraser: &Eraser) -> Option<SegmentCheck> {
        let requests = Requests::of(eraser);
        let begun = self.erasure.search.filter(|search| search.requests == requests);
        let search = *self.erasure.search.insert(begun.unwrap_or(Search {
            requests,
            from: self.segments.first_base_offset(),
            until: self.log_end_offset,
        }));
        let from = search.from.max(self.segments.first_base_offset());
        if from >= search.until.min(self.log_end_offset) {
            return None;
        }
        let closed = self.segments.closed().get(self.segments.closed_below(from));
        self.check_segment(closed.map_or(self.segments.active().base_offset, |it| it.base_offset))
    }

    /// Notes that the log has no covered record below this offset.
    pub fn on_erased_below(&mut self, offset: Offset) {
        if let Some(search) = &mut self.erasure.search {
            search.from = search.from.max(offset);
        }
    }

    /// Erases in a log that isn't shared, and may be closed between two calls. It goes on at `from`, and stops after the
    /// segment in which it has read `bytes`. Returns the bytes read, and where to go on. Blocks on the disk.
    ///
    /// # Errors
    /// The disk has failed or is full, or a batch is damaged.
    pub fn erase_unshared(
        &mut self,
        eraser: &Eraser,
        from: Offset,
        bytes: u64,
        now: TimestampMs,
    ) -> Result<(u64, Option<Offset>), LogError> {
        let (mut read, mut from) = (0, from);
        drop(self.next_search(eraser));
        loop {
            self.on_erased_below(from);
            let Some(mut check) = self.next_search(eraser) else {
                return self.writer().finish_erasure(eraser).map(|()| (read, None));
            };
            if read >= bytes {
                return Ok((read, Some(from)));
            }
            let (searched_bytes, searched) = check.search(eraser, u64::MAX)?;
            read += searched_bytes;
            from = match searched {
                Searched::Clean(end) => end,
                Searched::Found | Searched::More => {
                    read += self.rewrite_unshared(check.segment(), eraser, now)?;
                    check.end_offset()
                }
            };
        }
    }

    fn rewrite_unshared(&mut self, segment: Offset, eraser: &Eraser, now: TimestampMs) -> Result<u64, LogError> {
        if segment == self.segments.active().base_offset {
            self.writer().roll(now)?;
        }
        self.flush_now()?;
        let refused = LogError::Uncleanable {
            path: self.directory().to_owned(),
            reason: "the segment has changed, or isn't synced".to_owned(),
        };
        let (planned, mut bytes) = (self.plan_erasure(segment, self.log_end_offset, eraser), 0);
        let Some(mut cleaning) = planned else {
            return Err(refused);
        };
        loop {
            match cleaning.step(u64::MAX) {
                Ok(CleaningStep::More(_)) => {}
                Ok(CleaningStep::Done(_)) => return Ok(bytes),
                Ok(CleaningStep::Group(group)) => {
                    bytes = group.size_bytes().0;
                    let installed = self.writer().install_cleaned(&group);
                    if !matches!(installed, Ok((true, _))) {
                        group.abandon();
                        return installed.and(Err(refused));
                    }
                }
                failed => {
                    cleaning.abandon();
                    return failed.and(Err(refused));
                }
            }
        }
    }

    pub(crate) fn load_erased(&mut self) -> Result<(), LogError> {
        let path = self.directory().join(ERASED);
        let text = read_text_leniently(self.files.fs(), &path).during("read", &path)?;
        self.erasure.applied = text.and_then(|text| Requests::decode(&text, self.topic_id));
        Ok(())
    }
}

impl LogWriter<'_> {
    /// Stores that the log has applied the requests, if their search is complete (ERASED-1).
    ///
    /// # Errors
    /// `Storage` if the disk fails or is full.
    pub fn finish_erasure(&mut self, eraser: &Eraser) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        if self.next_search(eraser).is_some() {
            return Ok(());
        }
        let (requests, path) = (Requests::of(eraser), self.directory().join(ERASED));
        let text = requests.encode(self.topic_id);
        self.unlocked(|files| {
            // The renames come first, as in `DeletionTask`. Retention and compaction may have retired covered records.
            files.sync_names()?;
            for name in files.names()?.iter().filter(|name| name.ends_with(DELETED)) {
                files.remove(&files.directory().join(name))?;
            }
            files.sync_names()?;
            write_file_atomically(files.fs(), &path, text.as_bytes()).during("write", &path)
        })?;
        self.erasure = ErasureProgress {
            applied: Some(requests),
            search: None,
        };
        Ok(())
    }

    /// Prepares for batches from this place on (ERASED-2).
    pub(crate) fn doubt_erasure_from(&mut self, start: LogPosition) -> Result<(), LogError> {
        self.erasure.search.take_if(|search| start < search.requests.end);
        if self.erasure.applied.is_some_and(|applied| start < applied.end) {
            self.unlocked(|files| {
                files.remove(&files.directory().join(ERASED))?;
                files.sync_names()
            })?;
            self.erasure.applied = None;
        }
        Ok(())
    }
}
