//! The server's side of a login: it checks a ticket and its authenticator (RFC 4120, 3.2.3).
//!
//! Authorization data, such as the groups that Active Directory puts into a ticket, is skipped, as in Kafka.

use thiserror::Error;

use crate::MessageError::{self, Malformed};
use crate::asn1::{self, Fields, Value, field, flag};
use crate::messages::{
    Encrypted, GSS_CHECKSUM, GSS_MUTUAL, REPLY_TOKEN, REQUEST_TOKEN, VERSION, encode_key, encrypted, frame,
    random_number, read_key, tag, unframe, usage,
};
use crate::{CipherNumber, Context, Fingerprint, Key, Keys, Krb5Conf, Principal, Random};

/// Twice the largest token of Active Directory, which has 65,535 bytes.
const TOKEN_BYTES_MAX: usize = 128 << 10;
const INVALID: u32 = flag(7);
const TRANSIT_CHECKED: u32 = flag(12);
/// The first component of an anonymous client's name (RFC 8062).
const WELL_KNOWN: &str = "WELLKNOWN";

/// A service with its current keys.
#[derive(Debug, Clone, Copy)]
pub struct Service<'a> {
    /// The keys of the service's principal.
    pub keys: &'a Keys,
    /// The permitted ciphers and difference of clocks.
    pub conf: &'a Krb5Conf,
}

/// A valid ticket and authenticator. The caller must still check `fingerprint` with [`crate::Replays`].
#[derive(Debug)]
pub struct Accepted {
    /// The client's name.
    pub client: Principal,
    /// Identifies the authenticator.
    pub fingerprint: Fingerprint,
    /// The server's proof, if the client has asked for it.
    pub reply: Option<Vec<u8>>,
    /// Protects the last two messages.
    pub context: Context,
}

/// Why a login is refused. The texts are for the node's log.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum Refusal {
    #[error(transparent)]
    Message(#[from] MessageError),
    #[error("the Kerberos token has {0} bytes, and may have {TOKEN_BYTES_MAX}")]
    TooLarge(usize),
    #[error(
        "the ticket is for {found}, but this listener is {own}. Check the client's sasl.kerberos.service.name, and the \
         host name to which it connects"
    )]
    OtherService { found: Principal, own: Principal },
    #[error("the ticket has the cipher {cipher}, but the keytab has only {keys}")]
    NoSuchCipher { cipher: CipherNumber, keys: String },
    #[error(
        "the ticket needs key version {version}, but the keytab has {keys}. Export the keytab again if it is older, or \
         else get a new ticket"
    )]
    NoSuchVersion { version: u32, keys: String },
    #[error("the keytab's key doesn't decrypt the ticket: another KDC issued it, it was altered, or the key is wrong")]
    WrongKey,
    #[error("the ticket of {client} expired {ago_s} s ago by this node's clock")]
    Expired { client: Principal, ago_s: i64 },
    #[error("the ticket of {client} becomes valid in {in_s} s by this node's clock")]
    NotYetValid { client: Principal, in_s: i64 },
    #[error(
        "the clock of {client} is {} s {} this node's, and clockskew allows {allowed_s} s",
        .ahead_s.abs(),
        if *.ahead_s > 0 { "ahead of" } else { "behind" }
    )]
    Clock {
        client: Principal,
        ahead_s: i64,
        allowed_s: i64,
    },
    #[error("the ticket of {client} {flaw}")]
    Unfit { client: Principal, flaw: &'static str },
    #[error("the authenticator was used before, so the login is a replay")]
    Replayed,
    #[error("too many Kerberos logins within clockskew: a replay can't be ruled out")]
    TooMany,
    #[error("sasl.kerberos.principal.to.local.rules give {0} no user name")]
    NoLocalName(Principal),
}

