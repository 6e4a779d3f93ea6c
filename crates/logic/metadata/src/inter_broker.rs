//! The listeners that brokers use to connect to each other.
//!
//! While a rolling restart changes `inter.broker.listener.name`, the brokers use different listeners. So each broker
//! registers the name of its inter-broker listener. A broker accepts connections from other brokers on every listener
//! whose name any broker has registered in this way.
//!
//! The name is stored in the registration's list of features.

use crate::image::{BrokerListener, BrokerRegistration, MetadataImage};
use crate::proto::SupportedFeature;

const FEATURE_PREFIX: &str = "klamm.inter.broker.listener/";

/// Encodes the name of a broker's inter-broker listener as a feature, for the broker's registration.
#[must_use]
pub fn inter_broker_feature(name: &str) -> SupportedFeature {
    SupportedFeature {
        name: format!("{FEATURE_PREFIX}{name}"),
        ..SupportedFeature::default()
    }
}

impl BrokerRegistration {
    /// The broker's own inter-broker listener. A registration that release 0.1 has stored lacks its name. For such
    /// a broker, returns the listener named `assumed`, or else the first listener.
    #[must_use]
    pub fn inter_broker_listener(&self, assumed: &str) -> Option<&BrokerListener> {
        let name = self.inter_broker_name().unwrap_or(assumed);
        self.listener(name).or_else(|| self.listeners.first())
    }

    fn inter_broker_name(&self) -> Option<&str> {
        self.features
            .iter()
            .find_map(|feature| feature.name.strip_prefix(FEATURE_PREFIX))
    }
}

impl MetadataImage {
    /// Whether any registered broker uses this listener to connect to other brokers. Fenced brokers are included,
    /// because they still replicate.
    #[must_use]
    pub fn is_inter_broker_listener(&self, name: &str) -> bool {
        let mut names = self.brokers().filter_map(|broker| broker.inter_broker_name());
        names.any(|registered| registered.eq_ignore_ascii_case(name))
    }
}

#[cfg(test)]
mod tests {
    use types::BrokerId;

    use super::*;
    use crate::levels::Level;
    use crate::proto::{Listener, MetadataRecord, RegisterBroker};

    const NAMES: [&str; 3] = ["CLIENTS", "OLD", "NEW"];

    fn register(image: &mut MetadataImage, broker_id: i32, name: Option<&str>) {
        let listeners = NAMES.map(|name| Listener {
            name: name.to_owned(),
            ..Listener::default()
        });
        let record = MetadataRecord::from(RegisterBroker {
            broker_id,
            broker_epoch: image.offset().0,
            incarnation_id: vec![1; 16].into(),
            listeners: listeners.into(),
            features: Vec::from_iter(name.map(inter_broker_feature)),
            ..RegisterBroker::default()
        });
        assert!(record.allowed_at(Level::FIRST));
        image.replay(&record).unwrap();
    }

    #[test]
    fn a_listener_serves_brokers_until_the_last_one_has_left_it() {
        let mut image = MetadataImage::new();
        for (broker, name, served) in [
            (1, None, [false, false, false]),
            (1, Some("OLD"), [false, true, false]),
            (2, Some("NEW"), [false, true, true]),
            (1, Some("NEW"), [false, false, true]),
        ] {
            register(&mut image, broker, name);
            assert_eq!(NAMES.map(|name| image.is_inter_broker_listener(name)), served);
        }
    }

    #[test]
    fn the_registered_name_counts_before_the_controllers_own() {
        let mut image = MetadataImage::new();
        for (name, assumed, dialled) in [(Some("NEW"), "OLD", "NEW"), (None, "OLD", "OLD"), (None, "", "CLIENTS")] {
            register(&mut image, 1, name);
            let broker = image.broker(BrokerId(1)).unwrap();
            assert_eq!(broker.inter_broker_listener(assumed).unwrap().name, dialled);
        }
    }
}
