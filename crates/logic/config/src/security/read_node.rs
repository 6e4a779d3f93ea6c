//! Reads the security settings of a node. Keys that no listener uses aren't checked, and only cause a warning.

use super::claim_path::GROUPS_CLAIM;
use super::java::system_property;
use super::read_sasl::enabled_mechanisms;
use super::read_tls::JAVA_TRUSTSTORE;
use super::view::View;
use super::{
    AuthorizerConfig, ClientSecurity, ClusterSecret, ConsoleConfig, GroupsClaim, ListenerSecurity, RegistryConfig,
    SecurityConfig, TlsConfig, TokenConfig, review, strimzi,
};
use crate::ConfigKey;
use crate::broker_keys::broker_key;
use crate::listeners::{Listener, SecurityProtocol};
use crate::reader::Reader;
use crate::server::ServerConfig;
use crate::sources::providers::ProviderSources;
use crate::sources::providers::has_variable;
use crate::value;

const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

impl SecurityConfig {
    pub(crate) fn read(reader: &mut Reader<'_>, sources: &dyn ProviderSources, node: &ServerConfig) -> Self {
        let (view, listeners) = (&mut View::new(reader, sources), &node.listeners);
        let mut config = Self {
            authorizer: authorizer(view),
            tokens: tokens(view),
            cluster_secret: cluster_secret(view),
            plain_from_scram: view.get("klamm.sasl.plain.from.scram", Reader::boolean),
            trusted_subjects: view.list("klamm.oauth.trusted.subjects").value,
            ..Self::default()
        };
        let is_audited = view.get("klamm.audit.enable", Reader::boolean) && config.authorizer.is_some();
        config.audit_interval = is_audited.then_some(view.get("klamm.audit.interval.ms", Reader::milliseconds));
        for listener in listeners.broker.iter().chain(&listeners.controller) {
            let view = &mut view.of_listener(&listener.name);
            let is_secured = listener.protocol != SecurityProtocol::Plaintext;
            if is_secured || config.authorizer.is_some() {
                view.class(
                    "principal.builder.class",
                    &["authenticator.DefaultKafkaPrincipalBuilder", strimzi::PRINCIPAL_BUILDER],
                );
            }
            if is_secured {
                config
                    .listeners
                    .insert(listener.name.clone(), listener_security(view, listener));
            }
        }
        if let Some(listener) = listeners.broker.iter().find(|own| own.name == listeners.inter_broker) {
            let key = "sasl.mechanism.inter.broker.protocol";
            let controllers = node.quorum.voters.len().max(node.quorum.bootstrap_servers.len());
            view.is_login_optional = node.roles.controller && controllers == 1;
            config.to_brokers = config.to_nodes(view, &listener.name, listener.protocol, key);
            view.is_login_optional = false;
        }
        if let Some(name) = listeners.controller_names.first() {
            let key = "sasl.mechanism.controller.protocol";
            config.to_controllers = config.to_nodes(view, name, listeners.controller_protocol, key);
        }
        config.has_token_groups =
            view.given(GROUPS_CLAIM).is_some() || config.listeners.values().any(|it| it.groups_claim.is_some());
        config.read_first_users(view);
        config.console = ConsoleConfig::read(view, node, &config).map(Box::new);
        RegistryConfig::read_all(view, node, &mut config);
        config.refuse_java_truststore(view);
        if !config.listeners.is_empty() || config.authorizer.is_some() || config.cluster_secret.is_some() {
            refuse_false_protection(view);
        }
        review::warn(reader, &config, node);
        config
    }

    /// Without `ssl.truststore.*`, Kafka trusts only Java's default truststore. A node would trust the system's CA
    /// certificates instead. So that property is refused if the node checks certificates without a truststore.
    fn refuse_java_truststore(&self, view: &mut View<'_, '_>) {
        let incoming = self.listeners.values().map(|listener| &listener.tls);
        let mut all = incoming
            .chain([&self.to_brokers.tls, &self.to_controllers.tls])
            .flatten();
        if let Some(path) = system_property(view.sources, JAVA_TRUSTSTORE)
            && all.any(|tls| tls.truststore.is_none() && !tls.is_truststore_unused)
        {
            let expected = "a node doesn't read Java's default truststore: name the file in ssl.truststore.location";
            view.reader.invalid(&format!("-D{JAVA_TRUSTSTORE}"), path, expected);
        }
    }

