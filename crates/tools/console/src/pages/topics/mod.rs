//! The list of topics. All its figures come from the sampler, so only the list of deleted topics sends requests.

mod deleted;
mod health;
mod list;
mod summary;

pub(crate) use health::{Health, State};
pub(crate) use list::page;
pub(crate) use summary::{Summary, figure};
