//! A fuzz target that gives arbitrary bytes to each parser of Kerberos.
//!
//! MIT Kerberos 1.20 wrote the files in `testdata`, for a realm that no longer exists. `ccache` has a ticket for the
//! service in `keytab`. `demand.der` and `reply.der` are the KDC's two answers to `kinit` with that keytab.

use std::sync::LazyLock;
use std::time::Duration;

use kerberos::{Context, Initiation, KdcError, Keys, Krb5Conf, MessageError, Principal, Request, Service, TicketCache};

const KEYTAB: &[u8] = include_bytes!("../../testdata/keytab");
const CACHE: &[u8] = include_bytes!("../../testdata/ccache");
const CONF: &str = "[libdefaults]\ndefault_realm = FUZZ.TEST\nclockskew = 5m\npermitted_enctypes = aes -aes128-cts\n\
                    [realms]\nFUZZ.TEST = {\nkdc = [::1]:88\n}\n[domain_realm]\n.test = FUZZ.TEST\n";

/// Both sides of a login, and a request to the KDC.
struct Login {
    conf: Krb5Conf,
    keys: Keys,
    now: Duration,
    request: Request,
    initiation: Initiation,
    reply: Vec<u8>,
    contexts: [Context; 2],
}

static LOGIN: LazyLock<Login> = LazyLock::new(|| {
    let conf = Krb5Conf::parse(CONF).unwrap();
    let keys = Keys::read(KEYTAB, &Principal::parse("kafka/h@FUZZ.TEST", None).unwrap(), &conf).unwrap();
    let ticket = TicketCache::read(CACHE, &conf).unwrap().tickets.pop().unwrap();
    let now = Duration::from_secs(ticket.end_s.cast_unsigned());
    let initiation = Initiation::new(&ticket, now, &mut random);
    let service = Service {
        keys: &keys,
        conf: &conf,
    };
    let accepted = service.accept(&initiation.token, ticket.end_s, &mut random).unwrap();
    let reply = accepted.reply.unwrap();
    Login {
        contexts: [accepted.context, initiation.finish(&reply, &conf).unwrap()],
        request: Request::initial(&keys, None, &conf, now, &mut random),
        conf,
        keys,
        now,
        initiation,
        reply,
    }
});

fn random(bytes: &mut [u8]) {
    bytes.fill(1);
}

pub(crate) fn examples() -> Vec<Vec<u8>> {
    let [offer, choice] = LOGIN.contexts.each_ref().map(Context::no_security_layer);
    let examples: [&[u8]; _] = [
        &LOGIN.initiation.token,
        &LOGIN.reply,
        &offer,
        &choice,
        KEYTAB,
        CACHE,
        CONF.as_bytes(),
        include_bytes!("../../testdata/demand.der"),
        include_bytes!("../../testdata/reply.der"),
    ];
    examples.map(<[u8]>::to_vec).to_vec()
}

/// Returns whether a parser has accepted the input.
pub(crate) fn read(input: &[u8]) -> bool {
    let Login { conf, keys, now, .. } = &*LOGIN;
    let accepted = Service { keys, conf }.accept(input, now.as_secs().cast_signed(), &mut random);
    let reply = LOGIN.request.read_reply(input, conf, *now);
    let text = Krb5Conf::parse(&String::from_utf8_lossy(input));
    // The texts of errors contain parts of the input.
    let (accepted, of_kdc) = (
        accepted.map_err(|it| it.to_string()),
        reply.as_ref().map_err(KdcError::to_string),
    );
    [
        accepted.is_ok(),
        of_kdc.is_ok(),
        // The recorded reply is decrypted, but has the nonce of `kinit`.
        matches!(reply, Err(KdcError::Message(MessageError::Malformed(why))) if why.ends_with("another request")),
        LOGIN.initiation.finish(input, conf).is_ok(),
        LOGIN.contexts.iter().any(|context| context.check_peer(input).is_ok()),
        Keys::read(input, keys.principal(), conf).is_ok(),
        TicketCache::read(input, conf).is_ok(),
        text.is_ok_and(|conf| conf.realm_of("h.test").is_some()),
    ]
    .contains(&true)
}
