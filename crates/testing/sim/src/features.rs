//! The features of the product that a run uses. Each brings its checks, whichever workload turns it on.

use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Feature {
    Transactions,
    Compaction,
    /// A share group.
    Queue,
    /// The share group keeps the order of each key.
    Order,
    Schemas,
    Undo,
    Mirror,
    Bucket,
    /// The balancer moves replicas.
    Drain,
    /// `klamm erase`, in a topic of its own.
    Erase,
}

impl Feature {
    pub(crate) const ALL: [Self; 10] = [
        Self::Transactions,
        Self::Compaction,
        Self::Queue,
        Self::Order,
        Self::Schemas,
        Self::Undo,
        Self::Mirror,
        Self::Bucket,
        Self::Drain,
        Self::Erase,
    ];
}

/// A set of the product's features.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Features([bool; Feature::ALL.len()]);

impl Features {
    pub(crate) fn has(self, feature: Feature) -> bool {
        self.0[feature as usize]
    }

    pub(crate) fn set(&mut self, feature: Feature, is_on: bool) {
        self.0[feature as usize] = is_on;
    }
}

impl fmt::Debug for Features {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let on = Feature::ALL.into_iter().filter(|it| self.has(*it));
        formatter.debug_list().entries(on).finish()
    }
}
