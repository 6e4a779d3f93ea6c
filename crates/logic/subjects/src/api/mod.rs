//! The REST API. `routes` has the table of paths.

pub(crate) mod answer;
mod candidate;
pub(crate) mod change;
pub(crate) mod clients;
mod compatibility;
mod config;
mod contract;
mod delete;
mod flaws;
mod mode;
pub(crate) mod permissions;
mod read_schemas;
mod read_subjects;
mod refusal;
mod register;
pub(crate) mod request;
pub(crate) mod routes;
pub(crate) mod unserved;
