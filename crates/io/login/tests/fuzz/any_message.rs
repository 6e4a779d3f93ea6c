//! A fuzz target that reads arbitrary bytes as each message of PLAIN, SCRAM and OAUTHBEARER, on both sides.

use std::sync::LazyLock;

use sasl::scram::ScramMechanism::Sha256;
use sasl::scram::{ClientFirst, ExpectedSignature, ScramClient, ScramCredential, ScramPassword};
use sasl::{Secret, oauthbearer, plain};

/// A finished SCRAM login. An input takes the place of each of its four messages.
struct Scram {
    client: ScramClient,
    credential: ScramCredential,
    expected: ExpectedSignature,
    messages: [String; 4],
}

static SCRAM: LazyLock<Scram> = LazyLock::new(|| {
    let client = ScramClient::new(Sha256, "a,=ü", true, "client");
    let credential = ScramCredential::from_password(Sha256, &password(), b"salt", 4096);
    let first = client.first();
    let parsed = ClientFirst::parse(first.as_bytes()).unwrap();
    let challenge = parsed.challenge(Sha256, &credential, "server");
    let proven = client.prove(&mut ScramPassword::new(password()), challenge.message.as_bytes());
    let (proof, expected) = proven.unwrap();
    let signature = challenge.verify(proof.as_bytes()).unwrap();
    let messages = [first.clone(), challenge.message, proof, signature];
    Scram {
        client,
        credential,
        expected,
        messages,
    }
});

fn password() -> Secret {
    Secret::new("secret")
}

/// Returns whether `input` is accepted as any of the messages.
pub(crate) fn read(input: &[u8]) -> bool {
    let serve = |first: &[u8], proof: &[u8]| {
        let first = ClientFirst::parse(first).ok()?;
        Some(
            first
                .challenge(Sha256, &SCRAM.credential, "server")
                .verify(proof)
                .is_ok(),
        )
    };
    let [first, _, proof, _] = SCRAM.messages.each_ref().map(String::as_bytes);
    [
        plain::parse(input).is_ok(),
        oauthbearer::parse(input).is_ok(),
        serve(input, proof).is_some(),
        SCRAM.client.prove(&mut ScramPassword::new(password()), input).is_ok(),
        serve(first, input) == Some(true),
        SCRAM.expected.verify(input).is_ok(),
    ]
    .contains(&true)
}

pub(crate) fn examples() -> Vec<Vec<u8>> {
    let mut examples = vec![
        plain::message("älice", &password()),
        b"bob\0bob\0secret".to_vec(),
        oauthbearer::message(&Secret::new("a.b.c"), &[("pool".into(), "7".into())]),
        b"n,a=b=2Cb,\x01host=h\x01auth=bearer  t\x01\x01".to_vec(),
        b"n,a=bob,n=bob,r=nonce,x=y".to_vec(),
    ];
    examples.extend(SCRAM.messages.clone().map(String::into_bytes));
    assert!(examples.iter().all(|example| read(example)));
    examples
}
