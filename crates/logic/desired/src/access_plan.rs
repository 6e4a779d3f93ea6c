//! The steps for ACLs and groups of users.
//!
//! ORDER-1: after any step, a client may do only what it may do before the first step or after the last one.
//!
//! New DENYs come first and old ones go last, so the DENYs of both states apply throughout. A client whose groups stay
//! can then have the ALLOWs of both states, too: it gets the new ones first, and has no outage. A user whose groups
//! change must not meet an old ALLOW with its new groups, or a new ALLOW with its old ones. So its groups change, all at
//! once, after the old ALLOWs are removed and before those that could match it are added.

use core::net::IpAddr;
use std::collections::{BTreeMap, BTreeSet};

use access::{Acl, GROUPS_MAX, Operation, PatternType, Permission, ResourceType, WILDCARD};
use types::{TopicName, TopicNameError};

use crate::format::{operation_word, resource_key};
use crate::plan::{Change, Pruning, Risk, Step};
use crate::read::{Files, Subject};
use crate::state::{Problem, Section, State, claimed_name_of_acl};

const OPEN_KEY: &str = "allow.everyone.if.no.acl.found";

/// What is known about the client that applies the plan, and about its authorizer.
#[derive(Debug, Clone, Default)]
pub struct Caller {
    /// `None` if only the broker knows it, as with a certificate or a token.
    pub user: Option<String>,
    /// Whether a resource without ACLs may be open to everyone.
    pub may_allow_without_acl: bool,
}

pub(crate) struct AccessSteps {
    pub(crate) before_topics: Vec<Step>,
    pub(crate) after_topics: Vec<Step>,
}

#[derive(Default)]
struct Move {
    join: Vec<String>,
    leave: Vec<String>,
}

pub(crate) fn access_steps(
    files: &Files,
    cluster: &State,
    caller: &Caller,
    pruning: &mut Pruning<'_>,
    problems: &mut Vec<Problem>,
) -> AccessSteps {
    let moves = moves(files, cluster, pruning);
    let is_allow = |acl: &&Acl| acl.permission == Permission::Allow;
    let may_match_mover = |acl: &&Acl| match acl.principal.strip_prefix("User:") {
        Some(user) if user != WILDCARD => moves.contains_key(user),
        _ => !moves.is_empty(),
    };
    let (allows, denials): (Vec<_>, Vec<_>) = files.state.acls.difference(&cluster.acls).partition(is_allow);
    let (late, early): (Vec<_>, Vec<_>) = allows.into_iter().partition(may_match_mover);
    let (removed, staying): (Vec<_>, Vec<_>) = cluster
        .acls
        .iter()
        .partition(|acl| !files.state.acls.contains(*acl) && pruning.deletes(Section::Acls, claimed_name_of_acl(acl)));
    let (removed_allows, removed_denials): (Vec<_>, Vec<_>) = removed.into_iter().partition(is_allow);
    let guarded = BTreeSet::from_iter(staying.iter().chain(&denials).chain(&early).map(|acl| pattern(acl)));
    let is_unguarded_cluster = caller.may_allow_without_acl
        && cluster
            .acls
            .iter()
            .all(|acl| acl.resource_type != ResourceType::Cluster);

    let mut add = |acl: &Acl| {
        let mut step = Step::new(
            Change::AddAcl(acl.clone()),
            Vec::new(),
            files.place(&Subject::Acl(acl.clone())),
        );
        problems.extend(check_new(acl).err().map(|message| step.problem(message)));
        if is_unguarded_cluster && acl.resource_type == ResourceType::Cluster {
            let reason = format!("With {OPEN_KEY}, the cluster's first ACL closes it to all other users and nodes.");
            step.mark(Risk::Lockout, reason);
        } else if acl.permission == Permission::Deny {
            mark_lockout(&mut step, acl, caller, cluster);
        }
        step
    };
    let remove = |acl: &Acl| {
        let mut step = Step::new(Change::RemoveAcl(acl.clone()), Vec::new(), None);
        if acl.permission == Permission::Deny {
            step.mark(
                Risk::OpenAccess,
                "Without this DENY, other ACLs may allow the operation.",
            );
            return step;
        }
        if caller.may_allow_without_acl && !is_covered(acl, &guarded) {
            let reason = format!("This leaves the resource without an ACL, and {OPEN_KEY} may open it to everyone.");
            step.mark(Risk::OpenAccess, reason);
        }
        mark_lockout(&mut step, acl, caller, cluster);
        step
    };
    let before_topics = Vec::from_iter(denials.into_iter().chain(early).map(&mut add));
    let late = Vec::from_iter(late.into_iter().map(&mut add));
    let mut after_topics = Vec::from_iter(removed_allows.into_iter().map(remove));
    after_topics.extend(group_steps(files, cluster, caller, moves, problems));
    after_topics.extend(late);
    after_topics.extend(removed_denials.into_iter().map(remove));
    AccessSteps {
        before_topics,
        after_topics,
    }
}