    /// Reads the TLS and SASL settings with which this node connects to a listener of other nodes.
    fn to_nodes(
        &self,
        view: &mut View<'_, '_>,
        listener: &str,
        protocol: SecurityProtocol,
        mechanism_key: &str,
    ) -> ClientSecurity {
        let client = ClientSecurity::read(&mut view.of_listener(listener), protocol, mechanism_key);
        // Check that the listener enables the mechanism with which this node logs in. Skip this after an earlier error,
        // because the list of enabled mechanisms may then be incomplete.
        if let (Some(login), Some(own)) = (&client.sasl, self.listeners.get(listener))
            && view.reader.errors.is_empty()
            && own
                .mechanisms
                .iter()
                .all(|enabled| enabled.verifier.mechanism() != login.mechanism())
        {
            let expected = format!("must be in sasl.enabled.mechanisms of the listener {listener}");
            view.reader.invalid(mechanism_key, login.mechanism().name(), expected);
        }
        client
    }
}

fn listener_security(view: &mut View<'_, '_>, listener: &Listener) -> ListenerSecurity {
    let size_key = "sasl.server.max.receive.size";
    let login_max_bytes = usize::try_from(view.get(size_key, Reader::int)).unwrap_or_default();
    if let Some(given) = view.given(size_key).filter(|_| login_max_bytes == 0) {
        view.invalid(&given, "must be at least 1");
    }
    let mut security = ListenerSecurity {
        groups_claim: None,
        tls: listener
            .protocol
            .has_tls()
            .then(|| TlsConfig::read_server(view, listener)),
        mechanisms: if listener.protocol.has_sasl() {
            enabled_mechanisms(view)
        } else {
            Vec::new()
        },
        login_max_bytes,
        failure_delay: view.get("connection.failed.authentication.delay.ms", Reader::milliseconds),
    };
    security.groups_claim = GroupsClaim::read(view, &security.mechanisms);
    security
}

fn authorizer(view: &mut View<'_, '_>) -> Option<AuthorizerConfig> {
    let class = view.given("authorizer.class.name")?;
    if class.value != STANDARD_AUTHORIZER {
        view.invalid(
            &class,
            format!("Java classes can't be loaded: use {STANDARD_AUTHORIZER}"),
        );
    }
    let mut config = AuthorizerConfig::default();
    if let Some(given) = view.given("allow.everyone.if.no.acl.found") {
        match value::boolean(given.value) {
            Ok(allows) => config.allows_without_acl = allows,
            Err(expected) => view.reader.doubtful(&given.key, format!("{expected}; false is used")),
        }
    }
    let users = view.given("super.users").unwrap_or_default();
    for entry in users.value.split(';').map(str::trim).filter(|entry| !entry.is_empty()) {
        match entry.split_once(':') {
            Some(("User", name)) if !name.contains("User:") => config.super_users.push(name.to_owned()),
            Some(_) => view.reader.doubtful(
                &users.key,
                format!("{entry} matches no user: write User:NAME;User:NAME"),
            ),
            None => view.reader.invalid(&users.key, entry, "expected User:NAME;User:NAME"),
        }
    }
    Some(config)
}

fn tokens(view: &mut View<'_, '_>) -> Option<TokenConfig> {
    Some(TokenConfig {
        secret_key: view.secret("delegation.token.secret.key")?,
        max_lifetime: view.get("delegation.token.max.lifetime.ms", Reader::milliseconds),
        expiry_time: view.get("delegation.token.expiry.time.ms", Reader::milliseconds),
        expiry_check_interval: view.get("delegation.token.expiry.check.interval.ms", Reader::milliseconds),
    })
}

/// Refuses settings that would give less protection than the operator expects. These are Java policy classes, which
/// Klamm can't enforce, and secrets with an unresolved `${...}` variable. On a node without security, this check is
/// skipped and these settings only cause a warning.
fn refuse_false_protection(view: &mut View<'_, '_>) {
    for key in ["create.topic.policy.class.name", "alter.config.policy.class.name"] {
        if let Some(given) = view.given(key) {
            view.invalid(
                &given,
                "Klamm can't load a Java class, so this policy wouldn't be enforced: use `klamm policy`",
            );
        }
    }
    let unused = view.reader.unused();
    let is_secret = |key: &&str| broker_key(key).is_some_and(ConfigKey::is_sensitive);
    for key in view.reader.keys().filter(is_secret) {
        if unused.iter().all(|(other, _)| *other != key)
            && view.given(key).is_some_and(|given| has_variable(given.value))
        {
            view.invalid_secret(
                key,
                "it contains an unresolved variable, which would be used literally as the secret: check config.providers",
            );
        }
    }
}

fn cluster_secret(view: &mut View<'_, '_>) -> Option<ClusterSecret> {
    let key = "klamm.cluster.secret";
    let (secret, is_required) = (
        view.secret(key),
        view.get("klamm.cluster.secret.required", Reader::boolean),
    );
    if is_required && secret.is_none() {
        view.reader.missing(
            key,
            "klamm.cluster.secret.required needs a secret, the same on all nodes",
        );
    }
    secret.map(|secret| ClusterSecret { secret, is_required })
}
