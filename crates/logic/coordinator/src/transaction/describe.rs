//! DescribeTransactions and ListTransactions.

use std::collections::BTreeSet;
use std::sync::Arc;

use regex::Regex;
use types::{ErrorCode, ProducerId, TimestampMs};

use super::{TransactionResponse, TransactionShard, TransactionState};
use crate::pattern::compile_whole_match;

/// The maximum length of a regular expression, in bytes. The limit on the compiled size isn't enough, because character
/// classes are expanded before that limit is checked.
const PATTERN_TEXT_BYTES: usize = 1_024;

/// The filters of ListTransactions. An empty filter matches every transaction.
#[derive(Debug, Clone, Default)]
pub struct ListTransactions {
    /// Lists only transactions in one of these states.
    pub states: Arc<BTreeSet<String>>,
    /// Lists only transactions of these producer ids.
    pub producer_ids: Arc<BTreeSet<ProducerId>>,
    /// Lists only transactions that began more than this many milliseconds ago.
    pub longer_than_ms: Option<i64>,
    /// Lists only transactional ids that match this pattern, from [`Self::compile`].
    pub pattern: Option<Regex>,
}

/// One entry of a ListTransactions response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionListing {
    /// The transactional id.
    pub transactional_id: Arc<str>,
    /// The producer id that owns the transactional id.
    pub producer_id: ProducerId,
    /// The state of the current or last transaction.
    pub state: TransactionState,
}

impl ListTransactions {
    /// Compiles a pattern that must match a whole transactional id.
    ///
    /// # Errors
    /// INVALID_REGULAR_EXPRESSION if the pattern is malformed, too long, or too large to compile.
    pub fn compile(pattern: &str) -> Result<Regex, ErrorCode> {
        if pattern.len() > PATTERN_TEXT_BYTES {
            return Err(ErrorCode::InvalidRegularExpression);
        }
        compile_whole_match(pattern)
    }
}

impl TransactionShard {
    pub(super) fn describe(&self, transactional_id: &str) -> TransactionResponse {
        match self.entries.get(transactional_id) {
            Some(entry) => TransactionResponse::Described(Box::new(entry.metadata.clone())),
            None => TransactionResponse::Refused(ErrorCode::TransactionalIdNotFound),
        }
    }

    pub(super) fn list(&self, filters: &ListTransactions, now: TimestampMs) -> TransactionResponse {
        let listed = self.entries.iter().filter_map(|(id, entry)| {
            let (state, producer_id) = (entry.metadata.state, entry.metadata.producer.id);
            let passes = (filters.states.is_empty() || filters.states.contains(state.name()))
                && (filters.producer_ids.is_empty() || filters.producer_ids.contains(&producer_id))
                && filters
                    .longer_than_ms
                    .is_none_or(|limit| now.since(entry.metadata.started) > limit)
                && filters.pattern.as_ref().is_none_or(|pattern| pattern.is_match(id));
            passes.then(|| TransactionListing {
                transactional_id: Arc::clone(id),
                producer_id,
                state,
            })
        });
        TransactionResponse::Listed(listed.collect())
    }
}
