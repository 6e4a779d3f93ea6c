//! Starts a console on threads of its own. In a node, its pages therefore never delay a client's request.

use std::net::{IpAddr, SocketAddr, TcpListener};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use http_server::{HttpListener, Reuse, SocketBudget};
use tokio::runtime::{Builder, Runtime};

use super::routes;
use super::settings::ConsoleSettings;
use super::site::Site;
use super::upkeep::keep_up;
use crate::shares::SCANNERS;

/// The name of all the console's threads. A node's panic hook spares them.
pub const THREAD_NAME: &str = "console";
/// With two threads, pages are still answered while a search keeps one busy.
const WORKERS: usize = 2;
/// Each scanner may wait for a thread that parses its schema. Two more hash passwords and read certificates.
const BLOCKING_THREADS_MAX: usize = 2 * SCANNERS + 2;
/// Connections beyond the regular ones. Each gets one response.
const SPARE_CONNECTIONS: usize = 8;
/// The console gets one connection for this much of its memory. A tab's stream renders its page without a room.
const CONNECTION_BYTES: usize = 256 << 10;

/// A running console. Dropping it stops it.
#[derive(Debug)]
pub struct Console {
    link: String,
    runtime: Option<Runtime>,
}

impl Console {
    /// Checks the settings of a console at `address`, without starting it.
    ///
    /// # Errors
    /// Those of [`Self::start`].
    pub fn check(address: IpAddr, settings: &ConsoleSettings) -> Result<()> {
        protection(address, settings).map(drop)
    }

    /// Serves the console on `socket`. It sends no request to the cluster until it has a visitor.
    ///
    /// # Errors
    /// The settings are too open for the socket's address, or the certificate can't be used.
    pub fn start(socket: TcpListener, mut settings: ConsoleSettings) -> Result<Self> {
        let memory = settings.memory.clone();
        let fitting = move || memory.size_bytes() / CONNECTION_BYTES;
        let budget = SocketBudget::within_memory(settings.connections_max, SPARE_CONNECTIONS, fitting.clone());
        settings.connections_max = settings.connections_max.min(fitting());
        settings.connection = super::received::counted(settings.connection, &settings.memory);
        let address = socket.local_addr()?;
        let tls = protection(address.ip(), &settings)?;
        if let Some(reason) = settings.missing_protection().filter(|_| !address.ip().is_loopback()) {
            tracing::warn!(%address, reason, "the console is open beyond loopback");
        }
        socket.set_nonblocking(true)?;
        let runtime = Builder::new_multi_thread()
            .enable_all()
            .worker_threads(WORKERS)
            .max_blocking_threads(BLOCKING_THREADS_MAX)
            .thread_name(THREAD_NAME)
            .build()
            .context("can't start the console's threads")?;
        let handle = runtime.handle().clone();
        let mut console = Self {
            link: String::new(),
            runtime: Some(runtime),
        };
        let _inside = handle.enter();
        let listener = HttpListener {
            name: "console",
            socket: tokio::net::TcpListener::from_std(socket)?,
            budget,
            tls: tls.clone(),
            reuse: Reuse::KeepAlive,
            memory: settings.memory.clone(),
        };
        let site = Arc::new(Site::new(settings));
        console.link = link(address, &site);
        handle.spawn(keep_up(Arc::clone(&site), tls));
        handle.spawn(listener.serve(routes::router(site)));
        Ok(console)
    }

    /// The link to open. It has the token, if the console has one.
    #[must_use]
    pub fn link(&self) -> &str {
        &self.link
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        // Dropping a runtime would wait for its threads, which a task of another runtime must not do.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Refuses settings that are too open for `address`, and loads the certificate.
fn protection(address: IpAddr, settings: &ConsoleSettings) -> Result<Option<Arc<tls::Server>>> {
    settings.check_exposure(address)?;
    Ok(settings.tls.as_ref().map(tls::Server::new).transpose()?)
}

fn link(address: SocketAddr, site: &Site) -> String {
    let scheme = site.settings.scheme();
    let host = if address.ip().is_unspecified() {
        format!("localhost:{}", address.port())
    } else {
        address.to_string()
    };
    match &site.token {
        Some(token) => format!("{scheme}://{host}/sign-in?token={}", token.expose()),
        None => format!("{scheme}://{host}"),
    }
}
