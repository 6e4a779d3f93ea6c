//! The operations that can be allowed.

use crate::codes::coded_enum;

coded_enum! {
    /// Kafka's `AclOperation`.
    Operation {
        /// Every operation. It appears only in ACLs, and no request is authorized against it directly.
        All = 2 "ALL",
        /// Read records or offsets, and take part in a group.
        Read = 3 "READ",
        /// Write records.
        Write = 4 "WRITE",
        /// Create a topic.
        Create = 5 "CREATE",
        /// Delete a resource, or records.
        Delete = 6 "DELETE",
        /// Change a resource.
        Alter = 7 "ALTER",
        /// See that a resource exists, and its state.
        Describe = 8 "DESCRIBE",
        /// Send inter-broker requests.
        ClusterAction = 9 "CLUSTER_ACTION",
        /// See configurations.
        DescribeConfigs = 10 "DESCRIBE_CONFIGS",
        /// Change configurations.
        AlterConfigs = 11 "ALTER_CONFIGS",
        /// Write with an idempotent producer.
        IdempotentWrite = 12 "IDEMPOTENT_WRITE",
        /// Create delegation tokens for another user.
        CreateTokens = 13 "CREATE_TOKENS",
        /// See the delegation tokens of another user.
        DescribeTokens = 14 "DESCRIBE_TOKENS",
        /// Take part in a two-phase commit (KIP-939).
        TwoPhaseCommit = 15 "TWO_PHASE_COMMIT",
    }
}

impl Operation {
    /// The bit that represents this operation in a response's `authorized_operations` field (KIP-430).
    #[must_use]
    pub const fn bit(self) -> i32 {
        1 << self as i32
    }
}
