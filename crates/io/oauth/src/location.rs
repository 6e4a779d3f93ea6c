//! Reads a JWKS or a token from a file or over HTTP.

use std::fmt;
use std::path::{Path, PathBuf};

use config::security::TlsConfig;
use percent_encoding::percent_decode_str;
use tokio::io::AsyncReadExt as _;

use crate::OAuthError;
use crate::http::{Endpoint, MAX_DOCUMENT_BYTES, Patience};

/// The file or URL from which the identity provider's keys (JWKS) are read.
#[derive(Debug)]
pub(crate) enum Location {
    File(PathBuf),
    Http(Box<Endpoint>),
}

impl Location {
    pub(crate) fn new(url: &str, tls: &TlsConfig, patience: Patience) -> Result<Self, OAuthError> {
        Ok(match url.split_once(':') {
            Some((scheme, path)) if scheme.eq_ignore_ascii_case("file") => {
                let path = path
                    .strip_prefix("//localhost")
                    .or(path.strip_prefix("//"))
                    .unwrap_or(path);
                Self::File(percent_decode_str(path).decode_utf8_lossy().into_owned().into())
            }
            _ => Self::Http(Box::new(Endpoint::new(url, tls, patience)?)),
        })
    }

    pub(crate) async fn read(&self) -> Result<Vec<u8>, OAuthError> {
        match self {
            Self::File(path) => read_file(path).await,
            Self::Http(endpoint) => endpoint.get().await,
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Http(endpoint) => endpoint.fmt(f),
        }
    }
}

pub(crate) async fn read_file(path: &Path) -> Result<Vec<u8>, OAuthError> {
    let mut bytes = Vec::new();
    let read = async {
        tokio::fs::File::open(path)
            .await?
            .take(MAX_DOCUMENT_BYTES as u64 + 1)
            .read_to_end(&mut bytes)
            .await
    };
    match read.await {
        Ok(..=MAX_DOCUMENT_BYTES) => Ok(bytes),
        Ok(_) => Err(OAuthError::refusal(format!(
            "the file has more than {MAX_DOCUMENT_BYTES} bytes"
        ))),
        Err(error) => Err(OAuthError::refusal(format!("can't read the file: {error}"))),
    }
}
