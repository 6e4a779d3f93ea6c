//! The console's web server.
//!
//! `start` runs it. `routes` passes each request through `guard` and finds its `visitor`. It then answers with `show`,
//! `submit` or `events`. `sign_in`, `single_sign_on`, `login`, `sessions`, `cookie` and `throttle` decide who gets in.
//! `proxy` has what differs behind a proxy.

mod cookie;
mod events;
mod guard;
mod login;
mod proxy;
mod received;
mod responses;
mod routes;
#[cfg(test)]
mod routes_tests;
mod sessions;
mod settings;
mod show;
mod sign_in;
mod sign_in_page;
mod single_sign_on;
mod site;
mod start;
mod submit;
mod throttle;
mod upkeep;
mod visitor;

pub use settings::{ANSWER_WITHIN, Access, ConsoleSettings, DEFAULT_PORT};
pub use single_sign_on::SingleSignOn;
pub use start::{Console, THREAD_NAME};
pub(crate) use upkeep::joined_store;
