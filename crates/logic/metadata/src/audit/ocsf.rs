//! A record as the topic has it, in the Open Cybersecurity Schema Framework (OCSF).
//!
//! A login has the class Authentication, a gap is a Base Event, and all others have the class API Activity.

#![expect(missing_docs, reason = "the fields are OCSF's; docs/reference/audit.md lists them")]

use serde::{Deserialize, Serialize};

use super::OTHERS;
use crate::proto::{AuditKind, AuditRecord};

/// Each kind with its name in `metadata.event_code` and in options.
pub const KINDS: [(&str, AuditKind); 8] = [
    ("change", AuditKind::Change),
    ("login", AuditKind::Login),
    ("failed-login", AuditKind::FailedLogin),
    ("denial", AuditKind::Denial),
    ("read", AuditKind::Read),
    ("write", AuditKind::Write),
    ("use", AuditKind::Use),
    ("gap", AuditKind::Gap),
];

const VERSION: &str = "1.2.0";
const PRODUCT: &str = "Klamm";
const AUTHENTICATION: u32 = 3002;
const API_ACTIVITY: u32 = 6003;
const BASE_EVENT: u32 = 0;
const OTHER_ACTIVITY: u32 = 99;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OcsfRecord {
    pub time: i64,
    pub message: String,
    pub category_uid: u32,
    pub class_uid: u32,
    pub activity_id: u32,
    pub type_uid: u32,
    pub severity_id: u8,
    pub status_id: u8,
    pub count: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start_time: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actor: Option<Actor>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<Named>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub src_endpoint: Option<Endpoint>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dst_endpoint: Option<Endpoint>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub api: Option<Api>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub auth_protocol: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<Named>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub resources: Vec<ResourceDetails>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unmapped: Option<Unmapped>,
    pub metadata: Metadata,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    pub user: Named,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub app_name: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Named {
    pub name: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uid: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Api {
    pub operation: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceDetails {
    #[serde(rename = "type")]
    pub kind: String,
    pub name: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unmapped {
    pub bytes: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metadata {
    pub sequence: u64,
    pub event_code: String,
    pub version: String,
    pub product: Product,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Product {
    pub name: String,
    pub vendor_name: String,
}

impl OcsfRecord {
    /// `None` for a kind of a later release.
    #[must_use]
    pub fn kind(&self) -> Option<AuditKind> {
        let found = KINDS.into_iter().find(|(name, _)| *name == self.metadata.event_code);
        found.map(|(_, kind)| kind)
    }

    /// Such as `User:ann`.
    #[must_use]
    pub fn principal(&self) -> Option<&str> {
        let user = self.user.as_ref().or(self.actor.as_ref().map(|actor| &actor.user));
        user.map(|user| user.name.as_str())
    }

    /// Whether the record may be about this user, whose name has no `User:`.
    #[must_use]
    pub fn may_be_by(&self, user: &str) -> bool {
        self.principal()
            .is_some_and(|name| name == OTHERS || name.strip_prefix("User:").unwrap_or(name) == user)
    }

    /// Whether the record names this resource, or a prefix of its name.
    #[must_use]
    pub fn may_concern(&self, kind: &str, name: &str) -> bool {
        let mut named = self.resources.iter().filter(|resource| resource.kind == kind);
        named.any(|it| {
            it.name == name
                || it
                    .name
                    .strip_suffix(OTHERS)
                    .is_some_and(|start| name.starts_with(start))
        })
    }
}

impl From<&AuditRecord> for OcsfRecord {
    fn from(record: &AuditRecord) -> Self {
        let given = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let (kind, (class_uid, activity_id)) = (record.kind(), class_and_activity(record));
        let (severity_id, status_id) = match kind {
            AuditKind::Gap => (3, 0),
            AuditKind::Denial | AuditKind::FailedLogin => (2, 2),
            _ => (1, u8::from(!record.is_uncertain)),
        };
        let event_code = KINDS.into_iter().find(|(_, it)| *it == kind);
        let mut ocsf = Self {
            time: record.time_ms,
            message: record.text.clone(),
            category_uid: class_uid / 1_000,
            class_uid,
            activity_id,
            type_uid: class_uid * 100 + activity_id,
            severity_id,
            status_id,
            count: record.count,
            start_time: (record.start_ms != record.time_ms).then_some(record.start_ms),
            unmapped: (record.bytes > 0).then_some(Unmapped { bytes: record.bytes }),
            metadata: Metadata {
                sequence: record.sequence,
                event_code: event_code.map_or("", |(name, _)| name).to_owned(),
                version: VERSION.to_owned(),
                product: Product {
                    name: PRODUCT.to_owned(),
                    vendor_name: PRODUCT.to_owned(),
                },
            },
            ..Self::default()
        };
        if class_uid == BASE_EVENT {
            return ocsf;
        }
        // Both classes require a user, and an endpoint needs an address or an id.
        let nobody = if class_uid == AUTHENTICATION {
            "unknown"
        } else {
            "the cluster"
        };
        let user = Named {
            name: given(&record.principal).unwrap_or_else(|| nobody.to_owned()),
        };
        ocsf.src_endpoint = Some(Endpoint {
            ip: given(&record.host),
            uid: record.host.is_empty().then(|| "none".to_owned()),
        });
        ocsf.dst_endpoint = record.node_id.map(|id| Endpoint {
            ip: None,
            uid: Some(id.to_string()),
        });
        if class_uid == AUTHENTICATION {
            (ocsf.user, ocsf.auth_protocol) = (Some(user), given(&record.operation));
            ocsf.service = record.resources.first().map(|it| Named { name: it.name.clone() });
        } else {
            let (app_name, operation) = (given(&record.client_id), record.operation.clone());
            (ocsf.actor, ocsf.api) = (Some(Actor { user, app_name }), Some(Api { operation }));
            ocsf.resources.extend(record.resources.iter().map(|it| ResourceDetails {
                kind: it.kind.clone(),
                name: it.name.clone(),
            }));
        }
        ocsf
    }
}

/// The activities of API Activity are 1 Create, 2 Read, 3 Update and 4 Delete. That of a login is 1 Logon.
fn class_and_activity(record: &AuditRecord) -> (u32, u32) {
    let names = |words: &[&str]| words.iter().any(|word| record.operation.contains(word));
    match record.kind() {
        AuditKind::Login | AuditKind::FailedLogin => (AUTHENTICATION, 1),
        AuditKind::Gap => (BASE_EVENT, OTHER_ACTIVITY),
        AuditKind::Denial | AuditKind::Use => (API_ACTIVITY, OTHER_ACTIVITY),
        AuditKind::Write => (API_ACTIVITY, 1),
        AuditKind::Read => (API_ACTIVITY, 2),
        AuditKind::Change if names(&["Create", "Register"]) => (API_ACTIVITY, 1),
        AuditKind::Change if names(&["Delete", "Purge"]) => (API_ACTIVITY, 4),
        AuditKind::Change => (API_ACTIVITY, 3),
    }
}
