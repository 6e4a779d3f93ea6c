//! The schema registry, and the topics and commands that use it.

mod access;
pub(crate) mod checks;
mod commands;
mod rest;
mod storage;
