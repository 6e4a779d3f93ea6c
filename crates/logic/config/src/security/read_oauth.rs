//! Reads the `sasl.oauthbearer.*` keys, and the options of the `OAuthBearerLoginModule`.

use std::time::Duration;

use sasl::Mechanism::OAuthBearer;
use sasl::Secret;

use super::jaas::Jaas;
use super::java::system_property;
use super::view::View;
use super::{
    JwksConfig, OAuthLogin, OAuthValidation, OpenIdClient, OpenIdKeys, Setting, TlsConfig, TokenSource, strimzi,
};
use crate::reader::Reader;
use crate::sources::properties::Properties;
use crate::value;

const JWKS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const ALLOWED_URLS: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";

const NO_ASSERTIONS: &str = "assertions aren't supported: use a client secret, or a file: URL with a token";

const VALIDATORS: &[&str] = &["oauthbearer.DefaultJwtValidator", "oauthbearer.BrokerJwtValidator"];
const RETRIEVERS: &[&str] = &[
    "oauthbearer.DefaultJwtRetriever",
    "oauthbearer.ClientCredentialsJwtRetriever",
    "oauthbearer.FileJwtRetriever",
];

impl OAuthValidation {
    /// Reads how a listener validates OAuth tokens. `handler` is the configured class of the server's callback handler.
    /// Returns `None` after reporting an error, or if the settings ask for neither signed nor unsigned tokens.
    pub(super) fn read(view: &mut View<'_, '_>, jaas: &Jaas, handler: Option<&str>) -> Option<Self> {
        if handler == Some(strimzi::HANDLER) {
            return strimzi::read(view, jaas).map(|config| Self::Jwks(Box::new(config)));
        }
        let validator = view.class("sasl.oauthbearer.jwt.validator.class", VALIDATORS);
        if let Some(url) = url(view, JWKS_URL) {
            return Some(Self::Jwks(Box::new(jwks(view, jaas, url))));
        }
        if handler.is_some_and(|class| class.ends_with(".OAuthBearerValidatorCallbackHandler")) {
            let expected = "OAUTHBEARER needs the URL of the identity provider's keys";
            view.reader.missing(JWKS_URL, expected);
            return None;
        }
        // Don't fall back to unsigned tokens if any setting suggests that the operator wants signed ones. An
        // `unsecuredLoginStringClaim_` option in JAAS doesn't override that. Setups with signed tokens often have this
        // option only because a Kafka broker must be able to log in on each of its listeners.
        let wants_signatures = validator.is_some() || view.given(AUDIENCE).or(view.given(ISSUER)).is_some();
        let wants_unsigned = handler.is_some_and(|class| class.contains("Unsecured"))
            || !jaas.options(OAuthBearer, "unsecured").is_empty();
        if wants_signatures || !wants_unsigned {
            return None;
        }
        let message = format!("unsigned tokens are accepted, so a client can log in as any user: set {JWKS_URL}");
        view.reader.doubtful(&jaas.origin, message);
        Some(Self::Unsecured(jaas.options(OAuthBearer, "unsecuredValidator")))
    }
}

fn has_unsecured_claims(jaas: &Jaas) -> bool {
    !jaas.options(OAuthBearer, "unsecuredLoginStringClaim_").is_empty()
}

/// Whether `waiver` allows leaving out the expected claim in `key`. If neither is set, the node warns of the `effect`
/// and starts, like Kafka 4.3. A waiver that is set to false demands the key, as in Kafka 4.4.
fn is_waived(view: &mut View<'_, '_>, key: &str, waiver: &str, effect: &str) -> bool {
    let is_waived = view.get(waiver, Reader::boolean);
    if !is_waived && view.given(key).is_none() {
        if view.given(waiver).is_some() {
            view.reader.missing(key, format!("{waiver}=false needs it"));
        } else {
            let message = format!("it isn't set, so {effect}: set it, or set {waiver}=true");
            view.reader.doubtful(key, message);
        }
    }
    is_waived
}

