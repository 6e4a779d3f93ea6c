//! `klamm console`: serves the console for any Kafka cluster.

use std::net::{SocketAddr, TcpListener, ToSocketAddrs as _};
use std::path::{Path, PathBuf};

use admin::connection::{CLIENT_ID, Connection};
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::Args;
use client::ConnectError;
use config::Endpoint;
use config::security::{Mechanism, Setting, Store, Subnet, TlsConfig};
use futures::future::select_ok;
use terminal::connection_options::ConnectionArgs;
use terminal::file_limit::raise_file_limit;
use terminal::output::{note, write_line};
use terminal::program::runtime;
use terminal::provider_options::ProviderOptions;
use terminal::registry_option::RegistryOption;
use terminal::stop_signal::StopSignal;
use tokio::time::timeout;
use wire::{FrameError, NotKafka};

use crate::server::{Access, Console, ConsoleSettings, DEFAULT_PORT, SingleSignOn};

const ACCESS_HELP: &str = "\
If the brokers' listener has SASL, visitors sign in as users of the cluster. With credentials or a certificate in \
--command-config or in the profile, all visitors share that identity, and the printed link holds a token.";

/// The options of `klamm console`.
#[derive(Debug, Args)]
#[command(after_help = ACCESS_HELP)]
pub struct ConsoleArguments {
    /// Where browsers connect. Beyond loopback, the console needs --certificate and sign-in [default: 127.0.0.1:9680, or
    /// any free port if that is in use]
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_endpoint)]
    listen: Option<Endpoint>,
    /// Offer changes: topics, records, offsets, users, ACLs
    #[arg(long)]
    write: bool,
    /// Connect to the brokers with TLS, and trust the system's CAs
    #[arg(long)]
    tls: bool,
    /// Connect to the brokers with TLS, and trust the CA certificates in this file
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// Serve HTTPS with the certificate chain in this PEM file, which also has the key unless --key is given
    #[arg(long, value_name = "FILE")]
    certificate: Option<PathBuf>,
    /// The PEM file with the certificate's private key
    #[arg(long, value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
    /// A further host name under which browsers reach a console without TLS, such as that of a proxy
    #[arg(long = "host", value_name = "NAME")]
    hosts: Vec<String>,
    /// The address or range, such as 10.0.0.0/8, of a proxy whose X-Forwarded-For is trusted
    #[arg(long = "proxy", value_name = "ADDRESS")]
    proxies: Vec<Subnet>,
    /// Listen beyond loopback even without TLS or sign-in, and allow an identity provider without TLS
    #[arg(long)]
    insecure: bool,
    #[command(flatten)]
    provider: ProviderOptions,
    /// The console's URL in browsers, to which the identity provider sends them back. Only needed behind a proxy
    #[arg(long, requires = "issuer")]
    url: Option<String>,
    #[command(flatten)]
    registry: RegistryOption,
    #[command(flatten)]
    connection: ConnectionArgs,
}

impl ConsoleArguments {
    /// Serves the console until a signal stops it.
    ///
    /// # Errors
    /// The cluster doesn't answer, the port or a certificate can't be used, or the address is too open.
    pub fn run(self) -> Result<()> {
        raise_file_limit();
        let connection = self.cluster()?;
        let runtime = runtime()?;
        let access = runtime.block_on(access(&connection))?;
        let client = self.provider.client(self.insecure)?;
        ensure!(
            client.is_none() || matches!(&access, Access::SignIn(offered) if offered.contains(&Mechanism::OAuthBearer)),
            "--issuer needs a listener with OAUTHBEARER, and a console without a login of its own"
        );
        let own_name = self.listen.iter().map(|endpoint| endpoint.host.clone());
        let settings = ConsoleSettings {
            may_write: self.write,
            single_sign_on: client
                .map(|it| SingleSignOn::new(&it, self.url.as_deref()))
                .transpose()?,
            is_insecure: self.insecure,
            tls: self.server_tls()?,
            pem_files: self.pem_files(),
            hosts: own_name.chain(self.hosts.clone()).collect(),
            proxies: self.proxies.clone(),
            ..ConsoleSettings::new(connection, access)
        };
        let stop = StopSignal::listen()?;
        let console = Console::start(self.bind(&settings)?, settings)?;
        write_line(&format!("console: {}", console.link()))?;
        let mode = if self.write {
            ""
        } else {
            "It is read-only: --write allows changes. "
        };
        note(&format!("{mode}Ctrl-C stops it."));
        runtime.block_on(stop.received());
        Ok(())
    }

