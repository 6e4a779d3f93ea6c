//! Binds a loopback port that no other program serves.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

/// The time limit for the connection that tests whether a port is in use.
const PROBE_WITHIN: Duration = Duration::from_secs(1);

/// Binds `port` on 127.0.0.1, or any free port for 0.
///
/// # Errors
/// The port is in use, also by a program that listens on all addresses. macOS would bind 127.0.0.1 beside such a
/// program, and the new socket would take its clients.
pub fn bind_loopback(port: u16) -> io::Result<TcpListener> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    if !cfg!(target_os = "linux") && port != 0 {
        refuse_if_served(address)?;
    }
    TcpListener::bind(address)
}

fn refuse_if_served(address: SocketAddr) -> io::Result<()> {
    match TcpStream::connect_timeout(&address, PROBE_WITHIN) {
        Ok(_) => Err(io::ErrorKind::AddrInUse.into()),
        Err(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_that_is_served_on_all_addresses_is_in_use() {
        let other = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0)).unwrap();
        let port = other.local_addr().unwrap().port();
        assert!(refuse_if_served((Ipv4Addr::LOCALHOST, port).into()).is_err());
        assert_eq!(bind_loopback(port).unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }
}