fn jwks(view: &mut View<'_, '_>, jaas: &Jaas, url: Setting<&str>) -> JwksConfig {
    let waiver = "sasl.oauthbearer.allow.unverified.issuer";
    if !view.get(waiver, Reader::boolean) && view.given(ISSUER).is_none() {
        let risk = format!(
            "without it, tokens of every issuer that uses these keys are accepted. To allow that, set {waiver}=true"
        );
        view.reader.missing(ISSUER, risk);
    }
    let (waiver, effect) = (
        "sasl.oauthbearer.allow.unverified.audience",
        "only tokens without an audience are accepted",
    );
    let accepts_any_audience = is_waived(view, AUDIENCE, waiver, effect);
    let skew = view.get("sasl.oauthbearer.clock.skew.seconds", Reader::size);
    let mut text = |key| view.get(key, Reader::text).map(str::to_owned);
    JwksConfig {
        issuer: text(ISSUER),
        subject_claim: text("sasl.oauthbearer.sub.claim.name").unwrap_or_default(),
        scope_claim: text("sasl.oauthbearer.scope.claim.name").unwrap_or_default(),
        tls: provider_tls(view, jaas, url.value),
        url: url.map(str::to_owned),
        refresh: view.get("sasl.oauthbearer.jwks.endpoint.refresh.ms", Reader::milliseconds),
        audiences: view.list(AUDIENCE).value,
        accepts_any_audience,
        clock_skew: Duration::from_secs(skew.unwrap_or_default().into()),
        strimzi: None,
    }
}

impl OAuthLogin {
    /// Reads how a client or a node gets its OAuth token. Returns `None` after reporting why it gets none.
    pub(super) fn read(view: &mut View<'_, '_>, jaas: &Jaas) -> Option<Self> {
        let key = "sasl.oauthbearer.jwt.retriever.class";
        if let Some(given) = view
            .given(key)
            .filter(|given| given.value.ends_with(".JwtBearerJwtRetriever"))
        {
            view.invalid(&given, NO_ASSERTIONS);
            return None;
        }
        view.class(key, RETRIEVERS);
        let is_client = view.listener.is_none();
        let source = if is_client && let Some(client) = OpenIdClient::read(view, OpenIdKeys::OF_PROFILE) {
            Setting {
                key: client.issuer.key.clone(),
                value: TokenSource::SignIn(Box::new(client)),
            }
        } else if let Some(url) = url(view, TOKEN_URL) {
            let source = match url.value.strip_prefix("file:") {
                Some(path) => TokenSource::File(path.strip_prefix("//").unwrap_or(path).into()),
                None => endpoint(view, jaas, url.value)?,
            };
            url.map(|_| source)
        } else if has_unsecured_claims(jaas) {
            Setting {
                key: jaas.origin.clone(),
                value: TokenSource::Unsecured(jaas.options(OAuthBearer, "unsecuredLogin")),
            }
        } else {
            let expected = "a login with OAUTHBEARER needs the identity provider's URL, or a file: URL with a token";
            if view.is_login_optional {
                let message = format!("this broker can't log in to other brokers: {expected}");
                view.reader.doubtful(TOKEN_URL, message);
            } else {
                view.reader.missing(TOKEN_URL, expected);
            }
            return None;
        };
        Some(Self {
            source,
            extensions: extensions(view, jaas),
        })
    }
}

fn extensions(view: &mut View<'_, '_>, jaas: &Jaas) -> Vec<(String, String)> {
    let mut extensions = Vec::new();
    for start in ["extension_", "unsecuredLoginExtension_"] {
        let options = jaas.options(OAuthBearer, start).into_iter();
        extensions.extend(options.map(|(name, value)| (name.replacen(start, "", 1), value)));
    }
    let given = view.of_client("sasl.oauthbearer.extensions").unwrap_or_default();
    for entry in value::list(given.value) {
        match entry.split_once('=') {
            Some((name, value)) => extensions.push((name.to_owned(), value.to_owned())),
            None => view.invalid_secret(&given.key, "expected name=value pairs, separated by commas"),
        }
    }
    extensions
}

