//! Klamm's own tagged fields in Kafka's responses (KIP-482). Clients skip tags that they don't know.
//! `docs/reference/tagged-fields.md` describes them for users.

use metadata::proto::{self, Message};

use crate::messages::{AlterReplicaLogDirsRequest, DescribeClusterRequest, ListGroupsRequest, OffsetFetchRequest};
use crate::protocol::Request;

/// Marks a broker in a DescribeCluster response if its inter-broker address refuses connections. The tag has no value.
pub const UNREACHABLE_BROKER_TAG: i32 = 10_000;

/// Marks an ApiVersions response to a client with `client::SOFTWARE_NAME` if the broker has no working session with an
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

/// In a Metadata request, this tag asks for the topics' predecessors. In the response, each undeleted or rescued topic has
/// the tag, and its value is a `TopicAncestry` of `proto/mirror_calls.proto`.
pub const ANCESTRY_TAG: i32 = 10_520;

/// In a ListOffsets request, this tag asks for the offset from which on compaction has removed no tombstone and no marker.
/// In the response, each partition without an error has the tag, and its value is that offset as an INT64.
pub const HORIZON_TAG: i32 = 10_640;

/// In a DescribeCluster request, this tag has a `MisfitsCall` of `proto/misfits.proto`. In the response, its value is the
/// `MisfitsReply`.
pub const MISFITS_TAG: i32 = 10_310;

/// In a DescribeCluster request, this tag has a `PolicyCall` of `proto/policies.proto`. In the response, its value is the
/// `PolicyReply`.
pub const POLICY_TAG: i32 = 10_760;

/// In a DescribeCluster request, this tag has an `ActivityCall` of `proto/group_activity.proto`. In the response, its
/// value is the `ActivityReply`.
pub const ACTIVITY_TAG: i32 = 10_340;

/// In a DescribeCluster request, this tag has a `KeptCall` of `proto/kept_topics.proto`. In the response, its value is the
/// `KeptReply`.
pub const KEPT_TAG: i32 = 10_360;

/// In a DescribeCluster request, this tag has an `EraseCall` of `proto/erasure.proto`. In the response, its value is the
/// `EraseReply`.
pub const ERASE_TAG: i32 = 10_800;

/// In an OffsetFetch request, this tag has a `SavedOffsetsCall` of `proto/saved_offsets.proto`. In the response, its value
/// is the `SavedOffsetsReply`.
pub const SAVED_OFFSETS_TAG: i32 = 10_380;

/// In a ListGroups request, this tag has a `SavedGroupsCall` of `proto/saved_offsets.proto`. In the response, its value is
/// the `SavedGroupsReply`.
pub const SAVED_GROUPS_TAG: i32 = 10_381;

/// In a DescribeCluster request, this tag has a `BalanceCall` of `proto/balance.proto`. In the response, its value is
/// the `BalanceReply`.
pub const BALANCE_TAG: i32 = 10_050;

/// In an AlterReplicaLogDirs request, this tag has a `MakePointRequest` of `proto/bucket.proto`. In the response, its
/// value is the `MakePointResponse`.
pub const POINT_TAG: i32 = 10_190;

/// In a broker's entry of a DescribeCluster response, this tag has the URL of its schema registry, if it serves one.
pub const SCHEMA_REGISTRY_TAG: i32 = 10_290;

/// In a DescribeCluster request, this tag has an `EventsCall` of `proto/events.proto`. In the response, its value is the
/// `EventsReply`.
pub const EVENTS_TAG: i32 = 10_320;

/// In a DescribeCluster request, this tag has an `AuditCall` of `proto/audit.proto`. In the response, its value is the
/// `AuditReply`.
pub const AUDIT_TAG: i32 = 10_750;

/// In a DescribeConfigs request, this tag asks which values don't apply as they are shown. In the response, each such entry
/// has the tag, and its value is the reason in UTF-8.
pub const CAVEAT_TAG: i32 = 10_710;

/// In a DescribeConfigs request, this tag asks for only the values that are set on each topic itself. It has no value.
pub const OWN_VALUES_TAG: i32 = 10_711;

/// In a topic of an OffsetCommit or AlterShareGroupOffsets request: the id that the topic must have.
pub const EXPECTED_TOPIC_TAG: i32 = 10_420;

