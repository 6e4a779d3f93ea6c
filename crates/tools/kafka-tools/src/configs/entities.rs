//! Parses the options that select the entities whose configurations are shown or changed. These are either
//! `--entity-type` and `--entity-name`, or shorthands such as `--topic`.

use admin::configs::ResourceType;
use anyhow::{Result, bail};

use crate::toolkit::options::Options;

/// Kafka's entity types.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EntityType {
    Topics,
    Clients,
    Users,
    Brokers,
    BrokerLoggers,
    Ips,
    ClientMetrics,
    Groups,
}

/// The shorthand options that select an entity by name, such as `--topic NAME`. They are listed in the order in which
/// Kafka's tool evaluates them.
const BY_NAME: [(&str, EntityType); 8] = [
    ("topic", EntityType::Topics),
    ("client", EntityType::Clients),
    ("user", EntityType::Users),
    ("broker", EntityType::Brokers),
    ("broker-logger", EntityType::BrokerLoggers),
    ("ip", EntityType::Ips),
    ("client-metrics", EntityType::ClientMetrics),
    ("group", EntityType::Groups),
];

const BY_DEFAULT: [(&str, EntityType); 4] = [
    ("client-defaults", EntityType::Clients),
    ("user-defaults", EntityType::Users),
    ("broker-defaults", EntityType::Brokers),
    ("ip-defaults", EntityType::Ips),
];

impl EntityType {
    /// Kafka's name of the type, in the plural.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Topics => "topics",
            Self::Clients => "clients",
            Self::Users => "users",
            Self::Brokers => "brokers",
            Self::BrokerLoggers => "broker-loggers",
            Self::Ips => "ips",
            Self::ClientMetrics => "client-metrics",
            Self::Groups => "groups",
        }
    }

    /// The singular of the type's name. Like Kafka's tool, this just removes the final "s", so "client-metrics" becomes
    /// "client-metric".
    pub(super) fn singular(self) -> &'static str {
        self.name().trim_end_matches('s')
    }

    /// The resource type that holds the configurations. `None` for the entity types that have only quotas.
    pub(super) fn resource_type(self) -> Option<ResourceType> {
        match self {
            Self::Topics => Some(ResourceType::Topic),
            Self::Brokers => Some(ResourceType::Broker),
            Self::BrokerLoggers => Some(ResourceType::BrokerLogger),
            Self::Groups => Some(ResourceType::Group),
            Self::ClientMetrics => Some(ResourceType::ClientMetrics),
            Self::Clients | Self::Users | Self::Ips => None,
        }
    }

    /// Whether the type has a default entity (`--entity-default`), whose settings are the defaults for all entities of
    /// the type.
    fn has_default(self) -> bool {
        matches!(self, Self::Clients | Self::Users | Self::Brokers | Self::Ips)
    }
}

/// The entity types and names on a command line. An empty name means the default entity, as with `--entity-default`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Entities {
    pub(super) types: Vec<EntityType>,
    pub(super) names: Vec<String>,
}

impl Entities {
    /// Parses and checks the options.
    pub(super) fn of(options: &Options) -> Result<Self> {
        let flagged = || BY_NAME.iter().chain(&BY_DEFAULT).filter(|(name, _)| options.has(name));
        let mut types = Vec::new();
        for name in options.values("entity-type") {
            let known = BY_NAME.map(|(_, kind)| kind);
            let Some(kind) = known.into_iter().find(|kind| kind.name() == name) else {
                bail!(
                    "Invalid entity type {name}, the entity type must be one of {} with a --bootstrap-server or \
                     --bootstrap-controller argument",
                    known.map(EntityType::name).join(", ")
                );
            };
            types.push(kind);
        }
        types.extend(flagged().map(|(_, kind)| *kind));
        let mut given = options.values("entity-name");
        let mut names = Vec::new();
        for name in options.given(&["entity-name", "entity-default"]) {
            let named = if name == "entity-name" { given.next() } else { None };
            names.push(named.unwrap_or_default().to_owned());
        }
        for (name, _) in flagged() {
            names.push(options.value(name)?.unwrap_or_default().to_owned());
        }
        let entities = Self { types, names };
        if flagged().next().is_some() && options.has_any(&["entity-type", "entity-name", "entity-default"]) {
            bail!("--entity-{{type,name,default}} should not be used in conjunction with specific entity flags");
        }
        entities.check(options)?;
        Ok(entities)
    }

