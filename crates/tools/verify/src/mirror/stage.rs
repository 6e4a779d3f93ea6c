//! The three parts of a run with a mirror, and which clients each cluster has in them.

/// Where the clients are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// All clients use the source.
    Source,
    /// Consumers and groups read from the mirror. Producers and transactional clients still use the source.
    Split,
    /// The mirror has stopped, and all clients use the new cluster.
    New,
}

/// The part that a cluster has while faults hit it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Side {
    pub(crate) is_new: bool,
    /// The beginning of its faults' names.
    pub(crate) prefix: &'static str,
    /// Whether the groups commit here. The other cluster's offsets may be older.
    pub(crate) has_groups: bool,
    pub(crate) has_producers: bool,
}

impl Side {
    /// The cluster of a run without a mirror.
    pub(crate) const ONLY: Self = Self {
        is_new: false,
        prefix: "",
        has_groups: true,
        has_producers: true,
    };
}

impl Stage {
    /// The clusters that faults hit in this stage.
    pub(crate) fn sides(self) -> Vec<Side> {
        let source = Side {
            is_new: false,
            prefix: "source: ",
            has_groups: self == Self::Source,
            has_producers: true,
        };
        let new = Side {
            is_new: true,
            prefix: "new: ",
            has_groups: self != Self::Source,
            has_producers: self == Self::New,
        };
        match self {
            Self::Source | Self::Split => vec![source, new],
            Self::New => vec![new],
        }
    }
}
