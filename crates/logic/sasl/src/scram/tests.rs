use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::ScramMechanism::{Sha256, Sha512};
use super::*;
use crate::{SaslError, Secret};

#[test]
fn both_halves_send_the_messages_of_rfc_7677() {
    let password = Secret::new("pencil");
    let salt = BASE64_STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
    let credential = ScramCredential::from_password(Sha256, &password, &salt, 4096);
    let client = ScramClient::new(Sha256, "user", false, "rOprNGfwEbeRWgbNEkqO");
    let message = client.first();
    let first = ClientFirst::parse(message.as_bytes()).unwrap();
    let challenge = first.challenge(Sha256, &credential, "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
    // Use the password with a different salt first. The next proof must not reuse the salted password that this call
    // caches.
    let mut password = ScramPassword::new(password);
    client
        .prove(&mut password, b"r=rOprNGfwEbeRWgbNEkqO,s=AAAA,i=4096")
        .unwrap();
    let (proof, expected) = client.prove(&mut password, challenge.message.as_bytes()).unwrap();
    assert!(proof.ends_with(",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="));
    let last = challenge.verify(proof.as_bytes()).unwrap();
    assert_eq!(last, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    assert_eq!(expected.verify(last.as_bytes()), Ok(()));
    assert_eq!(expected.verify(b"v=AAAA"), Err(SaslError::WrongServer));
}

#[test]
fn a_proof_that_is_cut_changed_or_replayed_is_refused() {
    let password = Secret::new("secret");
    let credential = ScramCredential::from_password(Sha512, &password, b"salt", 4096);
    let client = ScramClient::new(Sha512, "a=2C,ü", true, "client");
    let message = client.first();
    let first = ClientFirst::parse(message.as_bytes()).unwrap();
    assert_eq!((first.user.as_str(), first.is_token), ("a=2C,ü", true));
    let challenge = first.challenge(Sha512, &credential, "server");
    let prove = |password| {
        client
            .prove(&mut ScramPassword::new(password), challenge.message.as_bytes())
            .unwrap()
            .0
            .into_bytes()
    };
    let proof = prove(password);
    assert!(challenge.verify(&proof).is_ok());
    for at in 0..proof.len() {
        let mut changed = proof.clone();
        changed[at] ^= 1;
        assert!(
            challenge.verify(&changed).is_err() && challenge.verify(&proof[..at]).is_err(),
            "byte {at}"
        );
    }
    assert!(first.challenge(Sha512, &credential, "later").verify(&proof).is_err());
    assert_eq!(
        challenge.verify(&prove(Secret::new("guess"))),
        Err(SaslError::WrongPassword)
    );
}

#[test]
fn the_first_message_may_have_extensions_but_no_other_user() {
    let user = |message: &str| ClientFirst::parse(message.as_bytes()).map(|first| first.user);
    assert_eq!(user("n,a=bob,m=x,n=bob,r=1,future=2").as_deref(), Ok("bob"));
    assert_eq!(user("n,a=admin,n=bob,r=1"), Err(SaslError::AuthorizationId));
    for wrong in [
        "",
        "y,,n=bob,r=1",
        "n,,n=,r=1",
        "n,,n=b=c,r=1",
        "n,,n=bob",
        "n,,r=1,n=bob",
    ] {
        assert!(matches!(user(wrong), Err(SaslError::Malformed(_))), "{wrong}");
    }
}

#[test]
fn a_server_can_neither_weaken_the_proof_nor_keep_the_client_busy() {
    let client = ScramClient::new(Sha256, "bob", false, "c");
    for wrong in ["r=cs,s=AAAA,i=1", "r=cs,s=AAAA,i=2147483647", "r=s,s=AAAA,i=4096"] {
        assert!(
            client
                .prove(&mut ScramPassword::new(Secret::new("p")), wrong.as_bytes())
                .is_err(),
            "{wrong}"
        );
    }
}
