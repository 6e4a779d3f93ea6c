//! The parts that several messages share: keys, encrypted data, the AP-REQ, and the frame of GSS-API (RFC 2743, 3.1).

use std::time::Duration;

use crate::MessageError::{self, Malformed};
use crate::asn1::{self, Value, field};
use crate::{Cipher, Key, Krb5Conf, Principal, Random};

pub(crate) const VERSION: u32 = 5;
/// The checksum type under which an authenticator carries the flags of GSS-API (RFC 4121, 4.1.1).
pub(crate) const GSS_CHECKSUM: u32 = 0x8003;
/// The flag of GSS-API with which a client asks the server to prove its identity.
pub(crate) const GSS_MUTUAL: u8 = 2;
/// The encoded object identifier of Kerberos 5, 1.2.840.113554.1.2.2.
const MECHANISM: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
pub(crate) const REQUEST_TOKEN: [u8; 2] = [1, 0];
pub(crate) const REPLY_TOKEN: [u8; 2] = [2, 0];

/// The application tags of RFC 4120. Those of whole messages are also their message types.
pub(crate) mod tag {
    pub(crate) const TICKET: u32 = 1;
    pub(crate) const AUTHENTICATOR: u32 = 2;
    pub(crate) const TICKET_PART: u32 = 3;
    pub(crate) const AS_REQ: u32 = 10;
    pub(crate) const TGS_REQ: u32 = 12;
    pub(crate) const AP_REQ: u32 = 14;
    pub(crate) const AP_REP: u32 = 15;
    pub(crate) const AS_REP_PART: u32 = 25;
    pub(crate) const TGS_REP_PART: u32 = 26;
    pub(crate) const AP_REP_PART: u32 = 27;
    pub(crate) const ERROR: u32 = 30;
}

/// The key usages of RFC 4120 and RFC 4121.
pub(crate) mod usage {
    pub(crate) const TIMESTAMP: u32 = 1;
    pub(crate) const TICKET: u32 = 2;
    pub(crate) const AS_REP: u32 = 3;
    pub(crate) const TGS_CHECKSUM: u32 = 6;
    pub(crate) const TGS_AUTHENTICATOR: u32 = 7;
    pub(crate) const TGS_REP: u32 = 8;
    pub(crate) const AUTHENTICATOR: u32 = 11;
    pub(crate) const AP_REP: u32 = 12;
    pub(crate) const ACCEPTOR_WRAP: u32 = 22;
    pub(crate) const INITIATOR_WRAP: u32 = 24;
}

/// A ticket as its client holds it, with the session key.
#[derive(Debug, Clone)]
pub struct Ticket {
    /// The owner.
    pub client: Principal,
    /// The service that accepts the ticket.
    pub server: Principal,
    /// The end of its validity, in seconds since 1970.
    pub end_s: i64,
    pub(crate) key: Key,
    pub(crate) encoded: Vec<u8>,
}

/// `EncryptedData`.
pub(crate) struct Encrypted<'a> {
    pub(crate) cipher: Cipher,
    pub(crate) key_version: Option<u32>,
    pub(crate) bytes: &'a [u8],
}

impl Ticket {
    /// An authenticator for this ticket. `more` are the fields after its time.
    pub(crate) fn authenticator(&self, checksum: &[u8], now: Duration, more: &[Vec<u8>]) -> Vec<u8> {
        let fields = [
            field(0, &asn1::number(VERSION)),
            field(1, &asn1::text(&self.client.realm)),
            field(2, &self.client.as_client()),
            field(3, checksum),
            field(4, &asn1::number(now.subsec_micros())),
            field(5, &asn1::time(seconds(now))),
        ];
        asn1::message(tag::AUTHENTICATOR, &[&fields, more].concat())
    }

    /// An AP-REQ, which presents this ticket with an encrypted authenticator.
    pub(crate) fn present(&self, options: u32, authenticator: &[u8]) -> Vec<u8> {
        let fields = [
            field(0, &asn1::number(VERSION)),
            field(1, &asn1::number(tag::AP_REQ)),
            field(2, &asn1::flags(options)),
            field(3, &self.encoded),
            field(4, authenticator),
        ];
        asn1::message(tag::AP_REQ, &fields)
    }
}

impl<'a> Encrypted<'a> {
    pub(crate) fn read(value: Value<'a>, conf: &Krb5Conf) -> Result<Self, MessageError> {
        let fields = value.fields()?;
        Ok(Self {
            cipher: conf.permit(fields.get(0)?.number()?)?,
            key_version: fields.optional(1)?.map(Value::number).transpose()?,
            bytes: fields.get(2)?.bytes()?,
        })
    }

    /// Decrypts with the first of the keys that fits.
    pub(crate) fn open<'k>(
        &self,
        keys: impl IntoIterator<Item = &'k Key>,
        usage: u32,
    ) -> Result<Vec<u8>, MessageError> {
        let mut keys = keys.into_iter().filter(|key| key.cipher() == self.cipher);
        let clear = keys.find_map(|key| key.decrypt(usage, self.bytes).ok());
        clear.ok_or(MessageError::WrongKey)
    }
}

pub(crate) fn encrypted(key: &Key, usage: u32, plain: &[u8], random: Random<'_>) -> Vec<u8> {
    asn1::sequence(&[
        field(0, &asn1::number(key.cipher() as u32)),
        field(2, &asn1::bytes(&key.encrypt(usage, plain, random))),
    ])
}

/// A type and bytes: the form of keys and checksums.
pub(crate) fn typed(number: u32, bytes: &[u8]) -> Vec<u8> {
    asn1::sequence(&[field(0, &asn1::number(number)), field(1, &asn1::bytes(bytes))])
}

pub(crate) fn encode_key(key: &Key) -> Vec<u8> {
    typed(key.cipher() as u32, key.expose())
}

pub(crate) fn read_key(value: Value<'_>, conf: &Krb5Conf) -> Result<Key, MessageError> {
    let fields = value.fields()?;
    Key::new(conf.permit(fields.get(0)?.number()?)?, fields.get(1)?.bytes()?)
}

pub(crate) fn frame(token: [u8; 2], message: &[u8]) -> Vec<u8> {
    asn1::encode(asn1::application_tag(0), &[MECHANISM, &token, message].concat())
}

pub(crate) fn unframe(token: [u8; 2], framed: &[u8]) -> Result<Value<'_>, MessageError> {
    let content = Value::parse(framed).and_then(|value| value.content(asn1::application_tag(0)));
    let message = content
        .ok()
        .and_then(|it| it.strip_prefix(MECHANISM)?.strip_prefix(&token));
    Value::parse(message.ok_or(Malformed("it isn't the expected token of GSS-API"))?)
}

/// A nonce or a first sequence number. It has 30 bits, because some peers read such numbers as signed.
pub(crate) fn random_number(random: Random<'_>) -> u32 {
    let mut bytes = [0; 4];
    random(&mut bytes);
    u32::from_be_bytes(bytes) >> 2
}

pub(crate) fn seconds(since_1970: Duration) -> i64 {
    since_1970.as_secs().cast_signed()
}
