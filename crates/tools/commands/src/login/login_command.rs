//! `klamm login`: signs a person in, and stores the tokens with a profile. Nothing is stored unless the cluster accepts
//! them.

use ::config::Properties;
use ::config::security::{OpenIdKeys, TokenSource};
use admin::command_config::reads;
use admin::connection::Connection;
use admin::printable::printable;
use admin::schemas::is_registry_key;
use admin::signed_in::{sign_in_of, with_token_source};
use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use oauth::openid::{Provider, Tokens};
use terminal::output::{note, write_line};
use terminal::pair::parse_pair;
use terminal::profiles::{self, Profiles, SERVERS};
use terminal::provider_options::ProviderOptions;
use terminal::size::parse_milliseconds;

use super::browser;

const KEYS: OpenIdKeys = OpenIdKeys::OF_PROFILE;
const PROTOCOL: &str = "security.protocol";

/// `klamm login`.
#[derive(Debug, Args)]
#[command(after_help = "The profile keeps the cluster and the provider, so later sign-ins need no options.")]
pub struct LoginArgs {
    /// The profile, which is created if necessary [default: $KLAMM_PROFILE, or the chosen one]
    #[arg(value_name = "PROFILE")]
    name: Option<String>,
    /// Bootstrap servers, separated by commas. Only they and their cluster get the tokens
    #[arg(short = 'b', long = "bootstrap-server", value_name = "HOST:PORT,…")]
    servers: Option<String>,
    /// Trust the CA certificates in this file for the brokers, instead of the system's
    #[arg(long, value_name = "FILE")]
    ca: Option<String>,
    /// A further client property for the profile, such as security.protocol=SASL_PLAINTEXT; may be given more than once
    #[arg(short = 'X', long = "property", value_name = "KEY=VALUE", value_parser = parse_pair)]
    properties: Vec<(String, String)>,
    #[command(flatten)]
    provider: ProviderOptions,
    /// Allow a provider without TLS beyond loopback
    #[arg(long)]
    insecure: bool,
    /// Sign in with a code, in a browser on any device
    #[arg(long, conflicts_with_all = ["no_browser", "port"])]
    device: bool,
    /// Only print the link, and don't open the browser
    #[arg(long)]
    no_browser: bool,
    /// The port on 127.0.0.1 to which the provider sends the browser back [default: any free port]
    #[arg(long)]
    port: Option<u16>,
    /// Also choose the profile, as `klamm profile use` does
    #[arg(long = "use")]
    choose: bool,
    /// How long to wait for the cluster: milliseconds, or with a unit as in 5s
    #[arg(long, value_name = "TIME", default_value = "10000", value_parser = parse_milliseconds)]
    timeout: u32,
}

/// The profile that an argument, the variable or `klamm profile use` names.
pub(super) fn profile_name(given: Option<&str>, profiles: &Profiles) -> Result<String> {
    let variable = std::env::var_os(profiles::VARIABLE).and_then(|name| name.into_string().ok());
    match given.map(str::to_owned).or(variable).filter(|name| !name.is_empty()) {
        Some(name) => Ok(name),
        None => profiles.chosen()?.context("no profile is chosen: give the name of one"),
    }
}

impl LoginArgs {
    /// Runs the command.
    pub async fn run(self) -> Result<()> {
        let profiles = Profiles::of_user()?;
        let name = profile_name(self.name.as_deref(), &profiles)?;
        let mut properties = self.properties_of(&profiles, &name)?;
        let resolved = Profiles::prepare(&mut properties)?;
        let servers = resolved.get(SERVERS).unwrap_or_default();
        let cluster = Connection::from_options(Some(servers.to_owned()), self.timeout, None, None);
        let security = cluster.clone().with_security(&resolved)?.security();
        let client = sign_in_of(&security).context("a sign-in needs security.protocol=SASL_SSL or SASL_PLAINTEXT")?;

        let tokens = self.sign_in(&Provider::new(client)?).await?;
        let source = TokenSource::Given(tokens.access.clone());
        let cluster = cluster.secured_by(with_token_source(security.clone(), source))?;
        let (connected, connector) = (cluster.connect().await, cluster.connector());
        connected.context(if connector.was_refused() {
            "the cluster has refused the provider's token; a broker's log has the reason after \"failed authentication\""
        } else {
            "can't try the provider's token"
        })?;

        profiles.write(&name, &properties)?;
        let file = profiles.token_file(&name, servers)?;
        let _lock = file.lock().await?;
        file.write(client, &tokens)?;
        if self.choose {
            profiles.choose(Some(&name))?;
        }
        if tokens.refresh.is_none() {
            note("warning: the provider has issued no refresh token, so the sign-in ends with its first token");
        }
        let user = connector.user().map(|user| format!(" as {}", printable(&user.name)));
        write_line(&format!("signed in to profile {name}{}", user.unwrap_or_default()))
    }

    async fn sign_in(&self, provider: &Provider) -> Result<Tokens> {
        if !self.device {
            return browser::sign_in(provider, self.port.unwrap_or(0), !self.no_browser).await;
        }
        let code = provider.device_code().await?;
        note(&format!(
            "Open this page on any device, and enter or confirm the code {}\n\n  {}\n",
            printable(&code.user_code),
            code.url
        ));
        Ok(provider.await_device(&code).await?)
    }

    /// The profile's properties, changed by the options.
    fn properties_of(&self, profiles: &Profiles, name: &str) -> Result<Properties> {
        let exists = profiles.path(name)?.exists();
        let mut properties = if exists {
            profiles.written(name)?
        } else {
            Properties::new()
        };
        let protocol = properties.get(PROTOCOL).unwrap_or_default().trim().to_ascii_uppercase();
        ensure!(
            !protocol.starts_with("SASL") || properties.get(KEYS.issuer).is_some(),
            "profile {name} has another login: give a new name, or first run `klamm profile delete {name}`"
        );
        if !protocol.starts_with("SASL") {
            properties.set(PROTOCOL, "SASL_SSL");
        }
        properties.set("sasl.mechanism", "OAUTHBEARER");
        if let Some((key, _)) = self
            .properties
            .iter()
            .find(|(key, _)| !reads(key) && !is_registry_key(key))
        {
            bail!("{key} has no effect in a profile, which holds the address, TLS, SASL and the schema registry");
        }
        let mut given: Properties = self.properties.iter().cloned().collect();
        given.merge(self.provider.properties(KEYS, self.insecure));
        let places = [(SERVERS, &self.servers), ("ssl.ca.location", &self.ca)];
        given.merge(
            places
                .into_iter()
                .filter_map(|(key, value)| Some((key, value.clone()?)))
                .collect(),
        );
        // A client's secret must not reach another provider.
        let changes = |key: &str| given.get(key).is_some_and(|new| properties.get(key) != Some(new));
        if changes(KEYS.issuer) || changes(KEYS.id) {
            properties.remove(KEYS.secret);
        }
        properties.merge(given);
        ensure!(
            properties.get(KEYS.issuer).is_some() && properties.get(KEYS.id).is_some(),
            "the first sign-in of profile {name} needs --issuer URL and --client-id ID"
        );
        Ok(properties)
    }
}
