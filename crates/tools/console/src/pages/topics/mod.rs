//! The list of topics. All its figures come from the sampler, so the page sends no request of its own.

mod health;
mod list;
mod summary;

pub(crate) use health::{Health, State};
pub(crate) use list::page;
pub(crate) use summary::{Summary, figure};
