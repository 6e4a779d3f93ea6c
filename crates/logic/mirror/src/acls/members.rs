//! Keeps a group's DENY in force for the source's members. A mirror copies no members, because they would also get the
//! ALLOW entries of this cluster's group with that name.

use std::collections::{BTreeMap, BTreeSet};

use access::{Acl, Memberships, Permission};
use metadata::proto::UserGroups;

use crate::Filter;

/// The memory for the ACLs of members. Many members times many ACLs would fill the cluster's limit of ACLs.
const BYTES_MAX: usize = 16 << 20;

/// The DENY entries of groups that a mirror copies, by group.
#[derive(Debug)]
pub struct GroupDenials<'a>(BTreeMap<&'a str, Vec<&'a Acl>>);

impl<'a> GroupDenials<'a> {
    /// Selects them from the source's ACLs. `None` if there are none.
    #[must_use]
    pub fn of(source: &'a BTreeSet<Acl>, principals: &Filter) -> Option<Self> {
        let mut by_group: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for acl in source.iter().filter(|acl| acl.permission == Permission::Deny) {
            if let Some(group) = acl.group().filter(|_| principals.takes(&acl.principal)) {
                by_group.entry(group).or_default().push(acl);
            }
        }
        (!by_group.is_empty()).then_some(Self(by_group))
    }

    /// The same entries for each of the source's `members` that isn't in the group `here`. `None` if they are too many.
    #[must_use]
    pub fn for_members(&self, members: &[UserGroups], here: &Memberships) -> Option<Vec<Acl>> {
        let (mut acls, mut bytes) = (Vec::new(), 0);
        for UserGroups { user, groups } in members {
            let lacked = groups.iter().filter(|group| !here.of(user).contains(group));
            for deny in lacked.filter_map(|group| self.0.get(group.as_str())).flatten() {
                bytes += size_of::<Acl>() + user.len() + deny.resource_name.len() + deny.host.len();
                if bytes > BYTES_MAX {
                    return None;
                }
                acls.push(Acl {
                    principal: format!("User:{user}"),
                    ..Acl::clone(deny)
                });
            }
        }
        Some(acls)
    }
}