    fn check(&self, options: &Options) -> Result<()> {
        if !options.has("bootstrap-server") && !options.has("bootstrap-controller") {
            bail!("Either --bootstrap-server or --bootstrap-controller must be specified.");
        }
        let kind = match self.types.as_slice() {
            [] => bail!("At least one entity type must be specified"),
            [one] => *one,
            [one, other] if one == other => bail!("Duplicate entity type(s) specified: {}", one.name()),
            [EntityType::Users, EntityType::Clients] | [EntityType::Clients, EntityType::Users] => EntityType::Users,
            _ => bail!("Only 'users' and 'clients' entity types may be specified together"),
        };
        if kind.resource_type().is_some_and(ResourceType::is_of_node) {
            let wrong = self
                .names
                .iter()
                .find(|name| !name.is_empty() && name.parse::<i32>().is_err());
            if let Some(name) = wrong {
                let kind = kind.name();
                bail!("The entity name for {kind} must be a valid integer broker id, but it is: {name}");
            }
        }
        if options.has("describe") && options.has("entity-default") && !kind.has_default() {
            bail!(
                "--entity-default must not be specified with --describe of {}",
                kind.name()
            );
        }
        if options.has("describe") && kind == EntityType::BrokerLoggers && self.names.iter().all(String::is_empty) {
            bail!("An entity name must be specified with --describe of broker-loggers");
        }
        if options.has("alter") {
            if kind.has_default() && self.names.is_empty() {
                bail!(
                    "An entity-name or default entity must be specified with --alter of users, clients, brokers or ips"
                );
            }
            if !kind.has_default() && self.names.iter().all(String::is_empty) {
                bail!("An entity name must be specified with --alter of {}", kind.name());
            }
        }
        Ok(())
    }

    /// The first entity type. It decides whether the command works on quotas or on configurations.
    pub(super) fn first(&self) -> EntityType {
        self.types.first().copied().unwrap_or(EntityType::Topics)
    }

    /// The first entity name on the command line, if there is one.
    pub(super) fn name(&self) -> Option<&str> {
        self.names.first().map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configs::OPTIONS;

    fn entities(line: &str) -> Result<Entities> {
        let line = format!("--bootstrap-server a:1 {line}");
        Entities::of(&Options::parse(
            OPTIONS,
            line.split_whitespace().map(str::to_owned).collect(),
        )?)
    }

    fn read(line: &str) -> (Vec<EntityType>, Vec<String>) {
        let entities = entities(line).unwrap();
        (entities.types, entities.names)
    }

    #[test]
    fn both_ways_to_name_an_entity_are_equivalent() {
        assert_eq!(
            read("--describe --topic t"),
            read("--describe --entity-type topics --entity-name t")
        );
        assert_eq!(
            read("--describe --broker-defaults"),
            read("--describe --entity-type brokers --entity-default")
        );
        assert_eq!(
            read("--alter --entity-type users --entity-name u --entity-type clients --entity-default"),
            (
                vec![EntityType::Users, EntityType::Clients],
                vec!["u".to_owned(), String::new()]
            )
        );
        assert_eq!(
            read("--describe --entity-type topics"),
            (vec![EntityType::Topics], Vec::new())
        );
    }

    #[test]
    fn invalid_entities_are_refused_with_the_errors_of_kafkas_tool() {
        for (line, part) in [
            ("--describe", "At least one entity type must be specified"),
            ("--describe --entity-type tables", "Invalid entity type tables"),
            ("--describe --topic t --group g", "may be specified together"),
            (
                "--describe --topic t --entity-type topics",
                "should not be used in conjunction",
            ),
            (
                "--alter --entity-type topics",
                "An entity name must be specified with --alter of topics",
            ),
            (
                "--alter --entity-type brokers",
                "An entity-name or default entity must be specified",
            ),
            ("--describe --broker b1", "must be a valid integer broker id"),
            (
                "--describe --entity-type topics --entity-default",
                "must not be specified with --describe of topics",
            ),
            ("--describe --broker-logger b1", "must be a valid integer broker id"),
            (
                "--describe --entity-type broker-loggers",
                "An entity name must be specified",
            ),
        ] {
            let error = entities(line).unwrap_err().to_string();
            assert!(error.contains(part), "{line}: {error}");
        }
    }
}
