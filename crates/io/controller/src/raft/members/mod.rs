//! How nodes join and leave the quorum, also after the loss of a disk or of the majority.

pub(crate) mod bootstrap;
pub(crate) mod copied;
pub(super) mod founding;
pub(crate) mod learner_terms;
mod listeners;
pub(crate) mod membership;
pub(crate) mod moved;
pub(crate) mod promises;
pub(crate) mod recover;
pub(crate) mod restored;
mod strangers;
pub(crate) mod voters;
