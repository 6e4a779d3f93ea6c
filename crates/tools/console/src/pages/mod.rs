//! The pages, which `table` lists. A page gathers an answer from the cluster, and a pure function turns the answer into markup.

pub(crate) mod access;
pub(crate) mod at_hand;
mod audit;
mod caveat;
mod clients;
mod events;
pub(crate) mod find;
pub(crate) mod group;
pub(crate) mod groups;
pub(crate) mod mirrors;
pub(crate) mod nodes;
pub(crate) mod overview;
pub(crate) mod schemas;
mod table;
pub(crate) mod topic;
pub(crate) mod topics;
pub(crate) mod transactions;

pub(crate) use table::page;
