//! Describes each change of an ACL, a user, a token, a quota or a configuration for the active controller's log.
//!
//! AUDIT-1: no description contains a password, a key or a salt.

use access::{Acl, NAME_BYTES_MAX};
use config::broker_keys::broker_key;
use sasl::scram::ScramMechanism;

use crate::proto::control_request::Request;
use crate::proto::metadata_record::Record;
use crate::proto::{
    AccessControlEntry, BalanceAction, ClientQuota, Config, ConfigResourceType, ControlRequest, MetadataRecord,
};

/// A committed change, with the client that asked for it. Its texts come from clients, so a log must escape them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditedChange {
    /// What happened, such as "created an ACL".
    pub event: &'static str,
    /// The ACL, user, token, quota or configuration.
    pub subject: String,
    /// The client's principal. It is `unknown` if a broker before release 0.3 has forwarded the request.
    pub principal: String,
    /// The client's IP address, if it is known.
    pub host: Option<String>,
}

/// The changes among the records of a request. The cluster's own housekeeping isn't listed.
pub(super) fn audited_changes(request: &ControlRequest, records: &[MetadataRecord]) -> Vec<AuditedChange> {
    let origin = request.origin.as_ref();
    let is_own = matches!(
        request.request,
        Some(Request::Bootstrap(_) | Request::Restore(_) | Request::RemoveExpiredTokens(_) | Request::CreateTopics(_))
    );
    if is_own && origin.is_none() {
        return Vec::new();
    }
    let principal = |user: &str| format!("User:{user:.NAME_BYTES_MAX$}");
    let sender = match &request.request {
        Some(Request::ChangeMirror(change)) => format!("mirror {}", change.name),
        Some(Request::BalancerStep(_)) => "the balancer".to_owned(),
        _ => "unknown".to_owned(),
    };
    let described = records.iter().filter_map(|record| describe(record.record.as_ref()?));
    let changes = described
        .chain(balance_call(request))
        .map(|(event, subject)| AuditedChange {
            event,
            subject,
            principal: origin.map_or_else(|| sender.clone(), |origin| principal(&origin.user)),
            host: origin.map(|origin| origin.host.clone()),
        });
    changes.collect()
}

/// The other actions of the balancer are changes of a broker's configuration.
fn balance_call(request: &ControlRequest) -> Option<(&'static str, String)> {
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

fn describe(record: &Record) -> Option<(&'static str, String)> {
    Some(match record {
        Record::AccessControlEntry(entry) => ("created an ACL", acl(entry)?),
        Record::RemoveAccessControlEntry(removed) => ("deleted an ACL", acl(removed.acl.as_ref()?)?),
        Record::UserScramCredential(set) => ("set a SCRAM credential", user(&set.name, set.mechanism)),
        Record::RemoveUserScramCredential(gone) => ("deleted a SCRAM credential", user(&gone.name, gone.mechanism)),
        Record::DelegationToken(token) => (
            "set a delegation token",
            format!("{} of User:{:.NAME_BYTES_MAX$}", token.token_id, token.owner),
        ),
        Record::RemoveDelegationToken(token) => ("deleted a delegation token", token.token_id.clone()),
        Record::Mirror(mirror) => ("changed a mirror", mirror.name.clone()),
        Record::RemoveMirror(mirror) => ("deleted a mirror", mirror.name.clone()),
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

fn user(name: &str, mechanism: i32) -> String {
    let mechanism = ScramMechanism::from_code(mechanism).map_or("SCRAM", ScramMechanism::name);
    format!("{mechanism} of User:{name:.NAME_BYTES_MAX$}")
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
    let (kind, is_secret) = match config.resource_type() {
        ConfigResourceType::Topic => ("topic", false),
        ConfigResourceType::Group => ("group", false),
        ConfigResourceType::ClientMetrics => ("client metrics", false),
        // A key without a definition belongs to a config provider, and may hold a secret.
        ConfigResourceType::Broker | ConfigResourceType::Unknown => {
            ("broker", broker_key(key).is_none_or(|row| row.is_sensitive()))
        }
    };
    let value = match &config.value {
        Some(_) if is_secret => "=[hidden]".to_owned(),
        Some(value) => format!("={value:.NAME_BYTES_MAX$}"),
        None => String::new(),
    };
    let name = if name.is_empty() { "<default>" } else { name };
    format!("{key:.NAME_BYTES_MAX$}{value} of {kind} {name:.NAME_BYTES_MAX$}")
}
