//! This broker's answer to `klamm erase --status`: each place that may have a copy of a topic's erased records.
//!
//! A place is reported as erased only if it was checked (promise TRUE).

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use metadata::MetadataImage;
use metadata::proto::{ErasurePlace, ErasureState};
use types::{LeaderEpoch, LogPosition, Offset, TopicId, TopicIdPartition};

use super::ReplicaManager;
use super::erasure::{ErasedLog, partition_of};
use crate::log_reader::LogReader;
use crate::logs::LogManagerError;
use crate::partition::Partition;

/// The places of one broker.
#[derive(Debug, Default)]
struct Places {
    all: Vec<ErasurePlace>,
    /// The directory of each log, with the index of its data directory.
    logs: Vec<(usize, PathBuf)>,
}

impl Places {
    fn add(&mut self, name: &str, state: ErasureState, detail: impl Into<String>) {
        self.all.push(ErasurePlace {
            name: name.to_owned(),
            state: state.into(),
            detail: detail.into(),
            until_ms: None,
        });
    }
}

impl ReplicaManager {
    /// Checks the requests that `image` has for the topics of this name. There is one entry for each log and finding.
    pub async fn erasure_places(
        self: &Arc<Self>,
        reader: &LogReader,
        image: &MetadataImage,
        name: &str,
    ) -> Vec<ErasurePlace> {
        let erasures = image.erasures();
        let topics = BTreeSet::from_iter(erasures.topics().filter(|id| erasures.applies(name, *id)));
        let mut places = Places::default();
        self.check_replicas(reader, image, &topics, &mut places);
        self.check_set_aside(image, name, &topics, &mut places);
        check_rescued(image, name, &mut places);
        let newest = erasures.requests_for(name).next_back().map_or(0, |it| it.id);
        for directory in 0..self.logs.directory_count() {
            let logs = places.logs.iter().filter(|(at, _)| *at == directory);
            let (logs, name) = (Vec::from_iter(logs.map(|(_, path)| path.clone())), name.to_owned());
            let replicas = Arc::clone(self);
            let job = move || replicas.check_directory(directory, &name, newest, logs);
            let is_usable = !self.logs.health(directory).is_offline() && !self.logs.health(directory).is_stalled();
            let checked = match is_usable {
                true => self.unless_offline(directory, self.pool_of(directory).run(job)).await,
                false => None,
            };
            match checked {
                Some(Ok(found)) => places.all.extend(found.all),
                Some(Err(error)) => places.add("files", ErasureState::Unchecked, error.to_string()),
                None => {
                    let detail = format!("{} is offline or stalled", self.logs.path(directory).display());
                    places.add("files", ErasureState::Unchecked, detail);
                }
            }
        }
        places.all
    }

    fn check_replicas(
        &self,
        reader: &LogReader,
        image: &MetadataImage,
        topics: &BTreeSet<TopicId>,
        places: &mut Places,
    ) {
        // A log that has left the metadata is still here until it is set aside or deleted.
        let mut ids = BTreeSet::from_iter(self.table.lock().unserved().map(|(id, _)| id));
        ids.extend(self.partitions().iter().map(|partition| partition.id()));
        ids.extend(image.partitions_of(self.shared.local));
        ids.retain(|id| topics.contains(&id.topic_id) && image.erasures().reach(*id).is_some());
        for id in ids {
            let Some(partition) = self.partition(id).filter(|_| self.is_assigned(image, id)) else {
                let detail = format!("the log of partition {} isn't open", id.partition);
                places.add("replicas", ErasureState::Pending, detail);
                continue;
            };
            let (directory, name) = (partition.directory(), partition.name());
            places.logs.push((directory, self.logs.path(directory).join(&name)));
            if partition.unfinished_erasure().is_some() {
                self.add_unfinished("replicas", directory, &ErasedLog::Replica(id), &name, places);
            } else {
                places.add("replicas", ErasureState::Erased, "");
            }
            check_bucket(reader, image, id, &partition, places);
        }
    }

    fn check_set_aside(&self, image: &MetadataImage, name: &str, topics: &BTreeSet<TopicId>, places: &mut Places) {
        const PLACE: &str = "kept and set-aside logs";
        let missed = image.erasures().missed(name);
        let is_missed = |note: &storage::SetAsideNote| note.topic_id.is_some_and(|id| missed.contains(&id));
        let is_covered =
            |note: &storage::SetAsideNote| note.topic_id.is_some_and(|id| topics.contains(&id)) && !is_missed(note);
        let is_known = |id| image.topic_by_id(id).is_some() || image.kept_topic(id).is_some();
        let is_foreign = |note: &storage::SetAsideNote| {
            (note.partition.topic.as_str() == name || is_missed(note)) && !note.topic_id.is_some_and(is_known)
        };
        for (directory, log) in self.logs.set_aside_that(|_, note| is_covered(note) || is_foreign(note)) {
            let path = log.path.display().to_string();
            if !is_covered(&log.note) {
                let detail = format!(
                    "{path} is from another topic of this name: discard it with `klamm log`, or rescue it and erase the keys again"
                );
                places.add(PLACE, ErasureState::Unchecked, detail);
            } else if let Some(reach) = partition_of(&log.note).and_then(|id| image.erasures().reach(id)) {
                let applied = self.erasing.lock().set_aside.get(&log.path).copied();
                if applied >= Some(reach.id) {
                    places.add(PLACE, ErasureState::Erased, "");
                } else {
                    self.add_unfinished(PLACE, directory, &ErasedLog::SetAside(log.path.clone()), &path, places);
                }
                places.logs.push((directory, log.path));
            }
        }
    }

