//! Share groups (KIP-932): the members of a queue, and which of them fetch each partition. Any number of members may
//! fetch the same partition, so a member takes its target assignment in one step.
//!
//! The records in flight aren't here. Each partition's leader holds them, and stores them in `__share_group_state`.

mod assignor;
mod draft;
mod share_group;
#[cfg(test)]
mod tests;
mod topics;
mod used_epochs;

pub(crate) use assignor::{ASSIGNOR, new_targets};
pub(crate) use draft::ShareDraft;
pub(crate) use share_group::{ShareGroup, ShareMember};
pub(crate) use used_epochs::UsedEpochs;
