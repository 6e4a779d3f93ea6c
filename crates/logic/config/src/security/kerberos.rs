//! The settings of Kerberos, for a listener and for a client. The crate `gssapi` reads the files that they name.

use std::path::PathBuf;

use sasl::{Mechanism, Secret};

use super::Setting;
use super::jaas::Jaas;
use super::java::system_property;
use super::view::View;

pub(super) const KEYTAB_OPTIONS: &str = "useKeyTab=true keyTab=\"FILE\" principal=\"NAME@REALM\"";
const SERVICE: &str = "sasl.kerberos.service.name";
const RULES: &str = "sasl.kerberos.principal.to.local.rules";
/// The key with which librdkafka names a keytab.
pub(super) const KEYTAB: &str = "sasl.kerberos.keytab";
const CONF_PROPERTY: &str = "java.security.krb5.conf";

/// How a listener checks Kerberos tickets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KerberosService {
    /// The service whose tickets are accepted.
    pub principal: Setting<String>,
    /// The service's keys.
    pub keytab: Setting<Keytab>,
    /// `sasl.kerberos.principal.to.local.rules`.
    pub rules: Setting<Vec<String>>,
    /// `krb5.conf`.
    pub realms: Setting<Krb5Source>,
}

/// How a client or a node logs in with Kerberos.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KerberosLogin {
    /// The first component of the brokers' principals.
    pub service: String,
    /// What the client proves its name with.
    pub credentials: KerberosCredentials,
    /// `krb5.conf`.
    pub realms: Setting<Krb5Source>,
}

/// What a client proves its name with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KerberosCredentials {
    /// The client's keys.
    Keytab {
        /// The keys.
        keytab: Setting<Keytab>,
        /// The client's name.
        principal: Setting<String>,
    },
    /// The tickets that `kinit` has stored.
    TicketCache {
        /// The cache, as in `KRB5CCNAME`. `None` is the user's default.
        name: Setting<Option<String>>,
        /// The name that the tickets must have.
        principal: Option<Setting<String>>,
    },
}

/// A keytab.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Keytab {
    /// A file.
    File(PathBuf),
    /// The content of a file.
    Base64(Secret),
}

/// Where `krb5.conf` comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Krb5Source {
    /// `/etc/krb5.conf`, which may be missing.
    System,
    /// These files. An earlier one takes precedence.
    Files(Vec<PathBuf>),
    /// The content of a file.
    Text(String),
}

impl KerberosService {
    /// `None` if the JAAS configuration names no keytab or no principal.
    pub(super) fn read(view: &mut View<'_, '_>, jaas: &Jaas) -> Option<Self> {
        let (keytab, principal) = (keytab(view, jaas)?, option(jaas, "principal")?);
        // A listener takes its service's name from its principal, but Kafka needs the setting on every broker.
        view.given(SERVICE);
        let mut rules = view.list(RULES);
        if rules.value.is_empty() {
            rules = setting(RULES, vec!["DEFAULT".to_owned()]);
        }
        Some(Self {
            principal,
            keytab,
            rules,
            realms: realms(view),
        })
    }
}

impl KerberosLogin {
    /// The key of a client's name, if no login module has it.
    pub const PRINCIPAL_KEY: &str = "sasl.kerberos.principal";
    /// The key of a keytab's content. Only Klamm has it, for mirrors.
    pub const KEYTAB_KEY: &str = "sasl.kerberos.keytab.base64";
    /// The key of the content of `krb5.conf`. Only Klamm has it, for mirrors.
    pub const CONF_KEY: &str = "sasl.kerberos.krb5.conf";
    /// The key of [`Self::service`].
    pub const SERVICE_KEY: &str = SERVICE;

    /// Whether settings without a mechanism mean Kafka's default, or have only left it out.
    pub(super) fn is_configured(view: &mut View<'_, '_>, jaas: &Jaas) -> bool {
        jaas.has(Mechanism::Gssapi)
            || [SERVICE, KEYTAB, Self::KEYTAB_KEY]
                .into_iter()
                .any(|key| view.of_client(key).is_some())
    }