impl Service<'_> {
    /// Checks a client's first message. `now_s` is in seconds since 1970.
    ///
    /// # Errors
    /// See [`Refusal`].
    pub fn accept(self, token: &[u8], now_s: i64, random: Random<'_>) -> Result<Accepted, Refusal> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err(Refusal::TooLarge(token.len()));
        }
        let request = unframe(REQUEST_TOKEN, token)?.message(tag::AP_REQ)?;
        let ticket = self.open_ticket(&request.get(3)?.message(tag::TICKET)?)?;
        let ticket = Value::parse(&ticket)?.message(tag::TICKET_PART)?;
        let (client, session_key) = (Principal::read(&ticket, 2)?, read_key(ticket.get(1)?, self.conf)?);
        self.check_ticket(&ticket, &client, now_s)?;

        let sealed = Encrypted::read(request.get(4)?, self.conf)?;
        let authenticator = sealed.open([&session_key], usage::AUTHENTICATOR)?;
        let authenticator = Value::parse(&authenticator)?.message(tag::AUTHENTICATOR)?;
        if Principal::read(&authenticator, 1)? != client {
            let flaw = "came with the authenticator of another client";
            return Err(Refusal::Unfit { client, flaw });
        }
        let time_s = authenticator.get(5)?.time()?;
        let (ahead_s, allowed_s) = (time_s.saturating_sub(now_s), self.conf.clock_skew_s);
        if !(-allowed_s..=allowed_s).contains(&ahead_s) {
            return Err(Refusal::Clock {
                client,
                ahead_s,
                allowed_s,
            });
        }

        let own_key = authenticator.optional(6)?.map(|key| read_key(key, self.conf));
        // Without a reply, the server numbers its token from the client's first number, as MIT and Java do.
        let mut context = Context {
            key: own_key.transpose()?.unwrap_or_else(|| session_key.clone()),
            is_acceptor: true,
            has_acceptor_key: false,
            sequence: authenticator.optional(7)?.map_or(Ok(0), Value::number)?,
        };
        let reply = wants_reply(&authenticator)?.then(|| reply(&authenticator, &session_key, &mut context, random));
        Ok(Accepted {
            client,
            fingerprint: Fingerprint::new(time_s + allowed_s, sealed.bytes),
            reply: reply.transpose()?,
            context,
        })
    }

    /// The service's name and the key version aren't protected, so they only explain a failure. Active Directory issues
    /// tickets for any alias of an account, and its keytabs often have a wrong version.
    fn open_ticket(self, ticket: &Fields<'_>) -> Result<Vec<u8>, Refusal> {
        let (found, sealed) = (Principal::read(ticket, 1)?, Encrypted::read(ticket.get(3)?, self.conf)?);
        sealed.open(self.keys.all(), usage::TICKET).map_err(|_| {
            let (own, keys) = (self.keys.principal().clone(), self.keys.to_string());
            let cipher = sealed.cipher.number();
            match sealed.key_version {
                _ if found != own => Refusal::OtherService { found, own },
                _ if self.keys.all().all(|key| key.cipher() != sealed.cipher) => Refusal::NoSuchCipher { cipher, keys },
                Some(version) if !self.keys.has(version, sealed.cipher) => Refusal::NoSuchVersion { version, keys },
                Some(_) | None => Refusal::WrongKey,
            }
        })
    }

    fn check_ticket(self, ticket: &Fields<'_>, client: &Principal, now_s: i64) -> Result<(), Refusal> {
        let (client, flags) = (client.clone(), ticket.get(0)?.flags()?);
        let start_s = ticket.optional(6)?.unwrap_or(ticket.get(5)?).time()?;
        let (in_s, ago_s) = (
            start_s.saturating_sub(now_s),
            now_s.saturating_sub(ticket.get(7)?.time()?),
        );
        let has_transited = !ticket.get(4)?.fields()?.get(1)?.bytes()?.is_empty();
        let flaw = if ago_s > self.conf.clock_skew_s {
            return Err(Refusal::Expired { client, ago_s });
        } else if in_s > self.conf.clock_skew_s {
            return Err(Refusal::NotYetValid { client, in_s });
        } else if flags & INVALID != 0 {
            "is marked as invalid"
        } else if has_transited && flags & TRANSIT_CHECKED == 0 {
            "passed through realms that the KDC hasn't checked"
        } else if client.components.first().is_none_or(|name| name == WELL_KNOWN) {
            "is anonymous"
        } else {
            return Ok(());
        };
        Err(Refusal::Unfit { client, flaw })
    }
}

/// An authenticator without the flags of GSS-API was made for another protocol, and is refused.
fn wants_reply(authenticator: &Fields<'_>) -> Result<bool, MessageError> {
    let checksum = authenticator.get(3)?.fields()?;
    match (checksum.get(0)?.number()?, checksum.get(1)?.bytes()?.get(20)) {
        (GSS_CHECKSUM, Some(flags)) => Ok(flags & GSS_MUTUAL != 0),
        _ => Err(Malformed("the authenticator isn't one of GSS-API")),
    }
}

/// The AP-REP. It gives `context` a new key, so that a recording of the client's next messages is useless.
fn reply(
    authenticator: &Fields<'_>,
    session_key: &Key,
    context: &mut Context,
    random: Random<'_>,
) -> Result<Vec<u8>, MessageError> {
    context.key = Key::random(context.key.cipher(), random);
    context.has_acceptor_key = true;
    context.sequence = random_number(random);
    let part = [
        field(0, &authenticator.get(5)?.encoded()),
        field(1, &authenticator.get(4)?.encoded()),
        field(2, &encode_key(&context.key)),
        field(3, &asn1::number(context.sequence)),
    ];
    let part = asn1::message(tag::AP_REP_PART, &part);
    let fields = [
        field(0, &asn1::number(VERSION)),
        field(1, &asn1::number(tag::AP_REP)),
        field(2, &encrypted(session_key, usage::AP_REP, &part, random)),
    ];
    Ok(frame(REPLY_TOKEN, &asn1::message(tag::AP_REP, &fields)))
}
