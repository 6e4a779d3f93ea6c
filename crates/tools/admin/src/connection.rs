//! Connects to the first bootstrap server that responds.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
pub use client::host_port;
use client::{Call, Client, ClientError, Connector, Dialer, Reply, Router, TcpDialer};
use config::Properties;
use config::security::ClientSecurity;
use futures::StreamExt as _;
use futures::future::BoxFuture;
use wire::ApiKey;
use wire::protocol::Request;

use super::ambient::Ambient;
use super::bootstrap_servers::addresses;
use super::command_config::{self, CommandConfig};
use super::command_line::{HasTarget, Target};
use super::controllers::{USE_A_BROKER, call_error, find_active};
use super::error_advice::CONNECT_ADVICE;
use super::schemas::{Registry, URL, registry_properties};

/// The bootstrap server to use if the user names none.
const DEFAULT_BOOTSTRAP: &str = "127.0.0.1:9092";

/// The environment variable for the bootstrap servers. `--bootstrap-server` overrides it.
pub const BOOTSTRAP_VARIABLE: &str = "KLAMM_BOOTSTRAP";

/// The `client.id` of the tools.
pub const CLIENT_ID: &str = "klamm-cli";
/// The `client.id` of the console.
pub const CONSOLE_CLIENT_ID: &str = "klamm-console";

/// The timeout field of a request is this much shorter than the client's own timeout. So the broker's timeout error
/// arrives before the client gives up.
const ANSWER_MARGIN_MS: u32 = 1_000;

/// What to do when a login or certificate is rejected. librdkafka itself sees only a closed connection, and would retry
/// forever.
#[derive(Debug, Clone, Copy, Default)]
pub enum OnRefusal {
    /// Print the error and end the process with exit code 1.
    #[default]
    Exit,
    /// Print the first error as a warning.
    Warn,
}

/// The bootstrap servers, the timeout and the security of a command.
#[derive(Debug, Clone)]
pub struct Connection {
    pub(crate) bootstrap_server: Option<String>,
    pub(crate) timeout: u32,
    pub(crate) dialer: Arc<dyn Dialer>,
    pub(crate) ambient: Option<Arc<Ambient>>,
    pub(crate) command_config: Option<CommandConfig>,
    pub(crate) on_refusal: OnRefusal,
    /// Whether `--profile` or `KLAMM_PROFILE` names a profile.
    pub(crate) has_named_profile: bool,
    /// The profile that applies, or the empty name if the user has asked for none.
    pub(crate) profile: Option<Box<str>>,
    /// Whether the command stays with a bootstrap server that is cut off from the active controller.
    pub(crate) is_pinned: bool,
    pub(crate) is_to_controllers: bool,
    pub(crate) client_id: &'static str,
}

impl HasTarget for Connection {
    fn target(&self) -> Target {
        let config = self.command_config.as_ref();
        let file = config.and_then(|it| it.file.as_deref());
        let is_stored = file.or(self.profile.as_deref()).is_some() && !config.is_some_and(|it| it.has_registry_option);
        Target {
            servers: self.bootstrap(),
            is_controller: self.is_to_controllers,
            is_secured: !self.connector().is_plaintext(),
            profile: self.profile.as_deref().map(str::to_owned),
            file: file.map(str::to_owned),
            registry: Registry::of(self).named_url().filter(|_| !is_stored),
        }
    }
}

