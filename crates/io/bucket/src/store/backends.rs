//! Builds the store that the configuration names. Only `klamm.bucket.credentials=cloud` reads the environment.

use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use config::security::Secret;
use config::{BucketConfig, BucketUrl, StoreKind};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredential, Checksum};
use object_store::azure::{AzureAccessKey, AzureCredential, MicrosoftAzureBuilder};
use object_store::client::HttpConnector;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::prefix::PrefixStore;
use object_store::{
    ClientOptions, ObjectStore, ObjectStoreExt as _, PutPayload, RetryConfig, StaticCredentialProvider,
};
use reqwest::Url;
use tokio::sync::OnceCell;

use super::errors::{failure, is_malformed};
use super::guard::{Guard, GuardedConnector};
use crate::BucketError;

/// Callers try again without end, and report the failure meanwhile. So the store gives up early.
const RETRIES: usize = 3;
/// On a slow link, a part may fail after minutes. Without a retry, its whole piece would go up again.
const RETRY_TIMEOUT: Duration = Duration::from_secs(600);
const NO_FEDERATION: &str = "Klamm can't use Google's external_account files: name a service account's key in \
    GOOGLE_APPLICATION_CREDENTIALS, or unset it to use the machine's own identity";

pub(super) type Store = Arc<dyn ObjectStore>;

/// A store that is built at its first use, so that it can't delay or refuse a node's start (TIER-5).
pub(super) struct Backend {
    config: BucketConfig,
    variables: Vec<(String, Secret)>,
    connector: Arc<dyn HttpConnector>,
    /// Without and with checksums on writes. S3's Object Lock demands them, and some of S3's relatives refuse them.
    stores: [OnceCell<Store>; 2],
    sends_checksums: AtomicBool,
    pub(super) first_write: OnceLock<Written>,
}

/// An object that was written to S3.
pub(super) struct Written {
    pub(super) path: object_store::path::Path,
    pub(super) version: Option<String>,
}

impl Backend {
    pub(super) fn new(
        config: &BucketConfig,
        variables: Vec<(String, String)>,
        connector: Arc<dyn HttpConnector>,
    ) -> Self {
        let variables = variables.into_iter().filter(|_| config.has_cloud_credentials);
        let mut backend = Self {
            config: config.clone(),
            variables: variables.map(|(name, value)| (name, Secret::new(value))).collect(),
            connector,
            stores: Default::default(),
            sends_checksums: AtomicBool::new(false),
            first_write: OnceLock::new(),
        };
        if config.endpoint.is_none() {
            backend.config.endpoint = backend
                .endpoint_variable()
                .map(|url| url.trim_end_matches('/').to_owned());
        }
        backend
    }

    pub(super) async fn store(&self) -> Result<Store, BucketError> {
        self.store_with(self.sends_checksums()).await
    }

    pub(super) async fn store_with(&self, checksums: bool) -> Result<Store, BucketError> {
        if let BucketUrl::Directory(path) = &self.config.url {
            check_directory(path).await?;
        }
        let store = &self.stores[usize::from(checksums)];
        store.get_or_try_init(|| async { self.build(checksums) }).await.cloned()
    }

    pub(super) fn sends_checksums(&self) -> bool {
        self.sends_checksums.load(Ordering::Relaxed)
    }

    /// Turns checksums on or off if S3 has refused the form of a write. Returns whether it has.
    pub(super) fn on_write_error(&self, had_checksum: bool, error: &object_store::Error) -> bool {
        let is_refused = self.is_s3() && is_malformed(error);
        if is_refused {
            self.sends_checksums.store(!had_checksum, Ordering::Relaxed);
        }
        is_refused
    }

    /// Writes an object with one request.
    pub(super) async fn put(&self, path: &object_store::path::Path, payload: PutPayload) -> Result<(), BucketError> {
        let checksums = self.sends_checksums();
        let mut written = self.store_with(checksums).await?.put(path, payload.clone()).await;
        if written
            .as_ref()
            .is_err_and(|error| self.on_write_error(checksums, error))
        {
            written = self.store_with(!checksums).await?.put(path, payload).await;
        }
        let version = written.map_err(failure)?.version;
        if self.is_s3() {
            self.first_write.get_or_init(|| Written {
                path: path.clone(),
                version: version.filter(|id| id != "null"),
            });
        }
        Ok(())
    }

    fn is_s3(&self) -> bool {
        matches!(
            self.config.url,
            BucketUrl::Store {
                kind: StoreKind::S3,
                ..
            }
        )
    }

