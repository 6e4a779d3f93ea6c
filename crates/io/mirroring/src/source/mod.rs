//! The connections to a mirror's source, and the questions that it is asked. No request here changes the source (MIR-2).

mod cluster;
mod group_list;
mod group_offsets;
mod group_settings;
mod offsets;
mod reads;
mod saved_offsets;
mod security;
mod topics;

pub(super) use cluster::{CALL_TIMEOUT, Source};
pub(super) use group_list::{GroupKind, GroupList, PROBE};
pub(super) use group_offsets::SourceGroups;
pub(super) use offsets::{list_offsets_request, listed_offsets};
pub(super) use reads::THROTTLE_MAX;
