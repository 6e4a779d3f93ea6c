//! `klamm erase`: no file keeps a record, and nothing brings one back. The simulation has the faults.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use cluster::{Node, wait_until};
use rdkafka::producer::Producer as _;
use serde_json::Value;

use super::backup::{Backup, RESTORE, restart_with};
use crate::mirrors::clients::{ORDERS, PATIENCE, delivered, send};
use crate::mirrors::sites::{Site, nodes};

const CODECS: [&str; 5] = ["none", "gzip", "snappy", "lz4", "zstd"];
const SECRET: &str = "private";

fn files_below(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let (folders, mut files): (Vec<_>, Vec<_>) = entries.map(|it| it.path()).partition(|path| path.is_dir());
    files.extend(folders.iter().flat_map(|folder| files_below(folder)));
    files
}

/// The text of these files, and the decompressed records of all that looks like a batch in them.
fn text_of(site: &Site, files: impl IntoIterator<Item = PathBuf>) -> String {
    let (mut text, mut batches) = (String::new(), BTreeSet::new());
    for content in files.into_iter().flat_map(fs::read) {
        // A journal's file ends with megabytes of zeroes.
        let content = &content[..content
            .iter()
            .rposition(|byte| *byte != 0)
            .map_or(0, |last| content.len().min(last + 64))];
        text += &String::from_utf8_lossy(content);
        for (at, header) in content.windows(61).enumerate() {
            // The magic byte, a small offset and length, and a codec.
            if header[16] == 2
                && header[..7] == [0; 7]
                && header[8..10] == [0; 2]
                && (1..=4).contains(&(header[22] & 7))
            {
                let length = usize::from(u16::from_be_bytes([header[10], header[11]]));
                batches.extend(
                    content
                        .get(at..at + 12 + length)
                        .filter(|_| length > 49)
                        .map(<[u8]>::to_vec),
                );
            }
        }
    }
    let folder = tempfile::tempdir().unwrap();
    let segment = folder.path().join("00000000000000000000.log");
    for batch in batches {
        fs::write(&segment, batch).unwrap();
        text += &site.run(&format!(
            "kafka-dump-log --print-data-log --files {}",
            segment.display()
        ));
    }
    text
}

fn on_disks(site: &Site) -> String {
    let directories = site.0.nodes().iter().map(Node::log_dir);
    text_of(site, directories.flat_map(|directory| files_below(&directory)))
}

/// Waits until the status has all these places as erased.
#[track_caller]
fn comes_to_erase(site: &Site, topic: &str, places: &[&str]) {
    wait_until("the erasure", 90, || {
        let output = site.spawn(&format!("erase --status {topic} -o json")).output();
        let status: Value = serde_json::Deserializer::from_str(&output)
            .into_iter()
            .next()
            .unwrap()?;
        for place in places {
            let all = status[0]["places"].as_array().unwrap().iter();
            let states = Vec::from_iter(all.filter(|it| it["place"] == *place).map(|it| &it["state"]));
            anyhow::ensure!(states == ["erased"], output);
        }
        Ok(Some(()))
    })
    .unwrap();
}

#[test]
fn no_file_keeps_an_erased_value_of_any_codec_and_an_old_point_serves_none() {
    let backup = Backup::new();
    let mut site = Site(backup.behind(nodes(1)).start().unwrap());
    site.run("topic create orders -p 1 -c segment.ms=1");
    for codec in CODECS {
        let producer = site.producer(&[("compression.type", codec), ("linger.ms", "1000")]);
        // librdkafka compresses only what gets smaller.
        let values = [SECRET, "kept"].map(|word| format!("{word}-{codec}-{}", "x".repeat(200)));
        let sent = values.each_ref().map(|value| send(&producer, ORDERS, value));
        producer.flush(PATIENCE).unwrap();
        sent.into_iter().try_for_each(delivered).unwrap();
    }
    // Its timestamp closes the segment, which then becomes a piece.
    site.run("produce orders -k : z:filler");
    backup.objects_with("pieces", "private-none");
    let (old_point, _) = backup.next_point();
    let before = on_disks(&site);
    for codec in CODECS {
        assert!(before.contains(&format!("compresscodec: {codec}")) || codec == "none");
        assert!(before.contains(&format!("{SECRET}-{codec}-xxx")), "{codec}");
    }

    site.refuses("erase orders p q", "has 5 record(s) of 1 of the 2 key(s)");
    site.refuses("erase --status orders", "has no request");
    site.run("erase orders p --yes --no-wait");
    let consumed = |site: &Site| site.run("consume orders --from-beginning -e");
    assert!(!consumed(&site).contains(SECRET));
    site.write(ORDERS, "plain");
    comes_to_erase(&site, "orders", &["replicas", "journal", "backup"]);
    let after = on_disks(&site);
    assert!(!after.contains(SECRET) && CODECS.iter().all(|it| after.contains(&format!("kept-{it}-xxx"))));
    site.refuses("erase --status", "old restore points");
    site.says("erase --forget", "forgot 0");

    // The bucket's unused objects stay for an hour. The simulation waits for that.
    let newest_manifest = backup
        .objects("manifests")
        .max_by_key(|it| it.metadata().unwrap().modified().unwrap());
    let manifest = String::from_utf8_lossy(&fs::read(newest_manifest.unwrap()).unwrap()).into_owned();
    let is_used = |piece: &PathBuf| manifest.contains(piece.file_name().unwrap().to_str().unwrap());
    let pieces = text_of(&site, backup.objects("pieces").filter(is_used));
    assert!(!pieces.contains(SECRET) && pieces.contains("kept-lz4-xxx"));

    backup.lose(&mut site);
    restart_with(&mut site.0, RESTORE, &old_point.to_string());
    site.0.wait_for_brokers(1, 60).unwrap();
    site.comes_to_say("consume orders --from-beginning -e", "kept-zstd");
    site.write(ORDERS, "pear");
    let restored = consumed(&site);
    assert!(!restored.contains(SECRET) && restored.contains("pear"), "{restored}");
    comes_to_erase(&site, "orders", &["replicas"]);
    assert!(consumed(&site).contains("pear"));
}