impl Connection {
    /// A PLAINTEXT connection to these brokers.
    pub fn to(bootstrap: String, timeout: Duration) -> Self {
        Self {
            bootstrap_server: Some(bootstrap),
            timeout: u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX),
            dialer: Arc::new(TcpDialer),
            ambient: None,
            command_config: None,
            on_refusal: OnRefusal::default(),
            has_named_profile: false,
            profile: None,
            is_pinned: false,
            is_to_controllers: false,
            client_id: CLIENT_ID,
        }
    }

    /// A connection with the same TLS and SASL settings, but other brokers or another timeout.
    pub fn redirected(&self, bootstrap: String, timeout: Duration) -> Self {
        Self {
            dialer: self.dialer(),
            ambient: self.ambient.clone(),
            command_config: self.command_config.clone(),
            on_refusal: self.on_refusal,
            client_id: self.client_id,
            ..Self::to(bootstrap, timeout)
        }
    }

    /// Takes the TLS and SASL settings from `file`, or else from the file that `KLAMM_COMMAND_CONFIG` names.
    pub fn with_command_config(self, file: Option<&Path>) -> Result<Self> {
        self.with_security(&command_config::read(file)?)
    }

    /// Reads the TLS and SASL settings from the properties of a Kafka client.
    pub fn with_security(mut self, properties: &Properties) -> Result<Self> {
        self.command_config = Some(CommandConfig::of(properties)?);
        Ok(self)
    }

    /// A connection to the same brokers with other TLS and SASL settings. Blocks while it loads their files.
    pub fn secured_by(&self, security: ClientSecurity) -> Result<Self> {
        let config = CommandConfig {
            connector: Connector::new(&security)?,
            security: Box::new(security),
            // The cluster's own registry must get the new login, and no other.
            properties: Some(self.registry_properties())
                .filter(|it| it.get(URL).is_some_and(|urls| !urls.trim().is_empty()))
                .unwrap_or_default(),
            ..CommandConfig::default()
        };
        Ok(Self {
            command_config: Some(config),
            ..self.redirected(self.bootstrap(), self.timeout())
        })
    }

    /// The TLS and SASL settings.
    pub fn security(&self) -> ClientSecurity {
        let config = self.command_config.as_ref();
        config.map(|config| (*config.security).clone()).unwrap_or_default()
    }

    /// The properties for the schema registry.
    pub(crate) fn registry_properties(&self) -> Properties {
        let config = self.command_config.as_ref();
        config
            .map(|config| registry_properties(&config.properties))
            .unwrap_or_default()
    }

    /// Sets how a command's producers and consumers react to a refused login or certificate.
    pub fn on_refusal(self, on_refusal: OnRefusal) -> Self {
        Self { on_refusal, ..self }
    }

    /// The connector that opens connections with the command's TLS and SASL settings.
    pub fn connector(&self) -> Connector {
        self.command_config
            .as_ref()
            .map(|config| config.connector.clone())
            .unwrap_or_default()
    }

    /// What [`Self::on_refusal`] has set.
    pub fn reaction_to_refusal(&self) -> OnRefusal {
        self.on_refusal
    }

    /// Whether `--bootstrap-server`, `KLAMM_BOOTSTRAP` or `--profile` names the cluster.
    pub fn is_given(&self) -> bool {
        self.bootstrap_server.is_some() || std::env::var_os(BOOTSTRAP_VARIABLE).is_some() || self.has_named_profile
    }

    /// Asks only the bootstrap servers, even if they are cut off from the active controller.
    pub fn pinned(self) -> Self {
        Self {
            is_pinned: true,
            ..self
        }
    }

    /// Treats the bootstrap servers as controllers (KIP-919).
    pub fn via_controllers(self) -> Self {
        Self {
            is_to_controllers: true,
            ..self
        }
    }

    /// Whether the requests go to the active controller instead of a broker.
    pub fn is_to_controllers(&self) -> bool {
        self.is_to_controllers
    }

    /// A separate, pinned connection for each bootstrap server.
    pub fn each(&self) -> Vec<Self> {
        let addresses = addresses(&self.bootstrap()).into_iter();
        addresses
            .map(|address| self.redirected(address, self.timeout()).pinned())
            .collect()
    }

    /// The bootstrap servers' addresses in the form that librdkafka expects.
    pub fn bootstrap(&self) -> String {
        let given = self
            .bootstrap_server
            .clone()
            .or_else(|| std::env::var_os(BOOTSTRAP_VARIABLE)?.into_string().ok());
        let servers = given
            .filter(|text| !text.trim().is_empty())
            .or_else(|| self.command_config.as_ref()?.bootstrap.clone())
            .unwrap_or_else(|| DEFAULT_BOOTSTRAP.to_owned());
        addresses(&servers).join(",")
    }

    /// The time limit for one response.
    pub fn timeout(&self) -> Duration {
        Duration::from_millis(u64::from(self.timeout))
    }

    /// The timeout field of requests that have one. It is shorter than [`Self::timeout`], so that the broker's error
    /// arrives in time.
    pub fn timeout_ms(&self) -> i32 {
        let margin = (self.timeout / 5).min(ANSWER_MARGIN_MS);
        i32::try_from(self.timeout - margin).unwrap_or(i32::MAX)
    }

    /// Sends this `client.id` instead of [`CLIENT_ID`].
    pub fn with_client_id(self, client_id: &'static str) -> Self {
        Self { client_id, ..self }
    }

    /// Opens all connections with `dialer` instead of TCP.
    pub fn with_dialer(self, dialer: Arc<dyn Dialer>) -> Self {
        Self { dialer, ..self }
    }

    /// The network that connections use.
    pub fn dialer(&self) -> Arc<dyn Dialer> {
        Arc::clone(&self.dialer)
    }

    /// A router without connections, which knows only the bootstrap servers.
    pub fn router(&self) -> Router {
        self.router_as(self.client_id)
    }

    pub(crate) fn router_as(&self, client_id: &str) -> Router {
        let bootstrap = addresses(&self.bootstrap());
        Router::new(self.dialer(), self.connector(), client_id, bootstrap, self.timeout())
    }

    /// Sends one request over a new connection. The caller checks the response for errors.
    pub async fn call<R: Request + Sync>(&self, request: &R) -> Result<R::Response> {
        Ok(self.send(Call::new(request, i16::MAX)).await?.decode::<R>()?)
    }

    fn send<'a>(&'a self, call: Call<'a>) -> BoxFuture<'a, Result<Reply>> {
        Box::pin(async move { self.connect().await?.send(call).await })
    }

    /// Connects to all bootstrap servers at the same time and keeps the first that responds. So an unresponsive server
    /// doesn't delay the command. If that server is cut off from the active controller, another broker replaces it.
    pub fn connect(&self) -> BoxFuture<'_, Result<Cluster>> {
        Box::pin(async move {
            if self.is_to_controllers {
                return Ok(Cluster::new(find_active(self).await?.client, self.timeout()));
            }
            let (router, timeout) = (self.router(), self.timeout());
            let mut attempts = router.bootstrap(&[], timeout);
            let mut failures = Vec::new();
            let mut advice = format!("\n{CONNECT_ADVICE}");
            while let Some(attempt) = attempts.next().await {
                match attempt.result.map(|client| Cluster::new(client, timeout)) {
                    Ok(cluster) if cluster.is_controller() => {
                        advice = format!("\n{USE_A_BROKER}, or use --bootstrap-controller if this command has it");
                        failures.push(format!("{} is a controller's listener", cluster.client.address()));
                    }
                    Ok(mut cluster) => {
                        drop(attempts);
                        if !self.is_pinned {
                            cluster.leave_if_cut_off(&router).await;
                        }
                        return Ok(cluster);
                    }
                    // As in Kafka's Java client, the first refused login or certificate ends the command.
                    Err(ClientError::Security(error)) if error.is_refusal() => bail!("{error}"),
                    Err(error) => {
                        if has_answered(&error) {
                            advice.clear();
                        }
                        failures.push(error.to_string());
                    }
                }
            }
            match failures.as_slice() {
                [] => bail!("no address in --bootstrap-server; give host:port, as in {DEFAULT_BOOTSTRAP}"),
                [one] => bail!("{one}{advice}"),
                many => bail!(
                    "none of the bootstrap servers answered:\n  {}{advice}",
                    many.join("\n  ")
                ),
            }
        })
    }
}

