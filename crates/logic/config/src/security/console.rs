//! The `klamm.console.*` settings: where a node serves the console, and how the console reaches the brokers.
//!
//! The console is an ordinary client. It gets a listener's truststore, but never the node's certificate or password.

use sasl::Mechanism;

use super::view::View;
use super::{ClientAuth, OpenIdClient, OpenIdKeys, SecurityConfig, Subnet, TlsConfig};
use crate::listeners::{Endpoint, Listener, Listeners, SecurityProtocol};
use crate::server::ServerConfig;

const LISTENER: &str = "klamm.console.listener";
const PROXIES: &str = "klamm.console.proxies";
const CLIENT_LISTENER: &str = "klamm.console.client.listener";

/// The console of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsoleConfig {
    /// Where browsers connect.
    pub endpoint: Endpoint,
    /// The certificate for browsers. `None` means plain HTTP.
    pub tls: Option<TlsConfig>,
    /// `klamm.console.write`.
    pub may_write: bool,
    /// `klamm.console.insecure`.
    pub is_insecure: bool,
    /// `klamm.console.hosts`.
    pub hosts: Vec<String>,
    /// `klamm.console.proxies`.
    pub proxies: Vec<Subnet>,
    /// The name of the broker's listener to which the console connects.
    pub client_listener: String,
    /// How the console checks the certificates of that listener, if it has TLS. There is no keystore.
    pub client_tls: Option<TlsConfig>,
    /// The mechanisms of that listener. Without any, there is no sign-in.
    pub mechanisms: Vec<Mechanism>,
    /// `klamm.console.oidc.*`: where visitors sign in.
    pub identity_provider: Option<OpenIdClient>,
    /// `klamm.console.url`.
    pub url: Option<String>,
}

impl ConsoleConfig {
    pub(super) fn read(view: &mut View<'_, '_>, node: &ServerConfig, security: &SecurityConfig) -> Option<Self> {
        let (text, endpoint, has_tls) = view.web_address(LISTENER, "127.0.0.1:9680")?;
        if !node.roles.broker {
            let message = "a node without the broker role serves no console";
            view.reader.doubtful(LISTENER, message);
            return None;
        }
        let client = client_listener(view, &node.listeners)?;
        let secured = security.listeners.get(&client.name);
        let client_tls = secured.and_then(|own| own.tls.as_ref());
        if client_tls.is_some_and(|own| own.client_auth == ClientAuth::Required) {
            // Only a warning, because the sample file has the key, and a cluster may get client certificates later.
            let message = format!(
                "there is no console, because the listener {} requires client certificates: name another in \
                 {CLIENT_LISTENER}, or run klamm console --command-config FILE",
                client.name
            );
            view.reader.doubtful(LISTENER, message);
            return None;
        }
        let enabled = secured.into_iter().flat_map(|own| &own.mechanisms);
        let enabled = enabled.filter(|enabled| enabled.verifier.mechanism() != Mechanism::Gssapi);
        if client.protocol.has_sasl() && enabled.clone().next().is_none() {
            let message = format!(
                "there is no console, because the listener {} has only Kerberos: name another in {CLIENT_LISTENER}, or \
                 run klamm console --command-config FILE",
                client.name
            );
            view.reader.doubtful(LISTENER, message);
            return None;
        }
        let hosts = view.reader.list("klamm.console.hosts");
        let config = Self {
            endpoint,
            tls: has_tls.then(|| certificate(view, client_tls)),
            may_write: view.reader.boolean("klamm.console.write"),
            is_insecure: view.reader.boolean("klamm.console.insecure"),
            hosts: hosts.into_iter().map(str::to_owned).collect(),
            proxies: proxies(view),
            client_listener: client.name.clone(),
            client_tls: client_tls.map(|own| TlsConfig {
                truststore: own.truststore.clone(),
                protocols: own.protocols.clone(),
                cipher_suites: own.cipher_suites.clone(),
                skips_host_check: own.skips_host_check,
                ..TlsConfig::default()
            }),
            mechanisms: enabled.map(|enabled| enabled.verifier.mechanism()).collect(),
            identity_provider: OpenIdClient::read(view, OpenIdKeys::OF_CONSOLE),
            url: view.given("klamm.console.url").map(|given| given.value.to_owned()),
        };
        if config.identity_provider.is_some() && !config.mechanisms.contains(&Mechanism::OAuthBearer) {
            let expected = format!("single sign-on needs OAUTHBEARER on the listener {}", client.name);
            view.invalid_secret(OpenIdKeys::OF_CONSOLE.issuer, expected);
        }
        if let Some(refusal) = config
            .exposure(client)
            .or_else(|| security.port_clash(&config.endpoint, node))
        {
            view.reader.invalid(LISTENER, text, refusal);
        }
        Some(config)
    }

    /// Why the console must not listen at its address, if so.
    fn exposure(&self, client: &Listener) -> Option<String> {
        let missing = match (self.tls.is_some(), client.protocol.has_sasl()) {
            _ if self.endpoint.is_loopback() || self.is_insecure => return None,
            (true, true) => return None,
            (false, true) => "TLS (write https://host:port)".to_owned(),
            (true, false) => format!("sign-in, but the listener {} has no SASL", client.name),
            (false, false) => "TLS (write https://host:port) and sign-in (a listener with SASL)".to_owned(),
        };
        Some(format!(
            "beyond loopback the console needs {missing}: or else use 127.0.0.1, or set klamm.console.insecure=true"
        ))
    }
}

