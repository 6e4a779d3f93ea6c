use core::net::Ipv4Addr;

use access::{Acls, Action, Groups, Operation, Principal, Requester, Resource, StandardAuthorizer};

use crate::read_tests::{read, state};
use crate::{Caller, Change, Plan, Risk, State, plan};

fn planned(files: &[&str], cluster: &str, caller: &Caller) -> Plan {
    let files = read(files);
    assert_eq!(files.problems, []);
    plan(&files, &state(cluster), caller, true)
}

/// Each step's variant, and the name in it.
fn summary(plan: &Plan) -> Vec<String> {
    let step = |change: String| {
        let kind = change.split([' ', '(']).next().unwrap();
        format!("{kind} {}", change.split('"').nth(1).unwrap())
    };
    plan.steps.iter().map(|it| step(format!("{:?}", it.change))).collect()
}

#[test]
fn only_what_differs_is_changed() {
    let cluster = "topics:
  same: {partitions: 2, replication-factor: 3, config: {cleanup.policy: 'compact,delete', preallocate: true, min.cleanable.dirty.ratio: 0.5}}
  other: {partitions: 2, config: {retention.ms: 1, segment.ms: 2}}";
    let file = "topics:
  same: {config: {cleanup.policy: 'delete, compact', preallocate: TRUE, min.cleanable.dirty.ratio: .50}}
  other: {partitions: 3, replication-factor: 2, config: {retention.ms: 5}}
  new:";
    let plan = planned(&[file], cluster, &Caller::default());
    assert_eq!(
        summary(&plan),
        [
            "CreateTopic new",
            "Configure other",
            "Replicate other",
            "AddPartitions other"
        ]
    );
    let edits = plan.steps[1].edits.iter().map(|it| (it.key.as_str(), it.to.as_deref()));
    assert!(edits.eq([("retention.ms", Some("5")), ("segment.ms", None)]));
}

#[test]
fn giving_up_replicas_that_a_lost_disk_needs_is_marked() {
    let topic = |factor| format!("topics: {{t: {{replication-factor: {factor}}}}}");
    for (from, to, is_marked) in [(3, 1, true), (3, 2, true), (5, 3, false), (1, 2, false)] {
        let plan = planned(&[&topic(to)], &topic(from), &Caller::default());
        let risks = plan.steps[0].risks.iter().map(|it| it.risk);
        assert!(risks.eq(is_marked.then_some(Risk::LostRecords)), "{from} to {to}");
    }
}

#[test]
fn pruning_needs_a_claim_and_the_section_in_one_document() {
    let cluster = "topics: {ka: , kb: , kc: , k-app-1: , shop: }
acls:
  - {allow: a, operations: read, topic: [k*, '*', shop]}
  - {allow: a, operations: describe, cluster: true}
user-groups: {kg: [ann], shop: [bob]}
quotas: [{user: ku, request_percentage: 1}, {default-user: true, client-id: kc, request_percentage: 1}]
policies: {k: , '': }";
    let deleted = |files: &[&str]| summary(&planned(files, cluster, &Caller::default()));
    let (topics, rest) = (
        "claims: k*\nkeep: [kb, k-app-*]\ntopics: {ka: }",
        "acls:\nuser-groups:\nquotas:\npolicies:",
    );
    assert_eq!(deleted(&[topics, rest]), ["DeleteTopic kc"]);
    assert!(deleted(&[topics, "topics: {kc: }"]).is_empty());
    let claimed = format!("claims: [k*]\n{rest}");
    assert_eq!(
        deleted(&[&claimed]),
        ["DeletePolicy k", "SetQuotas user", "RemoveAcl k", "SetGroups ann"]
    );
    assert_eq!(deleted(&[&claimed.replace("k*", "'*'")]).len(), 10);
    let joined = format!("claims: [shop*]\npolicies:\n---\n{topics}\n---\nuser-groups:");
    assert_eq!(deleted(&[&joined]), ["DeleteTopic kc"]);
    let unpruned = plan(&read(&[topics, &claimed]), &state(cluster), &Caller::default(), false);
    assert_eq!((unpruned.steps.len(), unpruned.unpruned), (0, 5));
}

#[test]
fn what_can_never_work_is_a_problem_unless_the_cluster_has_it() {
    for (file, expected) in [
        ("topics: {t: {partitions: 1}}", "can't be reduced"),
        ("topics: {a.b: , a_b: }", "collides with a.b"),
        (
            "acls: {allow: 'user:a', operations: read, topic: t}",
            "matches no client",
        ),
        ("acls: {allow: 'a*', operations: read, topic: t}", "matches no client"),
        ("acls: {allow: a, operations: write, group: g}", "a group has only"),
        ("acls: {allow: a, operations: read, topic: 'a, b'}", "no topic can have"),
        (
            "acls: {allow: a, operations: read, topic: t, host: example.org}",
            "host names",
        ),
        ("quotas: {user: 'User:a', request_percentage: 1}", "remove User:"),
        ("user-groups: {g: 'User:a'}", "remove User:"),
    ] {
        let problems = planned(&[file], "topics: {t: {partitions: 2}}", &Caller::default()).problems;
        assert!(
            problems[0].to_string().starts_with("a.yaml:1: ") && problems[0].message.contains(expected),
            "{problems:?}"
        );
        assert_eq!(planned(&[file], file, &Caller::default()).problems, []);
    }
}