    /// The object's file, if the store is a directory.
    pub(super) fn file_of(&self, name: &str) -> Option<PathBuf> {
        match &self.config.url {
            BucketUrl::Directory(path) => Some(path.join(name)),
            BucketUrl::Store { .. } => None,
        }
    }

    fn build(&self, checksums: bool) -> Result<Store, BucketError> {
        let (kind, name, prefix) = match &self.config.url {
            BucketUrl::Store { kind, name, prefix } => (*kind, name, prefix),
            BucketUrl::Directory(path) => {
                let files = LocalFileSystem::new_with_prefix(path).map_err(failure)?;
                return Ok(Arc::new(files.with_fsync(true)));
            }
        };
        let mut endpoint = self.endpoint(kind);
        // An address from a variable may hold a key, so the error doesn't quote it.
        let is_valid = |url: &Url| url.has_host() && !endpoint.contains(['@', '?', ' ']);
        let mut url = Url::parse(&endpoint).ok().filter(is_valid).ok_or_else(|| {
            BucketError::Unavailable("the store's endpoint isn't an address like https://HOST:PORT".to_owned())
        })?;
        if self
            .endpoint_variable()
            .is_some_and(|named| named.trim_end_matches('/') == endpoint)
        {
            tracing::info!(%url, "the bucket's endpoint is that of the cloud's variables");
        }
        if kind == StoreKind::S3 && !self.config.is_path_style {
            endpoint = endpoint.replacen("://", &format!("://{name}."), 1);
            url = Url::parse(&endpoint).map_err(|_| {
                BucketError::Unavailable("klamm.bucket.path.style=false needs an endpoint with a host name".to_owned())
            })?;
        }
        let guard = Guard {
            inner: Arc::clone(&self.connector),
            only: (!self.config.has_cloud_credentials).then_some(url),
        };
        let store = match kind {
            StoreKind::S3 => self.s3(name, &endpoint, guard, checksums),
            StoreKind::Google => self.google(name, &endpoint, guard),
            StoreKind::Azure => self.azure(name, &endpoint, guard),
        };
        Ok(Arc::new(PrefixStore::new(store?, prefix.as_str())))
    }

    fn endpoint(&self, kind: StoreKind) -> String {
        self.config.endpoint.clone().unwrap_or_else(|| match kind {
            StoreKind::S3 => format!("https://s3.{}.amazonaws.com", self.region()),
            StoreKind::Google => "https://storage.googleapis.com".to_owned(),
            StoreKind::Azure => format!("https://{}.blob.core.windows.net", self.access_key()),
        })
    }

    /// The endpoint that the cloud's variables name.
    fn endpoint_variable(&self) -> Option<&str> {
        let BucketUrl::Store { kind, .. } = &self.config.url else {
            return None;
        };
        let is_ignored = self.variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS");
        let names: &[&str] = match kind {
            StoreKind::S3 if is_ignored.is_some_and(|value| value.eq_ignore_ascii_case("true")) => &[],
            StoreKind::S3 => &["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"],
            StoreKind::Google => &["GOOGLE_BASE_URL"],
            StoreKind::Azure => &["AZURE_STORAGE_ENDPOINT"],
        };
        names
            .iter()
            .find_map(|name| self.variable(name).filter(|url| !url.is_empty()))
    }

    fn s3(&self, name: &str, endpoint: &str, guard: GuardedConnector, checksums: bool) -> Result<Store, BucketError> {
        let mut builder = self
            .with_variables("AWS_", AmazonS3Builder::new(), AmazonS3Builder::with_config)
            .with_bucket_name(name)
            .with_region(self.region())
            .with_config(AmazonS3ConfigKey::S3Endpoint, endpoint)
            .with_virtual_hosted_style_request(!self.config.is_path_style)
            // TLS protects the body, so its hash would only cost time.
            .with_unsigned_payload(!is_plain(&self.config))
            .with_client_options(self.options())
            .with_retry(retries())
            .with_http_connector(guard);
        if checksums {
            builder = builder.with_checksum_algorithm(Checksum::SHA256);
        }
        for (key, value) in [
            ("aws_server_side_encryption", &self.config.encryption),
            ("aws_sse_kms_key_id", &self.config.kms_key_id),
        ] {
            if let Some(value) = value {
                builder = builder.with_config(key.parse::<AmazonS3ConfigKey>().map_err(failure)?, value);
            }
        }
        if let Some(secret) = self.static_secret() {
            builder = builder.with_credentials(Arc::new(StaticCredentialProvider::new(AwsCredential {
                key_id: self.access_key().to_owned(),
                secret_key: secret.to_owned(),
                token: None,
            })));
        }
        Ok(Arc::new(builder.build().map_err(failure)?))
    }

