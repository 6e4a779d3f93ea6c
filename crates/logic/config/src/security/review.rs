//! Warnings about a node's security: keys without effect, insecure settings that Kafka allows, and logins that other
//! nodes will refuse.

use std::collections::BTreeMap;

use super::jaas::JAAS_KEY;
use super::{ClientAuth, ClientSecurity, ListenerSecurity, SaslLogin, SecurityConfig, Verifier, is_security_key};
use crate::broker_keys::broker_key;
use crate::error::Warning;
use crate::key::Support;
use crate::reader::Reader;
use crate::server::ServerConfig;
use crate::without_effect::is_default;

const ANONYMOUS: &str = "ANONYMOUS";
const PROTOCOL_MAP: &str = "listener.security.protocol.map";

pub(super) fn warn(reader: &mut Reader<'_>, config: &SecurityConfig, node: &ServerConfig) {
    // Give no security warnings after a configuration error. Some keys weren't read because of the error, so the
    // settings are incomplete.
    if !reader.errors.is_empty() {
        return;
    }
    warn_of_unused(reader);
    if config.listeners.is_empty() && config.authorizer.is_none() {
        return;
    }
    if config.authorizer.is_none() {
        let message = "it isn't set, so every client that can connect may do everything";
        reader.doubtful("authorizer.class.name", message);
    }
    for (name, listener) in &config.listeners {
        warn_of_listener(reader, name, listener);
    }
    if let Some(name) = node.listeners.controller_names.first() {
        let has_peers = node.roles.controller && node.quorum.voters.len().max(node.quorum.bootstrap_servers.len()) > 1;
        warn_of_connection(reader, config, name, &config.to_controllers);
        warn_of_principal(reader, config, name, &config.to_controllers, has_peers);
    }
    // A broker without credentials for its SASL listener already has a warning.
    let inter_broker = config.listeners.get(&node.listeners.inter_broker);
    let lacks_login = inter_broker.is_some_and(|own| !own.mechanisms.is_empty()) && config.to_brokers.sasl.is_none();
    if node.roles.broker && !lacks_login {
        warn_of_connection(reader, config, &node.listeners.inter_broker, &config.to_brokers);
        warn_of_principal(reader, config, &node.listeners.inter_broker, &config.to_brokers, false);
    }
    let mut super_users = config.authorizer.iter().flat_map(|authorizer| &authorizer.super_users);
    if super_users.any(|name| name == ANONYMOUS) {
        let needs_login =
            |own: &ListenerSecurity| !own.mechanisms.is_empty() || client_auth(own) == ClientAuth::Required;
        for name in node.listeners.broker.iter().map(|listener| &listener.name) {
            if !config.listeners.get(name).is_some_and(needs_login) {
                let message = format!("User:{ANONYMOUS} makes every client of the listener {name} a super user");
                reader.doubtful("super.users", message);
            }
        }
    }
}

fn client_auth(listener: &ListenerSecurity) -> ClientAuth {
    listener.tls.as_ref().map(|tls| tls.client_auth).unwrap_or_default()
}

fn warn_of_unused(reader: &mut Reader<'_>) {
    let mut idle: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (key, value) in reader.unused().into_iter().filter(|(key, _)| is_security_key(key)) {
        let Some(row) = broker_key(key).filter(|row| row.support == Support::Acts && !is_default(row, value)) else {
            continue;
        };
        let instead = match key {
            "super.users" | "allow.everyone.if.no.acl.found" => "authorizer.class.name isn't set",
            _ if key.starts_with("delegation.token.") => "delegation.token.secret.key isn't set",
            _ if row.name == JAAS_KEY => {
                "a SASL listener reads listener.name.NAME.MECHANISM.sasl.jaas.config, in lower case"
            }
            _ if key != row.name => "not used by a TLS or SASL listener of this node; a prefix must be in lower case",
            _ => "not used by a TLS or SASL listener of this node",
        };
        idle.entry(instead).or_default().push(key);
    }
    let warnings = idle.into_iter().map(|(instead, keys)| Warning::NotActedOn {
        keys: keys.join(", "),
        instead,
    });
    reader.warnings.extend(warnings);
}

