//! A fuzz target that validates arbitrary bytes as an OAuth token.
//!
//! An input is tried as it is. If it has two lines, they also become the header and the claims of an unsigned and of a
//! signed token, so that changes reach the checks behind Base64 and the signature.

use std::sync::LazyLock;
use std::time::Duration;

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine as _};
use config::security::{JwksConfig, OAuthValidation, Secret, Setting, TlsConfig};
use oauth::Validator;
use tokio::runtime::{Builder, Runtime};

const NOW_MS: i64 = 1_000_000;
const CLAIMS: &str = r#"{"sub":"alice","iss":"i","aud":["a"],"scope":["r","w"],"iat":900,"nbf":900.5,"exp":2e3}"#;

struct Listener {
    key: Ed25519KeyPair,
    validators: [Validator; 2],
    runtime: Runtime,
}

static LISTENER: LazyLock<Listener> = LazyLock::new(|| {
    let key = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
    let x = BASE64.encode(key.public_key());
    let keys = format!(r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","kid":"k","x":"{x}"}}]}}"#);
    // The validator keeps these keys after the file is gone.
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, keys).unwrap();
    let signed = OAuthValidation::Jwks(Box::new(JwksConfig {
        accepts_any_audience: false,
        url: Setting {
            key: "fuzz".into(),
            value: format!("file:{}", file.path().display()),
        },
        tls: TlsConfig::default(),
        refresh: Duration::MAX,
        audiences: vec!["a".into()],
        issuer: Some("i".into()),
        subject_claim: "sub".into(),
        scope_claim: "scope".into(),
        clock_skew: Duration::from_secs(30),
        strimzi: None,
    }));
    let unsigned = OAuthValidation::Unsecured([("unsecuredValidatorRequiredScope".into(), "r".into())].into());
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let validators = [signed, unsigned].map(|rules| runtime.block_on(Validator::start(&rules)).unwrap());
    Listener {
        key,
        validators,
        runtime,
    }
});

/// Returns whether a validator accepts a token that was made from `input`.
pub(crate) fn read(input: &[u8]) -> bool {
    let mut tokens = vec![String::from_utf8_lossy(input).into_owned()];
    if let Some(at) = input.iter().position(|&byte| byte == b'\n') {
        tokens.extend(unsigned_and_signed(&input[..at], &input[at + 1..]));
    }
    let mut is_accepted = false;
    for token in tokens.into_iter().map(Secret::new) {
        for validator in &LISTENER.validators {
            is_accepted |= LISTENER.runtime.block_on(validator.validate(&token, NOW_MS)).is_ok();
        }
    }
    is_accepted
}

pub(crate) fn examples() -> Vec<Vec<u8>> {
    let mut examples = Vec::new();
    for header in [r#"{"alg":"none"}"#, r#"{"alg":"EdDSA","kid":"k","crit":null}"#] {
        let lines = format!("{header}\n{CLAIMS}");
        assert!(read(lines.as_bytes()), "{lines}");
        examples.push(lines);
        examples.extend(unsigned_and_signed(header.as_bytes(), CLAIMS.as_bytes()));
    }
    examples.into_iter().map(String::into_bytes).collect()
}

fn unsigned_and_signed(header: &[u8], claims: &[u8]) -> [String; 2] {
    let text = format!("{}.{}", BASE64.encode(header), BASE64.encode(claims));
    let signature = BASE64.encode(LISTENER.key.sign(text.as_bytes()));
    [format!("{text}."), format!("{text}.{signature}")]
}
