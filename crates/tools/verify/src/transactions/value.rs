//! The values of records in the transactions' topic.

use anyhow::{Result, ensure};
use history::{Identity, RecordId, TransactionId};

/// The value of the final record of each partition, written outside any transaction. This record shows readers that
/// they have reached the end. The end offset can't show that, because the log may end with transaction markers, which
/// consumers never receive.
pub(super) const END: &[u8] = b"end";
/// The size of every record value except `END`.
const BYTES: usize = 100;

/// Encodes the run's id and the record's id into a record value.
pub(super) fn encode(run: u64, record: RecordId) -> Vec<u8> {
    let identity = Identity {
        run,
        producer: record.transaction.client,
        partition: record.partition,
        sequence: (u64::from(record.transaction.number) << u32::BITS) | u64::from(record.index),
    };
    let mut value = Vec::new();
    identity.write(None, BYTES, &mut value);
    value
}

/// Decodes a record's id from its value. Fails if the value belongs to another run or partition.
pub(super) fn decode(run: u64, partition: u32, value: &[u8]) -> Result<RecordId> {
    let identity = Identity::read(None, value)?;
    ensure!(
        (identity.run, identity.partition) == (run, partition),
        "the record belongs to another run or partition"
    );
    let transaction = TransactionId {
        client: identity.producer,
        number: (identity.sequence >> u32::BITS) as u32,
    };
    Ok(RecordId {
        transaction,
        index: identity.sequence as u32,
        partition,
    })
}
