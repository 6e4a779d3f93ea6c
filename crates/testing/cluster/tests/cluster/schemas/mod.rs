//! The schema registry, and the topics and commands that use it.

mod access;
mod commands;
mod rest;
mod storage;
