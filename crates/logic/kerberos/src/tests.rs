//! Logins with tickets that the tests issue themselves. The cluster tests and `tests/kerberos` use a real KDC.

use std::time::Duration;

use crate::asn1::{self, field, flag};
use crate::messages::{GSS_CHECKSUM, REQUEST_TOKEN, encode_key, encrypted, frame, random_number, tag, typed, usage};
use crate::{Accepted, Cipher, Context, Initiation, Key, Keys, Krb5Conf, Principal, Refusal, Request, Service, Ticket};

#[path = "../../../../tests/fuzz/seeded.rs"]
mod seeded;

const NOW_S: i64 = 1_800_000_000;
const NOW: Duration = Duration::new(NOW_S.cast_unsigned(), 5_000);

/// What the KDC puts into a ticket.
struct Issue {
    server: &'static str,
    client: &'static str,
    key: Key,
    version: u32,
    /// The number that the ticket gives as its cipher.
    cipher: u32,
    session_key: Vec<u8>,
    flags: u32,
    transited: &'static [u8],
    start_s: i64,
    end_s: i64,
    groups_bytes: usize,
}

fn random(bytes: &mut [u8]) {
    bytes.fill(9);
}

fn key(cipher: Cipher, byte: u8) -> Key {
    Key::random(cipher, &mut |bytes| bytes.fill(byte))
}

fn name(text: &str) -> Principal {
    Principal::parse(text, Some("R")).unwrap()
}

fn conf() -> Krb5Conf {
    Krb5Conf::parse("").unwrap()
}

/// A keytab of `kafka/h@R` with a deleted entry, and with version 3 of this key.
fn keytab(cipher: u32, key: &[u8]) -> Vec<u8> {
    let head = b"\0\x02\0\x01R\0\x05kafka\0\x01h\0\0\0\x01\0\0\0\0\x03";
    let entry = [head.as_slice(), &[0, cipher as u8, 0, key.len() as u8], key].concat();
    let size = (entry.len() as u32).to_be_bytes();
    [b"\x05\x02\xff\xff\xff\xfe??".as_slice(), &size, &entry].concat()
}

fn keys(cipher: Cipher) -> Keys {
    Keys::read(
        &keytab(cipher as u32, key(cipher, 1).expose()),
        &name("kafka/h"),
        &conf(),
    )
    .unwrap()
}

fn accept(cipher: Cipher, token: &[u8]) -> Result<Accepted, Refusal> {
    let (keys, conf) = (&keys(cipher), &conf());
    Service { keys, conf }.accept(token, NOW_S, &mut |bytes| bytes.fill(4))
}

impl Issue {
    fn new(cipher: Cipher) -> Self {
        Self {
            server: "kafka/h",
            client: "alice",
            key: key(cipher, 1),
            version: 3,
            cipher: cipher as u32,
            session_key: encode_key(&key(cipher, 2)),
            flags: 0,
            transited: b"",
            start_s: NOW_S - 1_000,
            end_s: NOW_S + 1_000,
            groups_bytes: 0,
        }
    }

    fn part(&self) -> Vec<u8> {
        let fields = [
            field(0, &asn1::flags(self.flags)),
            field(1, &self.session_key),
            field(2, &asn1::text("R")),
            field(3, &name(self.client).as_client()),
            field(4, &typed(1, self.transited)),
            field(5, &asn1::time(self.start_s)),
            field(7, &asn1::time(self.end_s)),
            field(10, &asn1::sequence(&[typed(1, &vec![0; self.groups_bytes])])),
        ];
        asn1::message(tag::TICKET_PART, &fields)
    }

    fn ticket_with(&self, part: &[u8]) -> Ticket {
        let sealed = [
            field(0, &asn1::number(self.cipher)),
            field(1, &asn1::number(self.version)),
            field(2, &asn1::bytes(&self.key.encrypt(usage::TICKET, part, &mut random))),
        ];
        let fields = [
            field(0, &asn1::number(5)),
            field(1, &asn1::text("R")),
            field(2, &name(self.server).as_service()),
            field(3, &asn1::sequence(&sealed)),
        ];
        Ticket {
            client: name(self.client),
            server: name(self.server),
            end_s: self.end_s,
            key: key(self.key.cipher(), 2),
            encoded: asn1::message(tag::TICKET, &fields),
        }
    }

    fn ticket(&self) -> Ticket {
        self.ticket_with(&self.part())
    }
}

fn token_with(ticket: &Ticket, authenticator: &[u8]) -> Vec<u8> {
    let sealed = encrypted(&ticket.key, usage::AUTHENTICATOR, authenticator, &mut random);
    frame(REQUEST_TOKEN, &ticket.present(0, &sealed))
}

