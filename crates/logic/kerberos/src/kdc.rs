//! A client's requests to the KDC, and its replies (RFC 4120, 3.1 and 3.3).

use std::fmt;
use std::time::Duration;

use thiserror::Error;

use crate::MessageError::{self, Malformed};
use crate::asn1::{self, Fields, Value, field, flag};
use crate::messages::{Encrypted, VERSION, encrypted, random_number, read_key, seconds, tag, typed, usage};
use crate::{Cipher, Key, Keys, Krb5Conf, Principal, Random, Ticket};

/// The requested lifetime of a ticket. The KDC may shorten it.
const LIFETIME_S: i64 = 24 * 3600;
/// Lets the KDC refer the client to another realm (RFC 6806).
const CANONICALIZE: u32 = flag(15);
/// The types of pre-authentication data.
const TGS_REQUEST: u32 = 1;
const TIMESTAMP: u32 = 2;
const CIPHERS: u32 = 19;
const COOKIE: u32 = 133;
const PREAUTHENTICATION_REQUIRED: u32 = 25;
/// A refusal mentions the clocks from this difference on.
const NOTABLE_SKEW_S: u64 = 60;

/// A request that waits for the KDC's reply.
#[derive(Debug)]
pub struct Request {
    /// The requested service. The request goes to a KDC of its realm.
    pub server: Principal,
    /// The message.
    pub bytes: Vec<u8>,
    kind: u32,
    nonce: u32,
    /// One of these keys encrypts the reply.
    keys: Vec<Key>,
}

/// What the KDC has answered.
#[derive(Debug)]
pub enum Reply {
    /// A ticket for the service, or for the KDC of another realm.
    Ticket(Ticket),
    /// The client must repeat its first request with a proof of its key.
    Demand(Demand),
}

/// How the KDC wants a client to prove its key.
#[derive(Debug, Default)]
pub struct Demand {
    ciphers: Vec<u32>,
    cookie: Option<Vec<u8>>,
}

/// Why the KDC's reply has no ticket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum KdcError {
    /// The reply can't be used.
    #[error(transparent)]
    Message(#[from] MessageError),
    /// The reply is an error.
    #[error("{0}")]
    Refused(KdcRefusal),
}

/// An error message of the KDC.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KdcRefusal {
    code: u32,
    /// How far this machine's clock is ahead of the KDC's.
    ahead_s: i64,
}

impl Request {
    /// Asks for a ticket-granting ticket. `now` is the time since 1970.
    #[must_use]
    pub fn initial(keys: &Keys, demand: Option<&Demand>, conf: &Krb5Conf, now: Duration, random: Random<'_>) -> Self {
        let (client, nonce) = (keys.principal(), random_number(random));
        let mut data = Vec::new();
        if let Some(demand) = demand {
            let of_cipher = |number: &u32| keys.newest().find(|key| key.cipher() as u32 == *number);
            let key = demand.ciphers.iter().find_map(of_cipher).or(keys.newest().next());
            let time = asn1::sequence(&[
                field(0, &asn1::time(seconds(now))),
                field(1, &asn1::number(now.subsec_micros())),
            ]);
            data.extend(demand.cookie.iter().map(|cookie| datum(COOKIE, cookie)));
            data.extend(key.map(|key| datum(TIMESTAMP, &encrypted(key, usage::TIMESTAMP, &time, random))));
        }
        let server = Principal::ticket_service(&client.realm, &client.realm);
        // The KDC encrypts its reply with the first cipher that the client has. The session key may need another.
        let mut ciphers = conf.ciphers.clone();
        ciphers.sort_by_key(|cipher| keys.newest().all(|key| key.cipher() != *cipher));
        let first = [field(0, &asn1::flags(0)), field(1, &client.as_client())].concat();
        Self {
            bytes: request(tag::AS_REQ, &data, &body(first, &server, nonce, &ciphers, now)),
            server,
            kind: tag::AS_REQ,
            nonce,
            keys: keys.all().cloned().collect(),
        }
    }

    /// Asks for a ticket for `server`, with a ticket-granting ticket for its realm.
    #[must_use]
    pub fn granted(ticket: &Ticket, server: Principal, conf: &Krb5Conf, now: Duration, random: Random<'_>) -> Self {
        let (key, nonce) = (&ticket.key, random_number(random));
        let body = body(field(0, &asn1::flags(CANONICALIZE)), &server, nonce, &conf.ciphers, now);
        let checksum = key.checksum(usage::TGS_CHECKSUM, &[&body]);
        let authenticator = ticket.authenticator(&typed(key.cipher().checksum_type(), &checksum), now, &[]);
        let authenticator = encrypted(key, usage::TGS_AUTHENTICATOR, &authenticator, random);
        let data = datum(TGS_REQUEST, &ticket.present(0, &authenticator));
        Self {
            bytes: request(tag::TGS_REQ, &[data], &body),
            server,
            kind: tag::TGS_REQ,
            nonce,
            keys: vec![key.clone()],
        }
    }

