//! Opens all logs at startup. Each data directory gets its own threads.

use std::collections::HashSet;
use std::convert::Infallible;
use std::sync::atomic::Ordering;

use types::{BootId, ProducerId, TimestampMs, TopicPartition};

use super::listing::Listing;
use super::{FoundLog, FoundLogs, LogManager, LogManagerError, RecoveryThreads, data_directory, on_threads};

impl FoundLogs {
    /// The highest producer id in the logs. The controller allocates only higher ones. Ids far above `allocated`, the
    /// last id that this broker has seen in the metadata, are mirrored or invented by a client. They don't count.
    pub fn highest_producer_id(&self, allocated: Option<ProducerId>) -> Option<ProducerId> {
        let ids = self.logs.values().flat_map(|found| found.log.producer_ids());
        ids.filter(|id| !id.is_far_above(allocated.unwrap_or_default()))
            .chain(allocated)
            .max()
    }
}

impl LogManager {
    /// Opens every log, recovers the unclean ones, and determines whether the last shutdown may have lost records
    /// (UNCLEAN-1). Blocks on the disk.
    ///
    /// Topic settings arrive later with the metadata. Until then, no records are deleted from the logs.
    ///
    /// # Errors
    /// See [`Self::check_usable`].
    pub fn load(
        &self,
        boot: &BootId,
        now: TimestampMs,
        threads: RecoveryThreads,
    ) -> Result<FoundLogs, LogManagerError> {
        self.has_threads
            .store(threads != RecoveryThreads::Caller, Ordering::Relaxed);
        self.find_set_aside()?;
        let mut listings: Vec<Listing> = self.directories.iter().map(|_| Listing::default()).collect();
        self.in_each(|at, _, _| {
            let unmade = self.recreate_new_logs(at)?;
            listings[at] = Listing::read(self.online(at)?, threads)?;
            listings[at].unmade = unmade;
            Ok(())
        })?;
        self.settle_moves(&listings)?;
        self.set_unclaimed_aside(&listings)?;
        let listed: Vec<_> = self.directories.iter().zip(listings).collect();
        let at_a_time = threads.directories(self.directories.len());
        let Ok(mut directories) = on_threads(at_a_time, &listed, |(data, listing)| {
            let open = data.online();
            Ok::<_, Infallible>(open.map(|open| data_directory::load(open, listing, boot, now, threads)))
        });
        let mut found = FoundLogs::default();
        let (mut epochs, mut synced_logs, mut twice) = (Vec::new(), Vec::new(), HashSet::new());
        let mut epoch_of = vec![None; self.directories.len()];
        self.in_each(|at, _, _| {
            let Some(loaded) = directories.get_mut(at).and_then(Option::take) else {
                return Ok(());
            };
            let loaded = loaded?;
            // After a power cut, a partition's whole directory may be missing, so the whole broker counts as unclean.
            // The same holds if a data directory has no incarnation file (its record of the last registration).
            found.unclean |= loaded.synced_only;
            epochs.push(loaded.previous_epoch);
            epoch_of[at] = loaded.previous_epoch;
            found.unclean_partitions.extend(loaded.unclean_partitions);
            found.synced_partitions.extend(loaded.synced_without_log);
            synced_logs.push((loaded.previous_epoch, loaded.synced_logs));
            let unopened = loaded.unopened.into_iter().map(|(id, log)| ((id, at), log));
            self.unopened.lock().extend(unopened);
            if let Some(count) = self.partitions.lock().get_mut(at) {
                *count += loaded.logs.len();
            }
            found.logs.reserve(loaded.logs.len());
            for (id, log) in loaded.logs {
                let log = FoundLog { directory: at, ..log };
                let kept = match found.logs.remove(&id) {
                    Some(other) => {
                        twice.insert(TopicPartition {
                            topic: log.topic.clone(),
                            partition: id.partition,
                        });
                        self.farther(id, other, log)
                    }
                    None => log,
                };
                found.logs.insert(id, kept);
            }
            Ok(())
        })?;
        // If the directories store different broker epochs, one of them was swapped or restored from a backup.
        let agree = !self.lacks_neighbour()? && epochs.windows(2).all(|pair| pair.first() == pair.last());
        found.unclean |= !agree;
        found.previous_epoch = epochs.first().copied().flatten().filter(|_| agree);
        if !agree {
            // A log that wasn't found may be on the missing disk, whatever another directory's checkpoints say.
            found.synced_epoch = epochs.iter().copied().max().flatten();
            synced_logs.retain(|(epoch, _)| *epoch == found.synced_epoch);
            found.synced_partitions.clear();
            for (id, log) in &found.logs {
                let (topic, partition) = (log.topic.clone(), id.partition);
                let is_older = epoch_of[log.directory].is_some_and(|epoch| Some(epoch) < found.synced_epoch);
                if is_older && !twice.contains(&TopicPartition { topic, partition }) {
                    found.returned_partitions.push(*id);
                }
            }
            found.returned_partitions.sort_unstable();
        }
        found
            .synced_partitions
            .extend(synced_logs.into_iter().flat_map(|(_, logs)| logs));
        // Of two logs, the one with the promise may have been set aside.
        found.synced_partitions.retain(|partition| !twice.contains(partition));
        Ok(found)
    }
}
