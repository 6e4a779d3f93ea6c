//! Connects to one of the addresses of a host name. A name for bootstrapping often has an address for each broker.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures::stream::{FuturesUnordered, StreamExt as _};
use tokio::net::TcpStream;
use tokio::time::sleep;

/// Returns the first connection that opens, or the last error. A silent address doesn't use up the caller's timeout.
/// Each address has `head_start` before the next one is tried too.
pub async fn connect_to_any(addresses: &[SocketAddr], head_start: Duration) -> io::Result<TcpStream> {
    let (mut waiting, mut attempts) = (addresses.iter(), FuturesUnordered::new());
    let mut failure = io::Error::new(io::ErrorKind::InvalidInput, "the name has no address");
    loop {
        if let Some(address) = waiting.next() {
            attempts.push(TcpStream::connect(*address));
        }
        tokio::select! {
            attempt = attempts.next() => match attempt {
                Some(Ok(tcp)) => return Ok(tcp),
                Some(Err(error)) => failure = error,
                None => return Err(failure),
            },
            () = sleep(head_start), if !waiting.as_slice().is_empty() => {}
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use tokio::net::{TcpListener, TcpSocket};
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn a_silent_address_does_not_hide_the_next() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let (silent, open) = (
            socket.listen(0).unwrap(),
            TcpListener::bind("127.0.0.1:0").await.unwrap(),
        );
        let addresses = [&silent, &open].map(|listener| listener.local_addr().unwrap());
        // Linux drops further attempts while the backlog is full.
        let _queued = TcpStream::connect(addresses[0]).await.unwrap();
        let connect = connect_to_any(&addresses, Duration::from_millis(250));
        let tcp = timeout(Duration::from_secs(60), connect).await;
        assert_eq!(tcp.unwrap().unwrap().peer_addr().unwrap(), addresses[1]);
    }
}