#[track_caller]
fn assert_refused(token: &[u8], expected: &str) {
    let refusal = accept(Cipher::Aes256Sha1, token).unwrap_err().to_string();
    assert!(refusal.contains(expected), "{refusal}");
}

#[test]
fn both_sides_prove_themselves_with_each_cipher_and_the_largest_ticket_of_active_directory() {
    for cipher in Cipher::ALL {
        let issue = Issue {
            groups_bytes: 65_535,
            server: "alias/H",
            version: 255,
            ..Issue::new(cipher)
        };
        let initiation = Initiation::new(&issue.ticket(), NOW, &mut random);
        let accepted = accept(cipher, &initiation.token).unwrap();
        assert_eq!(accepted.client, name("alice"));
        let (reply, server) = (accepted.reply.unwrap(), accepted.context);
        let client = initiation.finish(&reply, &conf()).unwrap();
        assert_eq!(client.check_peer(&server.no_security_layer()), Ok(()));
        assert_eq!(server.check_peer(&client.no_security_layer()), Ok(()));
        assert!(server.check_peer(&server.no_security_layer()).is_err());
        let later = Initiation::new(&issue.ticket(), NOW + Duration::from_micros(1), &mut random);
        assert!(later.finish(&reply, &conf()).is_err());
    }
}

#[test]
fn each_flaw_of_a_ticket_is_named() {
    let refuses = |change: fn(&mut Issue), expected: &str| {
        let mut issue = Issue::new(Cipher::Aes256Sha1);
        change(&mut issue);
        assert_refused(&Initiation::new(&issue.ticket(), NOW, &mut random).token, expected);
    };
    refuses(|it| it.end_s = NOW_S - 301, "alice@R expired 301 s ago");
    refuses(|it| it.start_s = NOW_S + 301, "becomes valid in 301 s");
    refuses(|it| it.flags = flag(7), "marked as invalid");
    refuses(|it| it.transited = b"X", "realms that the KDC hasn't checked");
    refuses(|it| it.client = "WELLKNOWN/ANONYMOUS", "is anonymous");
    refuses(|it| it.groups_bytes = 128 << 10, "may have 131072");
    refuses(|it| it.cipher = 23, "rc4-hmac is weak");
    refuses(|it| it.session_key = typed(23, &[0; 16]), "rc4-hmac is weak");
    refuses(
        |it| *it = Issue::new(Cipher::Aes128Sha2),
        "cipher aes128-cts-hmac-sha256-128, but",
    );
    refuses(|it| it.key = key(Cipher::Aes256Sha1, 7), "doesn't decrypt");
    refuses(
        |it| (it.key, it.version) = (key(Cipher::Aes256Sha1, 7), 4),
        "needs key version 4, but the keytab has version 3 (aes256-cts-hmac-sha1-96)",
    );
    refuses(
        |it| (it.key, it.server) = (key(Cipher::Aes256Sha1, 7), "http/h"),
        "is for http/h@R, but this listener is kafka/h@R",
    );
}

#[test]
fn each_flaw_of_an_authenticator_is_named() {
    let (ticket, skew) = (Issue::new(Cipher::Aes256Sha1).ticket(), Duration::from_secs(301));
    let token = |ticket: &Ticket, now| Initiation::new(ticket, now, &mut random).token;
    assert_refused(&token(&ticket, NOW + skew), "clock of alice@R is 301 s ahead of");
    assert_refused(&token(&ticket, NOW - skew), "clock of alice@R is 301 s behind");
    let (mut stolen, mut renamed) = (ticket.clone(), ticket.clone());
    (stolen.key, renamed.client) = (key(Cipher::Aes256Sha1, 7), name("admin"));
    assert_refused(&token(&stolen, NOW), "made with another key");
    assert_refused(&token(&renamed, NOW), "authenticator of another client");
    let of_other_protocol = ticket.authenticator(&typed(16, &[0; 24]), NOW, &[]);
    assert_refused(&token_with(&ticket, &of_other_protocol), "isn't one of GSS-API");
    let weak = ticket.authenticator(&typed(GSS_CHECKSUM, &[0; 24]), NOW, &[field(6, &typed(3, &[0; 8]))]);
    assert_refused(&token_with(&ticket, &weak), "des is weak");
}

#[test]
fn no_change_of_a_token_makes_it_count_as_another_login() {
    let token = Initiation::new(&Issue::new(Cipher::Aes128Sha2).ticket(), NOW, &mut random).token;
    let original = accept(Cipher::Aes128Sha2, &token).unwrap().fingerprint;
    for at in 0..token.len() {
        let mut changed = token.clone();
        changed[at] ^= 1;
        let accepted = accept(Cipher::Aes128Sha2, &changed).ok();
        assert!(accepted.is_none_or(|it| it.fingerprint == original), "{at}");
    }
}

