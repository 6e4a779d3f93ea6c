//! Finds the offset on the source from which a group gets the same records as from its offset here.

use std::collections::{BTreeMap, BTreeSet};

/// The groups' offsets in one partition.
#[derive(Debug)]
pub struct Translation {
    stop_offset: i64,
    /// The groups' offsets whose next record hasn't been seen yet.
    unplaced: BTreeSet<i64>,
    /// The groups' offsets, each with the offset of its next record on the source.
    placed: BTreeMap<i64, i64>,
}

impl Translation {
    /// Both logs have the same offsets up to `stop_offset`.
    pub fn new(stop_offset: i64, commits: BTreeSet<i64>) -> Self {
        Self {
            stop_offset,
            unplaced: commits,
            placed: BTreeMap::new(),
        }
    }

    /// Notes that the next record here, at `offset`, is at `source_offset` on the source.
    pub fn pass(&mut self, offset: i64, source_offset: i64) {
        while self.unplaced.first().is_some_and(|commit| *commit <= offset) {
            self.placed
                .extend(self.unplaced.pop_first().map(|commit| (commit, source_offset)));
        }
    }

    /// `None` if the group has read all records, so that it continues at the source's end.
    pub fn translate(&self, commit: i64) -> Option<i64> {
        if commit <= self.stop_offset {
            Some(commit)
        } else {
            self.placed.get(&commit).copied()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_continues_at_the_copy_of_its_next_record() {
        let commits = [90, 100, 101, 105, 106];
        let mut translation = Translation::new(100, commits.into());
        translation.pass(100, 102);
        translation.pass(105, 103);
        assert_eq!(
            commits.map(|commit| translation.translate(commit)),
            [Some(90), Some(100), Some(103), Some(103), None]
        );
    }
}
