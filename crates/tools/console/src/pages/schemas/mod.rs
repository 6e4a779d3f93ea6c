//! Schemas, read from the registry with the visitor's own login.
//!
//! `list` is the page of all subjects, `subject` that of one with its versions, and `of_topic` a topic's tab.

mod lines;
mod list;
mod of_topic;
mod subject;

pub(crate) use lines::changed_lines;
pub(crate) use list::{TYPES, page};
pub(crate) use of_topic::tab;
pub(crate) use subject::page as subject_page;