#[test]
fn the_first_ticket_must_be_for_the_clients_own_kdc() {
    let issue = Issue::new(Cipher::Aes256Sha1);
    let request = Request::initial(&keys(Cipher::Aes256Sha1), None, &conf(), NOW, &mut random);
    for (server, is_valid) in [("krbtgt/R", true), ("krbtgt/OTHER", false)] {
        let part = [
            field(0, &issue.session_key),
            field(2, &asn1::number(random_number(&mut random))),
            field(7, &asn1::time(issue.end_s)),
            field(9, &asn1::text("R")),
            field(10, &name(server).as_service()),
        ];
        let part = asn1::message(tag::AS_REP_PART, &part);
        let fields = [
            field(3, &asn1::text("R")),
            field(4, &name("kafka/h").as_client()),
            field(5, &issue.ticket().encoded),
            field(6, &encrypted(&issue.key, usage::AS_REP, &part, &mut random)),
        ];
        let reply = request.read_reply(&asn1::message(tag::AS_REQ + 1, &fields), &conf(), NOW);
        assert_eq!(reply.is_ok(), is_valid, "{reply:?}");
    }
}

/// Windows seals and rotates its tokens (RFC 4121, 4.2.5).
#[test]
fn a_sealed_and_rotated_choice_is_read_and_a_security_layer_is_refused() {
    let server = Context {
        key: key(Cipher::Aes256Sha1, 2),
        is_acceptor: true,
        has_acceptor_key: false,
        sequence: 0,
    };
    for (layer, is_valid) in [(1, true), (4, false)] {
        let mut header = *b"\x05\x04\x02\xff\0\x02\0\0\0\0\0\0\0\0\0\0";
        let clear = [[layer, 0, 0, 0].as_slice(), b"kafka@h", b"??", &header].concat();
        let mut body = server.key.encrypt(usage::INITIATOR_WRAP, &clear, &mut random);
        body.rotate_right(28);
        header[7] = 28;
        assert_eq!(
            server.check_peer(&[header.as_slice(), &body].concat()).is_ok(),
            is_valid
        );
    }
}

#[test]
fn a_keytab_gives_only_permitted_keys_and_shows_none() {
    let keys = keys(Cipher::Aes256Sha1);
    assert_eq!(
        Keys::read(&keys.to_keytab(), keys.principal(), &conf()).as_ref(),
        Ok(&keys)
    );
    assert!(!format!("{keys:?}").contains("1, 1"));
    let only_sha2 = Krb5Conf::parse("[libdefaults]\npermitted_enctypes = aes256-sha2").unwrap();
    for (keytab, principal, conf, expected) in [
        (keytab(23, &[0; 16]), "kafka/h", conf(), "It has: kafka/h@R (rc4-hmac)"),
        (
            keys.to_keytab(),
            "kafka/h",
            only_sha2,
            "It has: kafka/h@R (aes256-cts-hmac-sha1-96)",
        ),
        (
            keys.to_keytab(),
            "kafka/x",
            conf(),
            "key of kafka/x@R. It has: kafka/h@R",
        ),
        (
            keys.to_keytab()[..20].to_vec(),
            "kafka/h",
            conf(),
            "ends within a field",
        ),
    ] {
        let error = Keys::read(&keytab, &name(principal), &conf).unwrap_err().to_string();
        assert!(error.ends_with(expected), "{error}");
    }
}

/// Any user of the realm can encrypt an authenticator. The target in `tests/fuzz` doesn't get past the encryption.
#[test]
fn no_content_of_a_ticket_or_an_authenticator_causes_a_panic() {
    fn authenticator(ticket: &Ticket) -> Vec<u8> {
        let more = [field(6, &encode_key(&ticket.key)), field(7, &asn1::number(7))];
        ticket.authenticator(&typed(GSS_CHECKSUM, &[2; 24]), NOW, &more)
    }
    let issue = Issue::new(Cipher::Aes128Sha2);
    let examples = [issue.part(), authenticator(&issue.ticket())];
    seeded::run("kerberos_content", &examples, 1_000, |input| {
        let issue = Issue::new(Cipher::Aes128Sha2);
        let token = match input.first() {
            Some(0x63) => token_with(&issue.ticket_with(input), &authenticator(&issue.ticket())),
            _ => token_with(&issue.ticket(), input),
        };
        accept(Cipher::Aes128Sha2, &token).is_ok()
    });
}
