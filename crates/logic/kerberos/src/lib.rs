//! Kerberos 5 (RFC 4120), as far as SASL's mechanism GSSAPI (RFC 4752) needs it. The caller provides the time, random
//! bytes and the content of files, and sends the messages.
//!
//! ```text
//! client → KDC     proof of its key, for a ticket-granting ticket       `kdc`
//! client → KDC     that ticket, for a ticket of the service             `kdc`
//! client → server  the service's ticket and an authenticator            `initiate`, `accept`
//! server → client  proof of the service's key, if the client asks       `accept`, `initiate`
//! both             signed messages that choose no security layer        `context`
//! ```
//!
//! - KRB-1: only the AES ciphers of RFC 3962 and RFC 8009 are used. A [`Key`] of another cipher can't exist.
//! - KRB-2: a running node accepts an authenticator at most once.
//! - KRB-3: no parser recurses, or allocates by a length that it hasn't checked against its input.
//! - KRB-4: keys appear in no error and no `Debug` text.

mod accept;
mod asn1;
mod cipher;
#[cfg(test)]
mod cipher_tests;
mod context;
mod error;
mod initiate;
mod kdc;
mod keytab;
mod krb5_conf;
mod local_names;
mod messages;
mod principal;
mod replays;
#[cfg(test)]
mod tests;
mod ticket_cache;

pub use accept::{Accepted, Refusal, Service};
pub use cipher::{Cipher, CipherNumber, Key};
pub use context::Context;
pub use error::MessageError;
pub use initiate::Initiation;
pub use kdc::{Demand, KdcError, KdcRefusal, Reply, Request};
pub use keytab::{Keys, KeytabError};
pub use krb5_conf::Krb5Conf;
pub use local_names::LocalNames;
pub use messages::Ticket;
pub use principal::Principal;
pub use replays::{Fingerprint, Replays};
pub use ticket_cache::TicketCache;

/// Fills a buffer from a cryptographic source of random bytes.
pub type Random<'a> = &'a mut dyn FnMut(&mut [u8]);
