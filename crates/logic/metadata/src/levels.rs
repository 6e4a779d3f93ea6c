//! Klamm's releases, and the format levels that they support. Levels let nodes of two consecutive releases form one
//! cluster (promise UPGRADE).
//!
//! A level names a set of formats: metadata records and their fields, calls between nodes, files on disk. The cluster
//! has one level. Every node writes only the formats of this level, even if its release knows newer ones.
//!
//! - LEVEL-1: a release works at its own level and the one before. It opens the data of every earlier level, and
//!   raises such a cluster to [`Level::OLDEST`] before it serves it.
//! - LEVEL-2: the level rises only when every running node supports the new one, and never falls.
//! - LEVEL-3: a node that doesn't support the cluster's level is refused.

use thiserror::Error;

use crate::proto::{self, SupportedFeature};

/// The feature in an UpdateFeatures request that raises the cluster's format level.
pub const LEVEL_FEATURE: &str = "klamm.metadata.version";

/// A broker registers its release as a feature with this prefix.
const RELEASE_PREFIX: &str = "klamm.release/";

/// One row per level, starting at level 1: the release that introduced the level, and what the level enables.
const LEVELS: &[(&str, &str)] = &[
    ("0.1", "topics, groups and quotas"),
    (
        "0.2",
        "transactions, ACLs, SCRAM users, delegation tokens, and failover from full disks and from unreachable addresses",
    ),
    (
        "0.3",
        "a list of deleted topics, the check for lost metadata, the rescue of logs that were set aside, share groups, streams groups, mirrors, the bucket and the balancer",
    ),
    (
        "0.4",
        "failover from silent and slow paths between hosts, pins for reassigned partitions, mirrored share groups, restore points at a stop, the schema registry, undo, and the list of events",
    ),
    (
        "0.5",
        "transactions, offsets, share groups and mirrors that follow an undelete or a rescue, schema ids that outlast their topic, and the journal",
    ),
    (
        "0.6",
        "elections that know how current each log is, elections by a majority after a power cut, partitions that wait for a missing disk, idle producers on disk, backups that follow compaction, groups of users, policies, the audit trail, and min.insync.replicas=2 for three replicas unless it is set",
    ),
];

/// A version number for the formats that nodes write: metadata records, calls between nodes and files on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
pub struct Level(pub u32);

impl Level {
    /// The formats of release 0.1.
    pub const FIRST: Self = Self(1);
    /// From this level on, replay lists the deleted topics.
    pub const KEEP_AND_HEAL: Self = Self(3);
    /// From this level on, replay remembers the mirror of a removed topic.
    pub const RECOVERY: Self = Self(5);
    /// From this level on, the metadata knows how current each replica is, and which records were deleted.
    pub const ELECTIONS: Self = Self(6);
    /// From this level on, the metadata has the time of each user's last disconnection.
    pub const DISCONNECTIONS: Self = Self(6);
    /// From this level on, a mirror may log in with Kerberos.
    pub const KERBEROS: Self = Self(6);
    /// From this level on, the metadata has requests to erase the records of keys.
    pub const ERASED_KEYS: Self = Self(6);
    /// From this level on, a log may keep the states of idle producers in files of their own.
    pub const RETRIES: Self = Self(6);
    /// From this level on, an unset `min.insync.replicas` isn't stored, and depends on the partition's replicas.
    pub const COPIES: Self = Self(6);
    /// From this level on, the metadata has the groups of users, and all nodes apply those of tokens.
    pub const USER_GROUPS: Self = Self(6);
    /// From this level on, the metadata has policies.
    pub const POLICIES: Self = Self(6);
    /// From this level on, the cluster keeps an audit trail, and changes of schemas are events.
    pub const AUDIT: Self = Self(6);
    /// From this level on, group coordinators ask leaders for log start offsets.
    pub const LOG_STARTS: Self = Self(6);
    /// `__consumer_offsets` has the partition count at which a group without commits began to read a topic.
    pub const FIRST_VIEWS: Self = Self(6);
    /// From this level on, the metadata keeps what an interrupted rescue needs of the topic that it replaces.
    pub const REPLACED_TOPICS: Self = Self(6);
    /// From this level on, a share group's state has the ends of its retry delays.
    pub const RETRY_TIMES: Self = Self(6);
    /// From this level on, the backup drops the records that compaction has removed.
    pub const REWRITES: Self = Self(6);
    /// The lowest level at which this build serves clients.
    pub const OLDEST: Self = Self(5);
    /// The highest level that this build supports.
    pub const NEWEST: Self = Self(LEVELS.len() as u32);

    /// What this level enables. `None` for a level of a later release.
    #[must_use]
    pub fn enables(self) -> Option<&'static str> {
        self.row().map(|(_, enables)| enables)
    }

    /// The name of the release that introduced this level, for use in messages.
    #[must_use]
    pub fn release(self) -> String {
        match self.row() {
            Some((name, _)) => format!("release {name}"),
            None => format!("the release that introduced format level {self}"),
        }
    }

    fn row(self) -> Option<(&'static str, &'static str)> {
        LEVELS.get(usize::try_from(self.0.checked_sub(1)?).ok()?).copied()
    }

    fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl Default for Level {
    fn default() -> Self {
        Self::FIRST
    }
}

