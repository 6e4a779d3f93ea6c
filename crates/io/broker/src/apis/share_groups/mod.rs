//! Share groups (KIP-932): membership and administration. Fetching and acknowledging are in `share`.
//!
//! Each handler passes its request to the shard that owns the group. `coordinator::ShareGroups` then changes the
//! group's states in `__share_group_state`.

pub(super) mod alter_share_group_offsets;
pub(super) mod delete_share_group_offsets;
pub(super) mod describe_share_group_offsets;
mod share_answers;
pub(super) mod share_group_describe;
pub(super) mod share_group_heartbeat;
