//! The value of a test record. It contains the identity of the record, and a checksum that detects any change.
//!
//! ```text
//! "KLMV" | run u64 | producer u16 | partition u32 | sequence u64 | crc32c u32 | padding
//! ```
//!
//! All numbers are big-endian. The checksum covers the key, and the value except for the checksum itself.

/// The first bytes of each value.
const MAGIC: [u8; 4] = *b"KLMV";
/// The size of the fields before the checksum.
const HEAD_BYTES: usize = 26;
/// The size of a value without padding.
const VALUE_BYTES_MIN: usize = HEAD_BYTES + 4;

/// The identity of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Identity {
    /// The id of the test run that produced the record.
    pub run: u64,
    /// The producer.
    pub producer: u16,
    /// The partition.
    pub partition: u32,
    /// The number of records that this producer has sent to this partition before.
    pub sequence: u64,
}

/// Why a consumed record isn't a valid test record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// The value doesn't have the format of a test record.
    #[error("the record doesn't have the format that `klamm verify` writes")]
    Foreign,
    /// The checksum is wrong.
    #[error("the checksum doesn't match the content")]
    Checksum,
}

impl Identity {
    /// Writes the record's value into `value`, padded to the length `bytes`. The value is never shorter than
    /// `VALUE_BYTES_MIN`.
    pub fn write(&self, key: Option<&[u8]>, bytes: usize, value: &mut Vec<u8>) {
        value.clear();
        value.extend_from_slice(&MAGIC);
        value.extend_from_slice(&self.run.to_be_bytes());
        value.extend_from_slice(&self.producer.to_be_bytes());
        value.extend_from_slice(&self.partition.to_be_bytes());
        value.extend_from_slice(&self.sequence.to_be_bytes());
        value.extend_from_slice(&[0; 4]);
        // The padding is pseudo-random, so that compression shrinks it only in part.
        let mut state = self.sequence.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
        while value.len() < bytes {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            value.push(b'a' + (state % 16) as u8);
        }
        let sum = checksum(key, value).to_be_bytes();
        if let Some(place) = value.get_mut(HEAD_BYTES..VALUE_BYTES_MIN) {
            place.copy_from_slice(&sum);
        }
    }

    /// Reads a record's identity, and checks the whole record.
    ///
    /// # Errors
    /// The value doesn't have the format of a test record, or the record is damaged.
    pub fn read(key: Option<&[u8]>, value: &[u8]) -> Result<Self, Damage> {
        let rest = value.strip_prefix(&MAGIC).ok_or(Damage::Foreign)?;
        let (run, rest) = take::<8>(rest)?;
        let (producer, rest) = take::<2>(rest)?;
        let (partition, rest) = take::<4>(rest)?;
        let (sequence, rest) = take::<8>(rest)?;
        let (sum, _) = take::<4>(rest)?;
        if checksum(key, value) != u32::from_be_bytes(sum) {
            return Err(Damage::Checksum);
        }
        Ok(Self {
            run: u64::from_be_bytes(run),
            producer: u16::from_be_bytes(producer),
            partition: u32::from_be_bytes(partition),
            sequence: u64::from_be_bytes(sequence),
        })
    }
}

fn take<const N: usize>(bytes: &[u8]) -> Result<([u8; N], &[u8]), Damage> {
    let (head, rest) = bytes.split_first_chunk::<N>().ok_or(Damage::Foreign)?;
    Ok((*head, rest))
}

fn checksum(key: Option<&[u8]>, value: &[u8]) -> u32 {
    let head = value.get(..HEAD_BYTES).unwrap_or(value);
    let padding = value.get(VALUE_BYTES_MIN..).unwrap_or_default();
    // A null key and an empty one must have different checksums.
    let mut digest = crc_fast::Digest::new(crc_fast::CrcAlgorithm::Crc32Iscsi);
    for part in [&[u8::from(key.is_some())], key.unwrap_or_default(), head, padding] {
        digest.update(part);
    }
    digest.finalize() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: Identity = Identity {
        run: 7,
        producer: 3,
        partition: 11,
        sequence: 1 << 40,
    };

    #[test]
    fn a_record_contains_its_identity() {
        let mut value = Vec::new();
        for (key, bytes) in [(None, 0), (Some(&b"k"[..]), 30), (Some(&b""[..]), 500)] {
            ONE.write(key, bytes, &mut value);
            assert_eq!(value.len(), bytes.max(VALUE_BYTES_MIN));
            assert_eq!(Identity::read(key, &value), Ok(ONE));
        }
    }

    #[test]
    fn a_changed_byte_is_found() {
        let mut value = Vec::new();
        ONE.write(Some(b"key"), 100, &mut value);
        for at in 4..value.len() {
            let mut changed = value.clone();
            changed[at] ^= 1;
            assert_eq!(Identity::read(Some(b"key"), &changed), Err(Damage::Checksum), "{at}");
        }
        assert_eq!(Identity::read(Some(b"kez"), &value), Err(Damage::Checksum));
        assert_eq!(Identity::read(None, &value), Err(Damage::Checksum));
        assert_eq!(Identity::read(None, b"hello"), Err(Damage::Foreign));
        assert_eq!(Identity::read(None, b"KLMVhello"), Err(Damage::Foreign));
    }
}