/// The users whose groups change.
fn moves(files: &Files, cluster: &State, pruning: &mut Pruning<'_>) -> BTreeMap<String, Move> {
    let (wanted, nobody, mut moves) = (&files.state.user_groups, BTreeSet::new(), BTreeMap::<_, Move>::new());
    for group in BTreeSet::from_iter(wanted.keys().chain(cluster.user_groups.keys())) {
        if wanted.contains_key(group) || pruning.deletes(Section::UserGroups, group) {
            let [old, new] = [&cluster.user_groups, wanted].map(|groups| groups.get(group).unwrap_or(&nobody));
            for user in new.difference(old) {
                moves.entry(user.clone()).or_default().join.push(group.clone());
            }
            for user in old.difference(new) {
                moves.entry(user.clone()).or_default().leave.push(group.clone());
            }
        }
    }
    moves
}

fn group_steps(
    files: &Files,
    cluster: &State,
    caller: &Caller,
    moves: BTreeMap<String, Move>,
    problems: &mut Vec<Problem>,
) -> Vec<Step> {
    let groups_with = |permission, is_wanted: fn(&Acl) -> bool| {
        let acls = cluster.acls.iter().chain(&files.state.acls);
        BTreeSet::from_iter(
            acls.filter(|acl| acl.permission == permission && is_wanted(acl))
                .filter_map(Acl::group),
        )
    };
    let denied = groups_with(Permission::Deny, |_| true);
    let [administering, barred] = [Permission::Allow, Permission::Deny].map(|it| groups_with(it, governs));
    let [of_nodes, closed_to_nodes] = [Permission::Allow, Permission::Deny].map(|it| groups_with(it, governs_nodes));
    let mut counts = BTreeMap::<&str, usize>::new();
    for user in cluster.user_groups.values().flatten() {
        *counts.entry(user).or_default() += 1;
    }
    let steps = moves.into_iter().map(|(user, Move { join, leave })| {
        let first_of =
            |groups: &[String], set: &BTreeSet<&str>| groups.iter().find(|it| set.contains(it.as_str())).cloned();
        let opening = first_of(&leave, &denied);
        let closing = first_of(&leave, &administering).or_else(|| first_of(&join, &barred));
        let closing = closing.filter(|_| caller.user.as_ref().is_none_or(|own| *own == user));
        let cutting_off = first_of(&leave, &of_nodes).or_else(|| first_of(&join, &closed_to_nodes));
        let problem = if !join.is_empty() && user.starts_with("User:") {
            Some(format!("{user} would match no client: remove User: before the name"))
        } else {
            let count = counts.get(user.as_str()).unwrap_or(&0) + join.len() - leave.len();
            (count > GROUPS_MAX).then(|| format!("{user} would have more than {GROUPS_MAX} groups"))
        };
        let place = join
            .iter()
            .chain(&leave)
            .find_map(|it| files.place(&Subject::Group(it.clone())));
        let mut step = Step::new(Change::SetGroups { user, join, leave }, Vec::new(), place);
        problems.extend(problem.map(|message| step.problem(message)));
        if let Some(group) = opening {
            step.mark(
                Risk::OpenAccess,
                format!("The DENY ACLs of {group} no longer apply to the user."),
            );
        }
        if let Some(group) = closing {
            step.mark(
                Risk::Lockout,
                format!("The ACLs of {group} decide whether this user, who may be you, can change ACLs."),
            );
        } else if let Some(group) = cutting_off {
            step.mark(
                Risk::Lockout,
                format!("If nodes log in as this user, the ACLs of {group} decide whether they can replicate."),
            );
        }
        step
    });
    steps.collect()
}

