//! The client's side of a login. It always has the server prove that it knows the service's key.

use std::time::Duration;

use crate::asn1::{self, Value, field, flag};
use crate::messages::{
    Encrypted, GSS_CHECKSUM, GSS_MUTUAL, REPLY_TOKEN, REQUEST_TOKEN, encode_key, encrypted, frame, random_number,
    read_key, seconds, tag, typed, unframe, usage,
};
use crate::{Context, Key, Krb5Conf, MessageError, Random, Ticket};

const MUTUAL_REQUIRED: u32 = flag(2);
const GSS_SEQUENCE: u8 = 8;
const GSS_INTEGRITY: u8 = 32;

/// A login that waits for the server's reply.
#[derive(Debug)]
pub struct Initiation {
    /// The client's first message.
    pub token: Vec<u8>,
    session_key: Key,
    own_key: Key,
    sequence: u32,
    began: Duration,
}

impl Initiation {
    /// Begins a login with a ticket for the server. `now` is the time since 1970.
    #[must_use]
    pub fn new(ticket: &Ticket, now: Duration, random: Random<'_>) -> Self {
        let (own_key, sequence) = (Key::random(ticket.key.cipher(), random), random_number(random));
        // The length of the channel bindings, 16 zeroes for none, and the flags. The numbers are little-endian.
        let mut gss = [0; 24];
        (gss[0], gss[20]) = (16, GSS_MUTUAL | GSS_SEQUENCE | GSS_INTEGRITY);
        let more = [field(6, &encode_key(&own_key)), field(7, &asn1::number(sequence))];
        let authenticator = ticket.authenticator(&typed(GSS_CHECKSUM, &gss), now, &more);
        let authenticator = encrypted(&ticket.key, usage::AUTHENTICATOR, &authenticator, random);
        Self {
            token: frame(REQUEST_TOKEN, &ticket.present(MUTUAL_REQUIRED, &authenticator)),
            session_key: ticket.key.clone(),
            own_key,
            sequence,
            began: now,
        }
    }

    /// Checks the server's reply.
    ///
    /// # Errors
    /// The server hasn't proved that it could read this login's ticket and authenticator.
    pub fn finish(&self, reply: &[u8], conf: &Krb5Conf) -> Result<Context, MessageError> {
        let reply = unframe(REPLY_TOKEN, reply)?.message(tag::AP_REP)?;
        let clear = Encrypted::read(reply.get(2)?, conf)?.open([&self.session_key], usage::AP_REP)?;
        let part = Value::parse(&clear)?.message(tag::AP_REP_PART)?;
        if part.get(0)?.time()? != seconds(self.began) || part.get(1)?.number()? != self.began.subsec_micros() {
            return Err(MessageError::Malformed("the server's reply belongs to another login"));
        }
        let acceptor_key = part.optional(2)?.map(|key| read_key(key, conf)).transpose()?;
        Ok(Context {
            has_acceptor_key: acceptor_key.is_some(),
            key: acceptor_key.unwrap_or_else(|| self.own_key.clone()),
            is_acceptor: false,
            sequence: self.sequence,
        })
    }
}
