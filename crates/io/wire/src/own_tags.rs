//! Klamm's own tagged fields in Kafka's responses (KIP-482). Clients skip tags that they don't know.

/// Marks a broker in a DescribeCluster response if its inter-broker address refuses connections. The tag has no value.
pub const UNREACHABLE_BROKER_TAG: i32 = 10_000;

/// Marks an ApiVersions response to a client with [`crate::SOFTWARE_NAME`] if the broker has no working session with an
/// active controller. The tag has no value.
pub const CUT_OFF_TAG: i32 = 10_130;

/// In a DescribeQuorum request, this tag asks for the Klamm release of each node. In the response, its value is a
/// `ClusterVersions` message of `proto/controller.proto`.
pub const VERSIONS_TAG: i32 = 10_001;

/// In a DescribeQuorum request, this tag asks the broker to catch up with the active controller's metadata. It marks the
/// response if that has failed. The tag has no value.
pub const STALE_VIEW_TAG: i32 = 10_220;

/// Marks the response to a request with [`STALE_VIEW_TAG`] if the client may not describe every topic. It has no value.
pub const HIDDEN_TOPICS_TAG: i32 = 10_221;

/// In a DescribeLogDirs request, this tag asks for the problems that the broker has found in its logs. In the response,
/// its value is a `Findings` message of `proto/controller.proto`.
pub const FINDINGS_TAG: i32 = 10_002;

/// In an AlterReplicaLogDirs request, this tag has a `SetAsideCall` message of `proto/controller.proto`. In the response,
/// its value is a `SetAsideReply`.
pub const SET_ASIDE_TAG: i32 = 10_010;

/// In an AlterReplicaLogDirs request, this tag holds a `SkipDamageRequest` of `proto/controller.proto`. In the response,
/// it holds the `SkipDamageResponse`.
pub const SKIP_DAMAGE_TAG: i32 = 10_003;

/// In a DescribeUserScramCredentials request, this tag asks whether the broker logs in to other nodes as one of the users.
/// In a user's result, its value has one byte for each mechanism that the broker uses: the mechanism's code.
pub const NODE_LOGIN_TAG: i32 = 10_020;

/// In the response to a DescribeLogDirs request with [`FINDINGS_TAG`], this tag names the nodes that refuse the broker's
/// login. Its value is UTF-8, with one line for each node.
pub const FAILED_LOGINS_TAG: i32 = 10_021;

/// In a DescribeShareGroupOffsets request, this tag asks for the records that are in flight. In the response, each
/// partition has the tag, and its value is a [`crate::ShareWindow`].
pub const SHARE_WINDOW_TAG: i32 = 10_030;

/// In a DescribeCluster request, this tag has a `MirrorCall` of `proto/mirror_calls.proto`. In the response, its value is
/// the `MirrorReply`.
pub const MIRROR_TAG: i32 = 10_040;

/// In a DescribeCluster request, this tag has a `BalanceCall` of `proto/balance.proto`. In the response, its value is
/// the `BalanceReply`.
pub const BALANCE_TAG: i32 = 10_050;

/// In an AlterReplicaLogDirs request, this tag has a `MakePointRequest` of `proto/bucket.proto`. In the response, its
/// value is the `MakePointResponse`.
pub const POINT_TAG: i32 = 10_190;
