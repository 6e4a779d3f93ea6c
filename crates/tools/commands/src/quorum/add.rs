//! `klamm quorum add`: AddRaftVoter (KIP-853).

use std::time::{Duration, Instant};

use admin::connection::Cluster;
use admin::message_fields::str_bytes;
use admin::quorum::{QuorumDescription, add_voter, describe_quorum, directory_of};
use anyhow::{Result, anyhow};
use clap::Args;
use terminal::connection_options::BrokerOrController;
use terminal::output::{Output, note};
use wire::messages::add_raft_voter_request::Listener;
use wire::protocol::StrBytes;

use super::quorum_command::ChangedVoter;

/// The listener name in the AddRaftVoter request. The quorum ignores the name and uses only the address.
const LISTENER: &str = "CONTROLLER";
const POLL_PAUSE: Duration = Duration::from_millis(100);

/// `klamm quorum add`.
#[derive(Debug, Args)]
pub struct AddArgs {
    /// The id of a node with the controller role that follows the quorum as an observer
    node: i32,
    /// The node's directory id, if the quorum lists several for this node
    #[arg(long, value_name = "ID")]
    directory_id: Option<String>,
    /// The node's controller address, if the node isn't an observer yet; needs --directory-id
    #[arg(long, value_name = "HOST:PORT", requires = "directory_id")]
    controller_address: Option<String>,
    #[command(flatten)]
    connection: BrokerOrController,
    #[command(flatten)]
    output: Output,
}

impl AddArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut cluster = self.connection.connect().await?;
        let quorum = self.wait_for_node(&mut cluster).await?;
        let directory = directory_of(&quorum, self.node, false, self.directory_id.as_deref())?;
        let listeners = match &self.controller_address {
            Some(address) => vec![listener(address)?],
            None => Vec::new(),
        };
        add_voter(
            &mut cluster,
            self.node,
            directory,
            listeners,
            self.connection.timeout_ms(),
        )
        .await?;
        let added = ChangedVoter {
            node: self.node,
            directory_id: directory.to_string(),
        };
        self.output.write(&added, |added| {
            format!("node {} is a voter (directory {})", added.node, added.directory_id)
        })
    }

    /// The quorum, once it knows the node's address or `--timeout` has passed. A voter that was just removed needs some
    /// seconds to notice that, and to join as an observer.
    async fn wait_for_node(&self, cluster: &mut Cluster) -> Result<QuorumDescription> {
        let (began, mut has_waited) = (Instant::now(), false);
        loop {
            let quorum = describe_quorum(cluster).await?;
            let is_member = quorum
                .replicas
                .iter()
                .any(|it| it.node == self.node && (it.role.votes() || it.address.is_some()));
            if is_member || self.controller_address.is_some() || began.elapsed() >= self.connection.timeout() {
                return Ok(quorum);
            }
            if !std::mem::replace(&mut has_waited, true) {
                note(&format!("waiting for node {} to join as an observer …", self.node));
            }
            tokio::time::sleep(POLL_PAUSE).await;
        }
    }
}

fn listener(address: &str) -> Result<Listener> {
    let odd = || anyhow!("{address:?} isn't an address; give host:port, as in localhost:9093");
    let (host, port) = address.rsplit_once(':').ok_or_else(odd)?;
    let port = port.parse().map_err(|_| odd())?;
    let host = host.trim_start_matches('[').trim_end_matches(']');
    if host.is_empty() {
        return Err(odd());
    }
    Ok(Listener::default()
        .with_name(StrBytes::from_static_str(LISTENER))
        .with_host(str_bytes(host))
        .with_port(port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_have_a_host_and_a_port() {
        let parsed = listener("[::1]:9093").unwrap();
        assert_eq!((parsed.host.as_str(), parsed.port), ("::1", 9093));
        for text in ["host", ":1", "host:x", "host:70000"] {
            assert!(listener(text).is_err(), "{text}");
        }
    }
}
