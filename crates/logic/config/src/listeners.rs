//! A node's listeners: where it listens, which addresses it advertises, and which role uses which listener.
//!
//! The rules are Kafka's (KIP-103, KIP-631). Names are unique and map to security protocols. Controllers use the
//! listeners in `controller.listener.names`, and brokers use the others. A node can't advertise 0.0.0.0. An empty host
//! stays empty here, because this crate does no I/O and doesn't know the machine's name.

use std::fmt;

use crate::reader::Reader;
use crate::server::ProcessRoles;

/// The security protocol of a listener.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum SecurityProtocol {
    /// Neither encrypted nor authenticated.
    #[default]
    Plaintext,
    /// TLS.
    Ssl,
    /// SASL without TLS.
    SaslPlaintext,
    /// SASL within TLS.
    SaslSsl,
}

impl SecurityProtocol {
    /// Parses a protocol name, ignoring case.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text.to_ascii_uppercase().as_str() {
            "PLAINTEXT" => Some(Self::Plaintext),
            "SSL" => Some(Self::Ssl),
            "SASL_PLAINTEXT" => Some(Self::SaslPlaintext),
            "SASL_SSL" => Some(Self::SaslSsl),
            _ => None,
        }
    }

    /// Whether connections are encrypted.
    #[must_use]
    pub fn has_tls(self) -> bool {
        matches!(self, Self::Ssl | Self::SaslSsl)
    }

    /// Whether clients log in with SASL.
    #[must_use]
    pub fn has_sasl(self) -> bool {
        matches!(self, Self::SaslPlaintext | Self::SaslSsl)
    }

    fn protects_like(self, other: Self) -> bool {
        (self.has_tls() || !other.has_tls()) && (self.has_sasl() || !other.has_sasl())
    }
}

/// A host and a port.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Endpoint {
    /// A host name or an IP address, IPv6 without brackets. In `listeners`, an empty host means all interfaces. In
    /// `advertised.listeners`, it means this machine's name.
    pub host: String,
    /// The port. 0 lets the operating system choose.
    pub port: u16,
}

impl Endpoint {
    /// Reads `host:port`, `[v6]:port` or `:port`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.trim().rsplit_once(':')?;
        let host = match host.strip_prefix('[') {
            Some(rest) => rest.strip_suffix(']')?,
            None => host,
        };
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'%' | b'.' | b'_' | b':');
        if !host.bytes().all(allowed) || !port.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        Some(Self {
            host: host.to_owned(),
            port: port.parse().ok()?,
        })
    }

    /// Whether the host is a wildcard address (`0.0.0.0` or `::`), which stands for all interfaces. Clients can't
    /// connect to such an address.
    #[must_use]
    pub fn is_unroutable(&self) -> bool {
        matches!(self.host.as_str(), "0.0.0.0" | "::")
    }

    /// Whether this endpoint and `other` conflict, so that only one can be bound. They conflict if they have the same
    /// port, other than 0, and overlapping hosts. Hosts overlap if they are equal (`localhost` equals `127.0.0.1`), if
    /// `other` is a wildcard, or if this host is the wildcard of `other`'s IP family.
    pub(crate) fn excludes(&self, other: &Self) -> bool {
        let is_v6 = |endpoint: &Self| endpoint.host.contains(':');
        let means_all = |endpoint: &Self| endpoint.host.is_empty() || endpoint.is_unroutable();
        let loopback =
            |endpoint: &Self| endpoint.host.eq_ignore_ascii_case("localhost") || endpoint.host == "127.0.0.1";
        self.port == other.port
            && self.port != 0
            && (self.host == other.host
                || loopback(self) && loopback(other)
                || means_all(other)
                || means_all(self) && is_v6(self) == is_v6(other))
    }

    /// Whether only clients on this machine can connect to the host.
    #[must_use]
    pub fn is_loopback(&self) -> bool {
        self.host.eq_ignore_ascii_case("localhost") || self.host.starts_with("127.") || self.host == "::1"
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// A listener, or its advertised address.
#[derive(Debug, Clone, PartialEq, Eq, derive_more::Display)]
#[display("{name}://{endpoint}")]
pub struct Listener {
    /// The listener's name, in upper case.
    pub name: String,
    /// The address that the listener binds. For an entry of `advertised.listeners`, the advertised address.
    pub endpoint: Endpoint,
    /// The security protocol of its connections.
    pub protocol: SecurityProtocol,
}

/// A node's listeners.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Listeners {
    /// The broker's listeners. Empty if the node isn't a broker.
    pub broker: Vec<Listener>,
    /// The controller's listeners. Empty if the node isn't a controller.
    pub controller: Vec<Listener>,
    /// The addresses that clients and brokers connect to. An empty host stands for the machine's name, and port 0 for
    /// the port that the listener was bound to.
    pub advertised: Vec<Listener>,
    /// The advertised addresses of controller listeners, if any.
    pub advertised_controller: Vec<Listener>,
    /// `controller.listener.names`, in upper case. Brokers connect to the controllers through the first listener in
    /// this list.
    pub controller_names: Vec<String>,
    /// The security protocol of the first listener in `controller_names`.
    pub controller_protocol: SecurityProtocol,
    /// The listener for traffic between brokers; empty without the broker role.
    pub inter_broker: String,
}

