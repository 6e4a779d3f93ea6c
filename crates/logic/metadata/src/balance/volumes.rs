//! Ranks the log directories of one broker for a new replica, by the room of their volumes.

use std::cmp::Reverse;

use super::layout::Disk;

/// A file system with log directories.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    /// The positions of its directories in `log.dirs`.
    pub directories: Vec<usize>,
    /// Its space.
    pub disk: Disk,
}

/// What a new replica will write at first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arrival {
    /// Nothing, because its partition is new.
    Empty,
    /// A copy of unknown size.
    Unknown,
    /// A copy of this many bytes.
    Bytes(u64),
}

/// The volumes of a broker, each with the number of unknown replicas that it was given.
#[derive(Debug, Default)]
pub struct Volumes(Vec<(Volume, u64)>);

impl Volumes {
    /// A directory that is on none of the volumes has no room.
    #[must_use]
    pub fn new(volumes: Vec<Volume>) -> Self {
        Self(volumes.into_iter().map(|volume| (volume, 0)).collect())
    }

    /// The lowest rank is the best. For a new partition, all volumes are equal that aren't nearly full.
    #[must_use]
    pub fn rank(&self, directory: usize, arrival: Arrival) -> Reverse<u64> {
        let found = self
            .0
            .iter()
            .find(|(volume, _)| volume.directories.contains(&directory));
        // A large volume that is nearly full may still have far more room than a small one that isn't.
        let dwarfs_another = |disk: &Disk| {
            let mut others = self.0.iter().map(|(volume, _)| &volume.disk);
            others.any(|other| !other.is_nearly_full() && disk.room() / 2 > other.room())
        };
        Reverse(found.map_or(0, |(Volume { disk, .. }, unknown)| match arrival {
            Arrival::Empty if !disk.is_nearly_full() || dwarfs_another(disk) => u64::MAX,
            Arrival::Empty | Arrival::Unknown => disk.room() / (unknown + 1),
            Arrival::Bytes(_) => disk.room(),
        }))
    }

    /// Counts a replica that is still to be written to the directory.
    pub fn add(&mut self, directory: usize, arrival: Arrival) {
        if let Some((volume, unknown)) = self
            .0
            .iter_mut()
            .find(|(volume, _)| volume.directories.contains(&directory))
        {
            match arrival {
                Arrival::Empty | Arrival::Unknown => *unknown += 1,
                Arrival::Bytes(bytes) => volume.disk.free = volume.disk.free.saturating_sub(bytes),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many of 12 replicas each directory gets. A disk is its size and its free space, in kB.
    fn shares(disks: [(u64, u64); 2], arrival: Arrival) -> [usize; 2] {
        let volume = |(at, (total, free))| Volume {
            directories: vec![at],
            disk: Disk {
                total: total * 1_000,
                free: free * 1_000,
            },
        };
        let (mut volumes, mut counts) = (Volumes::new((0..).zip(disks).map(volume).collect()), [0; 2]);
        for _ in 0..12 {
            let at = (0..2)
                .min_by_key(|at| (volumes.rank(*at, arrival), counts[*at]))
                .unwrap();
            volumes.add(at, arrival);
            counts[at] += 1;
        }
        counts
    }

    #[test]
    fn copies_follow_the_room() {
        assert_eq!(shares([(130, 130), (50, 50)], Arrival::Bytes(10_000)), [10, 2]);
        assert_eq!(shares([(130, 130), (50, 50)], Arrival::Unknown), [9, 3]);
    }

    #[test]
    fn new_partitions_avoid_only_a_nearly_full_disk() {
        assert_eq!(shares([(130, 130), (50, 50)], Arrival::Empty), [6, 6]);
        assert_eq!(shares([(130, 20), (50, 15)], Arrival::Empty), [0, 12]);
        assert_eq!(shares([(2_000, 380), (50, 50)], Arrival::Empty), [6, 6]);
    }
}