    fn cluster(&self) -> Result<Connection> {
        let connection = self.registry.applied_to(&self.connection)?;
        if !self.tls && self.ca.is_none() {
            return Ok(connection);
        }
        let mut security = connection.security();
        let tls = security.tls.get_or_insert_default();
        if let Some(path) = &self.ca {
            tls.truststore = Some(store("--ca", file(path)));
        }
        connection.secured_by(security)
    }

    fn pem_files(&self) -> Vec<PathBuf> {
        let both = self.key.clone().zip(self.certificate.clone());
        both.map(|(key, certificate)| vec![key, certificate])
            .unwrap_or_default()
    }

    fn server_tls(&self) -> Result<Option<TlsConfig>> {
        let Some(certificate) = &self.certificate else {
            return Ok(None);
        };
        let keystore = match &self.key {
            Some(_) => crate::server::joined_store(&self.pem_files())?,
            None => file(certificate),
        };
        Ok(Some(TlsConfig {
            keystore: Some(store("--certificate", keystore)),
            is_truststore_unused: true,
            ..TlsConfig::default()
        }))
    }

    fn bind(&self, settings: &ConsoleSettings) -> Result<TcpListener> {
        let Some(endpoint) = &self.listen else {
            let usual = platform::bind_loopback(DEFAULT_PORT);
            return Ok(usual.or_else(|_| TcpListener::bind("127.0.0.1:0"))?);
        };
        let host = if endpoint.host.is_empty() {
            "0.0.0.0"
        } else {
            &endpoint.host
        };
        let failure = || format!("can't listen on {endpoint}");
        let addresses: Vec<SocketAddr> = (host, endpoint.port).to_socket_addrs().with_context(failure)?.collect();
        addresses.iter().try_for_each(|it| settings.check_exposure(it.ip()))?;
        TcpListener::bind(addresses.as_slice()).with_context(failure)
    }
}

fn parse_endpoint(text: &str) -> Result<Endpoint, String> {
    Endpoint::parse(text).ok_or_else(|| format!("expected host:port, as in 127.0.0.1:{DEFAULT_PORT}"))
}

fn store(option: &str, value: Store) -> Setting<Store> {
    let key = option.to_owned();
    Setting { key, value }
}

fn file(path: &Path) -> Store {
    let path = path.to_owned();
    Store::File { path, password: None }
}

/// Finds out how visitors get in. It also shows that the cluster answers.
async fn access(connection: &Connection) -> Result<Access> {
    let security = connection.security();
    let has_certificate = security.tls.is_some_and(|tls| tls.keystore.is_some());
    if security.sasl.is_some() || has_certificate {
        connection.connect().await?;
        return Ok(Access::Token);
    }
    let servers = connection.each();
    ensure!(!servers.is_empty(), "no address in --bootstrap-server");
    let (names, _) = select_ok(servers.iter().map(|server| Box::pin(mechanisms(server)))).await?;
    let known = names.iter().filter_map(|name| Mechanism::named(name));
    let known: Vec<Mechanism> = known.filter(|it| *it != Mechanism::Gssapi).collect();
    if known.is_empty() && !names.is_empty() {
        bail!(
            "the listener offers only {}. The console signs in with SCRAM, PLAIN or OAUTHBEARER",
            names.join(", ").escape_debug()
        );
    }
    Ok(Access::by_mechanisms(known))
}

async fn mechanisms(server: &Connection) -> Result<Vec<String>> {
    let (address, connector) = (server.bootstrap(), server.connector());
    match timeout(server.timeout(), connector.mechanisms(&address, CLIENT_ID)).await {
        Ok(Ok(names)) => Ok(names),
        Ok(Err(ConnectError::Interrupted(FrameError::NotKafka(NotKafka::Tls)))) => {
            bail!("{address} is a TLS listener: add --tls, or --ca FILE for your own CA")
        }
        // An ordinary connection explains the failure best. It succeeds if a server without SASL doesn't know the request.
        Ok(Err(error)) => match server.connect().await {
            Ok(mut cluster) => {
                let listed = admin::brokers::describe_cluster(&mut cluster, false).await;
                listed.map(|_| Vec::new()).map_err(|_| error.into())
            }
            Err(explained) => Err(explained),
        },
        Err(_) => Err(anyhow!("{address} did not respond within {:?}", server.timeout())),
    }
}