#[test]
fn a_broker_that_was_down_and_a_deleted_topic_lose_the_records_too() {
    let mut site = Site(nodes(3).start().unwrap());
    site.run("topic create orders -p 1 -r 3");
    site.run("produce orders -k : ann:private-old bob:kept-old");
    site.run("topic delete orders");
    site.run("topic create orders -p 2 -r 3 -c cleanup.policy=compact");
    for partition in 0..2 {
        site.run(&format!(
            "produce orders -p {partition} -k : ann:private-new bob:kept-new"
        ));
    }
    let active = site.0.active_controller().unwrap();
    let down = active % 3 + 1;
    site.0.terminate(down).unwrap();
    site.run("erase orders ann --yes --no-wait");
    site.refuses("erase --status", &format!("broker {down} "));
    site.0.restart(down).unwrap();
    wait_until("all brokers", 90, || {
        Ok((!site.spawn("erase --status").output().contains("error")).then_some(()))
    })
    .unwrap();
    site.says("erase --status", "kept and set-aside logs");
    let left = on_disks(&site);
    assert!(!left.contains(SECRET) && left.contains("kept-old") && left.contains("kept-new"));
    let tombstones = site.run("consume orders --from-beginning -e -o json");
    assert_eq!(tombstones.matches("\"ann\"").count(), 2, "{tombstones}");
    site.run("topic undelete orders --as back");
    let back = site.run("consume back --from-beginning -e");
    assert!(back.contains("kept-old") && !back.contains(SECRET), "{back}");
    site.says("cluster events", "requested an erasure: 1 key(s) of topic orders");
    site.says("erase --forget", "forgot 1");
}

#[test]
fn a_standby_and_a_queue_go_on_across_erased_records() {
    let builder = nodes(1).property("share.coordinator.state.topic.num.partitions", "1");
    let [old, new] = [(); 2].map(|()| Site(builder.start().unwrap()));
    old.run("topic create orders -p 1 -c retention.ms=-1");
    new.run(&format!("mirror create old --from {}", old.0.bootstrap()));
    old.write(ORDERS, "apple berry");
    new.run("mirror start old --wait");
    new.run("mirror pause old");
    new.comes_to_say("mirror check old", "it is paused");
    old.write(ORDERS, "avocado");
    old.run("erase orders a --yes --no-wait");
    old.write(ORDERS, "cherry");
    new.run("mirror resume old");
    new.comes_to_have(ORDERS, "0:apple 1:berry 3:cherry");
    new.run("erase orders a --yes --no-wait");
    old.write(ORDERS, "apricot");
    new.comes_to_have(ORDERS, "1:berry 3:cherry 4:apricot");
    new.comes_to_say("mirror check old --records", "Nothing is missing");
    old.run("group reset-offsets workers --share --topic orders --to-earliest --execute");
    let queue = old.run("consume orders --group workers --share -n 3");
    assert!(
        ["berry", "cherry", "apricot"].iter().all(|it| queue.contains(it)),
        "{queue}"
    );
}

#[test]
fn the_status_names_dead_letters_until_they_are_erased_too() {
    let builder = nodes(1).property("share.coordinator.state.topic.num.partitions", "1");
    let site = Site(builder.start().unwrap());
    site.run("topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true");
    let settings = "-c errors.deadletterqueue.topic.name=dlq.jobs -c errors.deadletterqueue.copy.record.enable=true";
    site.run(&format!("config alter group workers {settings}"));
    for topic in ["jobs", "others"] {
        site.run(&format!("topic create {topic} -p 1"));
        site.run(&format!("produce {topic} -k : ann:private bob:kept"));
    }
    site.run("group reset-offsets workers --share -t jobs --to-earliest --execute");
    site.run("consume jobs --share -g workers --acknowledge reject -n 2");
    site.comes_to_say("consume dlq.jobs --from-beginning -e", "kept");
    let names_letters = |topic: &str| {
        let status = site.spawn(&format!("erase --status {topic}")).output();
        assert!(status.contains("journal"), "{status}");
        status.contains("dlq.jobs has copies")
    };
    site.run("erase others ann --yes --no-wait");
    site.run("erase jobs ann --yes --no-wait");
    assert!(names_letters("jobs") && !names_letters("others"));
    // The group loses its offsets and its settings, but not its letters.
    site.run("topic delete jobs");
    site.run("group delete workers");
    site.run("config alter group workers -c errors.deadletterqueue.copy.record.enable=false");
    site.run("topic alter dlq.jobs -c errors.deadletterqueue.group.enable=false");
    assert!(names_letters("jobs"));
    site.run("erase dlq.jobs bob --yes --no-wait");
    assert!(names_letters("jobs"));
    site.run("erase dlq.jobs ann --yes --no-wait");
    assert!(!names_letters("jobs"));
    site.comes_to_say("erase --status jobs", "Topic dlq.jobs: 2 request(s)");
    site.run("erase others bob --yes --no-wait");
    site.run("topic delete dlq.jobs");
    site.comes_to_say("erase --status others", "dlq.jobs is deleted, but kept");
}
