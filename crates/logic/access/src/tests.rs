//! Compares the authorizer with a naive implementation of Kafka's rules, on seeded random ACLs.

use std::collections::BTreeSet;

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};

use crate::Operation::{All, Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
use crate::*;

const ADDRESSES: [&str; 5] = ["10.0.0.1", "::ffff:10.0.0.1", "10.0.0.128", "::1", "2001:db8::7"];
/// Host patterns for ACLs, each with the indexes of the `ADDRESSES` that it matches.
const HOSTS: [(&str, &[usize]); 10] = [
    ("*", &[0, 1, 2, 3, 4]),
    ("10.0.0.1", &[0, 1]),
    ("10.0.0.9/25", &[0, 1]),
    ("10.0.0.128/32", &[2]),
    ("0.0.0.0/0", &[0, 1, 2]),
    ("::ffff:10.0.0.0/120", &[0, 1, 2]),
    ("0:0:0:0:0:0:0:1", &[3]),
    ("2001:db8::/32", &[4]),
    ("::/0", &[3, 4]),
    ("localhost", &[]),
];

fn pick<T: Copy>(random: &mut StdRng, values: &[T]) -> T {
    // The first value is chosen often, so that ACLs often match actions.
    if random.random() {
        values[0]
    } else {
        *values.choose(random).unwrap()
    }
}

fn name(random: &mut StdRng) -> String {
    (0..random.random_range(1..5))
        .map(|_| pick(random, &['a', '*', 'ä', 'ö']))
        .collect()
}

fn random_acl(random: &mut StdRng) -> Acl {
    Acl {
        resource_name: name(random),
        resource_type: pick(random, ResourceType::VALUES),
        pattern_type: pick(
            random,
            &[PatternType::Prefixed, PatternType::Literal, PatternType::Literal],
        ),
        principal: pick(
            random,
            &["User:ann", "User:an", "User:bob", "User:*", "Zone:ann", "Group:*"],
        )
        .to_owned(),
        host: pick(random, &HOSTS).0.to_owned(),
        operation: pick(random, Operation::VALUES),
        permission: pick(random, &[Permission::Allow, Permission::Deny]),
    }
}

fn covers(acl: &Acl, resource: Resource<'_>) -> bool {
    acl.resource_type == resource.resource_type
        && match acl.pattern_type {
            PatternType::Literal => acl.resource_name == "*" || acl.resource_name == resource.name,
            PatternType::Prefixed => resource.name.starts_with(&acl.resource_name),
        }
}

/// Decides whether the action is allowed by scanning all ACLs. Returns `None` if the resource has no ACL.
fn naive(acls: &BTreeSet<Acl>, user: &str, address: usize, action: Action<'_>) -> Option<bool> {
    let mut found: Vec<_> = acls.iter().filter(|acl| covers(acl, action.resource)).collect();
    found.first()?;
    found.retain(|acl| acl.principal == "User:*" || acl.principal == format!("User:{user}"));
    found.retain(|acl| {
        HOSTS
            .iter()
            .any(|(host, matched)| *host == acl.host && matched.contains(&address))
    });
    let has = |permission, operations: &[Operation]| {
        found
            .iter()
            .any(|acl| acl.permission == permission && operations.contains(&acl.operation))
    };
    let implying: &[_] = match action.operation {
        Describe => &[Read, Write, Delete, Alter],
        DescribeConfigs => &[AlterConfigs],
        _ => &[],
    };
    let named = [All, action.operation];
    Some(!has(Permission::Deny, &named) && (has(Permission::Allow, &named) || has(Permission::Allow, implying)))
}

fn compare(random: &mut StdRng, acls: &Acls, listed: &BTreeSet<Acl>, seed: u64) -> Option<bool> {
    let (by_default, address) = (random.random_ratio(1, 4), random.random_range(0..ADDRESSES.len()));
    let authorizer = StandardAuthorizer::new(vec!["root".to_owned()], by_default);
    let user = pick(random, &["ann", "an", "bob", "eve", "root"]);
    let requester = Requester {
        principal: &Principal { name: user.to_owned() },
        token_groups: Groups::none(),
        host: ADDRESSES[address].parse().unwrap(),
    };
    let expected = |action: Action<'_>| user == "root" || naive(listed, user, address, action).unwrap_or(by_default);
    let resource = Resource {
        resource_type: pick(random, ResourceType::VALUES),
        name: &name(random),
    };
    for &operation in Operation::VALUES {
        let (action, mut verdict) = (Action { operation, resource }, Verdict::NoMatch);
        let allocated = allocation_counter::measure(|| verdict = authorizer.decide(acls, requester, action));
        assert_eq!(
            (verdict.is_allowed(), allocated.count_total),
            (expected(action), 0),
            "seed {seed}: {action:?}"
        );
    }

    // Compute the expected result of `authorize_any` by trying a few topic names. If any topic is writable, then a
    // topic with one of these names is writable.
    let names = listed
        .iter()
        .flat_map(|acl| [acl.resource_name.clone(), format!("{}z", acl.resource_name)]);
    let names: BTreeSet<_> = names.chain(["z".to_owned()]).collect();
    let writes = names.into_iter().any(|name| {
        expected(Action {
            operation: Write,
            resource: Resource::topic(&name),
        })
    });
    assert_eq!(
        authorizer.authorize_any(acls, requester, Write, ResourceType::Topic),
        writes,
        "seed {seed}"
    );

    let mut filter = AclFilter {
        resource_name: Some(resource.name.to_owned()),
        ..AclFilter::default()
    };
    let named = listed.iter().filter(|acl| acl.resource_name == resource.name);
    assert!(acls.matching(&filter).eq(named), "seed {seed}");
    let of_user = AclFilter {
        principal: Some(format!("User:{user}")),
        resource_name: filter.resource_name.clone().filter(|_| by_default),
        ..AclFilter::default()
    };
    let own = listed.iter().filter(|acl| of_user.matches(acl));
    assert!(acls.candidates(&of_user).eq(own), "seed {seed}");
    (filter.pattern, filter.resource_type) = (PatternFilter::Match, Some(resource.resource_type));
    assert!(
        acls.matching(&filter)
            .eq(listed.iter().filter(|acl| covers(acl, resource))),
        "seed {seed}"
    );
    naive(
        listed,
        user,
        address,
        Action {
            operation: Read,
            resource,
        },
    )
}

#[test]
fn decisions_and_filters_follow_the_rules_while_acls_come_and_go() {
    let mut outcomes = BTreeSet::new();
    for seed in 0..60 {
        let random = &mut StdRng::seed_from_u64(seed);
        let (mut acls, mut listed) = (Acls::default(), BTreeSet::<Acl>::new());
        for _ in 0..150 {
            let before = (acls.clone(), listed.clone());
            if let Some(acl) = listed
                .iter()
                .choose(random)
                .filter(|_| random.random_ratio(1, 4))
                .cloned()
            {
                acls.remove(&acl);
                listed.remove(&acl);
            } else {
                let acl = random_acl(random);
                assert_eq!(acls.insert(acl.clone()), listed.insert(acl));
            }
            // The clone from before the insertion or removal must still decide by the old ACLs.
            outcomes.insert(compare(random, &before.0, &before.1, seed));
        }
        listed.iter().for_each(|acl| acls.remove(acl));
        assert!(ResourceType::VALUES.iter().all(|kind| acls.tree(*kind).is_empty()));
    }
    assert_eq!(outcomes.len(), 3);
}

fn valid() -> Acl {
    Acl {
        resource_name: "t".to_owned(),
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Prefixed,
        principal: "User:a".to_owned(),
        host: "*".to_owned(),
        operation: Read,
        permission: Permission::Allow,
    }
}

fn of_many_users(count: usize) -> impl Iterator<Item = Acl> {
    (0..count).map(|number| Acl {
        resource_name: "a".to_owned(),
        principal: format!("User:{number}"),
        ..valid()
    })
}

#[test]
fn a_resource_with_many_users_follows_the_same_rules() {
    for seed in 0..3 {
        let random = &mut StdRng::seed_from_u64(seed);
        let mut added: Vec<_> = (0..60)
            .map(|_| Acl {
                resource_name: "a".to_owned(),
                ..random_acl(random)
            })
            .collect();
        added.splice(30..30, of_many_users(260));
        let (mut acls, mut listed) = (Acls::from_iter(added.clone()), BTreeSet::from_iter(added));
        while let Some(acl) = listed.pop_last() {
            acls.remove(&acl);
            if listed.len() >= 260 {
                compare(random, &acls, &listed, seed);
            }
        }
        assert!(acls.tree(ResourceType::Topic).is_empty());
    }
}

#[test]
fn a_change_does_not_copy_the_acls_of_all_other_users() {
    let [few, many] = [500, 5_000].map(|count| {
        let acls: Acls = of_many_users(count).collect();
        let first = acls.iter().next().unwrap();
        allocation_counter::measure(|| acls.clone().remove(first)).bytes_total
    });
    assert!(many <= 2 * few, "{few} and {many} bytes");
}

#[test]
fn invalid_acls_are_refused() {
    let with_host = |host: &str| {
        Acl {
            host: host.to_owned(),
            ..valid()
        }
        .validate()
    };
    assert!(HOSTS.iter().all(|(host, _)| with_host(host).is_ok()));
    for host in [
        "10.0.0.0/33",
        "10.0.0.0/",
        "10.0.0.0/-1",
        "::/129",
        "a/8",
        "::/8/8",
        "::ffff:10.0.0.0/8",
    ] {
        assert_eq!(with_host(host), Err(InvalidAcl::Range(host.to_owned())));
    }
    assert_eq!(with_host(""), Err(InvalidAcl::Empty("host")));
    assert_eq!(
        with_host(&"h".repeat(NAME_BYTES_MAX + 1)),
        Err(InvalidAcl::TooLong("host"))
    );
    let mut acl = valid();
    acl.principal = "a".to_owned();
    assert_eq!(acl.validate(), Err(InvalidAcl::Principal("a".to_owned())));
    acl.resource_type = ResourceType::Cluster;
    assert_eq!(acl.validate(), Err(InvalidAcl::ClusterName));
}

#[test]
fn each_field_of_a_filter_must_match() {
    let changes: [fn(&mut AclFilter); 7] = [
        |filter| filter.resource_type = Some(ResourceType::Group),
        |filter| filter.resource_name = Some("*".to_owned()),
        |filter| filter.pattern = PatternFilter::Only(PatternType::Literal),
        |filter| filter.principal = Some("User:*".to_owned()),
        |filter| filter.host = Some("10.0.0.1".to_owned()),
        |filter| filter.operation = Some(All),
        |filter| filter.permission = Some(Permission::Deny),
    ];
    for change in changes {
        let mut filter = AclFilter::default();
        assert!(filter.matches(&valid()));
        change(&mut filter);
        assert!(!filter.matches(&valid()), "{filter:?}");
    }
}

#[test]
fn the_deepest_tree_fits_the_stack() {
    let nested = |length| Acl {
        resource_name: "a".repeat(length),
        ..valid()
    };
    let mut acls: Acls = (1..=NAME_BYTES_MAX).rev().map(nested).collect();
    acls.remove(&nested(NAME_BYTES_MAX));
    assert_eq!(acls.len(), NAME_BYTES_MAX - 1);
}

#[test]
fn the_operations_of_each_type_are_those_of_kafka() {
    let bits = |kind: &ResourceType| kind.operations().iter().map(|operation| operation.bit()).sum::<i32>();
    assert!(
        ResourceType::VALUES
            .iter()
            .map(bits)
            .eq([0xdf8, 0xd48, 0x1fa0, 0x8110, 0x100, 0x6000])
    );
}
