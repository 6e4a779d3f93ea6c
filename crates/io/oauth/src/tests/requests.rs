//! Tests of what an HTTP library would do differently by default.

use super::provider::{PATIENT, Provider, fails};
use crate::OAuthError;
use crate::http::Endpoint;

async fn get(url: &str, trusted: &Provider) -> Result<Vec<u8>, OAuthError> {
    Endpoint::new(url, &trusted.trust, PATIENT)?.get().await
}

#[tokio::test]
async fn a_redirect_is_not_followed() {
    let (provider, other) = (Provider::start("http").await, Provider::start("http").await);
    *provider.response.lock() = format!("HTTP/1.1 307 X\r\nlocation: {}\r\n\r\n", other.url);
    assert!(fails(get(&provider.url, &provider).await, "redirects").is_refusal());
    assert_eq!(other.count(), 0);
}

#[tokio::test]
async fn the_user_of_a_url_is_not_sent_and_errors_lack_the_url() {
    let provider = Provider::start("http").await;
    let url = provider.url.replace("://", "://app:s3cret@");
    for response in ["", "HTTP/1.1 200 X\r\ncontent-length: 9\r\n\r\n{}"] {
        *provider.response.lock() = response.to_owned();
        let error = fails(get(&url, &provider).await, "can't read the response");
        assert!(!error.is_refusal() && !error.to_string().contains("hidden"), "{error}");
    }
    let sent = provider.requests.lock().concat();
    assert!(!sent.contains("authorization") && !sent.contains("s3cret"), "{sent}");
}

#[tokio::test]
async fn only_the_truststore_is_trusted_and_only_for_the_host_of_the_url() {
    let (provider, other) = (Provider::start("https").await, Provider::start("https").await);
    assert!(fails(get(&provider.url, &other).await, "isn't trusted").is_refusal());
    let by_name = provider.url.replace("127.0.0.1", "localhost");
    assert!(fails(get(&by_name, &provider).await, "localhost").is_refusal());
    assert_eq!(provider.count(), 0);
}