/// Whether a server has accepted the connection. The advice to start a cluster would mislead then.
fn has_answered(error: &ClientError) -> bool {
    match error {
        ClientError::Connect { source, .. } => matches!(
            source.kind(),
            ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe | ErrorKind::InvalidData
        ),
        ClientError::Timeout { .. } => false,
        _ => true,
    }
}

/// A connection to one broker or controller of the cluster.
#[derive(Debug)]
pub struct Cluster {
    /// Boxed, because many futures hold a `Cluster`.
    client: Box<Client>,
    timeout: Duration,
}

impl Cluster {
    /// Wraps an open connection. `timeout` is the time limit for each response.
    pub fn new(client: Client, timeout: Duration) -> Self {
        let client = Box::new(client);
        Self { client, timeout }
    }

    /// Sends one request. The caller checks the response for errors.
    pub async fn call<R: Request + Sync>(&mut self, request: &R) -> Result<R::Response> {
        Ok(self.send(Call::new(request, i16::MAX)).await?.decode::<R>()?)
    }

    fn send<'a>(&'a mut self, call: Call<'a>) -> BoxFuture<'a, Result<Reply>> {
        Box::pin(async move {
            let reply = self.client.send(call, self.timeout).await;
            reply.map_err(|error| call_error(error, self.is_controller()))
        })
    }

    /// Moves from a cut-off broker to another one, if there is one with a controller.
    pub async fn leave_if_cut_off(&mut self, router: &Router) {
        router.leave_if_cut_off(&mut self.client, self.timeout).await;
    }

    /// Whether the listener is a controller's. Every broker serves Metadata, and no controller does.
    pub(crate) fn is_controller(&self) -> bool {
        let serves = |api: ApiKey| self.client.ranges().iter().any(|range| range.key == api as i16);
        !serves(ApiKey::Metadata) && serves(ApiKey::DescribeQuorum)
    }

    pub(crate) fn into_client(self) -> Client {
        *self.client
    }

    /// Whether the broker has reported that it has no active controller.
    pub fn is_cut_off(&self) -> bool {
        self.client.is_cut_off()
    }

    /// Updates [`Self::is_cut_off`], for a connection that stays open for long.
    pub async fn greet_again(&mut self) -> Result<()> {
        Ok(self.client.greet_again(self.timeout).await?)
    }

    /// Sends a request whose answer may take `extra` time beyond the timeout.
    pub(crate) async fn call_slow<R: Request + Sync>(&mut self, request: &R, extra: Duration) -> Result<R::Response> {
        Ok(self.client.call(request, self.timeout + extra).await?)
    }

    /// The newest version of the request `R` that both the client and the broker support.
    pub fn version_of<R: Request>(&self) -> Option<i16> {
        self.client.version_of::<R>(i16::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_closes_the_connection_brings_no_advice_to_start_one() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let connection = Connection::to(listener.local_addr().unwrap().to_string(), Duration::from_secs(60));
        let server = std::thread::spawn(move || drop(listener.accept()));
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        let error = runtime.block_on(connection.connect()).unwrap_err().to_string();
        assert!(!error.contains(CONNECT_ADVICE), "{error}");
        server.join().unwrap();
        assert!(!has_answered(&ClientError::Connect {
            address: String::new(),
            source: ErrorKind::ConnectionRefused.into(),
        }));
    }
}
