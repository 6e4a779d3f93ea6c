//! Creates a librdkafka client. Unless the protocol is PLAINTEXT, its connections go through an in-process relay that
//! adds TLS and SASL.

use admin::connection::Connection;
use anyhow::{Context as _, Result, bail};
use rdkafka::client::{Client, ClientContext};
use rdkafka::config::{ClientConfig, FromClientConfigAndContext};
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext, StreamConsumer};
use rdkafka::producer::{BaseProducer, Producer as _, ProducerContext, ThreadedProducer};

use super::callback::create_relayed;
use super::route::Route;

const REFUSED: &str = "librdkafka refuses this configuration";
const RECOVERY_STRATEGY: &str = "metadata.recovery.strategy";

/// A producer or a consumer of librdkafka.
pub trait LibrdkafkaClient<C: ClientContext>: FromClientConfigAndContext<C> {
    /// The part that producers and consumers have in common.
    fn common(&self) -> &Client<C>;
}

macro_rules! librdkafka_client {
    ($client:ident, $context:ident) => {
        impl<C: $context + 'static> LibrdkafkaClient<C> for $client<C> {
            fn common(&self) -> &Client<C> {
                self.client()
            }
        }
    };
}

librdkafka_client!(BaseProducer, ProducerContext);
librdkafka_client!(ThreadedProducer, ProducerContext);
librdkafka_client!(BaseConsumer, ConsumerContext);
librdkafka_client!(StreamConsumer, ConsumerContext);

/// Creates the librdkafka clients of a [`Connection`].
pub trait CreateClient {
    /// Creates a client with the command's TLS and SASL settings.
    fn create<C: ClientContext + 'static, T: LibrdkafkaClient<C>>(
        &self,
        config: &ClientConfig,
        context: C,
    ) -> Result<T>;
}

impl CreateClient for Connection {
    fn create<C: ClientContext + 'static, T: LibrdkafkaClient<C>>(
        &self,
        config: &ClientConfig,
        context: C,
    ) -> Result<T> {
        let (connector, config) = (self.connector(), &without_deadlock(config));
        let is_security = |key: &&str| {
            ["security.", "sasl.", "ssl."]
                .iter()
                .any(|start| key.starts_with(start))
        };
        // Reject security properties before librdkafka does, because librdkafka's error message would show the value, which
        // may be a password.
        if let Some(key) = config.config_map().into_keys().find(is_security)
            && (!connector.is_plaintext() || config.create_native_config().is_err())
        {
            bail!("{key} can't be passed to librdkafka: set TLS and SASL in the file of --command-config");
        }
        if connector.is_plaintext() {
            return config.create_with_context(context).context(REFUSED);
        }
        let native = config.create_native_config().context(REFUSED)?;
        let route = Route {
            connector,
            client_id: native.get("client.id")?,
            has_acks: !native.get("request.required.acks").is_ok_and(|acks| acks == "0"),
            on_refusal: self.reaction_to_refusal(),
        };
        create_relayed(config, context, route).context(REFUSED)
    }
}

/// Turns a consumer's re-bootstrap off, unless the user has chosen a strategy.
///
/// librdkafka 2.16 drops all its brokers when it believes that they are all down, which a rolling restart can cause. If an
/// OffsetForLeaderEpoch request is under way then, two threads take the client's and the partition's lock in opposite orders.
/// The consumer stops for good, without an error.
fn without_deadlock(config: &ClientConfig) -> ClientConfig {
    let mut config = config.clone();
    if config.get("group.id").is_some() && config.get(RECOVERY_STRATEGY).is_none() {
        config.set(RECOVERY_STRATEGY, "none");
    }
    config
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_consumer_without_a_strategy_loses_its_re_bootstrap() {
        let strategy = |config: &ClientConfig| {
            let native = without_deadlock(config).create_native_config().unwrap();
            native.get(RECOVERY_STRATEGY).unwrap()
        };
        let mut config = ClientConfig::new();
        assert_eq!(strategy(&config), "rebootstrap");
        assert_eq!(strategy(config.set("group.id", "g")), "none");
        assert_eq!(strategy(config.set(RECOVERY_STRATEGY, "rebootstrap")), "rebootstrap");
    }
}
