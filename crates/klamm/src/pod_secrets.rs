//! Reads Kubernetes Secrets for Strimzi's config provider: one GET for each Secret, with the pod's service account.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use admin::client_properties::Machine;
use admin::text_files::read_text;
use anyhow::{Context as _, Result, anyhow, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use config::security::{Setting, Store, TlsConfig};
use config::{Endpoint, ProviderSources};
use http_client::{HttpError, Request, StatusCode, header};
use serde::Deserialize;
use terminal::program::runtime;
use tokio::time::{sleep, timeout};

/// Where Kubernetes mounts `token`, `ca.crt` and `namespace`. `KLAMM_SERVICE_ACCOUNT_DIR` names another directory.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// A Secret holds at most 1 MiB. Base64 and its annotations add to that.
const ANSWER_BYTES_MAX: usize = 4 << 20;
/// After this time the start fails, and Kubernetes repeats it.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
/// The pause before a retry, unless `Retry-After` asks for a longer one.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

type Entries = BTreeMap<String, String>;

/// The machine's files and variables, and the Secrets that its pod may read.
#[derive(Default)]
pub(crate) struct PodSources {
    /// Each Secret is read once, so a key fits its certificate even while both are renewed.
    secrets: RefCell<BTreeMap<String, Result<Entries, String>>>,
}

impl ProviderSources for PodSources {
    fn variable(&self, name: &str) -> Option<String> {
        Machine.variable(name)
    }

    fn real_path(&self, path: &Path) -> Option<PathBuf> {
        Machine.real_path(path)
    }

    fn bytes(&self, path: &Path) -> Result<Vec<u8>, String> {
        Machine.bytes(path)
    }

    fn kubernetes_secret(&self, name: &str) -> Result<Entries, String> {
        let read = || {
            // The caller may be inside a runtime, where a second one can't block.
            let joined = std::thread::scope(|scope| scope.spawn(|| get(name)).join());
            let entries = joined.unwrap_or_else(|_| Err(anyhow!("the request panicked")));
            entries.map_err(|error| format!("{error:#}"))
        };
        let mut secrets = self.secrets.borrow_mut();
        secrets.entry(name.to_owned()).or_insert_with(read).clone()
    }
}

fn get(name: &str) -> Result<Entries> {
    let server = api_server().context("KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT name no API server")?;
    let account = Machine.variable("KLAMM_SERVICE_ACCOUNT_DIR");
    let account = Path::new(account.as_deref().unwrap_or(ACCOUNT));
    let path = match name.split_once('/') {
        Some((namespace, name)) => api_path(namespace, name)?,
        None => api_path(read_text(&account.join("namespace"))?.trim(), name)?,
    };
    let token = read_text(&account.join("token"))?;
    let request = Request::get(format!("https://{server}{path}"))
        .header(header::AUTHORIZATION, format!("Bearer {}", token.trim()))
        .header(header::ACCEPT, "application/json")
        .body(String::new())?;
    let client = tls::Client::new(&TlsConfig {
        truststore: Some(Setting {
            key: "the API server's CA".to_owned(),
            value: Store::File {
                path: account.join("ca.crt"),
                password: None,
            },
        }),
        ..TlsConfig::default()
    })?;
    let mut result = Err(anyhow!(
        "the API server {server} didn't answer within {ANSWER_WITHIN:?}"
    ));
    let attempts = async {
        loop {
            let answer = http_client::send(request.clone(), Some(&*client), ANSWER_BYTES_MAX).await;
            let pause = retry_after(&answer);
            let answer = answer.with_context(|| format!("the request to the API server {server} failed"));
            result = answer.and_then(|answer| entries(answer.status(), answer.body()));
            let Some(pause) = pause else { break };
            sleep(pause).await;
        }
    };
    // After a timeout, the last attempt's error is the result.
    let _ = runtime()?.block_on(async { timeout(ANSWER_WITHIN, attempts).await });
    result
}

/// The pause before the next attempt, if the API server is overloaded or restarting.
fn retry_after(answer: &http_client::Answer) -> Option<Duration> {
    match answer {
        Ok(answer) if answer.status() == StatusCode::TOO_MANY_REQUESTS || answer.status().is_server_error() => {
            let asked = answer.headers().get(header::RETRY_AFTER);
            let seconds = asked.and_then(|value| value.to_str().ok()?.parse().ok());
            Some(Duration::from_secs(seconds.unwrap_or(0)).max(RETRY_PAUSE))
        }
        Ok(_) => None,
        Err(HttpError::Handshake(error)) if error.is_refusal() => None,
        Err(_) => Some(RETRY_PAUSE),
    }
}

fn api_server() -> Option<Endpoint> {
    Some(Endpoint {
        host: Machine.variable("KUBERNETES_SERVICE_HOST")?,
        port: Machine.variable("KUBERNETES_SERVICE_PORT")?.parse().ok()?,
    })
}

/// Only Kubernetes' own letters are accepted, so that a name can't lead to another resource.
fn api_path(namespace: &str, name: &str) -> Result<String> {
    let is_name = |text: &str| {
        let is_allowed = |letter| matches!(letter, 'a'..='z' | '0'..='9' | '-' | '.');
        text.starts_with(char::is_alphanumeric) && text.chars().all(is_allowed)
    };
    ensure!(is_name(namespace) && is_name(name), "expected NAMESPACE/NAME or NAME");
    Ok(format!("/api/v1/namespaces/{namespace}/secrets/{name}"))
}

/// A Secret with its `data`, or a refusal with its `message`.
#[derive(Deserialize)]
struct Answer {
    #[serde(default)]
    data: Entries,
    #[serde(default)]
    message: String,
}

/// Decodes the API server's answer. The parsers' errors are left out, because they may quote the Secret.
fn entries(status: StatusCode, body: &[u8]) -> Result<Entries> {
    let answer = serde_json::from_slice::<Answer>(body).ok();
    let answer = answer.with_context(|| format!("the API server answers {status}, without a Secret"))?;
    ensure!(
        status.is_success(),
        "the API server answers {status}: {}",
        answer.message
    );
    let mut entries = answer.data;
    for (key, value) in &mut entries {
        let bytes = BASE64_STANDARD.decode(value.as_bytes()).ok();
        let bytes = bytes.with_context(|| format!("{key} isn't Base64"))?;
        // Strimzi keeps binary keystores beside the PEM texts.
        *value = String::from_utf8_lossy(&bytes).into_owned();
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_leads_only_to_a_secret() {
        assert_eq!(api_path("a-1", "b.c").unwrap(), "/api/v1/namespaces/a-1/secrets/b.c");
        for name in ["", "..", "b/c", "b?watch", "b%2f"] {
            assert!(api_path("a", name).is_err() && api_path(name, "a").is_err(), "{name}");
        }
    }

    #[test]
    fn a_retry_waits_as_long_as_the_server_asks() {
        let pause = |status: u16, asked: &str| {
            let head = http_client::Response::builder().status(status);
            retry_after(&Ok(head.header(header::RETRY_AFTER, asked).body(Vec::new()).unwrap()))
        };
        assert_eq!(pause(429, "7"), Some(Duration::from_secs(7)));
        assert_eq!(pause(503, "soon"), Some(RETRY_PAUSE));
        assert_eq!(pause(403, "7"), None);
    }

    #[test]
    fn a_binary_entry_does_no_harm_and_no_error_quotes_the_secret() {
        let read = |body: &str| entries(StatusCode::OK, body.as_bytes());
        assert_eq!(read(r#"{"data": {"a": "b25l", "p12": "/w=="}}"#).unwrap()["a"], "one");
        for body in [r#"{"data": "geheim"}"#, r#"{"data": {"a": "geheim!"}}"#, "geheim"] {
            assert!(!format!("{:#}", read(body).unwrap_err()).contains("geheim"), "{body}");
        }
    }
}