    /// Reads the KDC's reply.
    ///
    /// # Errors
    /// The KDC has refused the request, or the reply doesn't belong to it.
    pub fn read_reply(&self, reply: &[u8], conf: &Krb5Conf, now: Duration) -> Result<Reply, KdcError> {
        let reply = Value::parse(reply)?;
        if reply.is_application(tag::ERROR) {
            let error = reply.message(tag::ERROR)?;
            let (code, ahead_s) = (error.get(6)?.number()?, seconds(now) - error.get(4)?.time()?);
            if code == PREAUTHENTICATION_REQUIRED && self.kind == tag::AS_REQ {
                return Ok(Reply::Demand(Demand::read(&error)?));
            }
            return Err(KdcError::Refused(KdcRefusal { code, ahead_s }));
        }
        let (usage, reply) = match self.kind {
            tag::AS_REQ => (usage::AS_REP, reply.message(tag::AS_REQ + 1)?),
            _ => (usage::TGS_REP, reply.message(tag::TGS_REQ + 1)?),
        };
        let clear = Encrypted::read(reply.get(6)?, conf)?.open(&self.keys, usage)?;
        // Some KDCs use the second tag for both replies (RFC 4120, 5.4.2).
        let part = Value::parse(&clear)?;
        let part = part.message(tag::AS_REP_PART).or(part.message(tag::TGS_REP_PART))?;
        if part.get(2)?.number()? != self.nonce {
            return Err(Malformed("the KDC's reply belongs to another request").into());
        }
        // Nothing protects the first request, so its service may have been replaced on the way (RFC 4120, 3.1.5).
        let server = Principal::read(&part, 9)?;
        if self.kind == tag::AS_REQ && server != self.server {
            return Err(Malformed("the KDC's reply is for another service: check the realm's spelling").into());
        }
        Ok(Reply::Ticket(Ticket {
            client: Principal::read(&reply, 3)?,
            server,
            end_s: part.get(7)?.time()?,
            key: read_key(part.get(0)?, conf)?,
            encoded: reply.get(5)?.encoded(),
        }))
    }
}

impl Demand {
    fn read(error: &Fields<'_>) -> Result<Self, MessageError> {
        let mut demand = Self::default();
        let Some(data) = error.optional(12)? else {
            return Ok(demand);
        };
        for datum in Value::parse(data.bytes()?)?.items()? {
            let datum = datum.fields()?;
            match datum.get(1)?.number()? {
                COOKIE => demand.cookie = Some(datum.get(2)?.bytes()?.to_vec()),
                CIPHERS => {
                    for entry in Value::parse(datum.get(2)?.bytes()?)?.items()? {
                        demand.ciphers.push(entry.fields()?.get(0)?.number()?);
                    }
                }
                _ => {}
            }
        }
        Ok(demand)
    }
}

impl fmt::Display for KdcRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cause = match self.code {
            1 | 18 | 23 => "the client's account is disabled, locked or expired",
            6 => "the KDC doesn't know the client",
            7 => "the KDC doesn't know the service: check sasl.kerberos.service.name and the broker's host name",
            12 => "the KDC's policy forbids it",
            14 => "the KDC has no AES cipher in common with the client or the service",
            24 | 31 => "the KDC has another key: the keytab or the ticket is outdated",
            32 => "the ticket-granting ticket has expired",
            11 | 33 | 37 => "the clocks differ too much",
            68 => "the KDC serves another realm",
            _ => "the KDC refused it",
        };
        write!(f, "{cause} (Kerberos error {})", self.code)?;
        if self.ahead_s.unsigned_abs() >= NOTABLE_SKEW_S {
            let side = if self.ahead_s > 0 { "ahead of" } else { "behind" };
            write!(f, ". This machine's clock is {} s {side} the KDC's", self.ahead_s.abs())?;
        }
        Ok(())
    }
}

/// `first` are the fields before the realm.
fn body(first: Vec<u8>, server: &Principal, nonce: u32, ciphers: &[Cipher], now: Duration) -> Vec<u8> {
    let ciphers: Vec<_> = ciphers.iter().map(|cipher| asn1::number(*cipher as u32)).collect();
    asn1::sequence(&[
        first,
        field(2, &asn1::text(&server.realm)),
        field(3, &server.as_service()),
        field(5, &asn1::time(seconds(now) + LIFETIME_S)),
        field(7, &asn1::number(nonce)),
        field(8, &asn1::sequence(&ciphers)),
    ])
}

fn request(kind: u32, data: &[Vec<u8>], body: &[u8]) -> Vec<u8> {
    let mut fields = vec![field(1, &asn1::number(VERSION)), field(2, &asn1::number(kind))];
    fields.extend((!data.is_empty()).then(|| field(3, &asn1::sequence(data))));
    fields.push(field(4, body));
    asn1::message(kind, &fields)
}

fn datum(kind: u32, value: &[u8]) -> Vec<u8> {
    asn1::sequence(&[field(1, &asn1::number(kind)), field(2, &asn1::bytes(value))])
}
