//! The registry's rules, through requests and records.

#![cfg(test)]

mod clients;
mod identity;
mod ids;
mod levels;
mod limits;
mod other_registries;
mod permissions;
mod registry;
mod requests;