    fn add_unfinished(&self, place: &str, directory: usize, log: &ErasedLog, name: &str, places: &mut Places) {
        let erasing = self.erasing.lock();
        match erasing.failures.get(&directory).and_then(|all| all.get(log)) {
            Some(failure) => places.add(place, ErasureState::Unchecked, format!("{name}: {}", failure.reason)),
            None => places.add(place, ErasureState::Pending, format!("{name} isn't rewritten yet")),
        }
    }

    /// The journal, and the files that no log reads. Blocks on the disk.
    fn check_directory(
        &self,
        at: usize,
        topic: &str,
        newest: u64,
        mut logs: Vec<PathBuf>,
    ) -> Result<Places, LogManagerError> {
        let (directory, mut places) = (self.logs.open_directory(at)?, Places::default());
        let ticket = self.erasing.lock().journals.get(&at).copied();
        let journal = self.logs.journal(at)?;
        if ticket.is_some_and(|it| it.request >= newest && journal.has_erased(it.files)) {
            places.add("journal", ErasureState::Erased, "");
        } else {
            places.add("journal", ErasureState::Pending, "its old files go within a minute");
        }
        for path in directory.passing_logs(topic)? {
            let detail = format!("{} is being moved or removed", path.display());
            places.add("files", ErasureState::Pending, detail);
        }
        logs.push(directory.path().to_owned());
        for log in logs {
            for path in directory.damaged_files(&log)? {
                let detail = format!("{} has damaged bytes: delete the file", path.display());
                places.add("files", ErasureState::Unchecked, detail);
            }
        }
        Ok(places)
    }
}

fn check_rescued(image: &MetadataImage, name: &str, places: &mut Places) {
    for id in image.erasures().missed(name) {
        let existing = image.topic_by_id(id).map(|topic| topic.name.as_str());
        let kept = image.kept_topic(id).filter(|it| !it.is_undeleted);
        if let Some(topic) = existing.or(kept.map(|it| it.name.as_str())) {
            let detail = format!("{topic} has the logs of another topic {name}: erase the same keys in {topic}");
            places.add("rescued topics", ErasureState::Unchecked, detail);
        }
    }
}

/// The leader's uploader replaces the objects whose records it has. No one rewrites the others.
fn check_bucket(
    reader: &LogReader,
    image: &MetadataImage,
    id: TopicIdPartition,
    partition: &Partition,
    places: &mut Places,
) {
    let (status, name) = (partition.tier_status(), partition.name());
    let (Some(reach), Some(registration)) = (image.erasures().reach(id), image.partition(id)) else {
        return;
    };
    let Some(mark) = registration.tier.as_ref().filter(|mark| !mark.manifest.is_empty()) else {
        return;
    };
    if registration.leader.is_some() && status.leader_epoch.is_none() {
        return;
    }
    let remote_end = status.local_start.min(covered_end(reader, partition, reach.end));
    if status.has_remote && status.log_start < remote_end {
        let detail = format!(
            "only the bucket has offsets {} to {} of {name}. Reads leave the records out, and retention deletes them",
            status.log_start,
            remote_end.plus(-1)
        );
        places.add("tiered objects", ErasureState::Unchecked, detail);
    }
    if mark
        .rewrites
        .is_some_and(|rewrites| rewrites.erasure.unsigned_abs() >= reach.id)
    {
        places.add("backup", ErasureState::Erased, "");
    } else {
        places.add(
            "backup",
            ErasureState::Pending,
            format!("{name} isn't uploaded again yet"),
        );
    }
}

/// No record from this offset on is covered. An undelete, a rescue or a restore leaves only the epoch of a request's `end`
/// (ERASE-4 of `metadata`).
fn covered_end(reader: &LogReader, partition: &Partition, end: LogPosition) -> Offset {
    if end.offset > Offset::ZERO || end.epoch.0 <= 0 {
        return end.offset;
    }
    let earlier = reader.end_of_epoch(partition, LeaderEpoch(end.epoch.0 - 1));
    earlier.map_or(Offset(i64::MAX), |it| it.end_offset)
}
