//! Reads the `oauth.*` options of Strimzi's OAuth handler, so that its listeners work unchanged.
//!
//! As in Strimzi, a Java system property overrides an environment variable, which overrides the login module's option.
//! An option that Klamm doesn't know is refused, because it may ask for a check.

use std::collections::BTreeMap;
use std::time::Duration;

use sasl::Mechanism::OAuthBearer;

use super::claim_path::PATH_SYNTAX;
use super::jaas::Jaas;
use super::java::system_property;
use super::read_oauth::provider_tls;
use super::view::View;
use super::{ClaimPath, GroupsClaim, JwksConfig, Setting};
use crate::reader::Reader;

pub(super) const HANDLER: &str = "io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler";
pub(super) const PRINCIPAL_BUILDER: &str = "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder";

const KEYS_URL: &str = "oauth.jwks.endpoint.uri";
const ISSUER: &str = "oauth.valid.issuer.uri";
const ONLY_JWT: &str = "Klamm checks only signed JWTs, with the keys of oauth.jwks.endpoint.uri";
const NO_LOGIN: &str = "Klamm reads the provider's keys without a login";

/// The options that ask for something that Klamm doesn't do, each with the reason.
const REFUSED: [(&str, &str); 6] = [
    (
        "oauth.custom.claim.check",
        "Klamm doesn't make this check: use the audience, or ACLs for groups",
    ),
    ("oauth.introspection.endpoint.uri", ONLY_JWT),
    ("oauth.userinfo.endpoint.uri", ONLY_JWT),
    ("oauth.valid.token.type", ONLY_JWT),
    ("oauth.server.bearer.token", NO_LOGIN),
    ("oauth.server.bearer.token.location", NO_LOGIN),
];

/// The options that accept no further token if they are ignored: tuning, metrics, and those of Strimzi's login handler.
const IGNORED: [&str; 16] = [
    "oauth.audience",
    "oauth.client.credentials.grant.type",
    "oauth.client.secret",
    "oauth.config.id",
    "oauth.connect.timeout.seconds",
    "oauth.enable.metrics",
    "oauth.fail.fast",
    "oauth.http.retries",
    "oauth.http.retry.pause.millis",
    "oauth.include.accept.header",
    "oauth.jwks.ignore.key.use",
    "oauth.jwks.refresh.min.pause.seconds",
    "oauth.read.timeout.seconds",
    "oauth.scope",
    "oauth.ssl.secure.random.implementation",
    "oauth.token.endpoint.uri",
];

/// Each is also an option of Kafka's handler, without `oauth.`.
const TLS_OPTIONS: [&str; 5] = [
    "ssl.endpoint.identification.algorithm",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// What Strimzi's handler does differently from Kafka's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StrimziRules {
    /// The first of these claims that a token has names its user.
    pub user_claims: Vec<UserClaim>,
    /// `oauth.groups.claim`.
    pub groups: Option<GroupsClaim>,
    /// `oauth.check.access.token.type`: whether the claim `typ` or `token_type` must be `Bearer`.
    pub needs_bearer_type: bool,
    /// `oauth.jwks.expiry.seconds`: how long the provider's keys are trusted after they were last read.
    pub keys_lifetime: Duration,
}

/// A claim that can name a token's user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UserClaim {
    /// The claim.
    pub path: ClaimPath,
    /// The user's name is this text, followed by the claim's value.
    pub prefix: String,
}

struct Options<'v, 'r, 'a> {
    view: &'v mut View<'r, 'a>,
    origin: &'v str,
    /// The options of the login module that haven't been read yet.
    unread: BTreeMap<String, String>,
}

/// Reads the settings of a listener with Strimzi's handler. Returns `None` after reporting that it has no keys.
pub(super) fn read(view: &mut View<'_, '_>, jaas: &Jaas) -> Option<JwksConfig> {
    let skew = view.get("sasl.oauthbearer.clock.skew.seconds", Reader::size);
    let mut options = Options {
        view,
        origin: &jaas.origin,
        unread: jaas.options(OAuthBearer, "oauth."),
    };
    let url = options.text(KEYS_URL);
    if !url
        .as_ref()
        .is_some_and(|url| ["https://", "http://"].iter().any(|it| url.starts_with(it)))
    {
        options.refuse(
            KEYS_URL,
            "expected the https:// or http:// URL of the identity provider's keys",
        );
    }
    let (checks_issuer, issuer) = (options.flag("oauth.check.issuer", true), options.text(ISSUER));
    if checks_issuer && issuer.is_none() {
        options.refuse(ISSUER, "set it, or set oauth.check.issuer=false to accept every issuer");
    }
    let (checks_audience, client_id) = (
        options.flag("oauth.check.audience", false),
        options.text("oauth.client.id"),
    );
    if checks_audience && client_id.is_none() {
        options.refuse("oauth.check.audience", "it needs the audience in oauth.client.id");
    }
    let refresh = options.seconds("oauth.jwks.refresh.seconds", 300);
    let rules = options.rules();
    if rules.keys_lifetime <= refresh {
        options.refuse(
            "oauth.jwks.expiry.seconds",
            "it must be greater than oauth.jwks.refresh.seconds",
        );
    }
    let tls = TLS_OPTIONS
        .iter()
        .filter_map(|name| Some(((*name).to_owned(), options.written(&format!("oauth.{name}"))?)));
    let tls = BTreeMap::from_iter(tls);
    options.refuse_the_rest();
    let url = Setting {
        key: options.key(KEYS_URL),
        value: url?,
    };
    Some(JwksConfig {
        tls: provider_tls(view, &jaas.with_options(tls), &url.value),
        url,
        refresh,
        audiences: Vec::from_iter(client_id.filter(|_| checks_audience)),
        accepts_any_audience: !checks_audience,
        issuer,
        subject_claim: "sub".to_owned(),
        scope_claim: "scope".to_owned(),
        clock_skew: Duration::from_secs(skew.unwrap_or_default().into()),
        strimzi: Some(rules),
    })
}

