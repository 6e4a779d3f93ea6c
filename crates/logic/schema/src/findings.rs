//! What can be wrong with a schema, with a change of it, and with a record.

/// Why a text isn't a schema, or is beyond a limit.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidSchema(pub String);

/// Why a record doesn't fit its schema. Brokers log it, so it never holds a value of the record.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}{}{problem}", if field.is_empty() { "" } else { ": " })]
pub struct Misfit {
    /// A path such as `items[2].price`. It is empty for the record as a whole.
    pub field: String,
    /// What is wrong there.
    pub problem: String,
}

/// A difference between a reader's schema and a writer's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}{}{problem}; {advice} ({kind})", if field.is_empty() { "" } else { ": " })]
pub struct Finding {
    /// A name for programs, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
    pub kind: &'static str,
    /// A path such as `Order.items.price`. It is empty for the schema as a whole.
    pub field: String,
    /// What differs.
    pub problem: String,
    /// What to do about it.
    pub advice: String,
}

/// Whether a reader's schema can read a writer's records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Why it can't. A comparison that reaches its limit of work also ends here.
    pub breaks: Vec<Finding>,
    /// Differences that count as compatible, but change the meaning of values.
    pub warnings: Vec<Finding>,
}
