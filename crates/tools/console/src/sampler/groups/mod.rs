//! The groups of a cluster with their lag, sampled while a tab is open.
//!
//! * `poll`: asks each coordinator for its groups, and publishes a `sample`.
//! * `next_records`: the age of a partition's next unread record, which gives a `lag` in time.
//! * `history`: a group's lag over the last hour. `trend`: where it is heading. `standing`: which offsets don't move.

mod history;
mod lag;
mod next_records;
mod poll;
mod sample;
mod standing;
mod trend;

pub(crate) use history::History;
pub(crate) use lag::{Lag, Precision};
pub(crate) use next_records::Unread;
pub(super) use poll::run;
pub(crate) use sample::{Group, GroupsSample, Readers};
pub(crate) use trend::Trend;
