//! Reads the SASL mechanisms that a listener enables, and the SASL credentials of a node or a client.

use std::collections::BTreeMap;

use sasl::{Mechanism, Secret};

use super::jaas::{Jaas, login_module};
use super::kerberos::KEYTAB_OPTIONS;
use super::view::View;
use super::{EnabledMechanism, KerberosLogin, KerberosService, OAuthLogin, OAuthValidation, SaslLogin, Verifier};
use crate::reader::Reader;
use crate::value;

const SUPPORTED: &str = "SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER or GSSAPI";

/// Kafka accepts unsigned tokens in this case, so that anyone can log in as any user. Klamm does it only on request.
const WITHOUT_KEYS: &str = "OAUTHBEARER isn't served without sasl.oauthbearer.jwks.endpoint.url. To accept unsigned \
    tokens in tests, add unsecuredLoginStringClaim_sub=\"NAME\" to the login module, and set no expected audience or issuer";

/// The classes that Klamm accepts in `sasl.server.callback.handler.class`.
const SERVER_HANDLERS: &[&str] = &[
    "authenticator.SaslServerCallbackHandler",
    "plain.internals.PlainServerCallbackHandler",
    "scram.internals.ScramServerCallbackHandler",
    "oauthbearer.OAuthBearerValidatorCallbackHandler",
    "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
    "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
    super::strimzi::HANDLER,
];

/// The configuration keys whose value is a Java class that takes part in a SASL login. Each key is listed with the
/// built-in Kafka classes that Klamm accepts.
const LOGIN_CLASSES: [(&str, &[&str]); 3] = [
    (
        "sasl.login.class",
        &[
            "authenticator.DefaultLogin",
            "kerberos.KerberosLogin",
            "oauthbearer.internals.OAuthBearerRefreshingLogin",
        ],
    ),
    (
        "sasl.login.callback.handler.class",
        &[
            "authenticator.AbstractLogin$DefaultLoginCallbackHandler",
            "oauthbearer.OAuthBearerLoginCallbackHandler",
            "oauthbearer.secured.OAuthBearerLoginCallbackHandler",
            "oauthbearer.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler",
        ],
    ),
    (
        "sasl.client.callback.handler.class",
        &[
            "authenticator.SaslClientCallbackHandler",
            "kerberos.KerberosClientCallbackHandler",
            "oauthbearer.internals.OAuthBearerSaslClientCallbackHandler",
        ],
    ),
];

/// The mechanisms of a SASL listener.
pub(super) fn enabled_mechanisms(view: &mut View<'_, '_>) -> Vec<EnabledMechanism> {
    let key = "sasl.enabled.mechanisms";
    let Some(given) = view.given(key) else {
        let default = enable(&mut view.of_mechanism(Mechanism::Gssapi), Mechanism::Gssapi);
        if default.is_none() {
            report_default(view, key);
        }
        return Vec::from_iter(default);
    };
    let (mut enabled, mut left_out) = (Vec::new(), Vec::new());
    let errors = view.reader.errors.len();
    for name in value::list(given.value) {
        match Mechanism::named(name) {
            Some(mechanism) => match enable(&mut view.of_mechanism(mechanism), mechanism) {
                None if mechanism == Mechanism::OAuthBearer => left_out.push(WITHOUT_KEYS.to_owned()),
                None if mechanism == Mechanism::Gssapi => left_out.push(without_keytab()),
                found => enabled.extend(found),
            },
            None => left_out.push(format!("{name} isn't supported: use {SUPPORTED}")),
        }
    }
    if view.reader.errors.len() > errors {
        return enabled;
    }
    // A mechanism that isn't served lets nobody in, so the others still work. A listener needs at least one.
    if enabled.is_empty() {
        view.invalid(&given, left_out.join("; "));
    } else {
        for reason in left_out {
            view.reader.doubtful(&given.key, reason);
        }
    }
    enabled
}

fn report_default(view: &mut View<'_, '_>, key: &str) {
    let expected = "the default, GSSAPI (Kerberos), has no keytab in the JAAS configuration: add one, or set \
                    SCRAM-SHA-512, SCRAM-SHA-256, PLAIN or OAUTHBEARER";
    view.reader.missing(key, expected);
}

fn without_keytab() -> String {
    let module = login_module(Mechanism::Gssapi);
    format!("GSSAPI (Kerberos) isn't served without `{module} required {KEYTAB_OPTIONS};` in the JAAS configuration")
}

fn read_jaas(view: &mut View<'_, '_>, mechanism: Mechanism) -> Option<Jaas> {
    view.class("security.providers", &[]);
    for (key, built_in) in LOGIN_CLASSES {
        view.class(key, built_in);
    }
    Jaas::read(view, mechanism)
}

