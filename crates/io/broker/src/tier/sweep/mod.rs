//! Deletes the objects that nothing needs any more (TIER-4), and finds needed ones that are lost. The rules are in
//! `tier::sweep`.

mod task;
mod walk;

pub(super) use task::run;
