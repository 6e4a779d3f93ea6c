//! The request of StreamsGroupDescribe (key 89, KIP-1071).

use super::GroupId;
use super::structure::structures;

structures! {
    /// The request that describes streams groups.
    StreamsGroupDescribeRequest {
        group_ids with_group_ids: Vec<GroupId>;
        include_authorized_operations with_include_authorized_operations: bool;
        include_topology_description with_include_topology_description: bool [1..];
    }
}
