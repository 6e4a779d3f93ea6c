//! The name of a user or a service.

use std::fmt;

use crate::MessageError;
use crate::asn1::{self, Fields, field};

const TICKET_SERVICE: &str = "krbtgt";

/// The name of a user or a service, such as `kafka/broker1.example.com@EXAMPLE.COM`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Principal {
    /// The parts between the slashes.
    pub components: Vec<String>,
    /// The part after the `@`.
    pub realm: String,
}

impl Principal {
    /// Parses `NAME[/INSTANCE][@REALM]`. `None` if a part is empty, or if there is no realm and no default.
    #[must_use]
    pub fn parse(text: &str, default_realm: Option<&str>) -> Option<Self> {
        let (name, realm) = text.rsplit_once('@').or(default_realm.map(|realm| (text, realm)))?;
        let components: Vec<String> = name.split('/').map(str::to_owned).collect();
        let is_whole = !realm.is_empty() && components.iter().all(|component| !component.is_empty());
        is_whole.then(|| Self {
            components,
            realm: realm.to_owned(),
        })
    }

    /// The service by which the KDC of `issuer` grants access to the KDC of `realm`.
    #[must_use]
    pub fn ticket_service(realm: &str, issuer: &str) -> Self {
        Self {
            components: vec![TICKET_SERVICE.to_owned(), realm.to_owned()],
            realm: issuer.to_owned(),
        }
    }

    /// The realm whose KDC accepts tickets for this service. `None` for an ordinary service.
    #[must_use]
    pub fn granted_realm(&self) -> Option<&str> {
        match self.components.as_slice() {
            [service, realm] if service == TICKET_SERVICE => Some(realm),
            _ => None,
        }
    }

    /// Reads the realm in the field `realm_at`, and the name in the next field.
    pub(crate) fn read(fields: &Fields<'_>, realm_at: u32) -> Result<Self, MessageError> {
        let components = fields.get(realm_at + 1)?.fields()?.get(1)?.items()?;
        Ok(Self {
            components: components.into_iter().map(|it| it.text()).collect::<Result<_, _>>()?,
            realm: fields.get(realm_at)?.text()?,
        })
    }

    /// The name without the realm, as that of a client.
    pub(crate) fn as_client(&self) -> Vec<u8> {
        self.encode(1)
    }

    /// The name without the realm, as that of a service. A KDC refers a client to another realm only if the name's type
    /// says that it has a host.
    pub(crate) fn as_service(&self) -> Vec<u8> {
        self.encode(if self.granted_realm().is_some() { 2 } else { 3 })
    }

    fn encode(&self, name_type: u32) -> Vec<u8> {
        let components: Vec<_> = self.components.iter().map(|it| asn1::text(it)).collect();
        asn1::sequence(&[
            field(0, &asn1::number(name_type)),
            field(1, &asn1::sequence(&components)),
        ])
    }
}

impl fmt::Display for Principal {
    /// A peer may have chosen the name, so it is escaped and cut.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = format!("{}@{}", self.components.join("/"), self.realm);
        write!(f, "{:.200}", name.escape_debug().to_string())
    }
}
