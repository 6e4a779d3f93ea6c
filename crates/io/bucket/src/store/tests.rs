//! Tests on a directory, and with a connector that records requests. No test here opens a socket.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use config::{BucketConfig, Properties};
use futures::TryStreamExt as _;
use object_store::aws::AmazonS3Builder;
use object_store::client::{HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService};
use object_store::{ClientOptions, ObjectStoreExt as _};
use tier::proto::{Block, Piece, Trailer};
use tokio::sync::watch;

use super::backends::Backend;
use super::errors::failure;
use super::guard::{Guard, GuardedConnector};
use super::objects::Objects;
use super::{PART_BYTES, open};
use crate::{Bucket, BucketError, Object, load_block, load_trailer};

const STORE: &str = "https://store.invalid";
/// Takes the place of a cloud's metadata service.
const IDENTITY: &str = "http://identity.invalid";
const S3: &str = "url=s3://logs/a access.key=id secret.key=hush";
const BEGUN: &str = "<InitiateMultipartUploadResult><UploadId>7</UploadId></InitiateMultipartUploadResult>";

/// The status and the body for a request, which is written as `METHOD URL BYTES HEADER=VALUE..`.
type Answer = fn(&str) -> (u16, &'static str);

#[derive(Debug, Clone)]
struct Recorder {
    requests: watch::Sender<Vec<String>>,
    answer: Answer,
}

impl Recorder {
    fn new(answer: Answer) -> Self {
        let requests = watch::Sender::new(Vec::new());
        Self { requests, answer }
    }

    fn bucket(&self, keys: &str) -> Objects {
        let variables = ["AWS_METADATA_ENDPOINT", "AWS_ENDPOINT_URL_S3", "IDENTITY_ENDPOINT"];
        let variables = variables.map(|name| (name.to_owned(), IDENTITY.to_owned()));
        let config = config(format!("endpoint={STORE} {keys}").split(' '));
        Objects::new(Backend::new(&config, variables.into(), Arc::new(self.clone()))).unwrap()
    }

    fn guarded(&self) -> GuardedConnector {
        Guard {
            inner: Arc::new(self.clone()),
            only: Some(STORE.parse().unwrap()),
        }
    }

    fn requests(&self) -> Vec<String> {
        self.requests.borrow().clone()
    }
}

impl HttpConnector for Recorder {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Recorder {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let mut line = format!(
            "{} {} {}",
            request.method(),
            request.uri(),
            request.body().content_length()
        );
        for name in [
            "checksum-sha256",
            "server-side-encryption",
            "server-side-encryption-aws-kms-key-id",
        ] {
            if let Some(value) = request.headers().get(format!("x-amz-{name}")) {
                line = format!("{line} {name}={}", value.to_str().unwrap());
            }
        }
        let (status, body) = (self.answer)(&line);
        self.requests.send_modify(|requests| requests.push(line));
        let mut response = HttpResponse::new(body.to_owned().into());
        *response.status_mut() = status.try_into().unwrap();
        response.headers_mut().insert("content-length", body.len().into());
        response.headers_mut().insert("etag", 1.into());
        response.headers_mut().insert("x-amz-version-id", 1.into());
        Ok(response)
    }
}

fn config<'a>(keys: impl IntoIterator<Item = &'a str>) -> BucketConfig {
    let lines: Vec<_> = keys.into_iter().map(|key| format!("klamm.bucket.{key}")).collect();
    let (config, _) = BucketConfig::from_properties(&Properties::parse(&lines.join("\n")));
    config.unwrap().unwrap()
}

pub(crate) fn directory() -> (tempfile::TempDir, Arc<dyn Bucket>) {
    let directory = tempfile::tempdir().unwrap();
    let url = format!("url=file://{}", directory.path().display());
    (directory, open(&config([url.as_str()]), Vec::new()).unwrap())
}

