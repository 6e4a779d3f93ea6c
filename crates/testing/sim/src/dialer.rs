//! The connections on which a broker or a command is a Kafka client: to its own cluster's brokers, and to those of another site.
//!
//! Each site has a network of its own, with the same node ids. A broker of another site takes part in it as a guest.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use client::{Client, ClientError, Connector, Dialer, Dialing};
use parking_lot::Mutex;
use rpc::Link;
use tokio::io::{AsyncWriteExt, DuplexStream, duplex};
use tokio::runtime::Handle;
use wire::{FrameReader, SOCKET_REQUEST_MAX_BYTES_DEFAULT};

use crate::clock::SimClock;
use crate::fabric::{CLIENT_NODE, Fabric, NodeId, host_name};
use crate::network::SimNetwork;

/// Size of a socket's buffer in each direction.
const SOCKET_BYTES: usize = 64 << 10;
/// The ends of each site's host names.
const DOMAINS: [&str; 3] = ["", ".b", ".c"];

/// The index of a cluster. Only the mirror's workload has more than one.
pub(crate) type Site = usize;
/// Changes or drops the response to a request with this API key and version.
pub(crate) type Tamper = fn((i16, i16), Bytes) -> Option<Bytes>;

/// The networks of all sites, and what happens between them.
#[derive(Debug, Default)]
pub(crate) struct Backbone {
    pub(crate) fabrics: Vec<Arc<Fabric>>,
    /// The site whose responses to other sites are changed.
    pub(crate) tamper: Option<(Site, Tamper)>,
    /// The API keys of the brokers' requests to other sites.
    pub(crate) api_keys: BTreeSet<i16>,
}

/// A cluster's place among the sites.
#[derive(Debug, Clone, Default)]
pub(crate) struct Location {
    pub(crate) site: Site,
    pub(crate) backbone: Arc<Mutex<Backbone>>,
}

impl Location {
    /// The host name that a node advertises.
    pub(crate) fn host_name(&self, node: NodeId) -> String {
        host_name(node) + DOMAINS[self.site]
    }

    /// A node's id in the networks of the other sites.
    pub(crate) fn guest(&self, node: NodeId) -> NodeId {
        node + [10, 20, 30][self.site]
    }

    /// As [`Fabric::bury`], in the networks of all sites.
    pub(crate) fn bury(&self, end: impl FnOnce()) {
        let fabrics = self.backbone.lock().fabrics.clone();
        let mut end: Box<dyn FnOnce() + '_> = Box::new(end);
        for fabric in fabrics {
            end = Box::new(move || fabric.bury(end));
        }
        end();
    }
}

/// One node's [`Dialer`].
#[derive(Debug)]
pub(crate) struct SimDialer {
    pub(crate) node: NodeId,
    pub(crate) location: Location,
    pub(crate) clock: SimClock,
}

impl SimDialer {
    /// The site and the node at an address, and this node's view of their network.
    fn resolve(&self, address: &str) -> Option<(Site, NodeId, SimNetwork)> {
        let host = address.split_once(':')?.0.strip_prefix('n')?;
        let (node, domain) = host.split_at(host.find('.').unwrap_or(host.len()));
        let site = DOMAINS.iter().position(|known| *known == domain)?;
        let fabric = Arc::clone(self.location.backbone.lock().fabrics.get(site)?);
        let own = if site == self.location.site {
            self.node
        } else {
            self.location.guest(self.node)
        };
        Some((
            site,
            node.parse().ok()?,
            SimNetwork::new(own, self.clock.clone(), Handle::current(), fabric),
        ))
    }
}

impl Dialer for SimDialer {
    fn dial<'a>(&'a self, _: &'a Connector, address: &'a str, client_id: &'a str, timeout: Duration) -> Dialing<'a> {
        Box::pin(async move {
            let failed = |reason: String| ClientError::Connect {
                address: address.to_owned(),
                source: io::Error::other(reason),
            };
            let (site, node, network) = self.resolve(address).ok_or_else(|| failed("unknown host".to_owned()))?;
            let connected = network.connect_client(node, timeout).await;
            let (link, _) = connected.map_err(|error| failed(error.to_string()))?;
            let (near, far) = duplex(SOCKET_BYTES);
            let is_mirror = site != self.location.site && self.node != CLIENT_NODE;
            tokio::spawn(carry(far, link, self.location.clone(), site, is_mirror));
            Client::over(Box::new(near), address, client_id, timeout).await
        })
    }
}

/// Passes frames between a client's socket and the network, until either closes. A client has one call at a time.
async fn carry(
    mut socket: DuplexStream,
    link: Link<Bytes, Bytes>,
    from: Location,
    to: Site,
    is_mirror: bool,
) -> Option<()> {
    let Link { tx, mut rx } = link;
    let (mut reader, mut api) = (FrameReader::new(SOCKET_REQUEST_MAX_BYTES_DEFAULT), (-1, -1));
    loop {
        tokio::select! {
            biased;
            request = reader.next(&mut socket) => {
                let request = request.ok()??;
                let mut header: &[u8] = &request;
                api = (header.try_get_i16().ok()?, header.try_get_i16().ok()?);
                from.backbone.lock().api_keys.extend(is_mirror.then_some(api.0));
                tx.send(with_size(&request)?).await.ok()?;
            }
            response = rx.recv() => {
                let tamper = from.backbone.lock().tamper;
                let response = match tamper {
                    Some((site, tamper)) if site == to && site != from.site => tamper(api, response?),
                    Some(_) | None => Some(response?),
                };
                if let Some(response) = response {
                    socket.write_all(&with_size(&response)?).await.ok()?;
                }
            }
        }
    }
}

fn with_size(frame: &[u8]) -> Option<Bytes> {
    let size = u32::try_from(frame.len()).ok()?.to_be_bytes();
    Some([size.as_slice(), frame].concat().into())
}
