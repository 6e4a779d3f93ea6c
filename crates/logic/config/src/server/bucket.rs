//! The settings of the bucket: where it is, how a node logs in, and what goes into it.

use std::fmt;
use std::num::NonZeroU64;
use std::path::PathBuf;
use std::time::Duration;

use sasl::Secret;

use super::aiven;
use super::restore_choice::{RESTORE_FORMS, RestoreChoice, RestoreOptions};
use crate::error::{ConfigErrors, Warning};
use crate::reader::Reader;
use crate::sources::properties::Properties;
use crate::value::HIDDEN;

pub(super) const URL: &str = "klamm.bucket.url";
pub(super) const ENDPOINT: &str = "klamm.bucket.endpoint";
pub(super) const REGION: &str = "klamm.bucket.region";
pub(super) const ACCESS_KEY: &str = "klamm.bucket.access.key";
pub(super) const SECRET_KEY: &str = "klamm.bucket.secret.key";
pub(super) const SYSTEM_ENABLE: &str = "remote.log.storage.system.enable";
const COPY: &str = "klamm.bucket.copy";
const RESTORE: &str = "klamm.bucket.restore";
const SEAL_KEY: &str = "klamm.bucket.seal.key";
const ENCRYPTION: &str = "klamm.bucket.encryption";
const KMS_KEY_ID: &str = "klamm.bucket.encryption.kms.key.id";
const URL_FORMS: &str = "expected s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///DIRECTORY";
/// A reader of the bucket can try keys without limit, so a short one protects nothing.
const SHORTEST_SEAL_KEY: usize = 32;

/// The bucket of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketConfig {
    /// Where the objects are.
    pub url: BucketUrl,
    /// The store's `http://` or `https://` address, if it isn't the cloud's own.
    pub endpoint: Option<String>,
    /// Whether requests to S3 name the bucket in the path, instead of the host.
    pub is_path_style: bool,
    /// The region of an S3 bucket.
    pub region: Option<String>,
    /// The value of S3's header `x-amz-server-side-encryption`.
    pub encryption: Option<String>,
    /// The KMS key for that encryption.
    pub kms_key_id: Option<String>,
    /// Whether the node may ask its environment and the cloud's metadata service for credentials.
    pub has_cloud_credentials: bool,
    /// S3's access key id, or Azure's account name.
    pub access_key: Option<Secret>,
    /// S3's secret access key, Azure's account key, or the JSON key of a Google service account.
    pub secret_key: Option<Secret>,
    /// Whether the bucket holds all topics and restore points.
    pub copy: bool,
    /// `None` if the drill is turned off.
    pub drill: Option<DrillBudget>,
    /// How long restore points and unused objects stay. At least one hour.
    pub keep: Duration,
    /// Encrypts the metadata's snapshots.
    pub seal_key: Option<Secret>,
    /// The point to which a blank cluster returns.
    pub restore: Option<RestoreChoice>,
    /// How that point is chosen and restored.
    pub restore_options: RestoreOptions,
    /// The number of brokers that a restore waits for, if it isn't that of the lost cluster.
    pub restore_brokers: Option<usize>,
    /// How often a leader looks for records to upload.
    pub task_interval: Duration,
    /// The time between two restore points.
    pub point_interval: Duration,
}

/// How much the cluster may read to check its restore points.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DrillBudget {
    /// The highest rate.
    pub bytes_per_second: NonZeroU64,
    /// The shortest time between the starts of two passes.
    pub interval: Duration,
}

/// The value of `klamm.bucket.url`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BucketUrl {
    /// An absolute path that all nodes share.
    Directory(PathBuf),
    /// A bucket of an object store.
    Store {
        /// The store's protocol.
        kind: StoreKind,
        /// The name of the bucket or container.
        name: String,
        /// The folder in it, without a `/` at either end. It may be empty.
        prefix: String,
    },
}

/// The protocol of an object store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoreKind {
    /// Amazon S3 and its relatives.
    S3,
    /// Google Cloud Storage.
    Google,
    /// Azure Blob Storage.
    Azure,
}

impl StoreKind {
    fn scheme(self) -> &'static str {
        match self {
            Self::S3 => "s3",
            Self::Google => "gs",
            Self::Azure => "az",
        }
    }
}