    /// Returns `None` after reporting what is missing.
    pub(super) fn read(view: &mut View<'_, '_>, jaas: &Jaas) -> Option<Self> {
        let given = view.of_client(Self::PRINCIPAL_KEY).map(|it| it.map(str::to_owned));
        // librdkafka uses the ticket cache unless it has a keytab. Java must be told to.
        let takes_cache = is_set(jaas, "useTicketCache") || (view.listener.is_none() && !jaas.has(Mechanism::Gssapi));
        let credentials = match (keytab(view, jaas), option(jaas, "principal").or(given)) {
            (Some(keytab), Some(principal)) => KerberosCredentials::Keytab { keytab, principal },
            (None, principal) if takes_cache => {
                let name = option(jaas, "ticketCache").map(|name| name.map(Some));
                let name = name.unwrap_or_else(|| setting("KRB5CCNAME", view.sources.variable("KRB5CCNAME")));
                KerberosCredentials::TicketCache { name, principal }
            }
            (Some(keytab), None) if !jaas.has(Mechanism::Gssapi) => {
                let expected = format!("{} needs the client's name", keytab.key);
                view.reader.missing(Self::PRINCIPAL_KEY, expected);
                return None;
            }
            (Some(_) | None, _) => {
                jaas.report_missing(view, Mechanism::Gssapi, KEYTAB_OPTIONS);
                return None;
            }
        };
        let (in_jaas, given) = (option(jaas, "serviceName").map(|it| it.value), view.given(SERVICE));
        if let (Some(in_jaas), Some(given)) = (&in_jaas, &given)
            && in_jaas != given.value
        {
            view.invalid(given, format!("serviceName in {} has another value", jaas.origin));
        }
        Some(Self {
            service: in_jaas.unwrap_or_else(|| given.map_or("kafka", |it| it.value).to_owned()),
            credentials,
            realms: realms(view),
        })
    }

    /// The key of a setting that names a file, if there is one.
    #[must_use]
    pub fn key_with_file(&self) -> Option<&str> {
        match (&self.credentials, &self.realms.value) {
            (KerberosCredentials::TicketCache { .. }, _) => Some(Self::KEYTAB_KEY),
            (KerberosCredentials::Keytab { keytab, .. }, _) if matches!(keytab.value, Keytab::File(_)) => {
                Some(&keytab.key)
            }
            (_, Krb5Source::Text(_)) => None,
            (_, Krb5Source::System | Krb5Source::Files(_)) => Some(Self::CONF_KEY),
        }
    }
}

fn keytab(view: &mut View<'_, '_>, jaas: &Jaas) -> Option<Setting<Keytab>> {
    let file = |name: &str| Keytab::File(name.trim_start_matches("FILE:").trim_start_matches("file:").into());
    if let Some(given) = view.of_client(KerberosLogin::KEYTAB_KEY) {
        return Some(given.map(|text| Keytab::Base64(Secret::new(text))));
    }
    let in_jaas = option(jaas, "keyTab").filter(|_| is_set(jaas, "useKeyTab"));
    let in_jaas = in_jaas.map(|it| it.map(|name| file(&name)));
    in_jaas.or_else(|| Some(view.of_client(KEYTAB)?.map(file)))
}

/// Takes the first of Klamm's key, Java's properties and MIT's variable.
fn realms(view: &mut View<'_, '_>) -> Setting<Krb5Source> {
    if let Some(given) = view.of_client(KerberosLogin::CONF_KEY) {
        return given.map(|text| Krb5Source::Text(text.to_owned()));
    }
    let property = |name| system_property(view.sources, name);
    if let Some((realm, kdcs)) = property("java.security.krb5.realm").zip(property("java.security.krb5.kdc")) {
        // Java separates the hosts with colons, so a number is the port of the host before it.
        let separated = |part: &str| format!("{}{part}", if part.parse::<u16>().is_ok() { ":" } else { " " });
        let kdcs: String = kdcs.split(':').map(separated).collect();
        let text = format!("[libdefaults]\ndefault_realm = {realm}\n[realms]\n{realm} = {{\nkdc ={kdcs}\n}}\n");
        return setting("-Djava.security.krb5.kdc", Krb5Source::Text(text));
    }
    match (property(CONF_PROPERTY), view.sources.variable("KRB5_CONFIG")) {
        (Some(path), _) => setting(&format!("-D{CONF_PROPERTY}"), Krb5Source::Files(vec![path.into()])),
        (None, Some(paths)) if !paths.is_empty() => setting(
            "KRB5_CONFIG",
            Krb5Source::Files(paths.split(':').map(PathBuf::from).collect()),
        ),
        (None, _) => setting("/etc/krb5.conf", Krb5Source::System),
    }
}

/// An option of the Kerberos login module.
fn option(jaas: &Jaas, name: &str) -> Option<Setting<String>> {
    let value = jaas.options(Mechanism::Gssapi, name).remove(name)?;
    (!value.is_empty()).then(|| setting(&format!("{name} of {}", jaas.origin), value))
}

fn is_set(jaas: &Jaas, name: &str) -> bool {
    option(jaas, name).is_some_and(|it| it.value.eq_ignore_ascii_case("true"))
}

fn setting<T>(key: &str, value: T) -> Setting<T> {
    let key = key.to_owned();
    Setting { key, value }
}
