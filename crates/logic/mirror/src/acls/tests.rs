use access::{Acl, Acls, Operation, PatternType, Permission, ResourceType};
use metadata::proto::MirrorSeverity::{self, Blocking, Note};
use metadata::proto::{MirrorFinding, MirrorState, UserGroups};

use super::{AclChanges, GroupDenials, LocalAcls, SourceGroups};
use crate::{Filter, Pattern};

const WRITER: &str = "ALLOW app WRITE TOPIC orders";
const FENCE: &str = "DENY * WRITE TOPIC orders";

fn acl(text: &str) -> Acl {
    let words: Vec<&str> = text.split(' ').collect();
    let prefix = words[4].strip_suffix('*').filter(|prefix| !prefix.is_empty());
    Acl {
        permission: *Permission::VALUES
            .iter()
            .find(|value| value.name() == words[0])
            .unwrap(),
        principal: format!("{}{}", if words[1].contains(':') { "" } else { "User:" }, words[1]),
        operation: *Operation::VALUES.iter().find(|value| value.name() == words[2]).unwrap(),
        resource_type: *ResourceType::VALUES
            .iter()
            .find(|value| value.name() == words[3])
            .unwrap(),
        resource_name: prefix.unwrap_or(words[4]).to_owned(),
        pattern_type: prefix.map_or(PatternType::Literal, |_| PatternType::Prefixed),
        host: "*".to_owned(),
    }
}

fn acls<T: FromIterator<Acl>>(texts: &[&str]) -> T {
    texts.iter().copied().map(acl).collect()
}

/// A cluster with the mirrored topics `orders` and `visits`, and its own topic `native`.
#[derive(Default, Clone, Copy)]
struct Here<'a> {
    copied: &'a [&'a str],
    own: &'a [&'a str],
    orders: MirrorState,
    exclude: &'a str,
    allows_without_acl: bool,
    lacks_native: bool,
    /// The source's groups, if their list is complete.
    groups: Option<&'a [&'a str]>,
}

impl Here<'_> {
    fn with<T>(self, ask: impl FnOnce(&LocalAcls<'_>) -> T) -> T {
        let (all, copied): (Acls, Vec<Acl>) = (acls(&[self.copied, self.own].concat()), acls(self.copied));
        let principals = Filter {
            exclude: Pattern::parse("", self.exclude).unwrap(),
            ..Filter::default()
        };
        ask(&LocalAcls {
            mirror: "m",
            principals: &principals,
            allows_without_acl: self.allows_without_acl,
            all: &all,
            copied: copied.iter().collect(),
            own: all.iter().filter(|acl| !copied.contains(acl)).collect(),
            adopted: ["orders"].into(),
            topics: [
                ("__consumer_offsets", None),
                ("orders", Some(self.orders)),
                ("visits", Some(MirrorState::Mirroring)),
            ]
            .into_iter()
            .chain((!self.lacks_native).then_some(("native", None)))
            .collect(),
        })
    }

    fn changes(self, source: &[&str]) -> AclChanges {
        let groups = SourceGroups {
            ids: self.groups.into_iter().flatten().map(|id| (*id).to_owned()).collect(),
            is_complete: self.groups.is_some(),
        };
        self.with(|local| local.changes(&acls(source), &groups))
    }

    fn fences(self) -> Vec<MirrorSeverity> {
        let findings = self.with(|local| local.fences(&Pattern::parse("", "orders").unwrap()));
        findings.iter().map(MirrorFinding::severity).collect()
    }
}

#[test]
fn only_the_mirrors_own_acls_of_included_principals_change() {
    let here = Here {
        copied: &[WRITER, "ALLOW eve READ GROUP g"],
        own: &["ALLOW bob READ GROUP g"],
        exclude: "User:eve",
        ..Here::default()
    };
    let (allow, deny) = ("ALLOW * READ TOPIC vis*", "DENY bob READ TOPIC visits");
    let changes = here.changes(&[
        allow,
        deny,
        "ALLOW eve READ GROUP h",
        "ALLOW app READ TOPIC native",
        "ALLOW broker CLUSTER_ACTION CLUSTER kafka-cluster",
    ]);
    assert_eq!(
        (changes.created, changes.removed),
        (acls(&[deny, allow]), acls(&[WRITER]))
    );
}

#[test]
fn an_allow_is_not_copied_without_a_denial_that_shares_a_client_through_a_group() {
    let here = Here {
        exclude: "User:eve|Group:temps",
        ..Here::default()
    };
    for source in [
        ["ALLOW Group:shop READ TOPIC visits", "DENY eve READ TOPIC visits"],
        ["ALLOW bob READ TOPIC visits", "DENY Group:temps READ TOPIC visits"],
    ] {
        assert_eq!(here.changes(&source[..1]).created, [acl(source[0])]);
        assert_eq!(here.changes(&source).created, []);
    }
}

