//! The list of groups, and the cells in which all pages show a group's state, lag and trend.

pub(super) mod cells;
mod deleted;
mod list;
mod verdict;

pub(crate) use cells::lag_time;
pub(crate) use list::{of_topic, page};
pub(crate) use verdict::{needing_care, stopped, verdict};
