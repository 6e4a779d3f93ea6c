//! The decisions about mirrors. Brokers read the source, and the controller only checks and stores what they found.

mod change_mirror;
mod copy_acls;
mod copy_groups;
mod copy_topics;
mod divergences;
mod epochs;
mod schemas;
mod states;

pub(super) use change_mirror::change_mirror;
pub use change_mirror::check_new_mirror;
pub(super) use epochs::renew_mirror_epochs;
pub use epochs::{SOURCE_EPOCH_MAX, has_epoch_jumped, has_epoch_margin};
