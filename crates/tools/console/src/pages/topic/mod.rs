//! The page of one topic.
//!
//! * `frame`: the title, the actions and the tabs. `absent`: the page of a topic that can't be shown.
//! * `head`: the figures, with the chart from `traffic`.
//! * `partitions`, `configs`: two of the tabs. `config_value`: values in units that people read.

mod absent;
mod config_value;
mod configs;
mod frame;
mod head;
mod partitions;
pub(super) mod traffic;

pub(crate) use frame::page;
