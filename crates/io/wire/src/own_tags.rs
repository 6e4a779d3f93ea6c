//! Klamm's own tagged fields in Kafka's responses (KIP-482). Clients skip tags that they don't know.

/// Marks a broker in a DescribeCluster response if its inter-broker address refuses connections. The tag has no value.
pub const UNREACHABLE_BROKER_TAG: i32 = 10_000;

/// In a DescribeQuorum request, this tag asks for the Klamm release of each node. In the response, its value is a
/// `ClusterVersions` message of `proto/controller.proto`.
pub const VERSIONS_TAG: i32 = 10_001;

/// In a DescribeLogDirs request, this tag asks for the problems that the broker has found in its logs. In the response,
/// its value is a `Findings` message of `proto/controller.proto`.
pub const FINDINGS_TAG: i32 = 10_002;

/// In an AlterReplicaLogDirs request, this tag has a `SetAsideCall` message of `proto/controller.proto`. In the response,
/// its value is a `SetAsideReply`.
pub const SET_ASIDE_TAG: i32 = 10_010;

/// In an AlterReplicaLogDirs request, this tag holds a `SkipDamageRequest` of `proto/controller.proto`. In the response,
/// it holds the `SkipDamageResponse`.
pub const SKIP_DAMAGE_TAG: i32 = 10_003;
