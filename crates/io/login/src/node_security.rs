//! Loads a node's keystores, truststores, keys and logins at startup, so that a wrong setting is reported before the
//! node runs.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use access::StandardAuthorizer;
use auditing::Collector;
use client::Connector;
use config::security::{ClusterSecret, ListenerSecurity, SaslLogin, Verifier};
use config::{ConfigErrors, ServerConfig};
use parking_lot::Mutex;
use rpc::{GrpcNetwork, NodeLogin};
use thiserror::Error;
use types::Clock;

use crate::clock::LoginClock;
use crate::credentials::{ScramCredentials, derive};
use crate::failed_logins::FailedLogins;
use crate::greeting::{self, Greeter};
use crate::listener::SecuredListener;
use crate::mechanisms::Offer;
use crate::metrics::LoginMetrics;
use crate::nodes::NodeRules;
use crate::pending::PendingLogins;
use crate::reload::{Followed, Stores};
use crate::subjects::{ReservedNames, has_nodes_with_tokens};
use crate::token_groups::GroupRules;

/// A node's keystores, keys and logins, loaded at startup. The default has no TLS, SASL or authorization.
#[derive(Debug, Default)]
pub struct NodeSecurity {
    /// The metrics of all listeners.
    pub metrics: LoginMetrics,
    /// The node's part of the audit trail.
    pub audit: Arc<Collector>,
    /// The nodes that refuse this node's login.
    pub failed_logins: FailedLogins,
    /// Calls the internal services of other nodes.
    pub network: GrpcNetwork,
    /// Opens Kafka protocol connections to the inter-broker listeners of other brokers.
    pub broker_client: Connector,
    pub(crate) rules: NodeRules,
    /// The TLS servers and clients that use each listener's keystore and truststore, by the listener's name.
    pub(crate) stores: BTreeMap<String, Stores>,
    pub(crate) followed: Mutex<Followed>,
    /// `None` in the default, which has no certificates.
    pub(crate) clock: Option<Arc<LoginClock>>,
    pub(crate) listeners: BTreeMap<String, Arc<SecuredListener>>,
}

