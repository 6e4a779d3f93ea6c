//! The catalogue on a directory.

use std::fs;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use metadata::MetadataImage;
use metadata::proto::{self, MetadataRecord};
use tier::proto::{
    Adoption, Journal, JournalBlock, JournalPart, JournalTrailer, Manifest, MarkedManifest, Piece, Point,
    PointPartition, RoundStart, Snapshot,
};
use types::MetadataOffset;

use super::*;
use crate::store::tests::directory;
use crate::{BucketError, load};

const SECRET: &str = "hunter2";
const TOPIC: Bytes = Bytes::from_static(&[1; 16]);

fn image_with_secrets() -> MetadataImage {
    let config = |key: &str, value: &str| proto::Config {
        resource_type: proto::ConfigResourceType::Broker.into(),
        resource_name: String::new(),
        key: key.into(),
        value: Some(value.into()),
    };
    let settings = [("bootstrap.servers", "source:9092"), ("sasl.jaas.config", SECRET)];
    let settings = settings.map(|(key, value)| proto::MirrorSetting {
        key: key.into(),
        value: value.into(),
    });
    let records: [MetadataRecord; 7] = [
        proto::ClusterLevel { level: 3 }.into(),
        config("listener.name.out.ssl.key.password", SECRET).into(),
        config("plugin.key", SECRET).into(),
        config("log.retention.ms", "12345").into(),
        proto::UserScramCredential {
            name: "alice".into(),
            mechanism: 1,
            stored_key: SECRET.into(),
            ..Default::default()
        }
        .into(),
        proto::DelegationToken {
            token_id: SECRET.into(),
            owner: "bob".into(),
            ..Default::default()
        }
        .into(),
        proto::Mirror {
            name: "old".into(),
            settings: settings.into(),
            ..Default::default()
        }
        .into(),
    ];
    MetadataImage::from_snapshot(MetadataOffset(9), records).unwrap()
}

#[test]
fn a_snapshot_without_a_key_has_only_the_names_of_the_secrets() {
    let bytes = encode_snapshot("s", &image_with_secrets(), None).unwrap();
    let text = String::from_utf8_lossy(&bytes).into_owned();
    assert!(!text.contains(SECRET) && text.contains("12345") && text.contains("source:9092"));
    let snapshot: Snapshot = tier::decode(bytes).unwrap();
    assert_eq!(snapshot.omitted_users, ["alice"]);
    assert_eq!(snapshot.omitted_secrets.len(), 4);
    assert_eq!(
        open_snapshot("s", &snapshot, Some("a later key"))
            .unwrap()
            .records
            .len(),
        3
    );
}

#[test]
fn a_sealed_snapshot_has_everything_and_opens_only_with_its_key_and_name() {
    let image = image_with_secrets();
    let bytes = encode_snapshot("s", &image, Some("key")).unwrap();
    assert!(
        ![SECRET, "alice"]
            .iter()
            .any(|word| String::from_utf8_lossy(&bytes).contains(word))
    );
    let snapshot: Snapshot = tier::decode(bytes).unwrap();
    assert_eq!(open_snapshot("s", &snapshot, None), Err(SealError::KeyMissing));
    assert_eq!(open_snapshot("s", &snapshot, Some("other")), Err(SealError::WrongKey));
    assert_eq!(open_snapshot("t", &snapshot, Some("key")), Err(SealError::WrongKey));
    let batch = open_snapshot("s", &snapshot, Some("key")).unwrap();
    assert_eq!(
        MetadataImage::from_snapshot(MetadataOffset(batch.base_offset), batch.records).unwrap(),
        image
    );
}

#[tokio::test]
async fn generations_are_ordered_by_time_and_their_points_by_sequence() {
    let (_directory, bucket) = directory();
    for name in [
        "a/points/10_8_complete_x",
        "a/points/9_9_complete_x",
        "b/points/1_1_complete_x",
        "c/pieces/x",
    ] {
        bucket.put(name, "x".into()).await.unwrap();
    }
    let found = generations(&*bucket).await.unwrap();
    assert_eq!(Vec::from_iter(found.iter().map(|found| &found.name)), ["c", "b", "a"]);
    assert_eq!(Vec::from_iter(found[2].points.iter().map(|point| point.time.0)), [9, 8]);
}