#[tokio::test]
async fn the_guard_passes_only_the_stores_scheme_host_and_port() {
    let recorder = Recorder::new(|_| (200, ""));
    let client = recorder.guarded().connect(&ClientOptions::new()).unwrap();
    for (url, passes) in [
        ("https://STORE.invalid:443/a", true),
        ("http://store.invalid/a", false),
        ("https://store.invalid:8443/a", false),
        ("https://store.invalid.other.invalid/a", false),
        ("https://store.invalid@other.invalid/a", false),
    ] {
        let mut request = HttpRequest::new(Bytes::new().into());
        *request.uri_mut() = url.parse().unwrap();
        assert_eq!(client.execute(request).await.is_ok(), passes, "{url}");
    }
    assert_eq!(recorder.requests().len(), 1);
}

#[tokio::test]
async fn the_guard_stops_a_store_that_looks_for_credentials() {
    let recorder = Recorder::new(|_| (200, ""));
    let without_keys = AmazonS3Builder::new()
        .with_bucket_name("logs")
        .with_endpoint(STORE)
        .with_metadata_endpoint(IDENTITY)
        .with_http_connector(recorder.guarded());
    let error = failure(without_keys.build().unwrap().head(&"x".into()).await.unwrap_err());
    assert!(
        error.to_string().contains("allows no request to identity.invalid"),
        "{error}"
    );
    assert!(recorder.requests().is_empty());
}

#[tokio::test]
async fn static_keys_reach_only_the_store_whatever_the_environment_says() {
    for keys in [
        S3,
        "url=az://logs/a access.key=account secret.key=hush",
        r#"url=gs://logs/a secret.key={"private_key":"","private_key_id":"","client_email":"","disable_oauth":true}"#,
    ] {
        let recorder = Recorder::new(|_| (200, ""));
        recorder.bucket(keys).put("x", "abc".into()).await.unwrap();
        let requests = recorder.requests().concat().replace("%2F", "/");
        assert_eq!(requests, format!("PUT {STORE}/logs/a/x 3"));
    }
}

#[tokio::test]
async fn cloud_credentials_come_from_the_identity_service() {
    const KEYS: &str = r#"{"AccessKeyId":"a","SecretAccessKey":"b","Token":"c","Expiration":"2200-01-01T00:00:00Z"}"#;
    let recorder = Recorder::new(|request| (200, if request.contains("/role ") { KEYS } else { "role" }));
    let bucket = recorder.bucket("url=s3://logs credentials=cloud");
    bucket.put("x", "abc".into()).await.unwrap();
    let requests = recorder.requests();
    assert!(requests[0].contains(IDENTITY));
    assert_eq!(requests.last(), Some(&format!("PUT {STORE}/logs/x 3")));
}

#[tokio::test]
async fn a_bucket_with_object_lock_gets_checksums_from_its_first_refusal_on() {
    let recorder = Recorder::new(|request| {
        let is_refused = request.starts_with("PUT") && !request.contains("checksum-sha256");
        (
            if is_refused { 400 } else { 200 },
            "<R><UploadId>7</UploadId><ETag>1</ETag></R>",
        )
    });
    let bucket = recorder.bucket(S3);
    bucket.put("x", "abc".into()).await.unwrap();
    bucket.put("y", "abc".into()).await.unwrap();
    assert_eq!(recorder.requests().len(), 3);
    let (bucket, large) = (recorder.bucket(S3), Bytes::from(vec![0; PART_BYTES + 1]));
    bucket.put("x", large.clone()).await.unwrap_err();
    bucket.put("x", large).await.unwrap();
}

#[tokio::test]
async fn a_version_counts_only_if_it_can_be_read() {
    let recorder = Recorder::new(|request| match request.split_once("?versionId=1") {
        Some((start, _)) => (start.rsplit('/').next().unwrap().parse().unwrap(), ""),
        None => (200, ""),
    });
    for (status, expected) in [("200", Some(true)), ("404", Some(false)), ("403", None), ("501", None)] {
        let bucket = recorder.bucket(S3);
        bucket.put(status, "abc".into()).await.unwrap();
        assert_eq!(bucket.keeps_version(status).await.unwrap().ok(), expected, "{status}");
    }
}

#[tokio::test]
async fn without_path_style_the_host_names_the_bucket() {
    let recorder = Recorder::new(|_| (200, ""));
    let keys = format!("{S3} path.style=false");
    recorder.bucket(&keys).put("x", "abc".into()).await.unwrap();
    let numeric = recorder.bucket(&format!("{keys} endpoint=http://127.0.0.1:1"));
    let error = numeric.put("x", "abc".into()).await.unwrap_err();
    assert!(error.to_string().contains("a host name"), "{error}");
    assert_eq!(recorder.requests(), ["PUT https://logs.store.invalid/a/x 3"]);
}