/// In a DescribeCluster request, this tag has a `DisconnectCall` of `proto/controller.proto`. In the response, its value is
/// the `DisconnectReply`.
pub const DISCONNECT_TAG: i32 = 10_740;

/// In an ApiVersions response to a client with `client::SOFTWARE_NAME` that has logged in: the time of its user's last
/// disconnection as an INT64, or 0. The user's name follows in UTF-8.
pub const OWN_USER_TAG: i32 = 10_741;

/// In a DescribeCluster request, this tag has a `UserGroupsCall` of `proto/user_groups.proto`. In the response, its
/// value is the `UserGroupsReply`.
pub const USER_GROUPS_TAG: i32 = 10_731;

/// In a DescribeCluster request, this tag has a `UsageCall` of `proto/usage.proto`. In the response, its value is the
/// `UsageReply`.
pub const USAGE_TAG: i32 = 10_440;

/// In a DescribeCluster request, this tag has a `DryRunCall` of `proto/dry_run.proto`. In the response, its value is the
/// `DryRunReply`.
pub const DRY_RUN_TAG: i32 = 10_660;

/// An administration call that travels in a tagged field. Its handler is in the broker's `apis/own_calls`.
pub trait OwnCall {
    /// The request of Kafka that carries the call.
    type Carrier: Request;
    /// The message that answers the call.
    type Reply;

    /// The request that carries this call.
    fn request(&self) -> Self::Carrier;
    /// The response that carries a reply.
    fn response(reply: &Self::Reply) -> <Self::Carrier as Request>::Response;
    /// The reply in a response. `None` from a broker that doesn't know the call, and an error if it is malformed.
    fn reply_in(response: &<Self::Carrier as Request>::Response) -> anyhow::Result<Option<Self::Reply>>;
}

macro_rules! own_calls {
    ($($tag:ident in $carrier:ident: $call:ident => $reply:ident,)*) => {$(
        impl OwnCall for proto::$call {
            type Carrier = $carrier;
            type Reply = proto::$reply;

            fn request(&self) -> $carrier {
                $carrier::default().with_unknown_tagged_field($tag, self.encode_to_vec().into())
            }

            fn response(reply: &Self::Reply) -> <$carrier as Request>::Response {
                <$carrier as Request>::Response::default().with_unknown_tagged_field($tag, reply.encode_to_vec().into())
            }

            fn reply_in(response: &<$carrier as Request>::Response) -> anyhow::Result<Option<Self::Reply>> {
                let bytes = response.unknown_tagged_fields.get(&$tag).cloned();
                Ok(bytes.map(proto::$reply::decode).transpose()?)
            }
        }
    )*};
}

own_calls! {
    SKIP_DAMAGE_TAG in AlterReplicaLogDirsRequest: SkipDamageRequest => SkipDamageResponse,
    SET_ASIDE_TAG in AlterReplicaLogDirsRequest: SetAsideCall => SetAsideReply,
    MIRROR_TAG in DescribeClusterRequest: MirrorCall => MirrorReply,
    BALANCE_TAG in DescribeClusterRequest: BalanceCall => BalanceReply,
    ACTIVITY_TAG in DescribeClusterRequest: ActivityCall => ActivityReply,
    KEPT_TAG in DescribeClusterRequest: KeptCall => KeptReply,
    ERASE_TAG in DescribeClusterRequest: EraseCall => EraseReply,
    SAVED_OFFSETS_TAG in OffsetFetchRequest: SavedOffsetsCall => SavedOffsetsReply,
    SAVED_GROUPS_TAG in ListGroupsRequest: SavedGroupsCall => SavedGroupsReply,
    POINT_TAG in AlterReplicaLogDirsRequest: MakePointRequest => MakePointResponse,
    EVENTS_TAG in DescribeClusterRequest: EventsCall => EventsReply,
    AUDIT_TAG in DescribeClusterRequest: AuditCall => AuditReply,
    MISFITS_TAG in DescribeClusterRequest: MisfitsCall => MisfitsReply,
    POLICY_TAG in DescribeClusterRequest: PolicyCall => PolicyReply,
    DISCONNECT_TAG in DescribeClusterRequest: DisconnectCall => DisconnectReply,
    USER_GROUPS_TAG in DescribeClusterRequest: UserGroupsCall => UserGroupsReply,
    USAGE_TAG in DescribeClusterRequest: UsageCall => UsageReply,
    DRY_RUN_TAG in DescribeClusterRequest: DryRunCall => DryRunReply,
}

