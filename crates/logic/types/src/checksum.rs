//! CRC-32C, the checksum of record batches and of the files that Klamm writes.

use crc_fast::{CrcAlgorithm, Digest};

/// The CRC-32C of `bytes`.
#[must_use]
pub fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

/// Continues the checksum `crc` with `bytes`. The checksum of no bytes is 0.
#[must_use]
pub fn crc32c_append(crc: u32, bytes: &[u8]) -> u32 {
    // The digest's internal state is the bitwise inverse of the checksum so far.
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!crc));
    digest.update(bytes);
    digest.finalize() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A reference implementation that computes the CRC-32C one bit at a time.
    fn by_definition(bytes: &[u8]) -> u32 {
        let step = |crc: u32, _| (crc >> 1) ^ ((crc & 1) * 0x82f6_3b78);
        !bytes
            .iter()
            .fold(!0, |crc, &byte| (0..8).fold(crc ^ u32::from(byte), step))
    }

    #[test]
    fn every_length_and_alignment_has_the_standard_checksum() {
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
        let all: Vec<u8> = (0..70_000).map(|at| (at % 251) as u8).collect();
        for length in (0..2_100).chain([16_383, 65_537]) {
            let bytes = &all[length % 67..][..length];
            let (first, second) = bytes.split_at(length / 3);
            assert_eq!(crc32c(bytes), by_definition(bytes), "{length}");
            assert_eq!(
                crc32c_append(crc32c_append(0, first), second),
                crc32c(bytes),
                "{length}"
            );
        }
    }
}
