//! The APIs of transactions. TxnOffsetCommit is in `apis/groups`.

pub(super) mod add_offsets_to_txn;
pub(super) mod add_partitions_to_txn;
pub(super) mod describe_transactions;
pub(super) mod end_txn;
pub(super) mod init_producer_id;
pub(super) mod list_transactions;
pub(super) mod write_txn_markers;

mod producer_call;

#[cfg(test)]
mod tests;