/// Whether the ACL decides who may list and change ACLs.
fn governs(acl: &Acl) -> bool {
    let is_needed = match acl.operation {
        Operation::All | Operation::Alter => true,
        // An ALLOW of Alter implies Describe.
        Operation::Describe => acl.permission == Permission::Deny,
        _ => false,
    };
    acl.resource_type == ResourceType::Cluster && is_needed
}

/// Whether the ACL decides who may act as a node.
fn governs_nodes(acl: &Acl) -> bool {
    acl.resource_type == ResourceType::Cluster && matches!(acl.operation, Operation::All | Operation::ClusterAction)
}

/// Marks a new DENY or a removed ALLOW.
fn mark_lockout(step: &mut Step, acl: &Acl, caller: &Caller, cluster: &State) {
    let may_match_caller = caller.user.as_ref().is_none_or(|own| match acl.group() {
        Some(group) => cluster.user_groups.get(group).is_some_and(|users| users.contains(own)),
        None => acl
            .principal
            .strip_prefix("User:")
            .is_some_and(|it| it == own || it == WILDCARD),
    });
    if governs(acl) && may_match_caller {
        step.mark(
            Risk::Lockout,
            "Unless you are a super user, you may be unable to change ACLs afterwards.",
        );
    } else if governs_nodes(acl) {
        step.mark(
            Risk::Lockout,
            "If nodes log in as this principal, they may be unable to replicate afterwards.",
        );
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Pattern<'a> {
    kind: ResourceType,
    name: &'a str,
    is_prefix: bool,
}

fn pattern(acl: &Acl) -> Pattern<'_> {
    let is_wildcard = acl.pattern_type == PatternType::Literal && acl.resource_name == WILDCARD;
    Pattern {
        kind: acl.resource_type,
        name: if is_wildcard { "" } else { &acl.resource_name },
        is_prefix: is_wildcard || acl.pattern_type == PatternType::Prefixed,
    }
}

/// Whether each resource of the ACL has one of these patterns.
fn is_covered<'a>(acl: &'a Acl, patterns: &BTreeSet<Pattern<'a>>) -> bool {
    let own = pattern(acl);
    let mut prefixes = (0..=own.name.len()).filter_map(|end| own.name.get(..end));
    let (kind, is_prefix) = (own.kind, true);
    patterns.contains(&own) || prefixes.any(|name| patterns.contains(&Pattern { kind, name, is_prefix }))
}

/// CreateAcls has no `validate_only`, and brokers accept ACLs that never match.
fn check_new(acl: &Acl) -> Result<(), String> {
    acl.validate().map_err(|error| error.to_string())?;
    let operations = acl.resource_type.operations();
    let (kind, name) = acl.principal.split_once(':').unwrap_or_default();
    let is_misspelt = |known: &str| kind != known && kind.trim().eq_ignore_ascii_case(known);
    let is_illegal = || {
        matches!(
            TopicName::new(&acl.resource_name).validate(),
            Err(TopicNameError::IllegalCharacter(_))
        )
    };
    if acl.operation != Operation::All && !operations.contains(&acl.operation) {
        let words = Vec::from_iter(operations.iter().copied().map(operation_word)).join(", ");
        Err(format!(
            "a {} has only the operations all, {words}",
            resource_key(acl.resource_type)
        ))
    } else if is_misspelt("User")
        || is_misspelt("Group")
        || name.is_empty()
        || name.trim() != name
        || (name.ends_with('*') && acl.principal != "User:*")
    {
        Err(format!(
            "{:?} matches no client: write User:NAME, Group:NAME or User:*",
            acl.principal
        ))
    } else if acl.host != WILDCARD && !acl.host.contains('/') && acl.host.parse::<IpAddr>().is_err() {
        Err(format!(
            "{:?} isn't an IP address or a CIDR range: ACLs don't match host names",
            acl.host
        ))
    } else if acl.resource_type == ResourceType::Topic && !pattern(acl).name.is_empty() && is_illegal() {
        Err(format!("no topic can have the name {:?}", acl.resource_name))
    } else {
        Ok(())
    }
}
