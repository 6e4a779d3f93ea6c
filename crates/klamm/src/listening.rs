//! Binds a node's listeners.
//!
//! An empty host and 0.0.0.0 mean every address of the machine, including IPv6, as in Kafka.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use ::node::PortError;
use config::{Endpoint, Listeners};
use socket2::{Domain, Socket, Type};
use tokio::net::{TcpListener, lookup_host};

/// Binds one of the node's listeners. `backlog` is the maximum number of connections that may wait to be accepted.
pub(crate) async fn bind(endpoint: &Endpoint, listeners: &Listeners, backlog: u32) -> Result<TcpListener, PortError> {
    let bound = if is_wildcard(&endpoint.host) {
        bind_wildcard(endpoint, is_alone(endpoint, listeners), backlog)
    } else {
        bind_host(endpoint, backlog).await
    };
    bound.map_err(|source| PortError {
        endpoint: endpoint.clone(),
        source,
    })
}

/// The first address that [`bind`] would try.
pub(crate) async fn first_address(endpoint: &Endpoint) -> Result<IpAddr, PortError> {
    if is_wildcard(&endpoint.host) {
        return Ok(Ipv6Addr::UNSPECIFIED.into());
    }
    let found = lookup_host((endpoint.host.as_str(), endpoint.port)).await;
    let first = found.and_then(|mut all| all.next().ok_or_else(no_address));
    first.map(|address| address.ip()).map_err(|source| PortError {
        endpoint: endpoint.clone(),
        source,
    })
}

fn no_address() -> io::Error {
    io::Error::new(io::ErrorKind::AddrNotAvailable, "the host has no address")
}

fn is_wildcard(host: &str) -> bool {
    matches!(host, "" | "0.0.0.0" | "::")
}

/// Whether no other listener uses the port. Two listeners may share a port if one is IPv4 and the other IPv6 (KIP-797).
fn is_alone(endpoint: &Endpoint, listeners: &Listeners) -> bool {
    let all = listeners.broker.iter().chain(&listeners.controller);
    let mut others = all.filter(|other| other.endpoint != *endpoint);
    endpoint.port == 0 || others.all(|other| other.endpoint.port != endpoint.port)
}

fn bind_wildcard(endpoint: &Endpoint, is_alone: bool, backlog: u32) -> io::Result<TcpListener> {
    let v4 = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), endpoint.port);
    let v6 = SocketAddr::new(IpAddr::V6(Ipv6Addr::UNSPECIFIED), endpoint.port);
    if !is_alone {
        return listen(if endpoint.host == "::" { v6 } else { v4 }, true, backlog);
    }
    match listen(v6, false, backlog) {
        Err(error) if has_no_ipv6(&error) => listen(v4, true, backlog),
        bound => bound,
    }
}

fn has_no_ipv6(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::AddrNotAvailable || error.raw_os_error() == Some(libc::EAFNOSUPPORT)
}

/// Binds the first address of the host that can be bound.
async fn bind_host(endpoint: &Endpoint, backlog: u32) -> io::Result<TcpListener> {
    let mut last = no_address();
    for address in lookup_host((endpoint.host.as_str(), endpoint.port)).await? {
        match listen(address, true, backlog) {
            Ok(bound) => return Ok(bound),
            Err(error) => last = error,
        }
    }
    Err(last)
}

/// Opens a listening socket. With `one_family`, an IPv6 socket accepts no IPv4 connections.
fn listen(address: SocketAddr, one_family: bool, backlog: u32) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    if address.is_ipv6() {
        socket.set_only_v6(one_family)?;
    }
    // `SO_REUSEADDR` lets a restarted node bind its port while connections of the previous process are still closing.
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(i32::try_from(backlog).unwrap_or(i32::MAX))?;
    socket.set_nonblocking(true)?;
    TcpListener::from_std(socket.into())
}

#[cfg(test)]
mod tests {
    use config::{Properties, ServerConfig};
    use tokio::net::TcpStream;

    use super::*;

    /// Binds all listeners of a node, in order.
    async fn bound(listeners: &str) -> Vec<TcpListener> {
        let file = format!(
            "process.roles=broker\nnode.id=1\nlog.dirs=/a\ncontroller.quorum.bootstrap.servers=c:1\ncontroller.listener.names=C\n\
             listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT\ninter.broker.listener.name=A\n\
             advertised.listeners=A://localhost:1\nlisteners={listeners}\n"
        );
        let (config, _) = ServerConfig::from_properties(&Properties::parse(&file)).unwrap();
        let mut bound = Vec::new();
        for listener in &config.listeners.broker {
            bound.push(bind(&listener.endpoint, &config.listeners, 5).await.unwrap());
        }
        bound
    }

    #[tokio::test]
    async fn no_host_and_all_zeroes_mean_every_address_of_both_families() {
        let has_ipv6 = TcpListener::bind("[::1]:0").await.is_ok();
        for host in ["", "0.0.0.0", "[::]"] {
            let listener = bound(&format!("A://{host}:0")).await.remove(0);
            let port = listener.local_addr().unwrap().port();
            TcpStream::connect(("127.0.0.1", port)).await.unwrap();
            assert_eq!(TcpStream::connect(("::1", port)).await.is_ok(), has_ipv6, "{host}");
        }
    }

    #[tokio::test]
    async fn a_port_may_be_shared_by_an_ipv4_and_an_ipv6_listener() {
        let Ok(free) = TcpListener::bind("[::1]:0").await else {
            return;
        };
        let port = free.local_addr().unwrap().port();
        drop(free);
        for (one, other) in [("0.0.0.0", "[::1]"), ("[::]", "127.0.0.1")] {
            assert_eq!(bound(&format!("A://{one}:{port},B://{other}:{port}")).await.len(), 2);
        }
    }
}