/// The listener to which the console connects. By default it is one on which users sign in. Where no listener has any
/// security, it is the inter-broker listener, whose advertised addresses every node can reach.
fn client_listener<'a>(view: &mut View<'_, '_>, listeners: &'a Listeners) -> Option<&'a Listener> {
    let all = &listeners.broker;
    let is_open = all
        .iter()
        .all(|listener| listener.protocol == SecurityProtocol::Plaintext)
        && view.reader.given("authorizer.class.name").is_none();
    let default = all.iter().min_by_key(|listener| {
        let is_inter_broker = listener.name == listeners.inter_broker;
        (!listener.protocol.has_sasl(), is_inter_broker != is_open)
    });
    view.broker_listener(CLIENT_LISTENER, listeners, default)
}

fn proxies(view: &mut View<'_, '_>) -> Vec<Subnet> {
    let mut proxies = Vec::new();
    for text in view.reader.list(PROXIES) {
        match text.parse::<Subnet>() {
            Ok(subnet) => proxies.push(subnet),
            Err(expected) => view.reader.invalid(PROXIES, text, expected),
        }
    }
    proxies
}

/// The certificate for browsers: that of `listener.name.console.ssl.*`, of the client listener, or of `ssl.*`.
fn certificate(view: &mut View<'_, '_>, client_tls: Option<&TlsConfig>) -> TlsConfig {
    let view = &mut view.of_listener("console");
    let has_own = view.own("ssl.keystore.location").is_some() || view.own("ssl.keystore.key").is_some();
    let config = match client_tls {
        Some(shared) if !has_own => shared.clone(),
        _ => TlsConfig::read(view),
    };
    if config.keystore.is_none() {
        let expected = "the console uses TLS, and needs a JKS, PKCS12 or PEM file with its key and certificate";
        view.reader.missing(&view.own_key("ssl.keystore.location"), expected);
    }
    TlsConfig {
        truststore: None,
        client_auth: ClientAuth::None,
        is_truststore_unused: true,
        ..config
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Properties;
    use crate::security::Store;

    const NODE: &str = "process.roles=broker\nnode.id=1\nlog.dirs=/a\ncontroller.quorum.bootstrap.servers=c:1\n\
        controller.listener.names=C\ninter.broker.listener.name=B\nlisteners=A://a:1,B://a:2\n\
        listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT\nklamm.http.listener=:3\n";
    const SECURED: &str = "listener.security.protocol.map=A:SASL_SSL,B:PLAINTEXT,C:PLAINTEXT\n\
        sasl.enabled.mechanisms=SCRAM-SHA-256\nlistener.name.a.ssl.keystore.location=/a.pem\n\
        listener.name.a.scram-sha-256.sasl.jaas.config=\
        org.apache.kafka.common.security.scram.ScramLoginModule required;\nssl.truststore.location=/ca.pem\n";

    fn read(listener: &str, more: &str) -> Result<ConsoleConfig, String> {
        let properties = Properties::parse(&format!("{NODE}{LISTENER}={listener}\n{more}"));
        let (config, warnings) = ServerConfig::from_properties(&properties).map_err(|errors| errors.to_string())?;
        Ok(*config.security.console.ok_or_else(|| format!("{warnings:?}"))?)
    }

    #[test]
    fn the_console_signs_users_in_where_it_can_and_never_has_the_nodes_certificate() {
        assert_eq!(read("localhost:4", "").unwrap().client_listener, "B");
        let authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
        assert_eq!(read("localhost:4", authorizer).unwrap().client_listener, "A");
        let config = read("https://:4", SECURED).unwrap();
        assert_eq!((config.client_listener.as_str(), config.mechanisms.len()), ("A", 1));
        let client = config.client_tls.unwrap();
        assert!(client.keystore.is_none() && client.truststore.is_some() && !config.may_write);
    }

    #[test]
    fn browsers_get_the_consoles_own_certificate_or_else_that_of_the_listener() {
        for (more, expected) in [("", "/a.pem"), ("listener.name.console.ssl.keystore.location=/c", "/c")] {
            let tls = read("https://:4", &format!("{SECURED}{more}")).unwrap().tls.unwrap();
            let store = tls.keystore.unwrap().value;
            assert!(matches!(store, Store::File { path, .. } if path.to_str() == Some(expected)));
        }
    }

    #[test]
    fn an_exposed_or_impossible_console_is_refused() {
        let certificates = format!("{SECURED}listener.name.a.ssl.client.auth=required");
        for (listener, more, expected) in [
            (":4", "", "needs TLS (write https://host:port) and sign-in"),
            ("0.0.0.0:4", SECURED, "needs TLS (write https://host:port):"),
            ("https://a:4", "ssl.keystore.location=/a", "listener B has no SASL"),
            ("https://localhost:4", "", "listener.name.console.ssl.keystore.location"),
            ("localhost:4", &certificates, "requires client certificates"),
            ("localhost:4", "klamm.console.client.listener=c", "of the broker: A, B"),
            ("localhost:3", "", "klamm.http.listener has the port 3"),
            ("localhost:4", "klamm.console.proxies=::1,a", "an IP address"),
            (
                "localhost:4",
                "klamm.console.oidc.issuer=https://a",
                "klamm.console.oidc.client.id",
            ),
            (
                "localhost:4",
                "klamm.console.oidc.client.id=a",
                "needs OAUTHBEARER on the listener B",
            ),
            (
                "localhost:4",
                "klamm.console.oidc.client.id=a\nklamm.console.oidc.parameters=a=b,redirect_uri=c",
                "Klamm sets redirect_uri itself",
            ),
            ("ftp://localhost:4", "", "expected host:port"),
        ] {
            let error = read(listener, more).unwrap_err();
            assert!(error.contains(expected), "{listener}: {error}");
        }
        assert!(read(":4", "klamm.console.insecure=true").unwrap().is_insecure);
    }
}