fn enable(view: &mut View<'_, '_>, mechanism: Mechanism) -> Option<EnabledMechanism> {
    let handler = view.class("sasl.server.callback.handler.class", SERVER_HANDLERS);
    let max_session = view.get("connections.max.reauth.ms", Reader::milliseconds);
    let jaas = read_jaas(view, mechanism)?;
    let verifier = match mechanism {
        Mechanism::Plain => Verifier::Plain(plain_users(view, &jaas)),
        Mechanism::Scram(mechanism) => Verifier::Scram(mechanism),
        Mechanism::OAuthBearer => Verifier::OAuthBearer(OAuthValidation::read(view, &jaas, handler)?),
        Mechanism::Gssapi => Verifier::Gssapi(Box::new(KerberosService::read(view, &jaas)?)),
    };
    Some(EnabledMechanism {
        verifier,
        max_session: Some(max_session).filter(|time| !time.is_zero()),
    })
}

fn plain_users(view: &mut View<'_, '_>, jaas: &Jaas) -> BTreeMap<String, Secret> {
    let options = jaas.options(Mechanism::Plain, "user_");
    if jaas.modules.is_empty() {
        jaas.report_missing(view, Mechanism::Plain, "user_NAME=\"PASSWORD\"");
    } else if options.is_empty() && !view.get("klamm.sasl.plain.from.scram", Reader::boolean) {
        let message = "no user can log in with PLAIN: add user_NAME=\"PASSWORD\" to the PlainLoginModule";
        view.reader.doubtful(&jaas.origin, message);
    }
    let user =
        |(name, password): (String, String)| Some((name.strip_prefix("user_")?.to_owned(), Secret::new(password)));
    options.into_iter().filter_map(user).collect()
}

impl SaslLogin {
    /// Reads the login for the SASL mechanism that `key` selects. Returns `None` after reporting why there is none.
    pub(super) fn read(view: &mut View<'_, '_>, key: &str) -> Option<Self> {
        let Some(given) = view.given(key).or_else(|| view.of_client("sasl.mechanisms")) else {
            return Self::by_default(&mut view.of_mechanism(Mechanism::Gssapi), key);
        };
        let Some(mechanism) = Mechanism::named(given.value) else {
            view.invalid(&given, format!("it isn't supported: use {SUPPORTED}"));
            return None;
        };
        let view = &mut view.of_mechanism(mechanism);
        let jaas = read_jaas(view, mechanism)?;
        if mechanism == Mechanism::OAuthBearer {
            return OAuthLogin::read(view, &jaas).map(Self::OAuthBearer);
        }
        if mechanism == Mechanism::Gssapi {
            return KerberosLogin::read(view, &jaas).map(Box::new).map(Self::Gssapi);
        }
        let (user, password) = credentials(view, &jaas, mechanism)?;
        let token_option = jaas.options(mechanism, "").remove("tokenauth");
        Some(match mechanism {
            Mechanism::Scram(mechanism) => Self::Scram {
                mechanism,
                user,
                password,
                is_token: token_option.is_some_and(|text| text.eq_ignore_ascii_case("true")),
            },
            Mechanism::Plain | Mechanism::OAuthBearer | Mechanism::Gssapi => Self::Plain { user, password },
        })
    }

    /// Kafka's default mechanism is GSSAPI. Without any setting of Kerberos, `key` was probably forgotten.
    fn by_default(view: &mut View<'_, '_>, key: &str) -> Option<Self> {
        let jaas = read_jaas(view, Mechanism::Gssapi)?;
        if !KerberosLogin::is_configured(view, &jaas) {
            report_default(view, key);
            return None;
        }
        KerberosLogin::read(view, &jaas).map(Box::new).map(Self::Gssapi)
    }
}

fn credentials(view: &mut View<'_, '_>, jaas: &Jaas, mechanism: Mechanism) -> Option<(String, Secret)> {
    if let Some(user) = view.of_client("sasl.username") {
        let password = view.secret("sasl.password");
        if password.is_none() {
            view.reader.missing("sasl.password", "sasl.username needs a password");
        }
        return Some((user.value.to_owned(), password?));
    }
    // Prefer this mechanism's login module, but accept the username and password of any other module. In Java, the
    // login modules of PLAIN and SCRAM are interchangeable.
    let class = login_module(mechanism);
    let own = jaas.modules.iter().filter(|module| module.class == class);
    let found = own.chain(&jaas.modules).find_map(|module| {
        let option = |name| module.options.get(name).filter(|value| !value.is_empty());
        Some((option("username")?.clone(), Secret::new(option("password")?)))
    });
    if found.is_none() {
        jaas.report_missing(view, mechanism, "username=\"NAME\" password=\"PASSWORD\"");
    }
    found
}