#[tokio::test]
async fn a_point_needs_only_the_manifests_that_it_uses() {
    let (_directory, bucket) = directory();
    let (mut point, mut snapshot) = (
        Point {
            snapshot: "s".into(),
            ..Point::default()
        },
        Snapshot::default(),
    );
    for (index, name) in (0..).zip(["used", "unused", "missing"]) {
        let has_manifest = name != "unused";
        point.partitions.push(PointPartition {
            topic_id: TOPIC,
            index,
            has_manifest,
            ..Default::default()
        });
        snapshot.manifests.push(MarkedManifest {
            topic_id: TOPIC,
            index,
            name: name.into(),
            size_bytes: 0,
        });
    }
    let pieces = vec![Piece {
        name: "piece".into(),
        end_offset: 1,
        ..Piece::default()
    }];
    bucket
        .put(
            "used",
            tier::encode(&Manifest {
                pieces,
                ..Manifest::default()
            }),
        )
        .await
        .unwrap();
    bucket.put("s", tier::encode(&snapshot)).await.unwrap();
    let needed = check_point(&*bucket, &point).await.needed;
    assert_eq!(
        Vec::from_iter(needed.iter().map(NeededObject::name)),
        ["s", "used", "piece", "missing"]
    );
}

#[tokio::test]
async fn a_missing_or_damaged_journal_fails_only_the_partitions_that_need_it() {
    let (_directory, bucket) = directory();
    let part = |index, size_bytes| JournalPart {
        topic_id: TOPIC,
        index,
        start_offset: 0,
        end_offset: 5,
        size_bytes,
    };
    let blocks = vec![JournalBlock {
        position: 0,
        size_bytes: 1,
        crc: 0,
        parts: vec![part(0, 0), part(1, 1)],
    }];
    let trailer = tier::encode(&JournalTrailer {
        name: "j".into(),
        blocks,
    });
    bucket.put("j", [b"x", &trailer[..]].concat().into()).await.unwrap();
    let journal = |name: &str| Journal {
        name: name.into(),
        round: 0,
        size_bytes: 1,
        trailer_bytes: trailer.len() as u64,
    };
    let partition = |index| PointPartition {
        topic_id: TOPIC,
        index,
        end_offset: 5,
        rounds: vec![RoundStart::default()],
        ..Default::default()
    };
    let point = Point {
        journals: ["gone", "j"].map(journal).into(),
        partitions: (0..3).map(partition).collect(),
        ..Point::default()
    };
    let read = async |index| {
        let (blocks, mut gaps) = plan_journals(&*bucket, &point, &[partition(index).id()]).await?;
        match (gaps.pop(), blocks.first()) {
            (Some((_, error)), _) => Err(error),
            (None, Some(block)) => load_journal_block(&*bucket, block).await,
            (None, None) => Ok(Vec::new()),
        }
    };
    assert_eq!(read(0).await, Ok(Vec::new()));
    assert!(matches!(read(1).await, Err(BucketError::Damaged { name, .. }) if name == "j"));
    assert_eq!(read(2).await, Err(BucketError::Missing("gone".into())));
}

#[tokio::test]
async fn an_ancestor_is_adopted_only_when_no_other_cluster_uses_it() {
    let (directory, bucket) = directory();
    let write = async |name: &str, ancestor: Option<&str>, hour: u64| {
        let ancestors = ancestor.into_iter().map(str::to_owned).collect();
        bucket
            .put(
                name,
                tier::encode(&Snapshot {
                    ancestors,
                    ..Snapshot::default()
                }),
            )
            .await
            .unwrap();
        let file = fs::File::open(directory.path().join(name)).unwrap();
        file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_hours(hour))
            .unwrap();
    };
    assert!(matches!(
        adopt(&*bucket, "new").await,
        Err(AdoptionError::NoSnapshot(_))
    ));
    write("old/snapshots/1", None, 1).await;
    write("old/points/1", None, 9).await;
    write("unrelated/snapshots/1", None, 99).await;
    assert!(matches!(
        adopt(&*bucket, "old").await,
        Err(AdoptionError::NoAncestor(_))
    ));
    write("new/snapshots/1", Some("old"), 10).await;
    assert!(matches!(adopt(&*bucket, "new").await, Err(AdoptionError::InUse(user)) if user == "old"));
    write("new/points/1", None, 11).await;
    write("sibling/snapshots/1", Some("old"), 12).await;
    assert!(matches!(adopt(&*bucket, "new").await, Err(AdoptionError::InUse(user)) if user == "sibling"));
    assert!(bucket.get("new/adoption", None).await.is_err());
    write("new/points/2", None, 14).await;
    assert_eq!(adopt(&*bucket, "new").await.unwrap(), ["old"]);
    assert_eq!(
        load::<Adoption>(&*bucket, "new/adoption").await.unwrap().generations,
        ["old"]
    );
}
