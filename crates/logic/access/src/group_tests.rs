//! Compares the authorizer with the rules for groups, on seeded random ACLs.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::*;

fn some_groups(random: &mut StdRng, all: usize) -> Vec<String> {
    let count = random.random_range(0..6);
    (0..count)
        .map(|_| format!("g{}", random.random_range(0..all)))
        .collect()
}

#[test]
fn a_client_has_the_acls_of_its_groups_and_every_denial_if_they_are_incomplete() {
    let (authorizer, mut allowed) = (StandardAuthorizer::new(Vec::new(), false), 0);
    let principal = &Principal { name: "g0".to_owned() };
    for seed in 0..200 {
        let random = &mut StdRng::seed_from_u64(seed);
        // The largest count splits the lists of a pattern.
        let count = [2, 12, 40, 900][seed as usize % 4];
        let listed = Vec::from_iter((0..count).map(|_| Acl {
            resource_name: ["t", "*"][random.random_range(0..2)].to_owned(),
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            principal: format!("Group:g{}", random.random_range(0..count)),
            host: "*".to_owned(),
            operation: Operation::Write,
            permission: if random.random_ratio(1, 6) {
                Permission::Deny
            } else {
                Permission::Allow
            },
        }));
        let mut acls = Acls::from_iter(listed.clone());
        let (stored, of_token) = (some_groups(random, count), some_groups(random, count));
        acls.set_groups("g0", stored.clone());
        acls.set_groups("other", some_groups(random, count));
        let is_incomplete = random.random_ratio(1, 4);
        let is_own = |acl: &Acl| stored.iter().chain(&of_token).any(|name| acl.group() == Some(name));
        let is_denied = |acl: &Acl| acl.permission == Permission::Deny && (is_incomplete || is_own(acl));
        let expected = listed.iter().any(is_own) && !listed.iter().any(is_denied);
        let requester = Requester {
            principal,
            token_groups: &Groups::new(of_token.clone(), is_incomplete),
            host: [127, 0, 0, 1].into(),
        };
        let action = Action {
            operation: Operation::Write,
            resource: Resource::topic("t"),
        };
        assert_eq!(
            authorizer.decide(&acls, requester, action).is_allowed(),
            expected,
            "seed {seed}"
        );
        let may_write_any = authorizer.authorize_any(&acls, requester, Operation::Write, ResourceType::Topic);
        assert!(may_write_any || !expected, "seed {seed}");
        allowed += usize::from(expected);
        listed.iter().for_each(|acl| acls.remove(acl));
        assert!(acls.tree(ResourceType::Topic).is_empty() && !acls.names_groups());
    }
    assert!((20..180).contains(&allowed), "{allowed}");
}

#[test]
fn a_list_that_exceeds_a_limit_is_incomplete() {
    let numbered = |count: usize| Groups::new((0..count).map(|number| number.to_string()), false);
    assert!(!numbered(GROUPS_MAX).is_incomplete() && numbered(GROUPS_MAX + 1).is_incomplete());
    let long = Groups::new(["a".to_owned(), "b".repeat(GROUP_NAME_BYTES_MAX + 1)], false);
    assert!(long.is_incomplete() && long.names() == ["a"]);
    assert_eq!(Groups::new(["*", ""].map(str::to_owned), false), *Groups::none());
}
