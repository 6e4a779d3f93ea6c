//! `klamm bucket check` on a directory.

use std::fs;

use bucket::catalogue::{PointName, encode_snapshot};
use clap::Parser;
use config::BucketConfig;
use metadata::MetadataImage;
use tempfile::TempDir;
use tier::proto::{Journal, JournalBlock, JournalTrailer, Point};
use types::{Answer, TimestampMs};

use super::check::{CheckOptions, CheckRequest, check};
use super::own_node::OwnNode;

const NOW: i64 = 1_000_000;

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    options: CheckOptions,
}

struct Store {
    folder: TempDir,
    config: BucketConfig,
    node: OwnNode,
}

impl Store {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let url = format!("file://{}", folder.path().display());
        let properties = [("klamm.bucket.url", url), ("klamm.bucket.copy", "true".to_owned())];
        let (config, _) = BucketConfig::from_properties(&properties.into_iter().collect());
        Self {
            folder,
            config: config.unwrap().unwrap(),
            node: OwnNode::default(),
        }
    }

    fn put(&self, name: &str, content: &[u8]) {
        let path = self.folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    /// Writes a point with one journal, which `harm` may change.
    fn point(&self, generation: &str, time_ms: i64, is_complete: bool, harm: fn(&mut Vec<u8>)) {
        let [name, snapshot, random] =
            ["journals", "snapshots", "points"].map(|kind| format!("{generation}/{kind}/{time_ms}"));
        let blocks = vec![JournalBlock {
            size_bytes: 3,
            crc: types::crc32c(b"abc"),
            ..JournalBlock::default()
        }];
        let trailer = tier::encode(&JournalTrailer {
            name: name.clone(),
            blocks,
        });
        let mut content = [b"abc", &trailer[..]].concat();
        harm(&mut content);
        self.put(&name, &content);
        self.put(
            &snapshot,
            &encode_snapshot(&snapshot, &MetadataImage::new(), None).unwrap(),
        );
        let journals = vec![Journal {
            name,
            size_bytes: 3,
            trailer_bytes: trailer.len() as u64,
            ..Journal::default()
        }];
        let point = Point {
            sequence: time_ms.unsigned_abs(),
            time_ms,
            snapshot,
            is_complete,
            journals,
            ..Point::default()
        };
        self.put(&PointName::format(&point, &random), &tier::encode(&point));
    }

    async fn answers(&self, line: &str, answer: Answer, text: &str) {
        let options = Line::parse_from(["check"].into_iter().chain(line.split_whitespace())).options;
        let request = CheckRequest {
            config: &self.config,
            options: &options,
            node: &self.node,
            now: TimestampMs(NOW),
        };
        let bucket = bucket::open(&self.config, Vec::new()).unwrap();
        let report = check(&*bucket, &request).await;
        let shown = format!("{}\n{}", report.text(), report.check);
        assert!(
            report.check.answer() == answer && shown.contains(text),
            "{line}: {shown}"
        );
    }
}

#[tokio::test]
async fn a_check_advises_on_a_missing_directory_and_leaves_no_object() {
    let store = Store::new();
    store.answers("--access-only", Answer::Yes, "delete").await;
    assert_eq!(
        fs::read_dir(store.folder.path().join("check")).map_or(0, Iterator::count),
        0
    );
    fs::remove_dir_all(store.folder.path()).unwrap();
    store.answers("", Answer::No, "create or mount").await;
}

#[tokio::test]
async fn a_bucket_without_a_point_passes_only_before_the_first_start_or_without_the_copy() {
    let mut store = Store::new();
    store.answers("", Answer::No, "--access-only").await;
    store.node.is_blank = true;
    store.answers("", Answer::Yes, "none yet").await;
    store.answers("--read", Answer::No, "no restore point").await;
    store.put("g/pieces/a", b"a");
    store.answers("", Answer::No, "no restore point").await;
    store.config.copy = false;
    store.answers("", Answer::Yes, "none").await;
}

#[tokio::test]
async fn lost_objects_are_named_for_a_point_of_any_time() {
    let store = Store::new();
    store.point("g", 10, true, |_| {});
    store.point("g", 20, true, |content| content.truncate(2));
    store.point("g", 30, true, |content| content[5] ^= 1);
    store.point("g", NOW, true, |content| content[0] ^= 1);
    store
        .answers("--time 1970-01-01T00:00:00.019 --read", Answer::Yes, "every byte")
        .await;
    store
        .answers("--time 1970-01-01T00:00:00.020", Answer::No, "2 bytes instead of")
        .await;
    store
        .answers("--time 1970-01-01T00:00:00.030", Answer::No, "g/journals/30")
        .await;
    store.answers("", Answer::Yes, "--read checks").await;
    store.answers("--read", Answer::No, "block at byte 0").await;
    fs::remove_file(store.folder.path().join("g/snapshots/10")).unwrap();
    store
        .answers("--time 1970-01-01T00:00:00.010", Answer::No, "missing")
        .await;
}

#[tokio::test]
async fn an_old_incomplete_or_unsealed_point_does_not_pass() {
    let mut store = Store::new();
    store.point("g", 10, true, |_| {});
    store.answers("", Answer::No, "is 16 min old").await;
    store.point("g", NOW, false, |_| {});
    store.answers("", Answer::No, "incomplete").await;
    store
        .answers("--time 1970-01-01T00:16:40", Answer::No, "incomplete")
        .await;
    store.config.seal_key = Some(config::security::Secret::new("key"));
    store
        .answers("--time 1970-01-01T00:00:00.010", Answer::No, "isn't encrypted")
        .await;
}

#[tokio::test]
async fn the_point_of_another_cluster_proves_nothing() {
    let store = Store::new();
    store.point("real", NOW - 1, true, Vec::clear);
    store.point("trial", NOW, true, |_| {});
    store.answers("", Answer::Unchecked, "generation real").await;
    store.answers("--generation real", Answer::No, "@real").await;
    store
        .answers("--generation other", Answer::No, "no restore point matches")
        .await;
}

#[tokio::test]
async fn a_blank_node_checks_the_point_that_it_would_restore_however_old() {
    let mut store = Store::new();
    (store.node.is_blank, store.config.restore) = (true, config::RestoreChoice::parse("15"));
    store.answers("", Answer::No, "no restore point").await;
    store.point("g", 10, true, |_| {});
    store.point("g", NOW, true, Vec::clear);
    store.answers("", Answer::Yes, "16 min old").await;
}
