//! The outcome of a produced record. It is packed into eight bytes, because a test run has millions of records.

/// The outcome of a produced record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Answer {
    /// The producer has no response yet.
    None,
    /// The broker acknowledged the record at this offset.
    AckedAt(u64),
    /// The broker acknowledged the record without an offset. The record was a duplicate, and the broker no longer
    /// stored its original offset.
    Acked,
    /// The broker refused the record, so it isn't in the log.
    Refused,
    /// The producer gave up. The record may be in the log.
    Unknown,
}

/// An [`Answer`] in eight bytes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PackedAnswer(u64);

const NONE: u64 = u64::MAX;
const ACKED: u64 = u64::MAX - 1;
const REFUSED: u64 = u64::MAX - 2;
const UNKNOWN: u64 = u64::MAX - 3;

impl PackedAnswer {
    /// No response yet.
    pub(crate) const NONE: Self = Self(NONE);

    /// Packs an answer into a u64. Values below 2^63 are offsets. The four highest `u64` values encode the other
    /// variants.
    pub(crate) fn new(answer: Answer) -> Self {
        Self(match answer {
            Answer::None => NONE,
            Answer::AckedAt(offset) => offset.min(i64::MAX as u64),
            Answer::Acked => ACKED,
            Answer::Refused => REFUSED,
            Answer::Unknown => UNKNOWN,
        })
    }

    pub(crate) fn answer(self) -> Answer {
        match self.0 {
            NONE => Answer::None,
            ACKED => Answer::Acked,
            REFUSED => Answer::Refused,
            UNKNOWN => Answer::Unknown,
            offset => Answer::AckedAt(offset),
        }
    }
}
