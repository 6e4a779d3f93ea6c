//! Describes each deleted topic, and each change of an ACL, a user, a token, a quota or a configuration, for the active
//! controller's log.
//!
//! AUDIT-1: no description contains a password, a key or a salt.

use access::{Acl, NAME_BYTES_MAX};
use config::broker_keys::broker_key;
use sasl::scram::ScramMechanism;
use types::TopicId;

use crate::image::MetadataImage;
use crate::proto::control_request::Request;
use crate::proto::metadata_record::Record;
use crate::proto::{
    AccessControlEntry, BalanceAction, ClientQuota, Config, ConfigResourceType, ControlRequest, MetadataRecord, Policy,
    UserGroups,
};
use crate::record::uuid_from;

/// A committed change, with the client that asked for it. Its texts come from clients, so a log must escape them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditedChange {
    /// What happened, such as "created an ACL".
    pub event: &'static str,
    /// The topic, ACL, user, token, quota or configuration.
    pub subject: String,
    /// The client's principal.  It is `unknown` if the request names no client.
    pub principal: String,
    /// The client's IP address, if it is known.
    pub host: Option<String>,
}

/// The changes among the records of a request. The cluster's own housekeeping isn't listed.
pub(super) fn audited_changes(
    request: &ControlRequest,
    records: &[MetadataRecord],
    before: &MetadataImage,
) -> Vec<AuditedChange> {
    let origin = request.origin.as_ref();
    if is_housekeeping(request) {
        return Vec::new();
    }
    let described = records
        .iter()
        .filter_map(|record| describe(record.record.as_ref()?, before));
    let changes = described
        .chain(balance_call(request))
        .map(|(event, subject)| AuditedChange {
            event,
            subject,
            principal: principal(request).unwrap_or_else(|| "unknown".to_owned()),
            host: origin.map(|origin| origin.host.clone()),
        });
    changes.collect()
}

pub(super) fn is_housekeeping(request: &ControlRequest) -> bool {
    let is_own = matches!(
        request.request,
        Some(
            Request::Bootstrap(_)
                | Request::AdoptCluster(_)
                | Request::Restore(_)
                | Request::RemoveExpiredTokens(_)
                | Request::CreateTopics(_)
        )
    );
    is_own && request.origin.is_none()
}

/// The client or the part of the cluster that has sent the request.
pub(super) fn principal(request: &ControlRequest) -> Option<String> {
    match (&request.origin, &request.request) {
        (Some(origin), _) => Some(format!("User:{:.NAME_BYTES_MAX$}", origin.user)),
        (None, Some(Request::ChangeMirror(change))) => Some(format!("mirror {}", change.name)),
        (None, Some(Request::BalancerStep(_))) => Some("the balancer".to_owned()),
        (None, _) => None,
    }
}

pub(super) fn topic_name<'a>(image: &'a MetadataImage, id: &[u8]) -> Option<&'a str> {
    Some(image.topic_by_id(TopicId(uuid_from(id).ok()?))?.name.as_str())
}

/// The other actions of the balancer are changes of a broker's configuration.
pub(super) fn balance_call(request: &ControlRequest) -> Option<(&'static str, String)> {
    let Some(Request::Balance(call)) = &request.request else {
        return None;
    };
    let event = match call.action() {
        BalanceAction::Balance => "requested a balance",
        BalanceAction::Cancel => "cancelled a balance",
        _ => return None,
    };
    (!call.dry_run).then(|| (event, "the cluster".to_owned()))
}