impl Listeners {
    /// Reads and checks all keys about listeners.
    pub(crate) fn read(reader: &mut Reader<'_>, roles: ProcessRoles) -> Self {
        let controller_names: Vec<String> = reader
            .list("controller.listener.names")
            .iter()
            .map(|name| name.to_ascii_uppercase())
            .collect();
        let protocols = Protocols::read(reader, &controller_names);
        let all = parse_listeners(reader, "listeners", &protocols);
        let first = controller_names.first();
        let controller_protocol = first
            .map(|name| protocols.of_controllers(reader, name, &all))
            .unwrap_or_default();
        let (controller, broker): (Vec<_>, Vec<_>) = all
            .into_iter()
            .partition(|listener| controller_names.contains(&listener.name));
        let advertised = match reader.given("advertised.listeners") {
            Some(_) => parse_listeners(reader, "advertised.listeners", &protocols),
            None => broker.clone(),
        };
        let (advertised_controller, advertised): (Vec<_>, Vec<_>) = advertised
            .into_iter()
            .partition(|listener| controller_names.contains(&listener.name));
        let mut listeners = Self {
            broker,
            controller,
            advertised,
            advertised_controller,
            controller_names,
            controller_protocol,
            inter_broker: String::new(),
        };
        listeners.check_roles(reader, roles);
        if roles.broker {
            listeners.check_advertised(reader);
            listeners.inter_broker = listeners.read_inter_broker(reader);
        }
        listeners
    }

    fn check_roles(&self, reader: &mut Reader<'_>, roles: ProcessRoles) {
        if ["process.roles", "listeners", "controller.listener.names"]
            .iter()
            .any(|key| reader.is_wrong(key))
        {
            return;
        }
        let given = reader.text("listeners").unwrap_or_default().to_owned();
        let names = self.controller_names.join(",");
        if roles.controller && self.controller.is_empty() && !self.controller_names.is_empty() {
            let expected =
                format!("a controller must listen on one of controller.listener.names ({names}): add {names}://:9093");
            reader.invalid("listeners", given.as_str(), expected);
        }
        if !roles.controller && !self.controller.is_empty() {
            let expected = format!(
                "{names} is a controller listener (controller.listener.names), but process.roles has no controller: leave it out"
            );
            reader.invalid("listeners", given.as_str(), expected);
        }
        if roles.controller && !roles.broker && !self.broker.is_empty() {
            let expected =
                format!("a node without the broker role listens on controller.listener.names ({names}) only");
            reader.invalid("listeners", given.as_str(), expected);
        }
        if roles.broker && self.broker.is_empty() && !given.is_empty() {
            let expected = format!("a broker needs a listener that isn't among controller.listener.names ({names})");
            reader.invalid("listeners", given.as_str(), expected);
        }
    }

