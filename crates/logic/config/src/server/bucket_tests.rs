//! Tests of the bucket's keys, and of those of Aiven's plugin.

use super::*;
use crate::BrokerDefaults;
use crate::describe::describe_broker;

const S3: &str = "klamm.bucket.url=s3://logs/a/b/\nklamm.bucket.access.key=hush-id\nklamm.bucket.secret.key=hush\n";
const AIVEN: &str = "remote.log.storage.system.enable=true\nrsm.config.storage.s3.bucket.name=logs\n\
    rsm.config.key.prefix=prod/\nrsm.config.storage.s3.endpoint.url=http://127.0.0.1:9\n\
    rsm.config.storage.aws.access.key.id=hush-id\nrsm.config.storage.aws.secret.access.key=hush\n";

fn read(base: &str, more: &str) -> (Result<Option<BucketConfig>, ConfigErrors>, Vec<Warning>) {
    BucketConfig::from_properties(&Properties::parse(&format!("{base}{more}")))
}

#[test]
fn the_url_alone_turns_the_bucket_on() {
    assert_eq!(read("", ""), (Ok(None), Vec::new()));
    let config = read(S3, "").0.unwrap().unwrap();
    assert_eq!(config.url.to_string(), "s3://logs/a/b");
    assert!(!config.copy && !config.has_cloud_credentials);
    let config = read("", "klamm.bucket.url=file:///mnt/a b").0.unwrap().unwrap();
    assert_eq!(config.url, BucketUrl::Directory("/mnt/a b".into()));
}

#[test]
fn a_wrong_value_is_refused_by_its_key_without_showing_a_secret() {
    for (key, value) in [
        (URL, "logs"),
        (URL, "s3://"),
        (URL, "s3://logs/../other"),
        (URL, "s3://id:hush@logs"),
        (URL, "az://logs?sig=hush"),
        (URL, "file://relative"),
        (ENDPOINT, "store:9000"),
        (ENDPOINT, "https://id:hush@store"),
        (REGION, "other.invalid/"),
        (ACCESS_KEY, ""),
        (ACCESS_KEY, "hush\\nhush"),
        (SECRET_KEY, ""),
        (SEAL_KEY, "hush"),
        (ENCRYPTION, "true"),
        (KMS_KEY_ID, "alias/a"),
        ("klamm.bucket.credentials", "auto"),
        ("klamm.bucket.keep.ms", "1000"),
        ("rsm.config.encryption.enabled", "true"),
    ] {
        let errors = read(S3, &format!("{key}={value}")).0.unwrap_err();
        assert_eq!(errors.0[0].key(), key, "{value}");
        assert!(!errors.to_string().contains("hush"), "{errors}");
    }
}

#[test]
fn a_copy_or_a_restore_needs_a_bucket() {
    for line in ["klamm.bucket.copy=true", "klamm.bucket.restore=latest"] {
        assert_eq!(read("", line).0.unwrap_err().0[0].key(), URL);
    }
}

#[test]
fn secrets_are_neither_printed_nor_described() {
    let properties = Properties::parse(&format!("{S3}{AIVEN}klamm.bucket.seal.key={}", "hush".repeat(8)));
    let config = BucketConfig::from_properties(&properties).0.unwrap();
    let described = describe_broker(&BrokerDefaults::new(properties.clone()));
    assert!(!format!("{config:?} {properties:?} {described:?}").contains("hush"));
}

#[test]
fn the_plugins_keys_name_the_bucket() {
    let config = read(AIVEN, "klamm.bucket.access.key=own").0.unwrap().unwrap();
    assert_eq!(config.url.to_string(), "s3://logs/prod/klamm");
    assert_eq!(config.endpoint.as_deref(), Some("http://127.0.0.1:9"));
    assert_eq!(config.access_key, Some(Secret::new("own")));
    assert_eq!(config.secret_key, Some(Secret::new("hush")));
    assert_eq!(read(AIVEN, "remote.log.storage.system.enable=false").0, Ok(None));
}

#[test]
fn tiered_storage_without_a_usable_bucket_refuses_the_start() {
    for line in [
        "rsm.config.storage.s3.bucket.name=",
        "rsm.config.storage.aws.secret.access.key=",
        "rsm.config.encryption.enabled=true",
    ] {
        let error = read(AIVEN, line).0.unwrap_err().to_string();
        assert!(
            error.contains("needs a usable bucket") && !error.contains("hush"),
            "{error}"
        );
        assert!(read(AIVEN, &format!("{line}\nklamm.bucket.copy=true")).0.is_err());
    }
}
