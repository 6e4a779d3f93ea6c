//! An identity provider for tests: an HTTP server and signing keys.

use std::fmt::{Debug, Display};
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use config::security::{Secret, Setting, Store, TlsConfig};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::OAuthError;
use crate::http::Patience;
use crate::jwt::encode;

pub(super) const NOW: i64 = 1_800_000_000;
pub(super) const NOW_MS: i64 = NOW * 1000;
pub(super) const PATIENT: Patience = Patience {
    per_request: Duration::from_hours(1),
    at_start: Duration::from_hours(1),
};

pub(super) fn setting<T>(value: T) -> Setting<T> {
    Setting {
        key: "the.key".into(),
        value,
    }
}

#[track_caller]
pub(super) fn fails<T: Debug>(result: Result<T, OAuthError>, part: &str) -> OAuthError {
    let error = result.unwrap_err();
    assert!(error.to_string().contains(part), "expected `{part}` in: {error}");
    error
}

pub(super) struct Provider {
    pub(super) url: String,
    pub(super) trust: TlsConfig,
    pub(super) requests: Mutex<Vec<String>>,
    pub(super) response: Mutex<String>,
}

impl Provider {
    pub(super) async fn start(scheme: &'static str) -> Arc<Self> {
        let authority = tls::Authority::new("provider CA").unwrap();
        let store = |pem| Some(setting(Store::Pem(Secret::new(pem))));
        let keystore = store(authority.issue("provider", &["127.0.0.1"]).unwrap());
        let server = tls::Server::new(&TlsConfig {
            keystore,
            ..TlsConfig::default()
        })
        .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let provider = Arc::new(Self {
            url: format!("{scheme}://{}/path?tenant=hidden", listener.local_addr().unwrap()),
            trust: TlsConfig {
                truststore: store(authority.certificate_pem()),
                ..TlsConfig::default()
            },
            requests: Mutex::default(),
            response: Mutex::default(),
        });
        let serving = Arc::clone(&provider);
        tokio::spawn(async move {
            while let Ok((tcp, _)) = listener.accept().await {
                if scheme == "http" {
                    let _ = serving.serve(tls::Stream::plain(tcp)).await;
                } else if let Ok(accepted) = server.accept(tcp).await {
                    let _ = serving.serve(accepted.stream).await;
                }
            }
        });
        provider
    }

    pub(super) fn answer(&self, status: u16, body: impl Display) {
        let body = body.to_string();
        *self.response.lock() = format!("HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    }

    pub(super) fn publish(&self, keys: &[&Signer]) {
        self.answer(
            200,
            json!({ "keys": keys.iter().map(|key| key.jwk()).collect::<Vec<_>>() }),
        );
    }

    pub(super) fn count(&self) -> usize {
        self.requests.lock().len()
    }

    async fn serve(&self, mut stream: tls::Stream) -> std::io::Result<()> {
        let mut request = String::new();
        while !request.ends_with("\r\n\r\n") {
            request.push(stream.read_u8().await?.into());
        }
        let length = request
            .lines()
            .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        (&mut stream)
            .take(length.unwrap_or(0))
            .read_to_string(&mut request)
            .await?;
        self.requests.lock().push(request);
        let response = self.response.lock().clone();
        stream.write_all(response.as_bytes()).await?;
        stream.shutdown().await
    }
}

pub(super) struct Signer(&'static str, EcdsaKeyPair);

impl Signer {
    pub(super) fn new(id: &'static str) -> Self {
        Self(id, EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap())
    }

    pub(super) fn jwk(&self) -> Value {
        let (x, y) = self.1.public_key().as_ref()[1..].split_at(32);
        json!({ "kty": "EC", "crv": "P-256", "kid": self.0, "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y) })
    }

    pub(super) fn sign(&self, claims: &Value) -> Secret {
        self.sign_with_header(&json!({ "alg": "ES256", "kid": self.0 }), claims)
    }

    pub(super) fn sign_with_header(&self, header: &Value, claims: &Value) -> Secret {
        token(header, claims, |bytes| {
            self.1.sign(&SystemRandom::new(), bytes).unwrap()
        })
    }
}

pub(super) fn token<S: AsRef<[u8]>>(header: &Value, claims: &Value, sign: impl FnOnce(&[u8]) -> S) -> Secret {
    let signed = format!("{}.{}", encode(header), encode(claims));
    Secret::new(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(sign(signed.as_bytes()))))
}

pub(super) fn claims() -> Value {
    json!({ "sub": "alice", "iss": "issuer", "aud": "kafka", "scope": "read", "iat": NOW - 100, "exp": NOW + 100 })
}