#[cfg(test)]
mod tests {
    use std::fs::read_to_string;

    use super::*;

    #[test]
    fn released_numbers_stay() {
        for (tag, released) in [
            (UNREACHABLE_BROKER_TAG, 10_000),
            (VERSIONS_TAG, 10_001),
            (FINDINGS_TAG, 10_002),
            (SKIP_DAMAGE_TAG, 10_003),
            (SET_ASIDE_TAG, 10_010),
            (NODE_LOGIN_TAG, 10_020),
            (FAILED_LOGINS_TAG, 10_021),
            (SHARE_WINDOW_TAG, 10_030),
            (MIRROR_TAG, 10_040),
            (BALANCE_TAG, 10_050),
            (CUT_OFF_TAG, 10_130),
            (POINT_TAG, 10_190),
            (STALE_VIEW_TAG, 10_220),
            (HIDDEN_TOPICS_TAG, 10_221),
            (SCHEMA_REGISTRY_TAG, 10_290),
            (MISFITS_TAG, 10_310),
            (EVENTS_TAG, 10_320),
            (ACTIVITY_TAG, 10_340),
            (KEPT_TAG, 10_360),
            (SAVED_OFFSETS_TAG, 10_380),
            (SAVED_GROUPS_TAG, 10_381),
            (EXPECTED_TOPIC_TAG, 10_420),
            (USAGE_TAG, 10_440),
            (ANCESTRY_TAG, 10_520),
        ] {
            assert_eq!(tag, released);
        }
    }

    #[test]
    fn released_calls_keep_their_carrier_and_tag() {
        let log_dirs = |tag| AlterReplicaLogDirsRequest::default().with_unknown_tagged_field(tag, "".into());
        let cluster = |tag| DescribeClusterRequest::default().with_unknown_tagged_field(tag, "".into());
        assert_eq!(proto::SkipDamageRequest::default().request(), log_dirs(10_003));
        assert_eq!(proto::SetAsideCall::default().request(), log_dirs(10_010));
        assert_eq!(proto::MirrorCall::default().request(), cluster(10_040));
        assert_eq!(proto::BalanceCall::default().request(), cluster(10_050));
        assert_eq!(proto::MakePointRequest::default().request(), log_dirs(10_190));
        assert_eq!(proto::MisfitsCall::default().request(), cluster(10_310));
        assert_eq!(proto::EventsCall::default().request(), cluster(10_320));
        assert_eq!(proto::ActivityCall::default().request(), cluster(10_340));
        assert_eq!(proto::KeptCall::default().request(), cluster(10_360));
        assert_eq!(proto::UsageCall::default().request(), cluster(10_440));
        assert_eq!(
            proto::SavedOffsetsCall::default().request(),
            OffsetFetchRequest::default().with_unknown_tagged_field(10_380, "".into())
        );
        assert_eq!(
            proto::SavedGroupsCall::default().request(),
            ListGroupsRequest::default().with_unknown_tagged_field(10_381, "".into())
        );
    }

    #[test]
    fn each_tag_has_its_own_number_and_a_row_in_the_reference() {
        let numbers = |path: &str, start: &str, column: usize| {
            let text = read_to_string(path).unwrap().replace(['_', ';'], "");
            let lines = text.lines().filter(|line| line.starts_with(start));
            let words = lines.filter_map(|line| line.split(' ').nth(column));
            let mut numbers: Vec<i32> = words.filter_map(|word| word.parse().ok()).collect();
            numbers.sort_unstable();
            numbers
        };
        let tags = numbers("src/own_tags.rs", "pub const ", 5);
        assert!(tags.contains(&MIRROR_TAG) && tags.is_sorted_by(|a, b| a < b));
        assert_eq!(tags, numbers("../../../docs/reference/tagged-fields.md", "| ", 1));
    }
}
