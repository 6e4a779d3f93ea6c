//! Ids and epochs. Messages between nodes carry epochs, so that the receiver can reject a stale sender (promise LEAD in
//! docs/reference/glossary.md).

use std::fmt;

use base64::Engine as _;
use base64::alphabet::URL_SAFE;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use uuid::{Builder, Uuid};

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, derive_more::Display, derive_more::From)]
        pub struct $name(pub $inner);
    };
}

number! {
    /// The `node.id` of a broker, a controller, or a process with both roles. A live node's id is never negative.
    BrokerId(i32)
}
number! {
    /// A partition's leader epoch. A request with a lower epoch than the broker's is answered with FENCED_LEADER_EPOCH,
    /// and a request with a higher epoch with UNKNOWN_LEADER_EPOCH.
    LeaderEpoch(i32)
}
number! {
    /// A counter that rises with each committed change of a partition's metadata. An ISR change is only accepted with
    /// the current partition epoch (KIP-497).
    PartitionEpoch(i32)
}
number! {
    /// The offset in the metadata log at which the broker's current process registered (KIP-631).
    BrokerEpoch(i64)
}
number! {
    /// The offset after the last applied metadata record: the number of records since the cluster was created.
    MetadataOffset(i64)
}
number! {
    /// Identifies a replication session, which starts with a follower's request to replicate a partition from its
    /// leader (a *follow*). The id is unique until the follower's broker restarts.
    FollowId(u64)
}
number! {
    /// The id of an idempotent or transactional producer.
    ProducerId(i64)
}
number! {
    /// The epoch of a producer id. A higher one fences the producer's older instances.
    ProducerEpoch(i16)
}

impl LeaderEpoch {
    /// Kafka's value for an unknown epoch.
    pub const NONE: Self = Self(-1);

    /// The epoch after this one.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl PartitionEpoch {
    /// The epoch after this one.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl BrokerEpoch {
    /// The epoch of a broker that isn't registered yet.
    pub const NONE: Self = Self(-1);
}

impl ProducerId {
    /// The producer id in batches of a producer without idempotence.
    pub const NONE: Self = Self(-1);
    /// From level 3 on, a cluster's ids start at a random place in this range (MIR-6). No cluster that counts from 0
    /// reaches it, and JSON's numbers are still exact in it.
    const RANDOM: std::ops::Range<i64> = 1 << 48..1 << 52;
    /// A cluster needs years to allocate this many ids.
    const FAR: i64 = 1 << 36;

    /// The first id of a cluster that has drawn the number `random`.
    #[must_use]
    pub fn random_start(random: u64) -> Self {
        Self(Self::RANDOM.start + random.cast_signed().rem_euclid(Self::RANDOM.end - Self::RANDOM.start))
    }

    /// Whether the id is too high for a cluster that counts from 0.
    #[must_use]
    pub fn is_random(self) -> bool {
        self.0 >= Self::RANDOM.start
    }

    /// Whether the id is so far above `own`, a recent id of this cluster, that it comes from another random start.
    #[must_use]
    pub fn is_far_above(self, own: Self) -> bool {
        self.is_random() && self.0.saturating_sub(own.0) > Self::FAR
    }
}

macro_rules! kafka_uuid {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
        pub struct $name(pub Uuid);

        impl $name {
            /// The all-zero UUID, which means "no id" in Kafka's protocol.
            pub const ZERO: Self = Self(Uuid::nil());

            /// Reads Kafka's text form (URL-safe base64 without padding, 22 characters).
            #[must_use]
            pub fn parse(text: &str) -> Option<Self> {
                decode_base64(text).map(|bytes| Self(Uuid::from_bytes(bytes)))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&BASE64.encode(self.0))
            }
        }
    };
}

kafka_uuid! {
    /// The id of a topic. A topic that is deleted and created again gets a new id under the same name.
    TopicId
}
kafka_uuid! {
    /// The id of a client that pushes telemetry (KIP-714).
    ClientInstanceId
}
kafka_uuid! {
    /// The id of a metadata log directory. A voter is a pair of node id and directory id, so a node with a wiped disk
    /// is a new voter.
    DirectoryId
}

/// A source of random ids. The simulator uses a seeded implementation.
pub trait NewUuid: std::fmt::Debug + Send + Sync + 'static {
    /// A new random id.
    fn new_uuid(&self) -> Uuid;
}

/// Generates a random UUID of version 4. Like Kafka, it avoids the reserved ids, and ids whose text form starts with a
/// dash. A command-line parser would mistake such an id for an option.
#[must_use]
pub fn random_uuid(mut random: impl FnMut() -> u64) -> Uuid {
    loop {
        let drawn = Uuid::from_u64_pair(random(), random());
        let id = Builder::from_random_bytes(drawn.into_bytes()).into_uuid();
        if !BASE64.encode(id).starts_with('-') {
            return id;
        }
    }
}

/// The id of a cluster. Kafka accepts any text that isn't empty; a generated id is a base64 UUID.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct ClusterId(pub String);

/// The id of one boot of the operating system. Unsynced writes survive a crash of the process, but may be lost in a
/// reboot.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BootId(pub String);

/// The encoding of Kafka's UUIDs. Like Java's decoder, it ignores the unused bits of the last character.
const BASE64: GeneralPurpose = GeneralPurpose::new(&URL_SAFE, NO_PAD.with_decode_allow_trailing_bits(true));

fn decode_base64(text: &str) -> Option<[u8; 16]> {
    BASE64.decode(text.trim_end_matches('=')).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_uuid_has_kafkas_text_form() {
        let id = TopicId(Uuid::from_bytes([0xff; 16]));
        assert_eq!(id.to_string(), "_____________________w");
        assert_eq!(TopicId::parse("_____________________w"), Some(id));
        assert_eq!(TopicId::ZERO.to_string(), "AAAAAAAAAAAAAAAAAAAAAA");
        assert_eq!(TopicId::parse("______________________=="), Some(id));
        assert_eq!(TopicId::parse("_____________________wA"), None);
        assert_eq!(TopicId::parse("too short"), None);
    }

    #[test]
    fn a_random_uuid_has_version_4_and_no_dash_first() {
        let dash = 62 << 58;
        let mut drawn = [dash, 1, u64::MAX, u64::MAX].into_iter();
        let id = random_uuid(|| drawn.next().expect("two draws"));
        assert_eq!(id.to_string(), "ffffffff-ffff-4fff-bfff-ffffffffffff");
    }

    proptest::proptest! {
        #[test]
        fn every_uuid_survives_its_text_form(bytes: [u8; 16]) {
            let id = DirectoryId(Uuid::from_bytes(bytes));
            assert_eq!(DirectoryId::parse(&id.to_string()), Some(id));
        }
    }
}