/// A security setting can't be used. The error message names the configuration key.
#[derive(Debug, Error)]
pub enum SecurityError {
    /// Settings contradict each other.
    #[error(transparent)]
    Config(#[from] ConfigErrors),
    /// A keystore or a truststore can't be used.
    #[error(transparent)]
    Tls(#[from] tls::TlsError),
    /// The keys of the OAuth identity provider can't be loaded.
    #[error(transparent)]
    OAuth(#[from] oauth::OAuthError),
    /// A listener's keytab or another setting of Kerberos can't be used.
    #[error(transparent)]
    Kerberos(#[from] gssapi::KerberosError),
    /// The settings with which this node logs in to other nodes can't be used.
    #[error(transparent)]
    Login(#[from] client::ConnectError),
}

impl NodeSecurity {
    /// Loads the keystores, truststores, OAuth keys and node logins from the configuration.
    ///
    /// # Errors
    /// The first setting that can't be used.
    pub async fn start(config: &ServerConfig, machine: &Arc<dyn Clock>) -> Result<Self, SecurityError> {
        let (machine, cluster) = (Arc::clone(machine), OnceLock::new());
        let own = Arc::new(LoginClock { machine, cluster });
        let clock = &(Arc::clone(&own) as Arc<dyn Clock>);
        let mut node = Self {
            clock: Some(own),
            ..Self::default()
        };
        let security = &config.security;
        if let Some(interval) = security.audit_interval {
            node.audit = Arc::new(Collector::new(Arc::clone(clock), interval));
        }
        for (name, listener) in &security.listeners {
            node.add_listener(config, name, listener, clock).await?;
        }
        let secret = security.cluster_secret.as_ref();
        let authorizer = security.authorizer.clone();
        node.rules = NodeRules {
            authorizer: authorizer.map(|it| Arc::new(StandardAuthorizer::new(it.super_users, it.allows_without_acl))),
            secret: secret.map(|it| derive(greeting::MECHANISM, &it.secret)),
            requires_secret: secret.is_some_and(|it| it.is_required),
        };
        let to_controllers = Connector::for_node(&security.to_controllers)?;
        let to_brokers = Connector::for_node(&security.to_brokers)?;
        node.broker_client = Connector::new(&security.to_brokers)?;
        let inter_broker = Some(&config.listeners.inter_broker);
        for (name, connector) in [
            (config.listeners.controller_names.first(), &to_controllers),
            (inter_broker, &to_brokers),
            (inter_broker, &node.broker_client),
        ] {
            if let Some((name, client)) = name.zip(connector.tls()) {
                node.stores
                    .entry(name.clone())
                    .or_default()
                    .clients
                    .push(Arc::clone(client));
            }
        }
        // Like Kafka, check that the broker trusts its own certificate. In a rolling restart, most TLS mistakes then
        // show up at the first restarted broker.
        if let Some(settings) = &security.to_brokers.tls {
            tls::check_trusts_itself(settings)?;
        }
        let greeter = |connector| greeter(connector, secret, &node.failed_logins);
        node.network = GrpcNetwork::with_logins(greeter(to_controllers), greeter(to_brokers));
        Ok(node)
    }

    /// Lets the cluster's time decide when credentials expire, and date the audit trail's records.
    pub fn follow_clock(&self, cluster: &Arc<dyn Clock>) {
        let Some(clock) = &self.clock else { return };
        clock.cluster.get_or_init(|| Arc::clone(cluster));
        for server in self.listeners.values().filter_map(|listener| listener.tls.as_ref()) {
            server.follow(Arc::clone(clock) as _);
        }
    }

    /// The TLS and SASL state of the listener with this name. `None` for a PLAINTEXT listener.
    #[must_use]
    pub fn listener(&self, name: &str) -> Option<&Arc<SecuredListener>> {
        self.listeners.get(name)
    }

    /// The logins on all listeners that wait for this node to begin them.
    #[must_use]
    pub fn waiting_logins(&self) -> i64 {
        self.listeners.values().map(|it| it.pending.waiting.get()).sum()
    }

    /// The authorizer that this node's file configures.
    #[must_use]
    pub fn authorizer(&self) -> Option<&StandardAuthorizer> {
        self.rules.authorizer.as_deref()
    }

    /// Whether OAuth tokens carry groups, and this user could log in with one.
    #[must_use]
    pub fn may_have_token_groups(&self, user: &str, image: &metadata::MetadataImage) -> bool {
        self.listeners
            .values()
            .any(|it| it.groups.may_have_token_groups(user, image))
    }

    async fn add_listener(
        &mut self,
        config: &ServerConfig,
        name: &str,
        settings: &ListenerSecurity,
        clock: &Arc<dyn Clock>,
    ) -> Result<(), SecurityError> {
        let tls = settings.tls.as_ref().map(tls::Server::new).transpose()?;
        let replacements = Arc::default();
        if let Some(server) = &tls {
            self.note_stores(name, server);
            let stores = self.stores.entry(name.to_owned()).or_default();
            stores.server = Some(Arc::clone(server));
            stores.replacements = Arc::clone(&replacements);
        }
        let mut offers = Vec::new();
        for enabled in &settings.mechanisms {
            offers.push(Offer::start(enabled).await?);
        }
        let listener = SecuredListener {
            name: name.to_owned(),
            tls,
            replacements,
            offers,
            scram: scram_credentials(config, name, settings),
            reserved: ReservedNames::of(config, name, settings),
            has_nodes_with_tokens: has_nodes_with_tokens(config, name),
            groups: GroupRules::new(config, settings),
            login_max_bytes: settings.login_max_bytes,
            failure_delay: settings.failure_delay,
            pending: PendingLogins::new(self.metrics.waiting(name)),
            pending_nodes: PendingLogins::new(self.metrics.waiting(name)),
            pending_http: PendingLogins::new(self.metrics.waiting(name)),
            clock: Arc::clone(clock),
            metrics: self.metrics.clone(),
            audit: Arc::clone(&self.audit),
        };
        self.listeners.insert(name.to_owned(), Arc::new(listener));
        Ok(())
    }
}

fn scram_credentials(config: &ServerConfig, listener: &str, settings: &ListenerSecurity) -> ScramCredentials {
    let security = &config.security;
    let (own, first_users) = if config.listeners.controller_names.iter().any(|name| name == listener) {
        (&security.to_controllers, security.first_users.as_slice())
    } else {
        (&security.to_brokers, [].as_slice())
    };
    let for_plain = settings.mechanisms.iter().filter_map(|enabled| match enabled.verifier {
        Verifier::Scram(mechanism) if security.plain_from_scram => Some(mechanism),
        _ => None,
    });
    ScramCredentials {
        for_plain: for_plain.collect(),
        first_users: first_users.iter().map(|user| (user.clone(), OnceLock::new())).collect(),
        own_user: match &own.sasl {
            Some(SaslLogin::Scram { user, .. }) => Some(user.clone()),
            _ => None,
        },
        token_key: security.tokens.as_ref().map(|tokens| tokens.secret_key.clone()),
        ..ScramCredentials::default()
    }
}

fn greeter(connector: Connector, secret: Option<&ClusterSecret>, failed: &FailedLogins) -> Option<Arc<dyn NodeLogin>> {
    if connector.is_plaintext() && secret.is_none() {
        return None;
    }
    Some(Arc::new(Greeter {
        connector,
        secret: secret.cloned(),
        refusals: logging::Reminder::default(),
        failed: failed.clone(),
    }))
}
