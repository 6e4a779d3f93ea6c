//! Ports of the supervising process that pass their connections on to nodes.

use std::net::{self, Ipv6Addr, SocketAddr};
use std::time::Duration;
use std::{io, thread};

use anyhow::Result;
use tokio::net::{TcpListener, TcpStream};

use super::operations::PausedNodes;

/// The pause after a failed `accept`, which usually lacks a file descriptor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Relays connections until the process ends.
pub(super) fn start(listener: net::TcpListener, nodes: Vec<SocketAddr>, paused: PausedNodes) -> Result<()> {
    listener.set_nonblocking(true)?;
    let runtime = terminal::program::runtime()?;
    let listener = runtime.block_on(async { TcpListener::from_std(listener) })?;
    thread::Builder::new()
        .name("relay".to_owned())
        .spawn(move || runtime.block_on(accept(listener, nodes, paused)))?;
    Ok(())
}

/// Serves a port of 127.0.0.1 on `::1`, too, because many clients try that address of `localhost` first.
/// Does nothing if the machine lacks IPv6, or the port is taken there.
pub(super) fn add_ipv6(address: SocketAddr) -> Result<()> {
    net::TcpListener::bind((Ipv6Addr::LOCALHOST, address.port()))
        .map_or(Ok(()), |bound| start(bound, vec![address], PausedNodes::default()))
}

/// The nodes limit the number of connections, and close idle ones.
async fn accept(listener: TcpListener, nodes: Vec<SocketAddr>, paused: PausedNodes) {
    loop {
        match listener.accept().await {
            Ok((client, _)) => {
                let awake = (1..).zip(&nodes).filter(|(id, _)| !paused.lock().contains(id));
                tokio::spawn(relay(client, awake.map(|(_, node)| *node).collect()));
            }
            Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
        }
    }
}

/// Connects the client with the first node that accepts. TLS passes through.
async fn relay(mut client: TcpStream, nodes: Vec<SocketAddr>) -> io::Result<()> {
    let mut node = TcpStream::connect(nodes.as_slice()).await?;
    client.set_nodelay(true)?;
    node.set_nodelay(true)?;
    tokio::io::copy_bidirectional(&mut client, &mut node).await.map(drop)
}
