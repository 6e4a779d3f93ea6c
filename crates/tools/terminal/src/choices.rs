//! The words with which options name the values of `admin`'s enums, and their help.

use admin::configs::ResourceType;
use admin::key_places::Partitioner;
use admin::mirrors::Further;
use admin::partitions::ElectionType;
use admin::usage::{By, Order};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};

/// An enum whose values a user can name.
pub trait Choice: Copy + Send + Sync + 'static {
    /// All values, in the order of the help.
    fn choices() -> Vec<(Self, PossibleValue)>;

    /// The value with this name or alias.
    fn named(name: &str) -> Option<Self> {
        let mut choices = Self::choices().into_iter();
        choices.find_map(|(value, word)| word.matches(name, false).then_some(value))
    }

    /// For an option's `value_parser`.
    fn parser() -> impl TypedValueParser<Value = Self> {
        let words = PossibleValuesParser::new(Self::choices().into_iter().map(|(_, word)| word));
        words.try_map(|name| Self::named(&name).ok_or("no such value"))
    }
}

fn word(name: &'static str, help: &'static str) -> PossibleValue {
    PossibleValue::new(name).help(help)
}

/// The plurals are the words of `kafka-configs --entity-type`.
impl Choice for ResourceType {
    fn choices() -> Vec<(Self, PossibleValue)> {
        vec![
            (Self::Topic, word("topic", "A topic").alias("topics")),
            (
                Self::Broker,
                word("broker", "One broker, or all of them").alias("brokers"),
            ),
            (
                Self::BrokerLogger,
                word("broker-logger", "The log levels of a node, until it restarts").alias("broker-loggers"),
            ),
            (Self::Group, word("group", "A group of any type").alias("groups")),
            (
                Self::ClientMetrics,
                word("client-metrics", "A subscription to client metrics (KIP-714)"),
            ),
        ]
    }
}

impl Choice for Partitioner {
    fn choices() -> Vec<(Self, PossibleValue)> {
        vec![
            (
                Self::Murmur2,
                word("murmur2", "Java, KafkaJS, franz-go and `klamm produce`"),
            ),
            (Self::Crc32, word("crc32", "librdkafka and its bindings")),
            (Self::Fnv1a, word("fnv1a", "Sarama")),
        ]
    }
}

impl Choice for Further {
    fn choices() -> Vec<(Self, PossibleValue)> {
        vec![
            (Self::Keep, word("keep", "It keeps the source's offsets")),
            (
                Self::Rewind,
                word("rewind", "It gets the lower offsets that it has here"),
            ),
        ]
    }
}

impl Choice for ElectionType {
    fn choices() -> Vec<(Self, PossibleValue)> {
        vec![
            (
                Self::Preferred,
                word("preferred", "Elect the preferred replica, if it is in sync"),
            ),
            (
                Self::Unclean,
                word(
                    "unclean",
                    "Elect the best running replica if the partition has no leader. Records may be lost",
                ),
            ),
        ]
    }
}

impl Choice for By {
    fn choices() -> Vec<(Self, PossibleValue)> {
        vec![
            (Self::Client, word("client", "A user with a client id and an address")),
            (Self::User, word("user", "A user")),
            (Self::ClientId, word("client-id", "A client id")),
            (Self::Address, word("address", "An IP address")),
            (Self::Topic, word("topic", "A topic")),
            (
                Self::ClientTopic,
                word("client-topic", "A user with a client id and a topic"),
            ),
            (Self::Policy, word("policy", "The topics of a policy")),
        ]
    }
}

impl Choice for Order {
    fn choices() -> Vec<(Self, PossibleValue)> {
        vec![
            (
                Self::Load,
                word("load", "Bytes in both directions, and 4 KiB for each request"),
            ),
            (Self::In, word("in", "Produced bytes")),
            (Self::Out, word("out", "Fetched bytes")),
            (Self::Requests, word("requests", "Requests")),
            (Self::Connects, word("connects", "New connections")),
            (Self::Throttle, word("throttle", "Throttle time")),
        ]
    }
}