#[test]
fn closing_the_source_during_or_after_a_stop_closes_nothing_here() {
    for orders in [MirrorState::Stopping, MirrorState::Stopped] {
        let here = Here {
            copied: &[WRITER, "ALLOW app READ GROUP g"],
            orders,
            ..Here::default()
        };
        let other = "DENY bob READ TOPIC visits";
        let changes = here.changes(&[FENCE, "DENY * WRITE TOPIC ord*", "DENY app ALL TOPIC *", other]);
        assert_eq!((changes.created, changes.removed), (acls(&[other]), Vec::new()));
        assert!(changes.findings.len() >= 3);
    }
    let stopping = Here {
        copied: &[FENCE],
        orders: MirrorState::Stopping,
        ..Here::default()
    };
    assert_eq!(stopping.changes(&[]).removed, [acl(FENCE)]);
}

#[test]
fn acls_of_the_cluster_never_lock_out_nodes_or_operators() {
    let allow = "ALLOW app DESCRIBE CLUSTER kafka-cluster";
    let open = Here {
        allows_without_acl: true,
        ..Here::default()
    };
    assert_eq!(open.changes(&[allow, WRITER]).created, [acl(WRITER)]);
    let closed = Here {
        own: &["ALLOW ops ALTER CLUSTER kafka-cluster"],
        ..open
    };
    assert_eq!(
        closed
            .changes(&[allow, "DENY eve ALL CLUSTER kafka-cluster"])
            .created
            .len(),
        2
    );
    for deny in [
        "DENY ops ALL CLUSTER kafka-cluster",
        "DENY * CLUSTER_ACTION CLUSTER kafka-cluster",
    ] {
        let changes = closed.changes(&[allow, deny]);
        assert_eq!((changes.created.len(), changes.findings.len()), (0, 1));
    }
}

#[test]
fn a_copied_fence_blocks_until_the_operator_has_decided() {
    for fence in [FENCE, "DENY app ALL TOPIC ord*", "DENY * WRITE TRANSACTIONAL_ID *"] {
        let here = Here {
            copied: &[WRITER, fence],
            ..Here::default()
        };
        assert_eq!(here.fences(), [Blocking]);
        assert_eq!(Here { exclude: ".*", ..here }.fences(), [Note]);
    }
}

#[test]
fn lasting_rules_and_missing_writers_are_notes() {
    let fences = |copied: &[&str]| {
        Here {
            copied,
            ..Here::default()
        }
        .fences()
    };
    assert!(fences(&[WRITER, "DENY * WRITE TOPIC visits"]).is_empty());
    assert_eq!(fences(&[WRITER, "DENY eve WRITE TOPIC orders"]), [Note]);
    assert_eq!(
        fences(&[WRITER, "ALLOW bob READ TOPIC *", "DENY bob READ TOPIC orders"]),
        [Note]
    );
    assert_eq!(fences(&["ALLOW app READ TOPIC orders"]), [Note]);
    assert!(
        Here {
            allows_without_acl: true,
            ..Here::default()
        }
        .fences()
        .is_empty()
    );
}

#[test]
fn an_invalid_acl_is_reported() {
    let changes = Here::default().changes(&["DENY app ALL CLUSTER other"]);
    assert_eq!((changes.created.len(), changes.findings[0].severity()), (0, Blocking));
}

#[test]
fn an_allow_comes_with_its_deny_or_not_at_all() {
    let allow = "ALLOW bob READ TOPIC *";
    let here = Here {
        lacks_native: true,
        orders: MirrorState::Stopped,
        ..Here::default()
    };
    for deny in [
        "DENY bob READ TOPIC orders",
        "DENY * ALL TOPIC ord*",
        "DENY bob DESCRIBE TOPIC orders",
    ] {
        assert_eq!(here.changes(&[allow, deny]).created, [acl(deny), acl(allow)]);
        // The DENY would refuse a client that runs here.
        let changes = Here {
            own: &["ALLOW * ALL TOPIC *"],
            ..here
        }
        .changes(&[allow, deny]);
        assert_eq!((changes.created.len(), changes.findings[0].severity()), (0, Blocking));
        let changes = Here {
            copied: &[allow],
            ..here
        }
        .changes(&[allow, deny]);
        assert_eq!((changes.created.len(), changes.findings[0].severity()), (0, Note));
    }
    let copied = &[allow, "DENY bob READ TOPIC visits"];
    assert!(Here { copied, ..here }.changes(&[]).removed.is_empty());
}

#[test]
fn a_failback_names_the_acls_that_the_source_has_revoked() {
    let leftovers = |own: &str, orders| {
        let findings = Here {
            own: &[WRITER, own],
            orders,
            ..Here::default()
        }
        .with(|local| local.leftovers(&acls(&[WRITER]), &Pattern::default()));
        Vec::from_iter(findings.iter().map(MirrorFinding::severity))
    };
    for own in ["ALLOW eve READ TOPIC ord*", "ALLOW eve READ GROUP g"] {
        assert_eq!(leftovers(own, MirrorState::Mirroring), [Blocking]);
        assert_eq!(leftovers(own, MirrorState::Stopping), [Note]);
    }
    assert!(leftovers("ALLOW eve READ TOPIC native", MirrorState::Mirroring).is_empty());
}

