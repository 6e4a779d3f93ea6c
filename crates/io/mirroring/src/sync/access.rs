//! Copies ACLs, and compares permissions, users and quotas. The rules are in `mirror::LocalAcls`.

use std::collections::BTreeSet;

use access::Acl;
use metadata::proto::change_mirror_request::Change;
use metadata::proto::{CopyAcls, MirrorFinding};
use mirror::finding::{blocking, note, unchecked};
use mirror::{
    AclChanges, LocalAcls, Pattern, SourceGroups, differing_quotas, missing_users, surplus_members, surplus_quotas,
    surplus_users,
};
use types::ErrorCode;

use crate::Mirrors;
use crate::refusal::Refusal;
use crate::running::{Setup, change_mirror};
use crate::source::{PROBE, Source};

/// The ACLs in one request to the controller. With the longest names, their records have 2.5 MB.
const ACLS_AT_ONCE: usize = 200;
const WITHOUT_ACLS: &str = "or go without its ACLs: `klamm mirror alter NAME --set 'acls.exclude=.*'`";

/// Makes the mirror's ACLs equal to the source's.
pub(crate) async fn copy_acls(mirrors: &Mirrors, setup: &Setup) -> Result<Vec<MirrorFinding>, Refusal> {
    let mut findings = Vec::new();
    let Some(mut acls) = acls_to_copy(mirrors, &setup.source, &mut findings).await? else {
        return Ok(findings);
    };
    let mut groups = SourceGroups::default();
    if with_local(mirrors, setup, |local| local.needs_groups(&acls))
        && let Ok(list) = setup.source.list_groups(&|_| true, true).await
    {
        groups.ids.extend(list.groups().map(|(id, _)| id.clone()));
        groups.is_complete = list.findings.is_empty();
    }
    let mut changes: AclChanges = with_local(mirrors, setup, |local| local.changes(&acls, &groups));
    if !changes.removed.is_empty() {
        // A broker of the source may be behind, so the next one must agree.
        let Some(second) = acls_to_copy(mirrors, &setup.source, &mut findings).await? else {
            return Ok(findings);
        };
        acls.extend(second);
        changes = with_local(mirrors, setup, |local| local.changes(&acls, &groups));
    }
    if !changes.removed.is_empty() {
        // The topics are asked last, so that they show every loss that the ACLs have shown.
        let topics = setup.source.metadata(None).await?;
        if topics.has_lost_topics(&mirrors.image(), &setup.record.name) {
            changes.keep_after_loss();
        }
    }
    let entries = |acls: &[Acl]| acls.iter().map(Into::into).collect();
    let mut requests = Vec::new();
    requests.extend(
        changes
            .created
            .chunks(ACLS_AT_ONCE)
            .map(|acls| (entries(acls), Vec::new())),
    );
    requests.extend(
        changes
            .removed
            .chunks(ACLS_AT_ONCE)
            .map(|acls| (Vec::new(), entries(acls))),
    );
    for (created, removed) in requests {
        change_mirror(
            mirrors,
            &setup.record,
            Change::CopyAcls(CopyAcls { created, removed }),
            None,
        )
        .await?;
    }
    Ok(changes.findings)
}

/// Names this cluster's own ACLs that the source lacks, if `topics` took writes here before they followed it.
pub(crate) async fn find_leftovers(
    mirrors: &Mirrors,
    setup: &Setup,
    topics: &Pattern,
) -> Result<Vec<MirrorFinding>, Refusal> {
    let mut findings = Vec::new();
    if with_local(mirrors, setup, |local| local.has_adopted(topics))
        && let Some(acls) = acls_to_copy(mirrors, &setup.source, &mut findings).await?
        && !setup
            .source
            .metadata(None)
            .await?
            .has_lost_topics(&mirrors.image(), &setup.record.name)
    {
        findings = with_local(mirrors, setup, |local| local.leftovers(&acls, topics));
    }
    Ok(findings)
}

/// Names the ACLs that would refuse the clients of `topics` after their stop.
pub(crate) fn find_fences(mirrors: &Mirrors, setup: &Setup, topics: &Pattern) -> Vec<MirrorFinding> {
    with_local(mirrors, setup, |local| local.fences(topics))
}

