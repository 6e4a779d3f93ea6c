//! The parts from which pages are made. All are pure functions to markup, and `assets/` has their CSS and script.

pub(crate) mod assets;
pub(crate) mod chart;
mod dialog;
pub(crate) mod form;
pub(crate) mod format;
mod icon;
mod page;
pub(crate) mod palette;
mod parts;
mod patch;
pub(crate) mod shell;
mod table;
pub(crate) mod zone;

pub(crate) use dialog::{Dialog, action, action_icon, panel};
pub(crate) use icon::Icon;
pub(crate) use page::{Page, Section};
pub(crate) use parts::{Card, Stat, Tone, badge, command, copy, empty, facts, loading, note, stats, tabs};
pub(crate) use patch::Patch;
pub(crate) use table::{Column, Table};
