//! Notifies systemd of a node's start, for units with `Type=notify`. sd_notify(3) describes the protocol.

use std::ffi::OsStr;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::pin::pin;
use std::time::Duration;

use tokio::time::timeout;

/// After this time, the node sends READY to systemd even if it is still starting. The first node of a cluster has to
/// wait for the other nodes. Without READY, `systemctl start` would block during that wait, and systemd would kill the
/// node at its start timeout.
const START_WAIT: Duration = Duration::from_secs(5);

const SERVING: &str = "READY=1\nSTATUS=Started";
const WAITING: &str = "READY=1\nSTATUS=Waiting for the quorum or recovering logs; the log has details";

/// Awaits `start`, the startup of a node, and reports its progress to systemd. If startup fails within `START_WAIT`,
/// READY is never sent, so `systemctl start` fails.
pub(crate) async fn report_start<T>(start: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let socket = std::env::var_os("NOTIFY_SOCKET");
    let notify = |state| {
        if let Some(Err(error)) = socket.as_deref().map(|socket| send(socket, state)) {
            tracing::warn!(%error, "can't report the node's start to systemd");
        }
    };
    report(start, START_WAIT, notify).await
}

async fn report<T>(
    start: impl Future<Output = anyhow::Result<T>>,
    wait: Duration,
    mut notify: impl FnMut(&'static str),
) -> anyhow::Result<T> {
    let mut start = pin!(start);
    let node = match timeout(wait, &mut start).await {
        Ok(node) => node?,
        Err(_) => {
            notify(WAITING);
            start.await?
        }
    };
    notify(SERVING);
    Ok(node)
}

fn send(socket: &OsStr, state: &str) -> io::Result<()> {
    let address = match socket.as_encoded_bytes() {
        [b'@', name @ ..] => platform::abstract_socket(name)?,
        _ => SocketAddr::from_pathname(socket)?,
    };
    let sender = UnixDatagram::unbound()?;
    sender.set_write_timeout(Some(START_WAIT))?;
    sender.send_to_addr(state.as_bytes(), &address).map(drop)
}

#[cfg(test)]
mod tests {
    use tokio::sync::Notify;

    use super::*;

    #[tokio::test]
    async fn a_failed_start_isnt_reported_as_ready() {
        let start = async { anyhow::bail!("the port is in use") };
        let outcome = report::<()>(start, START_WAIT, |state| panic!("reported {state}")).await;
        assert!(outcome.is_err());
    }

    #[tokio::test]
    async fn a_node_that_waits_for_its_quorum_is_reported_twice() {
        let (quorum, mut states) = (Notify::new(), Vec::new());
        let start = async {
            quorum.notified().await;
            Ok(())
        };
        let notify = |state| {
            states.push(state);
            quorum.notify_one();
        };
        report(start, Duration::ZERO, notify).await.unwrap();
        assert_eq!(states, [WAITING, SERVING]);
    }
}