/// Lists missing permissions on the source, users to create, and quotas that differ. It changes nothing.
pub(crate) async fn compare_access(mirrors: &Mirrors, source: &Source) -> Result<Vec<MirrorFinding>, Refusal> {
    let (mut findings, image) = (Vec::new(), mirrors.image());
    let acls = acls_to_copy(mirrors, source, &mut findings).await?;
    let is_of_group = |acl: &Acl| acl.group().is_some() && source.settings.acls.takes(&acl.principal);
    if acls.iter().flatten().any(is_of_group) {
        findings.push(note(
            "ACLs of groups",
            "they are copied, and apply to this cluster's members of these groups. The source's members aren't copied",
            "before the clients move, check `klamm user groups` and klamm.oauth.groups.claim here",
        ));
        findings.extend(match source.members().await? {
            Ok(members) => surplus_members(&image, &members),
            Err(code) => not_compared("members of groups", code, "Describe"),
        });
    }
    if !source.settings.groups.excludes_all() && !source.shows_any_group().await? {
        let text = "the mirror's user may not describe all of them, and hidden groups aren't copied";
        findings.push(if source.settings.groups.takes(PROBE) {
            blocking(
                "groups of the source",
                text,
                "allow it Describe on the group '*' there, or name the groups in the mirror's groups.include",
            )
        } else {
            note(
                "groups of the source",
                text,
                "it needs Describe on each group of groups.include",
            )
        });
    }
    match source.scram_users().await? {
        Ok(users) => findings.extend(
            missing_users(&image, &users)
                .into_iter()
                .chain(surplus_users(&image, &users)),
        ),
        Err(code) => findings.extend(not_compared("users", code, "Describe")),
    }
    match source.quotas().await? {
        Ok(quotas) => findings.extend(
            differing_quotas(&image, &quotas)
                .into_iter()
                .chain(surplus_quotas(&image, &quotas)),
        ),
        Err(code) => findings.extend(not_compared("quotas", code, "DescribeConfigs")),
    }
    Ok(findings)
}

fn not_compared(what: &str, code: ErrorCode, operation: &str) -> Option<MirrorFinding> {
    let text = format!("they aren't compared: the source answers {}", code.name());
    let hint = format!("the mirror's user needs {operation} on the cluster there");
    (code != ErrorCode::UnsupportedVersion).then(|| note(format!("{what} of the source"), text, hint))
}

/// The source's ACLs. `None` if the ACLs here must stay as they are: an error is no deletion.
async fn acls_to_copy(
    mirrors: &Mirrors,
    source: &Source,
    findings: &mut Vec<MirrorFinding>,
) -> Result<Option<BTreeSet<Acl>>, Refusal> {
    let (subject, principals) = ("ACLs of the source", &source.settings.acls);
    if principals.excludes_all() {
        return Ok(None);
    }
    match source.acls(mirrors.image().acls().memberships()).await? {
        Ok(acls) if mirrors.config.security.authorizer.is_some() => return Ok(Some(acls)),
        Ok(acls) if acls.iter().any(|acl| principals.takes(&acl.principal)) => findings.push(blocking(
            subject,
            "this cluster has no authorizer, so topics that are protected there are open to every client here",
            format!("set authorizer.class.name on all nodes, {WITHOUT_ACLS}"),
        )),
        Ok(_) | Err(ErrorCode::SecurityDisabled) => {}
        Err(ErrorCode::ClusterAuthorizationFailed) => findings.push(blocking(
            subject,
            "the mirror's user may not read them",
            format!("allow it Describe on the cluster there, {WITHOUT_ACLS}"),
        )),
        Err(code) => findings.push(unchecked(
            subject,
            format!("reading them fails with {}", code.name()),
            format!("check the source, {WITHOUT_ACLS}"),
        )),
    }
    Ok(None)
}

/// Asks the rules about the current metadata. Without an authorizer, there is nothing to ask.
fn with_local<T: Default>(mirrors: &Mirrors, setup: &Setup, ask: impl FnOnce(&LocalAcls<'_>) -> T) -> T {
    let (Some(authorizer), image) = (&mirrors.config.security.authorizer, mirrors.image()) else {
        return T::default();
    };
    ask(&LocalAcls::of(
        &image,
        &setup.record.name,
        &setup.source.settings.acls,
        authorizer.allows_without_acl,
    ))
}
