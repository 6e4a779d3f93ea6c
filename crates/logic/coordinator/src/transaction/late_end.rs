//! Keeps a late copy of an EndTxn from ending the producer's next transaction.
//!
//! With KIP-98, both transactions have the same epoch, so the request itself doesn't say which one it means. But a client
//! that gets no response abandons its connection, and goes on with a newer one. So an EndTxn is suspect if its connection is
//! older than the one that last added to the open transaction.
//!
//! The broker closes a suspect's connection. If the request was meant, the client repeats it on a new one, which passes.

use types::TransactionVersion;

use super::shard::Entry;
use super::{ProducerOperation, TransactionState};

impl Entry {
    /// Notes the connection of an operation. Returns whether it may be a late EndTxn.
    pub(super) fn is_late_end(&mut self, operation: &ProducerOperation) -> bool {
        match operation {
            ProducerOperation::Add(add) if self.metadata.check_owner(add.producer).is_ok() => {
                // In a transaction that an earlier coordinator began, this request may itself be a late copy.
                if self.oldest_end.is_some() || self.metadata.state != TransactionState::Ongoing {
                    self.oldest_end = self.oldest_end.max(add.connection);
                }
                false
            }
            ProducerOperation::End(end)
                if end.version == TransactionVersion::V1
                    && self.metadata.state == TransactionState::Ongoing
                    && self.metadata.check_owner(end.producer).is_ok()
                    && let Some(connection) = end.connection =>
            {
                // A new coordinator doesn't know how the transaction began, so it trusts only connections that are opened from now on.
                connection < *self.oldest_end.get_or_insert(end.next_connection)
            }
            _ => false,
        }
    }
}