pub(super) fn describe(record: &Record, before: &MetadataImage) -> Option<(&'static str, String)> {
    Some(match record {
        Record::RemoveTopic(gone) => ("deleted a topic", topic_name(before, &gone.topic_id)?.to_owned()),
        Record::KeptTopic(kept) if kept.is_undeleted => ("undeleted a topic", kept.name.clone()),
        Record::KeptTopic(gone) => ("deleted a topic", topic_name(before, &gone.topic_id)?.to_owned()),
        Record::ForgetTopic(gone) if gone.is_purge => {
            let id = TopicId(uuid_from(&gone.topic_id).ok()?);
            ("purged a topic", before.name_to_purge(id)?.to_owned())
        }
        Record::Erasure(request) => (
            "requested an erasure",
            format!(
                "{} key(s) of topic {}, request {}",
                request.keys().len(),
                request.topic,
                request.id
            ),
        ),
        Record::ErasureChange(change) => (
            if change.forgets {
                "forgot finished erasures"
            } else {
                "confirmed finished erasures"
            },
            format!("topic {}, up to request {}", change.topic, change.through_id),
        ),
        Record::SetTopicAside(gone) => ("set a topic aside", topic_name(before, &gone.topic_id)?.to_owned()),
        Record::UserGroups(set) => ("changed the groups of a user", group_changes(set, before)),
        Record::AccessControlEntry(entry) => ("created an ACL", acl(entry)?),
        Record::RemoveAccessControlEntry(removed) => ("deleted an ACL", acl(removed.acl.as_ref()?)?),
        Record::UserScramCredential(set) => ("set a SCRAM credential", user(&set.name, set.mechanism)),
        Record::RemoveUserScramCredential(gone) => ("deleted a SCRAM credential", user(&gone.name, gone.mechanism)),
        Record::DelegationToken(token) => (
            "set a delegation token",
            format!("{} of User:{:.NAME_BYTES_MAX$}", token.token_id, token.owner),
        ),
        Record::RemoveDelegationToken(token) => ("deleted a delegation token", token.token_id.clone()),
        Record::UserDisconnection(user) => ("disconnected a user", format!("User:{}", user.name)),
        Record::Mirror(mirror) => ("changed a mirror", mirror.name.clone()),
        Record::RemoveMirror(mirror) => ("deleted a mirror", mirror.name.clone()),
        Record::Policy(set) => ("set a policy", policy(set)),
        Record::RemovePolicy(gone) => ("deleted a policy", format!("{}*", gone.prefix)),
        Record::ClientQuota(set) if set.value.is_some() => ("set a quota", quota(set)),
        Record::ClientQuota(gone) => ("deleted a quota", quota(gone)),
        Record::Config(set) if set.value.is_some() => ("set a configuration", configuration(set)),
        Record::Config(gone) => ("deleted a configuration", configuration(gone)),
        _ => return None,
    })
}

fn acl(entry: &AccessControlEntry) -> Option<String> {
    Some(Acl::try_from(entry).ok()?.to_string())
}

fn group_changes(set: &UserGroups, before: &MetadataImage) -> String {
    let old = before.acls().memberships().of(&set.user);
    let added = set.groups.iter().filter(|name| !old.contains(name));
    let removed = old.names().iter().filter(|name| !set.groups.contains(name));
    let added = added.map(|name| format!("joins Group:{name}"));
    let changes = Vec::from_iter(added.chain(removed.map(|name| format!("leaves Group:{name}"))));
    format!("User:{} {:.NAME_BYTES_MAX$}", set.user, changes.join(", "))
}

fn user(name: &str, mechanism: i32) -> String {
    let mechanism = ScramMechanism::from_code(mechanism).map_or("SCRAM", ScramMechanism::name);
    format!("{mechanism} of User:{name:.NAME_BYTES_MAX$}")
}

fn policy(policy: &Policy) -> String {
    let rules = policy
        .rules()
        .into_iter()
        .map(|(name, value)| format!(" --{name} {value}"));
    format!("{}*{}", policy.prefix, String::from_iter(rules))
}

fn quota(quota: &ClientQuota) -> String {
    let parts = quota.entity.iter().map(|part| {
        let name = part.name.as_deref().unwrap_or("<default>");
        format!("{} {name:.NAME_BYTES_MAX$}", part.kind)
    });
    let value = quota.value.map(|value| format!("={value}")).unwrap_or_default();
    format!("{}{value} of {}", quota.key, parts.collect::<Vec<_>>().join(", "))
}

fn configuration(config: &Config) -> String {
    let (key, name) = (&config.key, &config.resource_name);
    let (kind, is_secret) = kind_and_secrecy(config);
    let value = match &config.value {
        Some(_) if is_secret => "=[hidden]".to_owned(),
        Some(value) => format!("={value:.NAME_BYTES_MAX$}"),
        None => String::new(),
    };
    let name = if name.is_empty() { "<default>" } else { name };
    format!("{key:.NAME_BYTES_MAX$}{value} of {kind} {name:.NAME_BYTES_MAX$}")
}

/// The kind of the configuration's resource, and whether its value is a secret.
pub(super) fn kind_and_secrecy(config: &Config) -> (&'static str, bool) {
    match config.resource_type() {
        ConfigResourceType::Topic => ("topic", false),
        ConfigResourceType::Group => ("group", false),
        ConfigResourceType::ClientMetrics => ("client metrics", false),
        // A key without a definition belongs to a config provider, and may hold a secret.
        ConfigResourceType::Broker | ConfigResourceType::Unknown => {
            ("broker", broker_key(&config.key).is_none_or(|row| row.is_sensitive()))
        }
    }
}