fn warn_of_listener(reader: &mut Reader<'_>, name: &str, listener: &ListenerSecurity) {
    let Some(tls) = &listener.tls else {
        let verifiers = listener.mechanisms.iter().map(|enabled| &enabled.verifier);
        for verifier in verifiers.filter(|verifier| !matches!(verifier, Verifier::Scram(_) | Verifier::Gssapi(_))) {
            let mechanism = verifier.mechanism().name();
            let message = format!("{mechanism} sends credentials unencrypted on the listener {name}: use SASL_SSL");
            reader.doubtful(PROTOCOL_MAP, message);
        }
        return;
    };
    // A listener for nodes checks their certificates, whatever `ssl.client.auth` says.
    if tls.truststore.is_none() && !tls.is_truststore_unused {
        refuse_empty_truststore(reader, name);
    }
    if tls.client_auth != ClientAuth::None && tls.truststore.is_none() {
        let risk = format!("the listener {name} accepts client certificates of all public CAs");
        // With SASL, the login names the user.
        if listener.mechanisms.is_empty() {
            reader.missing("ssl.truststore.location", format!("without it, {risk}"));
        } else {
            reader.doubtful("ssl.truststore.location", format!("it isn't set, so {risk}"));
        }
    }
}

/// Refuses a truststore that is set to nothing, which is usually a variable that wasn't set. Kafka doesn't start with
/// it either. The listener `name` checks its clients' certificates, and has no truststore.
fn refuse_empty_truststore(reader: &mut Reader<'_>, name: &str) {
    let own = format!("listener.name.{}.", name.to_lowercase());
    let mut keys = [own.as_str(), ""]
        .into_iter()
        .flat_map(|prefix| ["location", "certificates"].map(|key| format!("{prefix}ssl.truststore.{key}")));
    if let Some(key) = keys.find(|key| reader.use_key(key).is_some()) {
        let expected = format!("the listener {name} checks clients' certificates, so its truststore can't be empty");
        reader.invalid(&key, "", expected);
    }
}

/// Warns if any program could pose as a node on the listener `name`. Also warns if other nodes would refuse this node's
/// connections, assuming that they have the same configuration. `client` holds the settings of those outgoing
/// connections.
fn warn_of_connection(reader: &mut Reader<'_>, config: &SecurityConfig, name: &str, client: &ClientSecurity) {
    let needs_secret = config.cluster_secret.as_ref().is_some_and(|secret| secret.is_required);
    if client.sasl.is_none() && !needs_secret && client.tls.as_ref().is_none_or(|tls| tls.truststore.is_none()) {
        let message = format!(
            "any program that reaches the listener {name} can act as a node: use SASL, SSL with a truststore, or \
             klamm.cluster.secret with klamm.cluster.secret.required"
        );
        reader.doubtful(PROTOCOL_MAP, message);
    }
    if client.sasl.is_none() && client.tls.as_ref().is_some_and(|tls| tls.keystore.is_none()) {
        let message = format!("it isn't set, but a node needs a certificate to connect to the listener {name}");
        reader.doubtful("ssl.keystore.location", message);
    }
    for enabled in config.listeners.get(name).into_iter().flat_map(|own| &own.mechanisms) {
        if let (Verifier::Plain(users), Some(SaslLogin::Plain { user, password })) = (&enabled.verifier, &client.sasl)
            && users.get(user) != Some(password)
        {
            let key = format!("listener.name.{}.plain.{JAAS_KEY}", name.to_ascii_lowercase());
            let message =
                format!("nodes with these JAAS users refuse this node's login: add user_{user} with the same password");
            reader.doubtful(&key, message);
        }
    }
}

/// Warns if other nodes' authorizers may refuse this node's principal. On connections between controllers, the
/// principal must be a super user, because controllers can't read ACLs until they have elected a leader.
fn warn_of_principal(
    reader: &mut Reader<'_>,
    config: &SecurityConfig,
    name: &str,
    client: &ClientSecurity,
    is_between_controllers: bool,
) {
    let Some(authorizer) = &config.authorizer else { return };
    let ignores_certificate = config
        .listeners
        .get(name)
        .is_some_and(|own| client_auth(own) == ClientAuth::None);
    let user = match &client.sasl {
        Some(
            SaslLogin::Plain { user, .. }
            | SaslLogin::Scram {
                user, is_token: false, ..
            },
        ) => Some(user.as_str()),
        None if client.tls.is_none() || ignores_certificate => Some(ANONYMOUS),
        // The user's name isn't known here, because it is in a certificate or a token, or rules derive it.
        Some(_) | None => None,
    };
    let may_be_super_user = authorizer
        .super_users
        .iter()
        .any(|known| user.is_none_or(|user| user == known));
    if may_be_super_user || authorizer.allows_without_acl && !is_between_controllers {
        return;
    }
    let user = user.map(|user| format!(" User:{user}")).unwrap_or_default();
    let effect = if is_between_controllers {
        "controllers must be super users to elect a leader"
    } else {
        "add it to super.users, or grant it ClusterAction on the cluster"
    };
    let message = format!("this node's principal{user} on the listener {name} isn't a super user: {effect}");
    reader.doubtful("super.users", message);
}