#[test]
fn changes_that_open_access_or_lock_out_are_marked() {
    const ADMIN: &str = "{allow: me, operations: alter, cluster: true}";
    const READER: &str = "{allow: a, operations: read, topic: pay}";
    const GROUPS: &str =
        "{deny: 'Group:temp', operations: read, topic: t}, {allow: 'Group:ops', operations: alter, cluster: true}";
    let risks = |old: &str, new: &str, user: Option<&str>, may_allow_without_acl| {
        let user = user.map(str::to_owned);
        let caller = Caller {
            user,
            may_allow_without_acl,
        };
        let plan = planned(
            &[&format!("claims: '*'\nacls: {new}")],
            &format!("acls: {old}"),
            &caller,
        );
        assert!(!plan.steps.is_empty());
        Vec::from_iter(plan.steps.iter().flat_map(|step| &step.risks).map(|it| it.risk))
    };
    let (me, other) = (Some("me"), Some("other"));
    assert_eq!(
        risks(&READER.replace("allow", "deny"), "[]", me, false),
        [Risk::OpenAccess]
    );
    assert_eq!(risks(READER, "[]", me, false), []);
    assert_eq!(risks(READER, "[]", me, true), [Risk::OpenAccess]);
    assert_eq!(risks(READER, &READER.replace("pay", "p*"), me, true), []);
    assert_eq!(
        risks(&READER.replace("pay", "pay*"), READER, me, true),
        [Risk::OpenAccess]
    );
    assert_eq!(risks(ADMIN, "[]", me, false), [Risk::Lockout]);
    assert_eq!(risks(ADMIN, "[]", None, false), [Risk::Lockout]);
    assert_eq!(risks(ADMIN, "[]", other, false), []);
    assert_eq!(
        risks(&ADMIN.replace("alter", "cluster-action"), "[]", other, false),
        [Risk::Lockout]
    );
    assert_eq!(risks("[]", &ADMIN.replace("allow", "deny"), me, false), [Risk::Lockout]);
    assert_eq!(risks("[]", ADMIN, other, true), [Risk::Lockout]);
    let with = |groups: &str| format!("[{GROUPS}]\nuser-groups: {{{groups}}}");
    assert_eq!(risks(&with("temp: a"), &with(""), me, false), [Risk::OpenAccess]);
    assert_eq!(risks(&with("ops: me"), &with("ops: a"), me, false), [Risk::Lockout]);
    assert_eq!(risks(&with("ops: a"), &with("ops: me"), me, false), []);
    let nodes = |groups: &str| with(groups).replace("alter", "cluster-action");
    assert_eq!(risks(&nodes("ops: node"), &nodes(""), me, false), [Risk::Lockout]);
    assert_eq!(risks(&nodes(""), &nodes("ops: node"), me, false), []);
    let barred = |groups: &str| nodes(groups).replace("allow", "deny");
    assert_eq!(risks(&barred(""), &barred("ops: node"), me, false), [Risk::Lockout]);
}

fn may_read(state: &State, user: &str) -> bool {
    let groups = state.user_groups.iter().filter(|(_, users)| users.contains(user));
    let requester = Requester {
        principal: &Principal { name: user.to_owned() },
        token_groups: &Groups::new(groups.map(|(name, _)| name.clone()), false),
        host: Ipv4Addr::LOCALHOST.into(),
    };
    let action = Action {
        operation: Operation::Read,
        resource: Resource::topic("t"),
    };
    let acls = Acls::from_iter(state.acls.iter().cloned());
    StandardAuthorizer::new(Vec::new(), false)
        .decide(&acls, requester, action)
        .is_allowed()
}

/// ORDER-1, for all pairs of states of five ACLs and two groups of one user.
#[test]
fn an_interrupted_run_allows_no_more_than_its_two_ends() {
    let file = |bits: usize| {
        let acls = [
            "allow: 'Group:g'",
            "allow: 'Group:h'",
            "deny: 'Group:g'",
            "allow: 'User:*'",
            "deny: ann",
        ];
        let acls = acls.iter().enumerate().filter(|(bit, _)| bits & (1 << bit) != 0);
        let acls = String::from_iter(acls.map(|(_, acl)| format!("{{{acl}, operations: read, topic: t}}, ")));
        let [g, h] = [32, 64].map(|bit| if bits & bit == 0 { "" } else { "ann" });
        read(&[&format!(
            "claims: '*'\nacls: [{acls}]\nuser-groups: {{g: [{g}], h: [{h}]}}"
        )])
    };
    let (all, caller) = (Vec::from_iter((0..128).map(file)), Caller::default());
    let allowed = Vec::from_iter(all.iter().map(|it| may_read(&it.state, "ann")));
    for (old, new) in (0..128).flat_map(|old| (0..128).map(move |new| (old, new))) {
        if allowed[old] || allowed[new] {
            continue;
        }
        let mut cluster = all[old].state.clone();
        for step in plan(&all[new], &cluster, &caller, true).steps {
            match step.change {
                Change::AddAcl(acl) => assert!(cluster.acls.insert(acl)),
                Change::RemoveAcl(acl) => assert!(cluster.acls.remove(&acl)),
                Change::SetGroups { user, join, leave } => {
                    for (name, users) in &mut cluster.user_groups {
                        users.extend(join.contains(name).then(|| user.clone()));
                        users.retain(|_| !leave.contains(name));
                    }
                }
                other => panic!("{other:?}"),
            }
            assert!(!may_read(&cluster, "ann"), "from {old:b} to {new:b}");
        }
        assert_eq!(cluster, all[new].state);
    }
}

#[test]
fn a_client_whose_groups_stay_gets_its_new_acl_before_it_loses_the_old_one() {
    let acl = |name: &str| format!("claims: '*'\nacls: {{allow: a, operations: read, topic: {name}}}");
    assert_eq!(
        summary(&planned(&[&acl("t*")], &acl("t1"), &Caller::default())),
        ["AddAcl t", "RemoveAcl t1"]
    );
}
