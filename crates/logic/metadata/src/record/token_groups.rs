//! Converts the groups of a client's token for a request that is passed to another node.

use access::Groups;

use crate::proto::TokenGroups;

impl TokenGroups {
    /// The message for these groups. `None` stands for the empty set.
    #[must_use]
    pub fn of(groups: &Groups) -> Option<Self> {
        (groups != Groups::none()).then(|| Self {
            names: groups.names().to_vec(),
            is_incomplete: groups.is_incomplete(),
        })
    }

    /// The reverse of [`Self::of`].
    #[must_use]
    pub fn read(message: Option<&Self>) -> Groups {
        message.map_or_else(Groups::default, |it| Groups::new(it.names.clone(), it.is_incomplete))
    }
}
