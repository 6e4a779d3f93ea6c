//! The records in flight of one share-partition: the value of [`crate::SHARE_WINDOW_TAG`].
//!
//! ```text
//! end offset i64, number of ranges u32, ranges, order (only if the group has one)
//! range: first offset i64, last offset i64, state u8, delivery count i16, time left i64, length u32, member id
//! order: 1 u8, unfinished records i64, rest of the handover i64, number of blockers u32, blockers
//! blocker: range, waiting records i64, time waited i64
//! ```
//! A later release may add fields at the end, so the decoder ignores further bytes.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use types::Offset;

/// The byte after the ranges that announces a [`WindowOrder`].
const HAS_ORDER: u8 = 1;

/// A share-partition as its leader sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShareWindow {
    /// The offset after the last record that the group may read.
    pub end_offset: Offset,
    /// The records in flight, in ascending order. Empty if the leader hasn't loaded the share-partition.
    pub ranges: Vec<InFlightRange>,
    /// What the order of keys holds up. `None` without the order, or if the share-partition isn't loaded.
    pub order: Option<WindowOrder>,
}

/// The state of a share-partition that keeps the order of each key. It has no keys, because Describe isn't Read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WindowOrder {
    /// The number of records that take room in the window.
    pub unfinished: i64,
    /// The rest of the handover, or 0.
    pub handover_left_ms: i64,
    /// The oldest records for which others wait, in ascending order.
    pub blockers: Vec<Blocker>,
}

/// A record that holds up later records of its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Blocker {
    /// The record, as a range of one offset.
    pub record: InFlightRange,
    /// The number of records in the window that wait for it.
    pub waiting: i64,
    /// How long the first of them has waited at this leader.
    pub waited_ms: i64,
}

/// Neighbouring records with the same state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InFlightRange {
    /// The first offset.
    pub first_offset: Offset,
    /// The last offset, inclusive.
    pub last_offset: Offset,
    /// The state of the records.
    pub state: InFlightState,
    /// How often the records were delivered.
    pub delivery_count: i16,
    /// The member that holds the records. Empty unless they are acquired.
    pub member_id: String,
    /// The rest of the lock or of the retry delay, otherwise 0.
    pub time_left_ms: i64,
}

/// The state of a record in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InFlightState {
    /// The next fetch may acquire it.
    Available = 0,
    /// A member holds it.
    Acquired = 1,
    /// A member has accepted it.
    Acknowledged = 2,
    /// Its dead letter is being written.
    Archiving = 3,
    /// It was given up.
    Archived = 4,
    /// It was returned, and waits for the end of the group's retry delay.
    Delayed = 5,
}

impl InFlightState {
    const ALL: [Self; 6] = [
        Self::Available,
        Self::Acquired,
        Self::Acknowledged,
        Self::Archiving,
        Self::Archived,
        Self::Delayed,
    ];

    /// The state's name in lower case.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Available => "available",
            Self::Acquired => "acquired",
            Self::Acknowledged => "acknowledged",
            Self::Archiving => "archiving",
            Self::Archived => "archived",
            Self::Delayed => "delayed",
        }
    }
}

impl ShareWindow {
    /// The tag's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        bytes.put_i64(self.end_offset.0);
        bytes.put_u32(length(self.ranges.len()));
        for range in &self.ranges {
            encode_range(range, &mut bytes);
        }
        if let Some(order) = &self.order {
            bytes.put_u8(HAS_ORDER);
            bytes.put_i64(order.unfinished);
            bytes.put_i64(order.handover_left_ms);
            bytes.put_u32(length(order.blockers.len()));
            for blocker in &order.blockers {
                encode_range(&blocker.record, &mut bytes);
                bytes.put_i64(blocker.waiting);
                bytes.put_i64(blocker.waited_ms);
            }
        }
        bytes.freeze()
    }

    /// Reads the tag's value. Returns `None` if it is malformed.
    #[must_use]
    pub fn decode(mut bytes: &[u8]) -> Option<Self> {
        let end_offset = Offset(bytes.try_get_i64().ok()?);
        let count = bytes.try_get_u32().ok()?;
        let ranges = (0..count).map(|_| decode_range(&mut bytes)).collect::<Option<_>>()?;
        let order = match bytes.try_get_u8() {
            Ok(HAS_ORDER) => Some(decode_order(&mut bytes)?),
            _ => None,
        };
        Some(Self {
            end_offset,
            ranges,
            order,
        })
    }
}

fn length(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}

fn encode_range(range: &InFlightRange, bytes: &mut BytesMut) {
    bytes.put_i64(range.first_offset.0);
    bytes.put_i64(range.last_offset.0);
    bytes.put_u8(range.state as u8);
    bytes.put_i16(range.delivery_count);
    bytes.put_i64(range.time_left_ms);
    bytes.put_u32(length(range.member_id.len()));
    bytes.put_slice(range.member_id.as_bytes());
}

fn decode_order(bytes: &mut &[u8]) -> Option<WindowOrder> {
    let mut order = WindowOrder {
        unfinished: bytes.try_get_i64().ok()?,
        handover_left_ms: bytes.try_get_i64().ok()?,
        blockers: Vec::new(),
    };
    for _ in 0..bytes.try_get_u32().ok()? {
        order.blockers.push(Blocker {
            record: decode_range(bytes)?,
            waiting: bytes.try_get_i64().ok()?,
            waited_ms: bytes.try_get_i64().ok()?,
        });
    }
    Some(order)
}

fn decode_range(bytes: &mut &[u8]) -> Option<InFlightRange> {
    Some(InFlightRange {
        first_offset: Offset(bytes.try_get_i64().ok()?),
        last_offset: Offset(bytes.try_get_i64().ok()?),
        state: *InFlightState::ALL.get(usize::from(bytes.try_get_u8().ok()?))?,
        delivery_count: bytes.try_get_i16().ok()?,
        time_left_ms: bytes.try_get_i64().ok()?,
        member_id: {
            let length = bytes.try_get_u32().ok()? as usize;
            std::str::from_utf8(bytes.split_off(..length)?).ok()?.to_owned()
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_is_decoded_whole_or_not_at_all() {
        let range = |state: InFlightState| InFlightRange {
            first_offset: Offset(3),
            last_offset: Offset(9),
            state,
            delivery_count: 2,
            member_id: state.name().to_owned(),
            time_left_ms: 1_500,
        };
        let mut window = ShareWindow {
            end_offset: Offset(40),
            ranges: InFlightState::ALL.map(range).to_vec(),
            order: None,
        };
        let bytes = window.encode();
        assert!((0..bytes.len()).all(|length| ShareWindow::decode(&bytes[..length]).is_none()));
        assert_eq!(
            ShareWindow::decode(&[&bytes[..], b"later"].concat()),
            Some(window.clone())
        );

        window.order = Some(WindowOrder {
            unfinished: 8,
            handover_left_ms: 20,
            blockers: vec![Blocker {
                record: range(InFlightState::Delayed),
                waiting: 7,
                waited_ms: 900,
            }],
        });
        let ordered = window.encode();
        assert!(ordered.starts_with(&bytes), "release 0.3 reads the first part");
        assert!((bytes.len() + 1..ordered.len()).all(|length| ShareWindow::decode(&ordered[..length]).is_none()));
        assert_eq!(ShareWindow::decode(&ordered), Some(window));
    }
}
