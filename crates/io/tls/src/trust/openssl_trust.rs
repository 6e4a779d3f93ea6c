//! The uses for which OpenSSL's `TRUSTED CERTIFICATE` trusts an authority. They follow the certificate's own bytes.

use super::Purpose;
use crate::der::{EXPLICIT, SEQUENCE};
use crate::stores::Value;

/// The OIDs of the extended key usages serverAuth, clientAuth and anyExtendedKeyUsage.
const SERVER_AUTH: &[u8] = b"\x2b\x06\x01\x05\x05\x07\x03\x01";
const CLIENT_AUTH: &[u8] = b"\x2b\x06\x01\x05\x05\x07\x03\x02";
const ANY_USAGE: &[u8] = b"\x55\x1d\x25\x00";

/// The peers for which a certificate of the truststore is trusted.
#[derive(Debug, Clone, Copy)]
pub(super) struct Uses {
    servers: bool,
    clients: bool,
}

impl Uses {
    /// Splits an entry of a truststore into the certificate and its uses. A plain certificate has all uses.
    pub(super) fn split(entry: &[u8]) -> Option<(&[u8], Self)> {
        let (certificate, settings) = match Value::all(entry)?[..] {
            [certificate] => (certificate, Vec::new()),
            [certificate, settings] => (certificate, settings.items()?),
            _ => return None,
        };
        let list = |tag: u8| {
            let list = settings.iter().find(|field| field.tag == tag);
            list.map_or(Some(Vec::new()), |list| list.items())
        };
        let (trusted, rejected) = (list(SEQUENCE)?, list(EXPLICIT)?);
        let allows = |usage: &[u8]| {
            let names = |id: &Value<'_>| id.content == usage || id.content == ANY_USAGE;
            !rejected.iter().any(names) && (trusted.is_empty() || trusted.iter().any(names))
        };
        let uses = Self {
            servers: allows(SERVER_AUTH),
            clients: allows(CLIENT_AUTH),
        };
        Some((certificate.raw, uses))
    }

    pub(super) fn allow(self, purpose: Purpose) -> bool {
        purpose.is_allowed(self.servers, self.clients)
    }
}
