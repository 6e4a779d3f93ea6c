//! The markup of lists and records. All of it is pure, and `assets/messages.css` has its styles.

mod list;
mod paint;
mod record_panel;
mod record_part;
mod rows;
mod status;
#[cfg(test)]
mod tests;
mod toolbar;
mod tree;

pub(super) use list::{END, List, Phase, ROWS, STATUS, failure, mistake};
pub(super) use record_panel::record_panel;
pub(super) use rows::rows;
pub(super) use status::live_status;
