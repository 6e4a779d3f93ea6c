//! Chooses the partitions for a key from the keys that have been read.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hasher as _};

use super::Partitioner;

/// Fewer keys than this may fit a partitioner by chance.
const EVIDENCE_MIN: usize = 8;

/// The keys that have had a value in each partition of a topic.
#[derive(Debug, Clone, Default)]
pub struct KeyPlaces {
    partitions: usize,
    /// A hash of each key, with its partition. A collision would cause one needless tombstone.
    keys: BTreeSet<(u64, i32)>,
    /// How many of these keys are where each of [`Partitioner::ALL`] puts them.
    fits: [usize; 3],
    /// The partitions that weren't read to their end.
    pub(super) unread: BTreeSet<i32>,
    /// The first reason for that.
    pub(super) trouble: Option<String>,
}

impl KeyPlaces {
    pub(super) fn new(partitions: usize) -> Self {
        Self {
            partitions,
            ..Self::default()
        }
    }

    pub(super) fn add(&mut self, key: &[u8], partition: i32) {
        if self.keys.insert((hash_of(key), partition)) {
            for (fits, partitioner) in self.fits.iter_mut().zip(Partitioner::ALL) {
                *fits += usize::from(partitioner.partition(key, self.partitions) == Some(partition));
            }
        }
    }

    pub(super) fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// The partitions in which the key was found.
    pub fn holders(&self, key: &[u8]) -> BTreeSet<i32> {
        let hash = hash_of(key);
        self.keys
            .range((hash, 0)..=(hash, i32::MAX))
            .map(|(_, partition)| *partition)
            .collect()
    }

    /// The partitioner that has placed nine tenths of the keys, or else Java's.
    pub fn partitioner(&self) -> Partitioner {
        self.evident_partitioner().unwrap_or(Partitioner::Murmur2)
    }

    /// Whether an unread partition may have the key, and nothing shows where the topic's producers would put it.
    pub fn is_guess(&self, key: &[u8]) -> bool {
        !self.unread.is_empty() && self.holders(key).is_empty() && self.evident_partitioner().is_none()
    }

    fn evident_partitioner(&self) -> Option<Partitioner> {
        let mut all = Partitioner::ALL.into_iter().zip(self.fits);
        let evident = all.find(|(_, fits)| *fits >= EVIDENCE_MIN && *fits * 10 >= self.keys.len() * 9);
        evident.map(|(partitioner, _)| partitioner)
    }

    /// The partition that a partitioner chooses in this topic.
    pub fn chosen_by(&self, partitioner: Partitioner, key: &[u8]) -> Option<i32> {
        partitioner.partition(key, self.partitions)
    }

    /// The partition for a new value: one that has the key, and of several the one that producers choose today.
    pub fn for_value(&self, key: &[u8]) -> Option<i32> {
        let (holders, usual) = (self.holders(key), self.chosen_by(self.partitioner(), key));
        let others = Partitioner::ALL.map(|partitioner| self.chosen_by(partitioner, key));
        let current = [usual]
            .into_iter()
            .chain(others)
            .flatten()
            .find(|it| holders.contains(it));
        current.or(holders.first().copied()).or(usual)
    }

    /// The partitions for a tombstone: all that have the key, and the usual one unless it is known not to have it.
    /// Others get none, because a reader of all partitions could apply it after the key's next value.
    pub fn for_tombstone(&self, key: &[u8]) -> BTreeSet<i32> {
        let mut holders = self.holders(key);
        let usual = self.chosen_by(self.partitioner(), key);
        let usual = usual.filter(|usual| holders.is_empty() || self.unread.contains(usual));
        holders.extend(usual);
        holders
    }

    /// Says what wasn't read, if a key may be in more partitions than were found.
    pub fn doubt(&self) -> Option<String> {
        let (unread, all, reason) = (self.unread.len(), self.partitions, self.trouble.as_ref()?);
        (unread > 0).then(|| format!("{unread} of {all} partitions weren't searched to their end: {reason}"))
    }
}

fn hash_of(key: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(key);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of three partitions, Java's client chooses 2 for it, and librdkafka 0.
    const KEY: &[u8] = b"c7";

    #[test]
    fn a_tombstone_goes_wherever_the_key_is() {
        let mut places = KeyPlaces::new(3);
        let chosen = |places: &KeyPlaces| (Vec::from_iter(places.for_tombstone(KEY)), places.for_value(KEY));
        assert_eq!(chosen(&places), (vec![2], Some(2)));
        places.add(KEY, 1);
        assert_eq!(chosen(&places), (vec![1], Some(1)));
        places.add(KEY, 0);
        assert_eq!(chosen(&places), (vec![0, 1], Some(0)));
        assert_eq!(places.doubt(), None);
        (places.unread, places.trouble) = (BTreeSet::from([2]), Some("offline".to_owned()));
        assert_eq!(chosen(&places), (vec![0, 1, 2], Some(0)));
        assert!(places.doubt().unwrap().starts_with("1 of 3"));
        assert!(!places.is_guess(KEY) && places.is_guess(b"other"));
    }

    #[test]
    fn a_key_that_was_not_found_follows_the_others() {
        for partitioner in Partitioner::ALL {
            let mut places = KeyPlaces::new(3);
            for number in 0..50_u8 {
                places.add(&[number], partitioner.partition(&[number], 3).unwrap());
            }
            assert_eq!(places.partitioner(), partitioner);
            assert_eq!(places.for_value(KEY), partitioner.partition(KEY, 3));
        }
    }
}
