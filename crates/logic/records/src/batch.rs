//! A record batch: its header, and its bytes as a slice of the receive buffer.

use bytes::{Bytes, BytesMut};
use types::{LeaderEpoch, Offset, TimestampMs};

use crate::header::ATTRIBUTES_AT;
use crate::{BATCH_HEADER_BYTES, BatchError, BatchHeader, stamp, stamp_max_timestamp};

/// A whole batch. `bytes` holds exactly `header.size_bytes()` bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    /// The parsed header.
    pub header: BatchHeader,
    /// The whole batch, including the header.
    pub bytes: Bytes,
}

impl Batch {
    /// Parses the first batch in `bytes`, without checking its CRC.
    ///
    /// # Errors
    /// As [`BatchHeader::parse`], and [`BatchError::Truncated`] if `bytes` ends within the batch.
    pub fn parse(bytes: &Bytes) -> Result<Self, BatchError> {
        let header = BatchHeader::parse(bytes)?;
        let needed = header.size_bytes();
        if needed > bytes.len() {
            return Err(BatchError::Truncated {
                needed,
                available: bytes.len(),
            });
        }
        Ok(Self {
            header,
            bytes: bytes.slice(..needed),
        })
    }

    /// Checks the batch's CRC. The CRC doesn't cover the base offset and the leader epoch.
    ///
    /// # Errors
    /// [`BatchError::CrcMismatch`] if the stored CRC differs from the computed one.
    pub fn check_crc(&self) -> Result<(), BatchError> {
        let covered = self.bytes.get(ATTRIBUTES_AT..).unwrap_or_default();
        let computed = types::crc32c(covered);
        if computed == self.header.crc {
            Ok(())
        } else {
            Err(BatchError::CrcMismatch {
                stored: self.header.crc,
                computed,
            })
        }
    }

    /// The bytes of the records, compressed if the header says so.
    #[must_use]
    pub fn payload(&self) -> Bytes {
        if self.bytes.len() <= BATCH_HEADER_BYTES {
            Bytes::new()
        } else {
            self.bytes.slice(BATCH_HEADER_BYTES..)
        }
    }

    /// Returns the batch's bytes as a mutable buffer. A shared buffer is copied first, so that its other owners see no
    /// change.
    #[must_use]
    pub fn into_mut(self) -> BytesMut {
        self.bytes
            .try_into_mut()
            .unwrap_or_else(|shared| BytesMut::from(shared.as_ref()))
    }

    /// Writes the base offset and the leader epoch into the batch's header, and returns the batch.
    ///
    /// # Errors
    /// [`BatchError::InvalidOffsetRange`] if the batch would exceed the largest possible offset.
    pub fn into_stamped(self, base_offset: Offset, leader_epoch: LeaderEpoch) -> Result<Self, BatchError> {
        let mut bytes = self.into_mut();
        stamp(&mut bytes, base_offset, leader_epoch)?;
        Self::parse(&bytes.freeze())
    }

    /// Returns the batch with a new MaxTimestamp and a new CRC. Check the old CRC first, because a recomputed CRC would
    /// hide any corruption.
    ///
    /// # Errors
    /// As [`stamp_max_timestamp`].
    pub fn with_max_timestamp(self, largest: TimestampMs) -> Result<Self, BatchError> {
        let mut bytes = self.into_mut();
        stamp_max_timestamp(&mut bytes, largest)?;
        Self::parse(&bytes.freeze())
    }
}