#[tokio::test]
async fn static_keys_can_ask_for_encryption() {
    let recorder = Recorder::new(|_| (200, ""));
    let bucket = recorder.bucket(&format!("{S3} encryption=aws:kms encryption.kms.key.id=alias/a"));
    bucket.put("x", "abc".into()).await.unwrap();
    let headers = "server-side-encryption=aws:kms server-side-encryption-aws-kms-key-id=alias/a";
    assert_eq!(recorder.requests(), [format!("PUT {STORE}/logs/a/x 3 {headers}")]);
}

#[tokio::test]
async fn the_clouds_variables_name_the_endpoint() {
    for (of_s3, expected) in [("", "http://all.invalid"), (STORE, STORE)] {
        let variables = [
            ("AWS_ACCESS_KEY_ID", "id"),
            ("AWS_SECRET_ACCESS_KEY", "hush"),
            ("AWS_METADATA_ENDPOINT", IDENTITY),
            ("AWS_ENDPOINT_URL", "http://all.invalid/"),
            ("AWS_ENDPOINT_URL_S3", of_s3),
        ];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let (recorder, config) = (
            Recorder::new(|_| (200, "")),
            config(["url=s3://logs", "credentials=cloud"]),
        );
        let bucket = Objects::new(Backend::new(&config, variables.into(), Arc::new(recorder.clone()))).unwrap();
        bucket.put("x", "abc".into()).await.unwrap();
        assert_eq!(recorder.requests(), [format!("PUT {expected}/logs/x 3")]);
    }
}

#[tokio::test]
async fn an_external_account_is_refused_with_a_way_on() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, r#"{"type": "external_account"}"#).unwrap();
    let variables = vec![(
        "GOOGLE_APPLICATION_CREDENTIALS".to_owned(),
        file.path().display().to_string(),
    )];
    let (recorder, config) = (
        Recorder::new(|_| (200, "")),
        config(["url=gs://logs", "credentials=cloud"]),
    );
    let error = Backend::new(&config, variables, Arc::new(recorder))
        .store()
        .await
        .unwrap_err();
    assert!(error.to_string().contains("a service account's key"), "{error}");
}

#[tokio::test]
async fn errors_keep_only_the_status_and_the_code() {
    let cases: [(Answer, _, _); 4] = [
        (
            |_| (403, "<Code>ExpiredToken</Code><Token>hush</Token>"),
            BucketError::Denied("403 Forbidden (ExpiredToken)".into()),
            1,
        ),
        (|_| (404, "<Code>NoSuchKey</Code>"), BucketError::Missing("x".into()), 1),
        (
            |_| (404, "<Code>NoSuchBucket</Code>"),
            BucketError::Unavailable("404 Not Found (NoSuchBucket)".into()),
            1,
        ),
        (
            |_| (503, "hush"),
            BucketError::Unavailable("503 Service Unavailable".into()),
            4,
        ),
    ];
    for (answer, expected, attempts) in cases {
        let recorder = Recorder::new(answer);
        assert_eq!(recorder.bucket(S3).get("x", None).await, Err(expected));
        assert_eq!(recorder.requests().len(), attempts);
    }
}

#[tokio::test]
async fn no_call_quotes_a_refusal_or_an_unusable_key() {
    for keys in [
        S3,
        "url=gs://logs secret.key=\"hush\"",
        "url=az://logs access.key=a secret.key=hush!",
    ] {
        let bucket = Recorder::new(|_| (403, "hush")).bucket(keys);
        for error in [
            bucket.put("x", "abc".into()).await.unwrap_err(),
            bucket.put("x", vec![0; PART_BYTES + 1].into()).await.unwrap_err(),
            bucket.list("").try_next().await.unwrap_err(),
            bucket.folders().await.unwrap_err(),
            bucket.delete(vec!["x".into()]).await.unwrap_err(),
        ] {
            assert!(
                matches!(&error, BucketError::Denied(text) if !text.contains("hush")),
                "{error}"
            );
        }
    }
}

