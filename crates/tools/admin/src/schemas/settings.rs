//! The properties of a registry's client under the names that Confluent's serializers use.

use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use config::Properties;
use config::security::{ClientSecurity, Secret, Setting, TlsConfig, TokenSource};
use http_client::Uri;
use oauth::Retriever;
use percent_encoding::percent_decode_str;

use crate::client_properties::Machine;
use crate::notices::note;

/// The key of the registry's addresses.
pub const URL: &str = "schema.registry.url";
const PREFIX: &str = "schema.registry.";

/// Sets the registry's addresses. If the properties have named another registry, its login and keys are removed.
pub(crate) fn name_registry(properties: &mut Properties, given: &str) -> Result<()> {
    let (addresses, _) = addresses_in(given)?;
    let is_same = |urls: &str| addresses_in(urls).is_ok_and(|(own, _)| addresses.iter().all(|it| own.contains(it)));
    if !properties.get(URL).is_none_or(is_same) {
        *properties = properties.iter().filter(|(key, _)| !is_registry_key(key)).collect();
    }
    properties.set(URL, given);
    Ok(())
}

/// Whether a client property is about the registry.
pub fn is_registry_key(key: &str) -> bool {
    [PREFIX, "basic.auth.", "bearer.auth."]
        .iter()
        .any(|start| key.starts_with(start))
}

/// Those of the properties that are about the registry.
pub(crate) fn registry_properties(all: &Properties) -> Properties {
    all.iter().filter(|(key, _)| is_registry_key(key)).collect()
}

/// What goes into the header `Authorization`.
#[derive(Debug)]
pub(super) enum Login {
    Fixed(Secret),
    Tokens(Box<Retriever>),
}

impl Login {
    /// HTTP Basic with `user:password`.
    pub(super) fn basic(user_info: impl AsRef<[u8]>) -> Self {
        Self::Fixed(Secret::new(format!("Basic {}", STANDARD.encode(user_info))))
    }

    pub(super) fn tokens(source: &Setting<TokenSource>) -> Result<Self> {
        Ok(Self::Tokens(Box::new(Retriever::new(source)?)))
    }

    /// The login that the properties have for the registry.
    pub(super) fn of(properties: &Properties) -> Result<Option<Self>> {
        let get = |key: &str| {
            let value = properties.get(&format!("{PREFIX}{key}")).or(properties.get(key));
            value.map(str::trim).filter(|value| !value.is_empty())
        };
        for (key, supported) in [
            ("basic.auth.credentials.source", ["USER_INFO", "URL"]),
            ("bearer.auth.credentials.source", ["STATIC_TOKEN", "OAUTHBEARER"]),
        ] {
            ensure!(
                get(key).is_none_or(|source| supported.iter().any(|it| it.eq_ignore_ascii_case(source))),
                "{key} must be {}. The cluster's own registry gets the cluster's login without it, if {URL} isn't set",
                supported.join(" or ")
            );
        }
        let issuer = "bearer.auth.issuer.endpoint.url";
        let needed = |key: &str| get(key).with_context(|| format!("{issuer} needs {key}"));
        Ok(
            match (get("basic.auth.user.info"), get("bearer.auth.token"), get(issuer)) {
                (None, None, None) => None,
                (Some(user_info), None, None) => {
                    ensure!(user_info.contains(':'), "basic.auth.user.info must be USER:PASSWORD");
                    Some(Self::basic(user_info))
                }
                (None, Some(token), None) => Some(Self::Fixed(Secret::new(format!("Bearer {token}")))),
                (None, None, Some(url)) => Some(Self::tokens(&Setting {
                    key: issuer.to_owned(),
                    value: TokenSource::Endpoint {
                        url: url.to_owned(),
                        tls: Box::default(),
                        client_id: needed("bearer.auth.client.id")?.to_owned(),
                        client_secret: Secret::new(needed("bearer.auth.client.secret")?),
                        scope: get("bearer.auth.scope").map(str::to_owned),
                    },
                })?),
                _ => bail!("set only one of basic.auth.user.info, bearer.auth.token and {issuer}"),
            },
        )
    }

    pub(super) async fn header(&self) -> Result<Secret> {
        Ok(match self {
            Self::Fixed(header) => header.clone(),
            Self::Tokens(tokens) => Secret::new(format!("Bearer {}", tokens.token().await?.expose())),
        })
    }
}

/// The URLs without their `user:password@` and their last slash, and that login. No error repeats the text.
pub(super) fn addresses_in(urls: &str) -> Result<(Vec<String>, Option<Login>)> {
    const EXPECTED: &str = "expected a URL, as in http://127.0.0.1:8081";
    let (mut addresses, mut login) = (Vec::new(), None);
    for url in urls.split(',').map(str::trim).filter(|url| !url.is_empty()) {
        let (scheme, mut rest) = url.split_once("://").context(EXPECTED)?;
        if let Some((user_info, place)) = rest.rsplit_once('@') {
            login = Some(Login::basic(Vec::from_iter(percent_decode_str(user_info))));
            rest = place;
        }
        let address = format!("{}://{}", scheme.to_ascii_lowercase(), rest.trim_end_matches('/'));
        let is_valid = |uri: Uri| matches!(uri.scheme_str(), Some("http" | "https")) && uri.query().is_none();
        ensure!(address.parse().is_ok_and(is_valid), EXPECTED);
        addresses.push(address);
    }
    ensure!(!addresses.is_empty(), EXPECTED);
    Ok((addresses, login))
}

/// TLS by `schema.registry.ssl.*`, or by `otherwise` if there is no such key. Blocks while it loads the stores.
pub(super) fn tls_of(properties: &Properties, otherwise: Option<TlsConfig>) -> Result<Arc<tls::Client>> {
    let own = properties
        .iter()
        .filter_map(|(key, value)| Some((key.strip_prefix(PREFIX)?, value)));
    let mut own: Properties = own.filter(|(key, _)| key.starts_with("ssl.")).collect();
    if own.is_empty() {
        return Ok(tls::Client::new(&otherwise.unwrap_or_default())?);
    }
    own.set("security.protocol", "SSL");
    let (security, warnings) = ClientSecurity::with_sources(&own, &Machine).context("schema.registry.ssl.*")?;
    for warning in warnings {
        note(&format!("warning: schema.registry.ssl.*: {warning}"));
    }
    tls::Client::new(&security.tls.unwrap_or_default()).context("schema.registry.ssl.*")
}