    fn google(&self, name: &str, endpoint: &str, guard: GuardedConnector) -> Result<Store, BucketError> {
        let builder = self
            .with_variables(
                "GOOGLE_",
                GoogleCloudStorageBuilder::new(),
                GoogleCloudStorageBuilder::with_config,
            )
            .with_bucket_name(name)
            .with_base_url(endpoint)
            .with_client_options(self.options())
            .with_retry(retries())
            .with_http_connector(guard);
        // A service account signs its own tokens, so it needs no other host.
        let built = match self.static_secret() {
            Some(key) => builder
                .with_service_account_key(key)
                .build()
                .map_err(|error| match error {
                    object_store::Error::Generic { store: "HTTP", .. } => failure(error),
                    _ => unusable_key("the JSON key of a service account"),
                }),
            None => builder.build().map_err(|error| match error {
                error if error.to_string().contains("`external_account") => {
                    BucketError::Denied(NO_FEDERATION.to_owned())
                }
                error => failure(error),
            }),
        };
        Ok(Arc::new(built?))
    }

    fn azure(&self, name: &str, endpoint: &str, guard: GuardedConnector) -> Result<Store, BucketError> {
        let mut builder = self
            .with_variables(
                "AZURE_",
                MicrosoftAzureBuilder::new(),
                MicrosoftAzureBuilder::with_config,
            )
            .with_container_name(name)
            .with_account(self.access_key())
            .with_endpoint(endpoint.to_owned())
            .with_client_options(self.options())
            .with_retry(retries())
            .with_http_connector(guard);
        if let Some(address) = self.variable("IDENTITY_ENDPOINT") {
            builder = builder.with_msi_endpoint(address);
        }
        if let Some(secret) = self.static_secret() {
            let key = AzureAccessKey::try_new(secret).map_err(|_| unusable_key("an account key in Base64"))?;
            builder =
                builder.with_credentials(Arc::new(StaticCredentialProvider::new(AzureCredential::AccessKey(key))));
        }
        Ok(Arc::new(builder.build().map_err(failure)?))
    }

    /// Passes the variables that begin with `prefix`, and that `object_store` knows, to a builder.
    fn with_variables<B, K: FromStr>(&self, prefix: &str, builder: B, set: fn(B, K, String) -> B) -> B {
        let own = self.variables.iter().filter(|(name, _)| name.starts_with(prefix));
        own.fold(builder, |builder, (name, value)| {
            match name.to_ascii_lowercase().parse() {
                Ok(key) => set(builder, key, value.expose().to_owned()),
                Err(_) => builder,
            }
        })
    }

    fn variable(&self, wanted: &str) -> Option<&str> {
        let found = self.variables.iter().find(|(name, _)| name == wanted);
        found.map(|(_, value)| value.expose())
    }

    fn region(&self) -> &str {
        let of_cloud = || {
            self.variable("AWS_REGION")
                .or_else(|| self.variable("AWS_DEFAULT_REGION"))
        };
        self.config.region.as_deref().or_else(of_cloud).unwrap_or("us-east-1")
    }

    fn access_key(&self) -> &str {
        self.config.access_key.as_ref().map_or("", Secret::expose)
    }

    /// `None` only with the cloud's credentials. A missing key is empty, so that no builder looks for another.
    fn static_secret(&self) -> Option<&str> {
        let secret = self.config.secret_key.as_ref().map_or("", Secret::expose);
        (!self.config.has_cloud_credentials).then_some(secret)
    }

    fn options(&self) -> ClientOptions {
        ClientOptions::new().with_allow_http(is_plain(&self.config))
    }
}

/// Whether the store is reached without TLS.
pub(super) fn is_plain(config: &BucketConfig) -> bool {
    config.endpoint.as_ref().is_some_and(|url| url.starts_with("http://"))
}

fn retries() -> RetryConfig {
    RetryConfig {
        max_retries: RETRIES,
        retry_timeout: RETRY_TIMEOUT,
        ..RetryConfig::default()
    }
}

/// A parser's own message could quote the key.
fn unusable_key(expected: &str) -> BucketError {
    BucketError::Denied(format!("klamm.bucket.secret.key isn't {expected}"))
}

/// An unmounted directory must neither look like an empty bucket, nor be created anew on the disk below it.
async fn check_directory(path: &Path) -> Result<(), BucketError> {
    let reason = match tokio::fs::metadata(path).await {
        Ok(found) if found.is_dir() => return Ok(()),
        Ok(_) => "not a directory".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(BucketError::Unavailable(format!("{}: {reason}", path.display())))
}
