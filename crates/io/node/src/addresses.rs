//! Where nodes reach each other, by the configuration.

use config::{Endpoint, ServerConfig};
use controller::raft::VoterAddress;
use metadata::proto::Listener;

/// The controllers that the configuration names.
pub(crate) fn voters(config: &ServerConfig) -> Vec<VoterAddress> {
    let listed = config.quorum.voters.iter().map(|voter| VoterAddress {
        node_id: Some(voter.id),
        host: voter.endpoint.host.clone(),
        port: voter.endpoint.port,
    });
    let servers = config.quorum.bootstrap_servers.iter().map(|server| VoterAddress {
        node_id: None,
        host: server.host.clone(),
        port: server.port,
    });
    listed.chain(servers).collect()
}

/// Where the others reach this controller. The list of voters comes first, then the advertised listener, then the listener itself.
/// Without a host that can be dialled it is the machine's name, as in Kafka.
pub(crate) fn own_controller_address(config: &ServerConfig, listens: &Endpoint, host_name: &str) -> Endpoint {
    let listed = config.quorum.voters.iter().find(|voter| voter.id == config.node_id);
    if let Some(voter) = listed {
        return voter.endpoint.clone();
    }
    let advertised = config.listeners.advertised_controller.first();
    let own = advertised.map_or(listens, |own| &own.endpoint);
    let host = if own.is_unroutable() { "" } else { own.host.as_str() };
    Endpoint {
        host: advertised_host(host, host_name),
        port: own.port,
    }
}

/// The broker's listeners as its registration names them.
pub(crate) fn advertised_listeners(config: &ServerConfig, host_name: &str) -> Vec<Listener> {
    let advertised = config.listeners.advertised.iter().map(|listener| Listener {
        name: listener.name.clone(),
        host: advertised_host(&listener.endpoint.host, host_name),
        port: u32::from(listener.endpoint.port),
        security_protocol: metadata::security_protocol_code(listener.protocol).into(),
    });
    advertised.collect()
}

fn advertised_host(host: &str, host_name: &str) -> String {
    let host = if host.is_empty() { host_name } else { host };
    host.to_owned()
}
