//! The groups of a user, which `Group:NAME` ACLs match. They have nothing to do with consumer groups.
//!
//! A client has the groups that the cluster stores for its name, and those of its OAuth token.
//!
//! GROUPS-1: while the groups of a token are incomplete, the DENY of every group applies to its client. An ALLOW applies
//! only for a group that is known.

use std::sync::Arc;

use imbl::OrdMap;

use crate::WILDCARD;

/// The maximum number of groups of one user or token.
pub const GROUPS_MAX: usize = 1_000;
/// The maximum length of a group's name. It leaves room for the distinguished names of a directory.
pub const GROUP_NAME_BYTES_MAX: usize = 512;

static NONE: Groups = Groups {
    names: Vec::new(),
    is_incomplete: false,
};

/// A set of groups. The default is the empty set.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Groups {
    /// Sorted, and without `Group:`.
    names: Vec<String>,
    is_incomplete: bool,
}

/// The groups that the cluster stores for users.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Memberships {
    /// A user without groups has no entry.
    by_user: OrdMap<String, Arc<Groups>>,
    count: usize,
}

impl Groups {
    /// The empty set.
    #[must_use]
    pub fn none() -> &'static Self {
        &NONE
    }

    /// A set of these names. It is also incomplete if a name is dropped because of a limit.
    #[must_use]
    pub fn new(names: impl IntoIterator<Item = String>, is_incomplete: bool) -> Self {
        let mut names = Vec::from_iter(names.into_iter().filter(|name| is_group_name(name)));
        names.sort_unstable();
        names.dedup();
        let given = names.len();
        names.retain(|name| name.len() <= GROUP_NAME_BYTES_MAX);
        names.truncate(GROUPS_MAX);
        names.shrink_to_fit();
        Self {
            is_incomplete: is_incomplete || names.len() < given,
            names,
        }
    }

    /// The sorted names, without `Group:`.
    #[must_use]
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Whether the client may be in further groups (GROUPS-1).
    #[must_use]
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }

    /// Whether the set is known to have this group.
    #[must_use]
    pub fn contains(&self, name: &str) -> bool {
        self.names.binary_search_by(|own| own.as_str().cmp(name)).is_ok()
    }
}

impl Memberships {
    /// The groups of a user.
    #[must_use]
    pub fn of(&self, user: &str) -> &Groups {
        self.by_user.get(user).map_or(&NONE, AsRef::as_ref)
    }

    /// The users that have groups, in order, beginning with the name `first`.
    pub fn starting_at<'a>(&'a self, first: &str) -> impl Iterator<Item = (&'a str, &'a Groups)> + use<'a> {
        let users = self.by_user.range::<_, String>(first.to_owned()..);
        users.map(|(user, groups)| (user.as_str(), groups.as_ref()))
    }

    /// The number of pairs of a user and a group.
    #[must_use]
    pub fn count(&self) -> usize {
        self.count
    }

    pub(crate) fn set(&mut self, user: &str, groups: Groups) {
        self.count = self.count + groups.names.len() - self.of(user).names.len();
        if groups.names.is_empty() {
            self.by_user.remove(user);
        } else {
            self.by_user.insert(user.to_owned(), Arc::new(groups));
        }
    }
}

/// `Group:*` isn't a wildcard, and matches no client, as in Kafka.
pub(crate) fn is_group_name(name: &str) -> bool {
    !name.is_empty() && name != WILDCARD
}
