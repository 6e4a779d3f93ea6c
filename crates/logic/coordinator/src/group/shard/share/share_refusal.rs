//! How a request for a share group is refused.

use std::borrow::Cow;

use types::ErrorCode;

use crate::group::shard::GroupShard;
use crate::group::share::{ShareDraft, ShareGroup};

/// The error of a whole request for a share group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareRefusal {
    /// The error code.
    pub error: ErrorCode,
    /// The reason, if there is more to say than the code.
    pub message: Option<String>,
}

impl ShareRefusal {
    /// A refusal with its reason.
    pub fn new(error: ErrorCode, message: impl Into<String>) -> Self {
        let message = Some(message.into());
        Self { error, message }
    }
}

impl From<ErrorCode> for ShareRefusal {
    fn from(error: ErrorCode) -> Self {
        Self { error, message: None }
    }
}

/// Declares a response that holds a result or a [`ShareRefusal`].
macro_rules! share_response {
    ($(#[$doc:meta])* $name:ident($result:ty)) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $name(pub Result<$result, crate::ShareRefusal>);

        impl crate::CoordinatorResponse for $name {
            fn with_error(self, error: types::ErrorCode) -> Self {
                Self(Err(error.into()))
            }
        }
    };
}
pub(in crate::group::shard) use share_response;

impl GroupShard {
    /// Looks up a share group. Fails with GROUP_ID_NOT_FOUND if the id is unknown, or belongs to another kind of group.
    pub(super) fn share_group(&self, group_id: &str) -> Result<&ShareGroup, ShareRefusal> {
        let not_found = || ShareRefusal::new(ErrorCode::GroupIdNotFound, self.groups.not_found(group_id, "share"));
        self.groups.share(group_id).ok_or_else(not_found)
    }

    /// A working copy of a share group. The group is new if no group has this id. As in Kafka, not even an empty group
    /// of another kind is replaced.
    pub(super) fn share_draft_or_new(&self, group_id: &str) -> Result<ShareDraft<'_>, ShareRefusal> {
        Ok(ShareDraft::new(if self.groups.contains(group_id) {
            Cow::Borrowed(self.share_group(group_id)?)
        } else {
            let mut group = ShareGroup::new(self.group_id(group_id));
            group.epoch.epoch = self.used_share_epochs.first_unused(group_id);
            Cow::Owned(group)
        }))
    }
}