    fn check_advertised(&self, reader: &mut Reader<'_>) {
        for listener in self
            .advertised
            .iter()
            .filter(|listener| listener.endpoint.is_unroutable())
        {
            let expected = format!(
                "{} means all interfaces, and clients can't connect to it: advertise a name or an address, as in {}://localhost:{}",
                listener.endpoint.host, listener.name, listener.endpoint.port
            );
            reader.invalid("advertised.listeners", listener.to_string(), expected);
        }
        for listener in &self.advertised {
            if !self.broker.iter().any(|own| own.name == listener.name) {
                let expected = format!("listeners has no {}", listener.name);
                reader.invalid("advertised.listeners", listener.to_string(), expected);
            }
        }
    }

    fn read_inter_broker(&self, reader: &mut Reader<'_>) -> String {
        let by_name = reader.given("inter.broker.listener.name").map(str::to_ascii_uppercase);
        let by_protocol = reader.given("security.inter.broker.protocol");
        if let (Some(name), Some(_)) = (&by_name, by_protocol) {
            let expected = "set either this setting or security.inter.broker.protocol";
            reader.invalid("inter.broker.listener.name", name.as_str(), expected);
        }
        let key = if by_name.is_some() {
            "inter.broker.listener.name"
        } else {
            "security.inter.broker.protocol"
        };
        let name = by_name
            .clone()
            .unwrap_or_else(|| by_protocol.unwrap_or("PLAINTEXT").to_ascii_uppercase());
        if reader.is_wrong("listeners") || reader.is_wrong("advertised.listeners") {
            return name;
        }
        if self.controller_names.contains(&name) {
            reader.invalid(
                key,
                name.as_str(),
                "it is a controller listener (controller.listener.names); name a broker listener",
            );
        } else if !self.advertised.iter().any(|listener| listener.name == name) && !self.broker.is_empty() {
            let known: Vec<&str> = self.advertised.iter().map(|listener| listener.name.as_str()).collect();
            if by_name.is_none() && by_protocol.is_none() {
                let expected = format!(
                    "no listener has the default name PLAINTEXT; name the one that brokers use: {}",
                    known.join(" or ")
                );
                reader.missing("inter.broker.listener.name", expected);
            } else {
                let expected = format!("must be a listener in advertised.listeners ({})", known.join(", "));
                reader.invalid(key, name.as_str(), expected);
            }
        }
        name
    }
}

/// The security protocol of each listener name, from `listener.security.protocol.map`.
struct Protocols {
    entries: Vec<(String, SecurityProtocol)>,
}

impl Protocols {
    const KEY: &'static str = "listener.security.protocol.map";