/// The version of Klamm that a node runs, with the format levels that it supports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Release {
    /// The release's version, for example `0.2.0`.
    pub name: String,
    /// The lowest format level that the release supports.
    pub oldest: Level,
    /// The highest format level that the release supports.
    pub newest: Level,
}

/// Why a node can't join the cluster: its release doesn't support the format level in use.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum LevelMismatch {
    /// The cluster's level is higher than the node's release supports.
    #[error("release {release} is too old for this cluster, which is at format level {level}: start this node with {}", level.release())]
    TooOld {
        /// The node's release.
        release: String,
        /// The cluster's format level.
        level: Level,
    },
    /// The node's release no longer supports the cluster's level, or the highest level that a peer node supports.
    #[error(
        "release {release} can't work at format level {level}: first upgrade all nodes to {} and run `klamm cluster upgrade finish`",
        level.next().release()
    )]
    TooNew {
        /// The version of the release that is too new.
        release: String,
        /// The cluster's level, or the highest level that the other node supports.
        level: Level,
    },
}

impl Release {
    /// The release of this binary.
    #[must_use]
    pub fn current() -> Self {
        Self {
            name: env!("CARGO_PKG_VERSION").to_owned(),
            oldest: Level::OLDEST,
            newest: Level::NEWEST,
        }
    }

    /// The release before this one, which the tests of an upgrade imitate.
    #[must_use]
    pub fn previous() -> Self {
        Self {
            name: "0.5.0".to_owned(),
            oldest: Level::FIRST,
            newest: Level::OLDEST,
        }
    }

    /// Release 0.1, which names no release in its calls and stored registrations.
    fn first() -> Self {
        Self {
            name: "0.1.0".to_owned(),
            oldest: Level::FIRST,
            newest: Level::FIRST,
        }
    }

    /// Reads a release from its protobuf message. `None` means release 0.1, which doesn't send this message.
    #[must_use]
    pub fn from_message(message: Option<&proto::Release>) -> Self {
        message.map_or_else(Self::first, |message| Self {
            name: message.name.clone(),
            oldest: Level(message.oldest_level),
            newest: Level(message.newest_level),
        })
    }

    /// Converts the release to its protobuf message.
    #[must_use]
    pub fn to_message(&self) -> proto::Release {
        proto::Release {
            name: self.name.clone(),
            oldest_level: self.oldest.0,
            newest_level: self.newest.0,
        }
    }

    /// Reads the release from the feature list in a broker's registration.
    #[must_use]
    pub fn from_features(features: &[SupportedFeature]) -> Self {
        let named = features.iter().find_map(|feature| {
            Some(Self {
                name: feature.name.strip_prefix(RELEASE_PREFIX)?.to_owned(),
                oldest: Level(feature.min_level.try_into().ok()?),
                newest: Level(feature.max_level.try_into().ok()?),
            })
        });
        named.unwrap_or_else(Self::first)
    }

    /// Encodes the release as a feature, for a broker's registration.
    #[must_use]
    pub fn to_feature(&self) -> SupportedFeature {
        SupportedFeature {
            name: format!("{RELEASE_PREFIX}{}", self.name),
            min_level: self.oldest.0.cast_signed(),
            max_level: self.newest.0.cast_signed(),
        }
    }

    /// Checks that a node with this release can work in a cluster at `level` (LEVEL-3).
    ///
    /// # Errors
    /// The release is too old or too new.
    pub fn check(&self, level: Level) -> Result<(), LevelMismatch> {
        if level > self.newest {
            Err(LevelMismatch::TooOld {
                release: self.name.clone(),
                level,
            })
        } else if level < self.oldest {
            Err(LevelMismatch::TooNew {
                release: self.name.clone(),
                level,
            })
        } else {
            Ok(())
        }
    }

    /// Checks that two releases support a common format level.
    ///
    /// # Errors
    /// The releases have no level in common, because at least one other release is between them.
    pub fn check_neighbour(&self, other: &Self) -> Result<(), LevelMismatch> {
        let common = self.newest.min(other.newest);
        self.check(common).and_then(|()| other.check(common))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_release_runs_only_beside_the_previous_one() {
        assert_eq!(Release::current().check_neighbour(&Release::previous()), Ok(()));
        let older = Release {
            name: "0.4.0".to_owned(),
            oldest: Level::FIRST,
            newest: Level(4),
        };
        let refused = Release::current().check_neighbour(&older).unwrap_err();
        let advice = "can't work at format level 4: first upgrade all nodes to release 0.5 and run `klamm cluster upgrade finish`";
        assert!(refused.to_string().ends_with(advice), "{refused}");
        assert_eq!(older.check_neighbour(&Release::current()), Err(refused));
    }

    #[test]
    fn a_node_that_names_no_release_has_the_first() {
        let current = Release::current();
        assert_eq!(Release::from_features(&[current.to_feature()]), current);
        assert_eq!(Release::from_message(Some(&current.to_message())), current);
        assert_eq!(Release::from_features(&[]), Release::first());
        assert_eq!(Release::from_message(None), Release::first());
    }
}