impl BucketUrl {
    fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://")?;
        if scheme == "file" {
            return rest.starts_with('/').then(|| Self::Directory(rest.into()));
        }
        let mut kinds = [StoreKind::S3, StoreKind::Google, StoreKind::Azure].into_iter();
        let rest = rest.trim_end_matches('/');
        let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        rest.split('/').all(is_name).then_some(Self::Store {
            kind: kinds.find(|kind| kind.scheme() == scheme)?,
            name: name.to_owned(),
            prefix: prefix.to_owned(),
        })
    }
}

impl fmt::Display for BucketUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(path) => write!(f, "file://{}", path.display()),
            Self::Store { kind, name, prefix } if prefix.is_empty() => write!(f, "{}://{name}", kind.scheme()),
            Self::Store { kind, name, prefix } => write!(f, "{}://{name}/{prefix}", kind.scheme()),
        }
    }
}

impl BucketConfig {
    /// Reads only the bucket's keys of a node's properties, for commands that need no node.
    pub fn from_properties(properties: &Properties) -> (Result<Option<Self>, ConfigErrors>, Vec<Warning>) {
        let mut reader = Reader::new(properties);
        reader.errors.retain(|error| is_own_key(error.key()));
        reader.warnings.retain(|warning| is_own_key(warning.key()));
        let config = Self::read(&mut reader);
        reader.finish(config)
    }

    pub(crate) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        if reader.given(URL).is_some() {
            return Self::read_own(reader);
        }
        let is_needed = reader.boolean(COPY) || reader.given(RESTORE).is_some_and(|point| point != "none");
        if !is_needed && !reader.boolean(SYSTEM_ENABLE) {
            return None;
        }
        let translated = aiven::with_own_keys(reader);
        let mut inner = Reader::unchecked(&translated);
        let config = Self::read_own(&mut inner);
        let Some(error) = inner.errors.first() else {
            return config;
        };
        if is_needed {
            reader.errors.extend(inner.errors);
        } else {
            reader.invalid(
                SYSTEM_ENABLE,
                "true",
                format!("tiered storage needs a usable bucket: {error}"),
            );
        }
        None
    }

    fn read_own(reader: &mut Reader<'_>) -> Option<Self> {
        aiven::refuse_encryption(reader);
        let (restore, options) = reader
            .given(RESTORE)
            .and_then(RestoreChoice::parse_with_options)
            .unzip();
        let config = Self {
            url: read_url(reader)?,
            endpoint: read_endpoint(reader),
            is_path_style: reader.boolean("klamm.bucket.path.style"),
            region: reader.given(REGION).map(str::to_owned),
            encryption: reader.given(ENCRYPTION).map(str::to_owned),
            kms_key_id: reader.given(KMS_KEY_ID).map(str::to_owned),
            has_cloud_credentials: reader.given("klamm.bucket.credentials") == Some("cloud"),
            access_key: reader.given(ACCESS_KEY).map(Secret::new),
            secret_key: reader.given(SECRET_KEY).map(Secret::new),
            copy: reader.boolean(COPY),
            drill: read_drill(reader),
            keep: reader.milliseconds("klamm.bucket.keep.ms"),
            seal_key: reader.given(SEAL_KEY).map(Secret::new),
            restore,
            restore_options: options.unwrap_or_default(),
            restore_brokers: reader
                .number("klamm.bucket.restore.brokers")
                .and_then(|count| count.try_into().ok()),
            task_interval: reader.milliseconds("remote.log.manager.task.interval.ms"),
            point_interval: reader.milliseconds("klamm.bucket.point.interval.ms"),
        };
        if let Some(text) = reader.given(RESTORE).filter(|_| config.restore.is_none()) {
            reader.invalid(RESTORE, text, RESTORE_FORMS);
        }
        if let Some(region) = reader.given(REGION).filter(|region| !is_name(region)) {
            reader.invalid(REGION, region, "expected a name, as in eu-central-1");
        }
        if reader.given(SEAL_KEY).is_some_and(|key| key.len() < SHORTEST_SEAL_KEY) {
            let expected = format!("needs at least {SHORTEST_SEAL_KEY} characters: use `openssl rand -base64 32`");
            reader.invalid(SEAL_KEY, HIDDEN, expected);
        }
        if let BucketUrl::Store { kind, .. } = config.url {
            config.check_keys(kind, reader);
        }
        config.check_encryption(reader);
        Some(config)
    }

    /// Encryption that is asked for and wouldn't happen refuses the start (promise ACCESS).
    fn check_encryption(&self, reader: &mut Reader<'_>) {
        let is_s3 = matches!(
            self.url,
            BucketUrl::Store {
                kind: StoreKind::S3,
                ..
            }
        );
        let has_kms = matches!(self.encryption.as_deref(), Some("aws:kms" | "aws:kms:dsse"));
        match self.encryption.as_deref() {
            Some(kind) if !is_s3 => reader.invalid(
                ENCRYPTION,
                kind,
                "only for s3://: set the encryption in the store itself",
            ),
            Some(kind) if !has_kms && kind != "AES256" => {
                reader.invalid(ENCRYPTION, kind, "expected AES256, aws:kms or aws:kms:dsse")
            }
            _ => {}
        }
        if let Some(id) = self.kms_key_id.as_deref().filter(|_| !has_kms) {
            reader.invalid(KMS_KEY_ID, id, "needs klamm.bucket.encryption=aws:kms or aws:kms:dsse");
        }
    }

    fn check_keys(&self, kind: StoreKind, reader: &mut Reader<'_>) {
        let or_cloud = |what| format!("{what}, or klamm.bucket.credentials=cloud for the machine's own identity");
        match (kind, reader.given(ACCESS_KEY)) {
            (StoreKind::S3, None) if !self.has_cloud_credentials => {
                reader.missing(ACCESS_KEY, or_cloud("the access key id"));
            }
            (StoreKind::S3, Some(id)) if !id.bytes().all(|byte| byte.is_ascii_graphic()) => {
                reader.invalid(ACCESS_KEY, HIDDEN, "expected ASCII without spaces");
            }
            (StoreKind::Azure, account) if !account.is_some_and(is_name) => {
                reader.missing(ACCESS_KEY, "the name of the storage account");
            }
            _ => {}
        }
        let secret = match kind {
            StoreKind::S3 => "the secret access key",
            StoreKind::Google => "the JSON key of a service account",
            StoreKind::Azure => "the key of the storage account",
        };
        match (&self.secret_key, self.has_cloud_credentials) {
            (None, false) => reader.missing(SECRET_KEY, or_cloud(secret)),
            (Some(_), true) => reader.invalid(SECRET_KEY, HIDDEN, "leave it out with klamm.bucket.credentials=cloud"),
            (None, true) | (Some(_), false) => {}
        }
    }
}

