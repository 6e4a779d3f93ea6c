//! One file per API of Kafka's protocol, in folders by subject. `table` lists all APIs. Kafka's message types aren't
//! used outside this module.
//!
//! A handler decodes its request, calls the partitions, the metadata image or the controller, and encodes the response.
//! Appends must keep the order of a connection's requests, so they happen before the handler's first await.
//!
//! API-1: the connection polls each handler once as soon as its request arrives. So the code before the first await
//! runs in request order.

mod configs;
mod groups;
mod node;
mod own_calls;
mod records;
mod security;
mod share;
mod share_groups;
mod streams;
mod topics;
mod transactions;

mod access;
mod audit_log;
mod client_changes;
mod controller_call;
mod exchange;
mod internal_topics;
mod listing;
mod reservation;
mod state;
mod table;

#[cfg(test)]
mod allocations;
#[cfg(test)]
pub(crate) mod fixture;
#[cfg(test)]
mod permission_tests;
#[cfg(test)]
pub(crate) mod secured_fixture;

pub(crate) use self::records::fetch_session_cache::{FetchTarget, RecentSession};
pub use self::records::schemas::MisfitCount;
pub(crate) use audit_log::AuditLog;
pub(crate) use exchange::{ApiFault, Handled, Handling};
pub(crate) use internal_topics::is_internal;
pub use state::ApiState;
pub(crate) use table::{api_name, dispatch, dispatch_on_controller};
