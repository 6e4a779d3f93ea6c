//! Derives from the configuration the addresses at which nodes reach each other.

use config::{Endpoint, ServerConfig};
use controller::raft::{MemberListener, VoterAddress};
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

/// The addresses at which other nodes reach this controller, in the order of `controller.listener.names`. The first
/// listener's address comes from `controller.quorum.voters`, if this node is listed there. In all other cases, a
/// listener's advertised address is used. A listener without one uses the address that it is bound to.
pub(crate) fn controller_listeners(config: &ServerConfig, host_name: &str) -> Vec<MemberListener> {
    let all = &config.listeners;
    let listed = config.quorum.voters.iter().find(|voter| voter.id == config.node_id);
    let mut listed = listed.map(|voter| &voter.endpoint);
    let has_host = |endpoint: &&Endpoint| !endpoint.host.is_empty() && !endpoint.is_unroutable();
    // A listener on all interfaces is advertised with the host of this node's voter entry, or of an advertised
    // listener. If neither has a host, the machine's name is used, as in Kafka.
    let mut known = listed
        .into_iter()
        .chain(all.advertised_controller.iter().map(|own| &own.endpoint));
    let default_host = known.find(has_host).map_or(host_name, |endpoint| &endpoint.host);
    let listeners = all.controller_names.iter().filter_map(|name| {
        let bound = all.controller.iter().find(|own| own.name == *name)?;
        let advertised = all.advertised_controller.iter().find(|own| own.name == *name);
        let endpoint = listed.take().unwrap_or(&advertised.unwrap_or(bound).endpoint);
        let host = if has_host(&endpoint) {
            &endpoint.host
        } else {
            default_host
        };
        Some(MemberListener {
            name: name.clone(),
            host: host.to_owned(),
            port: endpoint.port,
        })
    });
    listeners.collect()
}

/// The listeners that the broker advertises in its registration with the controller.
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

#[cfg(test)]
mod tests {
    use config::Properties;

    use super::*;

    fn advertised(lines: &str) -> Vec<String> {
        let text = format!(
            "process.roles=controller\nnode.id=1\nlog.dirs=/a\nlisteners=OLD://:1,NEW://0.0.0.0:2\ncontroller.listener.names=NEW,OLD\n{lines}"
        );
        let (config, _) = ServerConfig::from_properties(&Properties::parse(&text)).unwrap();
        let listeners = controller_listeners(&config, "machine").into_iter();
        listeners
            .map(|own| format!("{}://{}:{}", own.name, own.host, own.port))
            .collect()
    }

    #[test]
    fn the_list_of_voters_has_the_first_listeners_address() {
        let voters = "controller.quorum.voters=1@listed:20";
        assert_eq!(advertised(voters), ["NEW://listed:20", "OLD://listed:1"]);
        let both = format!("{voters}\nadvertised.listeners=OLD://old:10,NEW://new:30");
        assert_eq!(advertised(&both), ["NEW://listed:20", "OLD://old:10"]);
    }

    #[test]
    fn a_listener_on_all_interfaces_gets_an_advertised_host_or_the_machines_name() {
        let servers = "controller.quorum.bootstrap.servers=any:2";
        assert_eq!(advertised(servers), ["NEW://machine:2", "OLD://machine:1"]);
        let one = format!("{servers}\nadvertised.listeners=OLD://old:10");
        assert_eq!(advertised(&one), ["NEW://old:2", "OLD://old:10"]);
    }
}