fn is_own_key(key: &str) -> bool {
    key.starts_with("klamm.bucket.")
}

/// Whether the text can be part of a host name or a path without changing its meaning.
fn is_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.=".contains(&byte);
    !matches!(text, "" | "." | "..") && text.bytes().all(is_allowed)
}

fn read_drill(reader: &Reader<'_>) -> Option<DrillBudget> {
    Some(DrillBudget {
        bytes_per_second: NonZeroU64::new(reader.long("klamm.bucket.drill.bytes.per.second").unsigned_abs())?,
        interval: reader.milliseconds("klamm.bucket.drill.interval.ms"),
    })
}

fn read_url(reader: &mut Reader<'_>) -> Option<BucketUrl> {
    let Some(text) = reader.given(URL) else {
        reader.missing(URL, URL_FORMS);
        return None;
    };
    let url = BucketUrl::parse(text);
    if url.is_none() {
        let expected = format!("{URL_FORMS}; names have letters, digits and - _ . =");
        reader.invalid(URL, shown(text), expected);
    }
    url
}

fn read_endpoint(reader: &mut Reader<'_>) -> Option<String> {
    let text = reader.given(ENDPOINT)?.trim_end_matches('/');
    let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:/[]".contains(&byte);
    if !rest.is_some_and(|rest| !rest.starts_with(['/', ':']) && rest.bytes().all(is_allowed)) {
        let expected = "expected https://HOST:PORT or http://HOST:PORT, without a login or a query";
        reader.invalid(ENDPOINT, shown(text), expected);
    }
    Some(text.to_owned())
}

/// Hides an address with a login or a query, which may hold a key.
fn shown(address: &str) -> &str {
    if address.contains(['@', '?', ';']) {
        HIDDEN
    } else {
        address
    }
}

#[cfg(test)]
#[path = "bucket_tests.rs"]
mod tests;
