//! A set of small numbers, with one bit for each.

/// A set of small numbers.
#[derive(Debug, Clone, Default)]
pub(crate) struct Bits {
    words: Vec<u64>,
}

impl Bits {
    /// Adds the number `at`. Returns whether the set already contained it.
    pub(crate) fn set(&mut self, at: usize) -> bool {
        let (word, bit) = (at / 64, 1_u64 << (at % 64));
        if word >= self.words.len() {
            self.words.resize(word + 1, 0);
        }
        let Some(word) = self.words.get_mut(word) else {
            return false;
        };
        let before = *word & bit != 0;
        *word |= bit;
        before
    }

    /// Whether the set contains `at`.
    pub(crate) fn get(&self, at: usize) -> bool {
        self.words
            .get(at / 64)
            .is_some_and(|word| word & (1_u64 << (at % 64)) != 0)
    }
}