fn endpoint(view: &mut View<'_, '_>, jaas: &Jaas, url: &str) -> Option<TokenSource> {
    // As in Kafka, either key selects a login with an assertion. Without them, the other assertion keys have no effect.
    let assertion = view.given("sasl.oauthbearer.assertion.file");
    if let Some(given) = assertion.or_else(|| view.given("sasl.oauthbearer.assertion.claim.iss")) {
        view.invalid_secret(&given.key, NO_ASSERTIONS);
        return None;
    }
    let mut options = jaas.options(OAuthBearer, "");
    let encodes = view.of_client("sasl.oauthbearer.header.urlencode");
    let encodes = encodes.is_some_and(|given| given.value.eq_ignore_ascii_case("true"));
    let mut required = |key: &str, librdkafka_key: &str, option: &str| {
        let given = view.given(key).or_else(|| view.of_client(librdkafka_key));
        let value = given
            .map(|given| given.value.to_owned())
            .or_else(|| options.remove(option));
        if value.is_none() {
            view.reader.missing(
                key,
                format!("{TOKEN_URL} needs this setting, or the option {option} in JAAS"),
            );
        }
        value.map(|value| if encodes { form_encoded(&value) } else { value })
    };
    let id = required(
        "sasl.oauthbearer.client.credentials.client.id",
        "sasl.oauthbearer.client.id",
        "clientId",
    );
    let secret = required(
        "sasl.oauthbearer.client.credentials.client.secret",
        "sasl.oauthbearer.client.secret",
        "clientSecret",
    );
    let scope = view.given("sasl.oauthbearer.scope").map(|given| given.value.to_owned());
    Some(TokenSource::Endpoint {
        url: url.to_owned(),
        tls: Box::new(provider_tls(view, jaas, url)),
        client_id: id?,
        client_secret: Secret::new(secret?),
        scope: scope.or_else(|| options.remove("scope")),
    })
}

/// URL-encodes a text as Java's `URLEncoder` does.
fn form_encoded(text: &str) -> String {
    let encode = |byte: u8| match byte {
        b' ' => "+".to_owned(),
        _ if byte.is_ascii_alphanumeric() || b".-*_".contains(&byte) => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(encode).collect()
}

/// Reads a URL, and checks it against the list of allowed URLs in the Java system property `ALLOWED_URLS`. If that
/// property isn't set, a node refuses every URL, as in Kafka, and a client accepts every URL.
fn url<'a>(view: &mut View<'_, 'a>, key: &str) -> Option<Setting<&'a str>> {
    let url = view.given(key)?;
    let allowed = system_property(view.sources, ALLOWED_URLS);
    let is_allowed = allowed.map_or(view.listener.is_none(), |list| value::list(&list).contains(&url.value));
    if !["https://", "http://", "file:"]
        .iter()
        .any(|scheme| url.value.starts_with(scheme))
    {
        // The error doesn't show the URL, because its user info and query string may hold secrets.
        view.invalid_secret(&url.key, "expected a URL that begins with https://, http:// or file:");
    } else if !is_allowed {
        view.invalid_secret(
            &url.key,
            format!("the URL isn't allowed: add it to KAFKA_OPTS=-D{ALLOWED_URLS}=URL,URL"),
        );
    }
    Some(url)
}

/// The TLS settings for connections to the OAuth identity provider. As in Kafka, they come from the `ssl.*` options of
/// the JAAS login module.
pub(super) fn provider_tls(view: &mut View<'_, '_>, jaas: &Jaas, url: &str) -> TlsConfig {
    if !url.starts_with("https://") {
        return TlsConfig::default();
    }
    let prefix = format!("{}, option ", jaas.origin);
    let options = jaas.options(OAuthBearer, "ssl.").into_iter();
    let options: Properties = options
        .map(|(name, value)| (format!("{prefix}{name}"), value))
        .collect();
    let mut reader = Reader::unchecked(&options);
    let tls = TlsConfig::read(&mut View::new(&mut reader, view.sources).with_prefix(prefix));
    view.reader.errors.append(&mut reader.errors);
    tls
}