impl Options<'_, '_, '_> {
    fn rules(&mut self) -> StrimziRules {
        let is_path = self.flag("oauth.force.jsonpath.username.extraction", false);
        let first = self.user_claim("oauth.username", is_path);
        let fallback = self.user_claim("oauth.fallback.username", is_path);
        if first.is_none() && fallback.is_some() {
            self.refuse("oauth.fallback.username.claim", "it needs oauth.username.claim");
        }
        let first = first.unwrap_or_else(|| UserClaim {
            path: ClaimPath(vec!["sub".to_owned()]),
            prefix: String::new(),
        });
        let delimiter = self
            .text("oauth.groups.claim.delimiter")
            .or_else(|| Some(",".to_owned()));
        let skips_type = self.flag("oauth.validation.skip.type.check", false);
        StrimziRules {
            user_claims: [first].into_iter().chain(fallback).collect(),
            groups: self
                .path("oauth.groups.claim", true)
                .map(|path| GroupsClaim { path, delimiter }),
            needs_bearer_type: self.flag("oauth.check.access.token.type", !skips_type),
            keys_lifetime: self.seconds("oauth.jwks.expiry.seconds", 360),
        }
    }

    fn user_claim(&mut self, start: &str, is_path: bool) -> Option<UserClaim> {
        let (claim, prefix) = (format!("{start}.claim"), format!("{start}.prefix"));
        let (path, text) = (self.path(&claim, is_path), self.text(&prefix));
        if path.is_none() && text.is_some() {
            self.refuse(&prefix, &format!("it needs {claim}"));
        }
        path.map(|path| UserClaim {
            path,
            prefix: text.unwrap_or_default(),
        })
    }

    fn refuse_the_rest(&mut self) {
        if !self.flag("oauth.access.token.is.jwt", true) | self.flag("oauth.tokens.not.jwt", false) {
            self.refuse("oauth.access.token.is.jwt", ONLY_JWT);
        }
        for (name, reason) in REFUSED {
            if self.text(name).is_some() {
                self.refuse(name, reason);
            }
        }
        for name in std::mem::take(&mut self.unread).keys() {
            if !IGNORED.contains(&name.as_str()) {
                self.refuse(
                    name,
                    "Klamm doesn't know this option of Strimzi, which may ask for a check",
                );
            }
        }
    }

    /// Unless `is_path`, a value without a leading bracket is one name, even if it has dots.
    fn path(&mut self, name: &str, is_path: bool) -> Option<ClaimPath> {
        let text = self.text(name)?.trim().to_owned();
        if !is_path && !text.starts_with('[') {
            return Some(ClaimPath(vec![text]));
        }
        let path = ClaimPath::parse(&text);
        if path.is_none() {
            self.refuse(name, PATH_SYNTAX);
        }
        path
    }

    fn flag(&mut self, name: &str, default: bool) -> bool {
        match self.text(name).map(|text| text.to_ascii_lowercase()).as_deref() {
            Some("true" | "yes" | "y" | "1") => return true,
            Some("false" | "no" | "n" | "0") => return false,
            Some(_) => self.refuse(name, "expected true or false"),
            None => {}
        }
        default
    }

    fn seconds(&mut self, name: &str, default: u32) -> Duration {
        let seconds = self
            .text(name)
            .map_or(Some(default), |text| text.parse().ok().filter(|it| *it > 0));
        if seconds.is_none() {
            self.refuse(name, "expected a positive number of seconds");
        }
        Duration::from_secs(seconds.unwrap_or(default).into())
    }

    fn text(&mut self, name: &str) -> Option<String> {
        self.written(name).filter(|text| !text.is_empty())
    }

    fn written(&mut self, name: &str) -> Option<String> {
        let (sources, own) = (self.view.sources, self.unread.remove(name));
        system_property(sources, name)
            .or_else(|| sources.variable(&name.to_ascii_uppercase().replace('.', "_")))
            .or_else(|| sources.variable(name))
            .or(own)
    }

    fn key(&self, name: &str) -> String {
        format!("{}, option {name}", self.origin)
    }

    /// The error doesn't show the value, because it may be a secret.
    fn refuse(&mut self, name: &str, reason: &str) {
        let key = self.key(name);
        self.view.invalid_secret(&key, reason);
    }
}
