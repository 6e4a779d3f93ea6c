//! The assignors by name, and their input.

use std::collections::{BTreeMap, BTreeSet};

use types::TopicId;

use super::{range, uniform};
use crate::group::record::Assignment;

/// The assignors of Kafka.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AssignorKind {
    /// `uniform`: equal numbers of partitions, with few moves.
    Uniform,
    /// `range`: a range of each topic's partitions. Topics of equal size are split alike.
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

/// A member, as an assignor sees it.
#[derive(Debug, Clone)]
pub(in crate::group::consumer) struct Subscriber<'a> {
    pub(in crate::group::consumer) member_id: &'a str,
    pub(in crate::group::consumer) instance_id: Option<&'a str>,
    /// The member's subscribed topics, without those that don't exist.
    pub(in crate::group::consumer) topics: BTreeSet<TopicId>,
    /// The member's previous target assignment.
    pub(in crate::group::consumer) has: Option<&'a Assignment>,
}
