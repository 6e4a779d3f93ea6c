//! The default partitioners of Kafka's clients.

/// A way to choose a partition from a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, derive_more::Display)]
pub enum Partitioner {
    /// That of Java's client, KafkaJS, franz-go and `klamm produce`.
    #[display("Java's partitioner (murmur2)")]
    Murmur2,
    /// That of librdkafka, and so of Confluent's clients for Python, Go and .NET.
    #[display("librdkafka's partitioner (CRC-32)")]
    Crc32,
    /// That of Sarama.
    #[display("Sarama's partitioner (FNV-1a)")]
    Fnv1a,
}

impl Partitioner {
    /// All of them, the most common first.
    pub(super) const ALL: [Self; 3] = [Self::Murmur2, Self::Crc32, Self::Fnv1a];

    /// The key's partition. `None` for a topic without partitions.
    pub fn partition(self, key: &[u8], partitions: usize) -> Option<i32> {
        let hash = match self {
            Self::Murmur2 => murmur2(key) & 0x7fff_ffff,
            Self::Crc32 => crc_fast::crc32_iso_hdlc(key),
            Self::Fnv1a => fnv1a(key).cast_signed().unsigned_abs(),
        };
        i32::try_from(hash.checked_rem(u32::try_from(partitions).ok()?)?).ok()
    }
}

fn fnv1a(key: &[u8]) -> u32 {
    key.iter().fold(0x811c_9dc5, |hash: u32, byte| {
        (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193)
    })
}

/// Austin Appleby's MurmurHash2, with Kafka's seed.
fn murmur2(key: &[u8]) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const FACTOR: u32 = 0x5bd1_e995;
    let word = |bytes: &[u8]| bytes.iter().rfold(0, |word, byte| (word << 8) | u32::from(*byte));
    let mut hash = SEED ^ key.len() as u32;
    for bytes in key.chunks(4) {
        hash = if bytes.len() == 4 {
            let mixed = word(bytes).wrapping_mul(FACTOR);
            hash.wrapping_mul(FACTOR) ^ (mixed ^ (mixed >> 24)).wrapping_mul(FACTOR)
        } else {
            (hash ^ word(bytes)).wrapping_mul(FACTOR)
        };
    }
    hash = (hash ^ (hash >> 13)).wrapping_mul(FACTOR);
    hash ^ (hash >> 15)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_the_hash_that_java_computes() {
        let known = [
            ("", 0x106e_08d9),
            ("kafka", 0xd067_cf64),
            ("34", 0x8739_30da),
            ("234", 0xe7c0_09ca),
        ];
        for (key, hash) in known {
            assert_eq!(murmur2(key.as_bytes()), hash, "{key}");
        }
        assert_eq!(Partitioner::Murmur2.partition(b"kafka", 1 << 31), Some(0x5067_cf64));
        assert_eq!(Partitioner::Murmur2.partition(b"kafka", 0), None);
    }

    #[test]
    fn the_other_hashes_have_their_check_values() {
        assert_eq!(
            Partitioner::Crc32.partition(b"123456789", 1000),
            Some(262),
            "0xcbf43926"
        );
        assert_eq!(
            Partitioner::Fnv1a.partition(b"a", 1000),
            Some(76),
            "0xe40c292c, which is negative"
        );
    }
}
