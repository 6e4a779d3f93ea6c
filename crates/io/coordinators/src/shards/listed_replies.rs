//! Counts a shard's answers for listings. Each is a copy of its state, and hundreds may wait for the high watermark.

use std::fmt::{self, Debug, Write as _};

use coordinator::{CoordinatorResponse as _, GroupResponse, Reply};
use replicas::{Part, ResponseRoom};
use types::ErrorCode;

use super::coordinator_kind::{CoordinatorKind, Response};

/// The memory of an entry beside its texts: in the answer, in the response's structure, and encoded.
const ENTRY_BYTES: usize = 320;

/// Replaces an answer that doesn't fit by an error. A client sees it only if the answer can never fit.
pub(super) fn counted<Kind: CoordinatorKind>(
    mut reply: Reply<Response<Kind>>,
    room: &ResponseRoom,
) -> Reply<Response<Kind>> {
    reply.response = match room.take(Kind::listed_bytes(&reply.response)) {
        Part::Reserved => reply.response,
        Part::Postponed => reply.response.with_error(ErrorCode::CoordinatorNotAvailable),
        Part::Refused => reply.response.with_error(ErrorCode::MessageTooLarge),
    };
    reply
}

/// See [`CoordinatorKind::listed_bytes`].
pub(super) fn of_groups(response: &GroupResponse) -> usize {
    match response {
        GroupResponse::OffsetFetch(fetched) => {
            let offsets = fetched.offsets.iter();
            offsets
                .map(|it| ENTRY_BYTES + it.topic.as_str().len() + 2 * it.metadata.len())
                .sum()
        }
        GroupResponse::ListGroups(listed) => {
            let groups = listed.groups.iter();
            groups
                .map(|it| ENTRY_BYTES + 3 * (it.group_id.len() + it.protocol_type.len()))
                .sum()
        }
        GroupResponse::DescribeGroup(group) => {
            let members = group.members.iter().map(|it| {
                let instance = it.group_instance_id.as_ref().map_or(0, String::len);
                let texts = it.member_id.len() + instance + it.client_id.len() + it.client_host.len();
                // The answer shares these bytes with the shard.
                2 * ENTRY_BYTES + 3 * texts + it.metadata.len() + it.assignment.len()
            });
            members.sum()
        }
        other => by_text(other),
    }
}

/// Estimates the memory from the answer's debug text, which has each of its fields with a name.
pub(super) fn by_text(response: &impl Debug) -> usize {
    struct Length(usize);
    impl fmt::Write for Length {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            self.0 += text.len();
            Ok(())
        }
    }
    let mut length = Length(0);
    let _ = write!(length, "{response:?}");
    3 * length.0
}
