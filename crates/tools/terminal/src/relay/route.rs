//! Opens the secured connection to a broker for a socket of librdkafka, and relays the bytes between the two.

use std::io;
use std::os::unix::net;
use std::sync::{LazyLock, Once};
use std::time::Duration;

use admin::connection::OnRefusal;
use anyhow::{Error, Result, ensure};
use client::{ConnectError, Connector};
use parking_lot::{Condvar, Mutex};
use socket2::SockRef;
use tokio::io::AsyncReadExt as _;
use tokio::net::UnixStream;
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;

use super::forward::{BUFFER_BYTES, Requests, forward_bytes};
use crate::output::{note, report_error};

/// The time limit to connect and log in. It equals the time that librdkafka waits for its first response.
const LOGIN_WITHIN: Duration = Duration::from_secs(10);
/// How long [`finish`] waits for relays to forward the records of acks=0 producers.
const FINISH_WITHIN: Duration = Duration::from_secs(30);

/// The runtime of the relays. It has its own threads, because a command's thread blocks in calls to librdkafka.
static RUNTIME: LazyLock<io::Result<Runtime>> =
    LazyLock::new(|| Builder::new_multi_thread().thread_name("relay").enable_all().build());

/// The number of connected relays for producers with acks=0.
static UNACKNOWLEDGED: Mutex<usize> = Mutex::new(0);
static RELAY_ENDED: Condvar = Condvar::new();

/// The settings with which the relays of one librdkafka client connect to brokers.
#[derive(Debug, Clone)]
pub(super) struct Route {
    pub(super) connector: Connector,
    pub(super) client_id: String,
    /// Whether Produce requests get a response.
    pub(super) has_acks: bool,
    pub(super) on_refusal: OnRefusal,
}

impl Route {
    /// Starts a relay to the broker, and returns librdkafka's end of the socket pair at once. If the relay fails later,
    /// librdkafka sees a closed connection.
    pub(super) fn open(self, host_and_port: &str) -> io::Result<net::UnixStream> {
        let runtime = RUNTIME.as_ref().map_err(io::Error::kind)?;
        let (theirs, ours) = net::UnixStream::pair()?;
        for end in [&theirs, &ours] {
            end.set_nonblocking(true)?;
            SockRef::from(end).set_send_buffer_size(BUFFER_BYTES)?;
            // Enlarge the socket's receive buffer, because librdkafka limits each read to that size.
            SockRef::from(end).set_recv_buffer_size(BUFFER_BYTES)?;
        }
        let address = with_brackets(host_and_port);
        runtime.spawn(async move {
            if let Err(error) = self.relay(ours, &address).await
                && error.downcast_ref().is_some_and(ConnectError::is_refusal)
            {
                self.react(&error.context(format!("cannot connect to {address}")));
            }
        });
        Ok(theirs)
    }

    async fn relay(&self, client: net::UnixStream, address: &str) -> Result<()> {
        let mut client = UnixStream::from_std(client)?;
        let mut early = Vec::new();
        let opened = tokio::select! {
            biased;
            // librdkafka replaces a connection that takes too long. Finishing its login would delay the next one, too.
            closed = read_until_closed(&mut client, &mut early) => return Ok(closed?),
            opened = timeout(LOGIN_WITHIN, self.connector.open(address, &self.client_id)) => opened??,
        };
        let (from_client, to_client) = client.split();
        let mut client = tokio::io::join(early.as_slice().chain(from_client), to_client);
        let _counted = (!self.has_acks).then(Unacknowledged::count);
        let (mut broker, mut due) = (opened.stream, opened.reauthenticate_at);
        if due.is_none() {
            // Treat a forwarding error as a connection error. With TLS 1.3, the broker's refusal of a client
            // certificate arrives only here, in place of the first response.
            return Ok(forward_bytes(&mut client, &mut broker)
                .await
                .map_err(ConnectError::from)?);
        }
        let mut requests = Requests::new(self.has_acks);
        while requests.forward_until(due, &mut client, &mut broker).await? {
            due = timeout(
                LOGIN_WITHIN,
                self.connector
                    .reauthenticate(&mut broker, &opened.host, &self.client_id),
            )
            .await??;
        }
        Ok(())
    }
}

/// Collects the client's first requests. Returns only if the client closes its socket.
async fn read_until_closed(client: &mut UnixStream, requests: &mut Vec<u8>) -> io::Result<()> {
    while requests.len() < BUFFER_BYTES {
        if client.read_buf(requests).await? == 0 {
            return Ok(());
        }
    }
    std::future::pending().await
}

impl Route {
    fn react(&self, error: &Error) {
        static FIRST: Once = Once::new();
        FIRST.call_once(|| match self.on_refusal {
            OnRefusal::Exit => {
                report_error(error);
                std::process::exit(1);
            }
            OnRefusal::Warn => note(&format!("warning: {error:#}")),
        });
    }
}

/// A guard that adds 1 to [`UNACKNOWLEDGED`], the number of relays for acks=0 producers, until it is dropped.
struct Unacknowledged;

impl Unacknowledged {
    fn count() -> Self {
        *UNACKNOWLEDGED.lock() += 1;
        Self
    }
}

impl Drop for Unacknowledged {
    fn drop(&mut self) {
        *UNACKNOWLEDGED.lock() -= 1;
        RELAY_ENDED.notify_all();
    }
}

/// Waits until the relays of dropped acks=0 producers have forwarded all their records. librdkafka reports such a
/// record as delivered once it is written to the relay's socket pair, before it has left this process.
pub fn finish() -> Result<()> {
    let mut relays = UNACKNOWLEDGED.lock();
    RELAY_ENDED.wait_while_for(&mut relays, |relays| *relays > 0, FINISH_WITHIN);
    ensure!(
        *relays == 0,
        "records with acks=0 were not sent, because a broker doesn't read from its connection"
    );
    Ok(())
}

/// Puts brackets around an IPv6 host. librdkafka leaves them out when it joins a host from Metadata with its port.
fn with_brackets(host_and_port: &str) -> String {
    match host_and_port.rsplit_once(':') {
        Some((host, port)) if host.contains(':') && !host.starts_with('[') => format!("[{host}]:{port}"),
        Some(_) | None => host_and_port.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bare_ipv6_addresses_get_brackets() {
        assert_eq!(
            ["a:1", "::1:2", "[::1]:2"].map(with_brackets),
            ["a:1", "[::1]:2", "[::1]:2"]
        );
    }
}
