//! The console: pages about any Kafka cluster, rendered on the server.
//!
//! * `server`, `console_command`: the listener, sign-in, and each tab's event stream. `shares`, `outbox`: the limits.
//! * `viewer`, `pool`, `recent`, `sampler`: what the tabs of one user share. The sampler polls while a tab is open.
//! * `pages`, `messages`: the pages. `changes`, `command_line`: the dialogs. `audit`: their log lines.
//! * `ui`, `url`, `visit`, `rights`, `problem`: the parts from which both are made.
//!
//! This crate talks to nodes only through Kafka's protocol, and only as the signed-in user.

mod audit;
mod changes;
mod command_line;
mod console_command;
mod messages;
mod outbox;
mod pages;
mod pool;
mod problem;
mod recent;
mod rights;
mod sampler;
mod server;
mod shares;
mod ui;
mod url;
mod viewer;
mod visit;

pub use console_command::ConsoleArguments;
pub use server::{ANSWER_WITHIN, Access, Console, ConsoleSettings, DEFAULT_PORT, SingleSignOn, THREAD_NAME};