    fn read(reader: &mut Reader<'_>, controller_names: &[String]) -> Self {
        let mut entries: Vec<(String, SecurityProtocol)> = Vec::new();
        // As in Kafka, a comma may follow the last entry, and the last entry of a name counts.
        let written = reader.text(Self::KEY).unwrap_or_default().rsplit(',').map(str::trim);
        for entry in written.filter(|entry| !entry.is_empty()) {
            let parsed = entry.rsplit_once(':').and_then(|(name, protocol)| {
                Some((
                    name.trim().to_ascii_uppercase(),
                    SecurityProtocol::parse(protocol.trim())?,
                ))
            });
            match parsed {
                Some((name, protocol)) => {
                    let last = entries.iter().find(|(known, _)| *known == name);
                    if last.is_some_and(|(_, last)| !last.protects_like(protocol)) {
                        reader.invalid(
                            Self::KEY,
                            entry,
                            "a later entry of this name would take its protection away: remove one of them",
                        );
                    }
                    entries.push((name, protocol));
                }
                None => {
                    reader.invalid(
                        Self::KEY,
                        entry,
                        "expected NAME:PLAINTEXT (or SSL, SASL_PLAINTEXT, SASL_SSL)",
                    );
                }
            }
        }
        // If `listener.security.protocol.map` isn't set, controller listeners default to PLAINTEXT, so that small
        // clusters don't need the map (KIP-631). A node with a TLS or SASL listener must list its controller listeners
        // in the map, as in Kafka.
        let named = reader.list("listeners").into_iter();
        let mut named = named.filter_map(|text| SecurityProtocol::parse(text.split_once("://")?.0));
        if reader.given(Self::KEY).is_none() && named.all(|protocol| protocol == SecurityProtocol::Plaintext) {
            for name in controller_names {
                if !entries.iter().any(|(known, _)| known == name) {
                    entries.push((name.clone(), SecurityProtocol::Plaintext));
                }
            }
        }
        Self { entries }
    }

    /// The security protocol of the controller listener `name`, PLAINTEXT by default. If one of the broker's `own`
    /// listeners has TLS or SASL, `name` must have an entry in `listener.security.protocol.map`.
    fn of_controllers(&self, reader: &mut Reader<'_>, name: &str, own: &[Listener]) -> SecurityProtocol {
        let is_secured = own
            .iter()
            .any(|listener| listener.protocol != SecurityProtocol::Plaintext);
        if self.of(name).is_none() && is_secured && !reader.is_wrong("listeners") {
            let expected = format!("{} doesn't say which security protocol {name} has", Self::KEY);
            reader.invalid("controller.listener.names", name, expected);
        }
        self.of(name).unwrap_or_default()
    }

    fn of(&self, name: &str) -> Option<SecurityProtocol> {
        self.entries
            .iter()
            .find(|(known, _)| known == name)
            .map(|(_, protocol)| *protocol)
    }
}

fn parse_listeners(reader: &mut Reader<'_>, key: &str, protocols: &Protocols) -> Vec<Listener> {
    let mut listeners: Vec<Listener> = Vec::new();
    for text in reader.list(key) {
        let parsed = text.split_once("://").and_then(|(name, address)| {
            Some((name.trim().to_ascii_uppercase(), Endpoint::parse(address)?)).filter(|(name, _)| !name.is_empty())
        });
        let Some((name, endpoint)) = parsed else {
            reader.invalid(
                key,
                text,
                "expected NAME://host:port, as in PLAINTEXT://localhost:9092, with a port up to 65535",
            );
            continue;
        };
        let protocol = match protocols.of(&name) {
            Some(protocol) => protocol,
            None => {
                let expected = format!(
                    "{} doesn't say which security protocol {name} has; add {name}:PLAINTEXT",
                    Protocols::KEY
                );
                reader.invalid(key, text, expected);
                SecurityProtocol::Plaintext
            }
        };
        if listeners.iter().any(|other| other.name == name) {
            reader.invalid(
                key,
                text,
                format!("the name {name} occurs twice; each listener needs its own"),
            );
        } else if key == "listeners" && listeners.iter().any(|other| collides(&other.endpoint, &endpoint)) {
            reader.invalid(
                key,
                text,
                format!("the port {} occurs twice; each listener needs its own", endpoint.port),
            );
        }
        listeners.push(Listener {
            name,
            endpoint,
            protocol,
        });
    }
    listeners
}

/// Whether two listeners conflict over a port. They may share a port only if one has an IPv4 address and the other an
/// IPv6 address (KIP-797). Port 0 never collides.
fn collides(one: &Endpoint, other: &Endpoint) -> bool {
    let is_v6 = |endpoint: &Endpoint| endpoint.host.contains(':');
    one.port == other.port && one.port != 0 && is_v6(one) == is_v6(other)
}
