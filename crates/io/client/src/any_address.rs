//! Connects to one of the addresses of a host name. A name for bootstrapping often has an address for each broker.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// An address has this time to answer before the next one is tried too, as in RFC 8305.
const HEAD_START: Duration = Duration::from_millis(250);

/// Returns the first connection that opens, or the last error. A silent address doesn't use up the caller's timeout.
pub(crate) async fn connect_to_any(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let (mut waiting, mut attempts) = (addresses.iter(), JoinSet::new());
    let mut failure = io::Error::new(io::ErrorKind::InvalidInput, "the name has no address");
    loop {
        if let Some(address) = waiting.next() {
            attempts.spawn(TcpStream::connect(*address));
        }
        tokio::select! {
            attempt = attempts.join_next() => match attempt.transpose()? {
                Some(Ok(tcp)) => return Ok(tcp),
                Some(Err(error)) => failure = error,
                None => return Err(failure),
            },
            () = sleep(HEAD_START), if !waiting.as_slice().is_empty() => {}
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
        let tcp = timeout(Duration::from_secs(60), connect_to_any(&addresses)).await;
        assert_eq!(tcp.unwrap().unwrap().peer_addr().unwrap(), addresses[1]);
    }
}
