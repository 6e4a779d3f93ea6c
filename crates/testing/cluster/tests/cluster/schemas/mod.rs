//! The schema registry, and the topics and commands that use it.

pub(crate) mod access;
pub(crate) mod checks;
mod commands;
mod memory;
mod rest;
mod storage;