#[test]
fn a_wildcard_opens_only_mirrored_topics_while_this_cluster_has_its_own() {
    let wildcard = &["ALLOW app READ TOPIC *"];
    let narrowed = &["ALLOW app READ TOPIC orders", "ALLOW app READ TOPIC visits"];
    let changed = |here: Here<'_>| {
        let changes = here.changes(wildcard);
        [changes.created, changes.removed]
    };
    let expected = |created: &[&str], removed: &[&str]| [created, removed].map(acls::<Vec<_>>);
    let here = Here::default();
    assert_eq!(changed(here), expected(narrowed, &[]));
    assert_eq!(
        changed(Here {
            copied: wildcard,
            ..here
        }),
        expected(narrowed, wildcard)
    );
    assert_eq!(
        changed(Here {
            copied: narrowed,
            lacks_native: true,
            ..here
        }),
        expected(wildcard, narrowed)
    );
    assert_eq!(
        changed(Here {
            copied: wildcard,
            orders: MirrorState::Stopped,
            ..here
        }),
        expected(&[], &[])
    );
}

#[test]
fn the_sources_administrators_get_no_control_of_this_clusters_own_topics() {
    let describe = "ALLOW eve DESCRIBE CLUSTER kafka-cluster";
    for operation in ["ALTER", "ALTER_CONFIGS", "ALL"] {
        let control = format!("ALLOW eve {operation} CLUSTER kafka-cluster");
        let created = |lacks_native| {
            let here = Here {
                lacks_native,
                ..Here::default()
            };
            here.changes(&[describe, &control]).created
        };
        assert_eq!(created(false), acls::<Vec<_>>(&[describe]));
        assert_eq!(created(true).len(), 2);
    }
}

#[test]
fn a_wildcard_opens_only_the_sources_groups_while_this_cluster_has_its_own_topics() {
    let (wildcard, narrowed) = (&["ALLOW app READ GROUP *"], &["ALLOW app READ GROUP billing"]);
    let changed = |copied: &[&str], groups: Option<&[&str]>, lacks_native| {
        let here = Here {
            copied,
            groups,
            lacks_native,
            ..Here::default()
        };
        let changes = here.changes(wildcard);
        [changes.created, changes.removed]
    };
    let expected = |created: &[&str], removed: &[&str]| [created, removed].map(acls::<Vec<_>>);
    assert_eq!(
        changed(wildcard, Some(&["billing", "*"]), false),
        expected(narrowed, wildcard)
    );
    assert_eq!(changed(wildcard, None, false), expected(&[], wildcard));
    assert_eq!(changed(narrowed, None, false), expected(&[], &[]));
    assert_eq!(changed(narrowed, Some(&[]), false), expected(&[], narrowed));
    assert_eq!(changed(narrowed, None, true), expected(wildcard, narrowed));
}

#[test]
fn prefixes_of_transactional_ids_and_rights_to_tokens_are_left_to_the_operator() {
    let (prefix, single) = (
        "ALLOW app WRITE TRANSACTIONAL_ID app-*",
        "ALLOW app WRITE TRANSACTIONAL_ID tx",
    );
    let source = &[prefix, single, "ALLOW eve CREATE_TOKENS USER User:admin"];
    let is_blocked = |changes: &AclChanges| changes.findings.iter().any(|it| it.severity() == Blocking);
    let changes = Here::default().changes(source);
    assert!(is_blocked(&changes));
    assert_eq!(changes.created, [acl(single)]);
    let decided = Here {
        own: &["ALLOW app WRITE TRANSACTIONAL_ID app-eu-*"],
        ..Here::default()
    };
    assert!(!is_blocked(&decided.changes(source)));
    let standby = Here {
        lacks_native: true,
        ..Here::default()
    };
    assert_eq!(standby.changes(source).created.len(), 3);
}

#[test]
fn the_deny_of_a_group_also_refuses_the_members_that_only_the_source_has() {
    let member = |user: &str, group: &str| UserGroups {
        user: user.to_owned(),
        groups: vec![group.to_owned()],
    };
    let source = acls(&[
        "DENY Group:guests ALL TOPIC orders",
        "ALLOW Group:staff READ TOPIC orders",
    ]);
    let denials = GroupDenials::of(&source, &Filter::default()).unwrap();
    let mut here = Acls::default();
    here.set_groups("bob", ["guests".to_owned()]);
    let members = [member("ann", "guests"), member("bob", "guests"), member("eve", "staff")];
    assert_eq!(
        denials.for_members(&members, here.memberships()),
        Some(acls(&["DENY ann ALL TOPIC orders"]))
    );
    let many = vec![member(&"u".repeat(4_000), "guests"); 5_000];
    assert_eq!(denials.for_members(&many, here.memberships()), None);

    let without_guests = Filter {
        exclude: Pattern::parse("", "Group:guests").unwrap(),
        ..Filter::default()
    };
    assert!(GroupDenials::of(&source, &without_guests).is_none());
}