#[tokio::test]
async fn an_upload_with_a_failed_part_is_aborted_and_never_completed() {
    let recorder = Recorder::new(|request| (if request.contains("partNumber=1") { 400 } else { 200 }, BEGUN));
    let bucket = recorder.bucket(S3);
    let mut upload = bucket.begin("x").await.unwrap();
    upload.write("abc".into()).await.unwrap();
    assert!(upload.write(vec![0; 5 * PART_BYTES].into()).await.is_err());
    assert!(upload.finish().await.is_err());
    let mut requests = recorder.requests.subscribe();
    let aborted = requests.wait_for(|all| all.iter().any(|request| request.starts_with("DELETE")));
    let all = aborted.await.unwrap().clone();
    assert_eq!(all.iter().filter(|request| request.starts_with("POST")).count(), 1);
    let mut parts = all.iter().filter(|request| request.starts_with("PUT"));
    assert!(parts.all(|part| part.ends_with(&format!(" {PART_BYTES}"))));
}

#[tokio::test]
async fn objects_of_any_size_are_read_whole_and_in_ranges() {
    let (_directory, bucket) = directory();
    let content = Bytes::from(b"abcdefg".repeat(PART_BYTES / 3));
    for size in [0, 1, PART_BYTES, PART_BYTES + 1, content.len()] {
        bucket.put("x", content.slice(..size)).await.unwrap();
        assert!(bucket.get("x", None).await.unwrap() == content[..size], "{size}");
        let end = size as u64;
        assert!(bucket.get("x", Some(end / 3..end)).await.unwrap() == content[size / 3..size]);
        for range in [0..end + 1, end..end + 1] {
            assert!(matches!(
                bucket.get("x", Some(range)).await,
                Err(BucketError::Damaged { .. })
            ));
        }
    }
}

#[tokio::test]
async fn a_folder_is_listed_and_deleted_across_pages() {
    let (directory, bucket) = directory();
    bucket.put("g/pieces/0", "abc".into()).await.unwrap();
    bucket.put("g2/x", "abc".into()).await.unwrap();
    for name in 1..1001 {
        std::fs::write(directory.path().join(format!("g/pieces/{name}")), "").unwrap();
    }
    assert_eq!(bucket.folders().await.unwrap(), ["g", "g2"]);
    let mut names: Vec<_> = bucket
        .list("g/")
        .map_ok(|found| found.name)
        .try_collect()
        .await
        .unwrap();
    assert_eq!(names.len(), 1001);
    names.insert(0, "g/missing".into());
    bucket.delete(names).await.unwrap();
    let left: Vec<Object> = bucket.list("").try_collect().await.unwrap();
    assert_eq!((left.len(), left[0].name.as_str(), left[0].size), (1, "g2/x", 3));
    assert_eq!(bucket.list("none").try_next().await, Ok(None));
}

#[tokio::test]
async fn a_directory_that_is_gone_is_no_empty_bucket() {
    let (directory, bucket) = directory();
    assert_eq!(bucket.get("x", None).await, Err(BucketError::Missing("x".into())));
    directory.close().unwrap();
    assert!(matches!(bucket.get("x", None).await, Err(BucketError::Unavailable(_))));
    assert!(bucket.folders().await.is_err());
    assert!(bucket.put("x", "abc".into()).await.is_err());
}

#[tokio::test]
async fn a_changed_or_swapped_piece_is_damaged() {
    let (_directory, bucket) = directory();
    let block = Block {
        size_bytes: 3,
        crc: types::crc32c(b"abc"),
        ..Block::default()
    };
    for (batches, name, is_sound) in [(b"abc", "x", true), (b"abd", "y", false)] {
        let trailer = tier::encode(&Trailer {
            name: name.into(),
            ..Trailer::default()
        });
        let piece = Piece {
            name: "x".into(),
            size_bytes: 3,
            trailer_bytes: trailer.len() as u64,
            ..Piece::default()
        };
        bucket
            .put("x", [&batches[..], &trailer[..]].concat().into())
            .await
            .unwrap();
        assert_eq!(load_trailer(&*bucket, &piece).await.is_ok(), is_sound);
        assert_eq!(load_block(&*bucket, &piece, &block).await.is_ok(), is_sound);
    }
}
