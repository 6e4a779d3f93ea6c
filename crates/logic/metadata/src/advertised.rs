//! The advertised addresses that the controller tries to connect to, and the consequences of a refused connection.
//!
//! - The inter-broker address: if it refuses connections, the broker is the last choice in leader elections (META-10).
//!   Other brokers replicate over this address, so it must work inside the cluster.
//! - All other addresses are for clients. A load balancer or a NAT may refuse connections from inside the cluster, and
//!   accept those of clients. So a refusal is only reported, and doesn't affect elections.
//! - A broker in a container may advertise a published port to clients, such as `localhost:29092`. That address works
//!   on the client's machine, but not inside the cluster. So the controller only tries `localhost` if the inter-broker
//!   address is a loopback address, too. In that case all brokers are on one machine.

use std::collections::BTreeSet;

use config::Endpoint;
use types::BrokerId;

use crate::image::{BrokerListener, BrokerRegistration, MetadataImage};

/// An advertised address that the controller tries to connect to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdvertisedAddress {
    /// The address.
    pub endpoint: Endpoint,
    /// Whether other brokers use this address. If it refuses connections, the broker is the last choice in leader
    /// elections (META-10).
    pub inter_broker: bool,
    /// Whether a refused connection is reported. False for a loopback address of the cluster's only broker. That
    /// address may be a container's published port, and no other broker needs it.
    pub reported: bool,
}

/// The broker's addresses that the controller should try to connect to, starting with the inter-broker address. If the
/// broker's registration doesn't name its inter-broker listener, `assumed_listener` is used.
#[must_use]
pub fn addresses_to_try(
    image: &MetadataImage,
    broker: &BrokerRegistration,
    assumed_listener: &str,
) -> Vec<AdvertisedAddress> {
    let Some(inter_broker) = broker.inter_broker_listener(assumed_listener) else {
        return Vec::new();
    };
    let one_machine = endpoint(inter_broker).is_loopback();
    let alone = image.brokers().all(|other| other.id == broker.id);
    let clients = broker.listeners.iter().filter(|listener| *listener != inter_broker);
    std::iter::once(inter_broker)
        .chain(clients.filter(|listener| one_machine || !endpoint(listener).is_loopback()))
        .map(|listener| AdvertisedAddress {
            endpoint: endpoint(listener),
            inter_broker: listener == inter_broker,
            reported: !(alone && endpoint(listener).is_loopback()),
        })
        .collect()
}

/// An address that two brokers advertise.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SharedAddress {
    /// `host:port`.
    pub address: String,
    /// The other broker that advertises the same address.
    pub other: BrokerId,
}

/// The addresses of a broker that other brokers advertise, too. Fenced brokers are ignored, because a dead broker's
/// address may now belong to its replacement.
#[must_use]
pub fn shared_addresses(image: &MetadataImage, broker: BrokerId) -> BTreeSet<SharedAddress> {
    let Some(own) = image.broker(broker) else {
        return BTreeSet::new();
    };
    let is_own = |theirs: &&BrokerListener| {
        let mut listeners = own.listeners.iter();
        listeners.any(|ours| ours.port == theirs.port && ours.host.eq_ignore_ascii_case(&theirs.host))
    };
    let others = image.brokers().filter(|other| other.id != broker && !other.fenced);
    others
        .flat_map(|other| {
            other.listeners.iter().filter(is_own).map(|theirs| SharedAddress {
                address: endpoint(theirs).to_string(),
                other: other.id,
            })
        })
        .collect()
}

fn endpoint(listener: &BrokerListener) -> Endpoint {
    Endpoint {
        host: listener.host.clone(),
        port: listener.port,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::{Listener, RegisterBroker};

    fn image(brokers: i32, listeners: &[(&str, &str)]) -> MetadataImage {
        let listeners: Vec<_> = listeners
            .iter()
            .map(|(name, host)| Listener {
                name: (*name).to_owned(),
                host: (*host).to_owned(),
                port: 9092,
                security_protocol: 0,
            })
            .collect();
        let mut image = MetadataImage::new();
        for broker_id in 1..=brokers {
            let record = RegisterBroker {
                broker_id,
                broker_epoch: image.offset().0,
                incarnation_id: vec![1; 16].into(),
                listeners: listeners.clone(),
                ..RegisterBroker::default()
            };
            image.replay(&record.into()).unwrap();
        }
        image
    }

    /// Returns the host, `inter_broker` and `reported` of each address that the controller would try for broker 1.
    fn tried(brokers: i32, listeners: &[(&str, &str)]) -> Vec<(String, bool, bool)> {
        let image = image(brokers, listeners);
        let broker = image.broker(types::BrokerId(1)).unwrap();
        addresses_to_try(&image, broker, "INTERNAL")
            .into_iter()
            .map(|address| (address.endpoint.host, address.inter_broker, address.reported))
            .collect()
    }

    #[test]
    fn only_the_inter_broker_address_decides_about_leaderships() {
        let listeners = [("EXTERNAL", "kafka.example.com"), ("INTERNAL", "broker-1")];
        let expected = [
            ("broker-1".to_owned(), true, true),
            ("kafka.example.com".to_owned(), false, true),
        ];
        assert_eq!(tried(3, &listeners), expected);
    }

    #[test]
    fn a_containers_published_port_on_localhost_is_not_tried() {
        let listeners = [("INTERNAL", "kafka-1"), ("PLAINTEXT_HOST", "localhost")];
        assert_eq!(tried(3, &listeners), [("kafka-1".to_owned(), true, true)]);
        assert_eq!(
            tried(1, &[("PLAINTEXT", "localhost")]),
            [("localhost".to_owned(), true, false)]
        );
    }

    #[test]
    fn an_address_of_two_brokers_is_found_unless_the_other_one_is_fenced() {
        let mut image = image(2, &[("INTERNAL", "h"), ("EXTERNAL", "H")]);
        let shared = |image: &MetadataImage| {
            let found = shared_addresses(image, BrokerId(1));
            found
                .into_iter()
                .map(|shared| (shared.address, shared.other.0))
                .collect::<Vec<_>>()
        };
        assert_eq!(shared(&image), [("H:9092".to_owned(), 2), ("h:9092".to_owned(), 2)]);
        let fenced = crate::proto::RegisterBroker {
            fenced: true,
            ..image.broker(BrokerId(2)).unwrap().to_record()
        };
        image.replay(&fenced.into()).unwrap();
        assert_eq!(shared(&image), []);
    }

    #[test]
    fn localhost_is_tried_if_all_brokers_are_on_one_machine() {
        let listeners = [("INTERNAL", "127.0.0.1"), ("EXTERNAL", "localhost")];
        let expected = [
            ("127.0.0.1".to_owned(), true, true),
            ("localhost".to_owned(), false, true),
        ];
        assert_eq!(tried(3, &listeners), expected);
    }
}
