//! The console of `klamm dev`. It runs in the supervising process, so it goes on while a node is killed.

use std::net::TcpListener;

use admin::connection::Connection;
use anyhow::{Context as _, Result};
use config::security::{ClientSecurity, Mechanism};
use console::{Access, Console, ConsoleSettings};
use terminal::local_security::MECHANISM;

/// Binds `port`. Without one, it binds the usual port, or any free port if that is in use.
fn bind(port: Option<u16>) -> Result<TcpListener> {
    let bind = |port| platform::bind_loopback(port).with_context(|| format!("the console can't use port {port}"));
    match port {
        Some(port) => bind(port),
        None => bind(console::DEFAULT_PORT).or_else(|_| bind(0)),
    }
}

/// Starts a console that offers changes. If `connection` has a login, the console asks its visitors for their own.
pub(super) fn start(port: Option<u16>, connection: &Connection) -> Result<Console> {
    let ClientSecurity { tls, sasl } = connection.security();
    let mechanisms = sasl.and(Mechanism::named(MECHANISM));
    let patient = connection.redirected(connection.bootstrap(), console::ANSWER_WITHIN);
    let settings = ConsoleSettings {
        may_write: true,
        ..ConsoleSettings::new(
            patient.secured_by(ClientSecurity { tls, sasl: None })?,
            Access::by_mechanisms(Vec::from_iter(mechanisms)),
        )
    };
    crate::logging::start_for_console();
    Console::start(bind(port)?, settings)
}
