//! Selects a server-side assignor by name, and defines the input that assignors get.

use std::collections::{BTreeMap, BTreeSet};

use types::TopicId;

use super::{range, uniform};
use crate::group::record::Assignment;

/// Kafka's built-in server-side assignors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AssignorKind {
    /// `uniform`: spreads the partitions evenly over the members, and moves few of them.
    Uniform,
    /// `range`: gives each member a contiguous range of each topic's partitions. Topics with the same partition count
    /// are split in the same way.
    Range,
}

impl AssignorKind {
    /// The assignor with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "uniform" => Some(Self::Uniform),
            "range" => Some(Self::Range),
            _ => None,
        }
    }

    /// Kafka's name of the assignor.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }

    pub(in crate::group::consumer) fn assign(
        self,
        subscribers: &[Subscriber<'_>],
        partitions: &BTreeMap<TopicId, i32>,
    ) -> BTreeMap<String, Assignment> {
        match self {
            Self::Uniform => uniform::assign(subscribers, partitions),
            Self::Range => range::assign(subscribers, partitions),
        }
    }
}

/// A group member, as input to an assignor.
#[derive(Debug, Clone)]
pub(in crate::group::consumer) struct Subscriber<'a> {
    pub(in crate::group::consumer) member_id: &'a str,
    pub(in crate::group::consumer) instance_id: Option<&'a str>,
    /// The member's subscribed topics, without those that don't exist.
    pub(in crate::group::consumer) topics: BTreeSet<TopicId>,
    /// The member's previous target assignment.
    pub(in crate::group::consumer) has: Option<&'a Assignment>,
}
