//! Reads arbitrary bytes as the journal's files. They also get a right CRC, so that they reach the code behind its check.

use journal::{Entry, FileNumber, Group, Head, Ledger, Limits, Salt, Sequence, groups};
use types::{Offset, PartitionIndex, TopicId, TopicIdPartition, Uuid, crc32c};

const SALT: Salt = Salt(7);

/// The entries of a group, and a head without its CRC.
pub(crate) fn examples() -> Vec<Vec<u8>> {
    let log = TopicIdPartition {
        topic_id: TopicId(Uuid::from_u128(1)),
        partition: PartitionIndex(2),
    };
    let entry = Entry {
        log,
        topic: "orders",
        offsets: Offset(3)..Offset(4),
        batches: b"batches",
    };
    let group = Group {
        sequence: Sequence(1),
        entries: vec![entry.clone(), entry],
    };
    let end = group
        .placed_entries()
        .last()
        .map_or(0, |(at, it)| at + it.batches.len());
    let mut head = Head::default();
    head.fences.insert(log, Sequence(5));
    let mut head = head.encode();
    head.truncate(head.len() - 4);
    vec![group.encode(SALT)[24..end].to_vec(), head]
}

/// Returns whether the input is valid in one of the two forms.
pub(crate) fn read(input: &[u8]) -> bool {
    let size = (input.len() as u32).to_be_bytes();
    let covered = [&SALT.0.to_be_bytes()[..], &[0; 8], &size, input].concat();
    let file = [&crc32c(&covered).to_be_bytes()[..], &covered].concat();
    let mut is_valid = false;
    for file in [input, &file] {
        for (position, group) in groups(file, SALT) {
            for (within, entry) in group.placed_entries() {
                assert_eq!(&file[position + within..][..entry.batches.len()], entry.batches);
            }
            is_valid = true;
        }
    }
    if let Some(head) = Head::decode(&[input, &crc32c(input).to_be_bytes()].concat()) {
        assert!(Ledger::new(Limits::DISK, head, FileNumber(0)).place(1).is_some());
        is_valid = true;
    }
    is_valid
}
