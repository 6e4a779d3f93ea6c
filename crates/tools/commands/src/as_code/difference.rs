//! The steps of a plan as text and as JSON.

use admin::acls::sentence;
use admin::printable::printable;
use desired::{Change, Edit, Risk, Step, entity_text};
use serde::Serialize;

#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
enum Action {
    Create,
    Change,
    Delete,
}

/// One step.
#[derive(Debug, Serialize)]
pub(super) struct Shown {
    action: Action,
    kind: &'static str,
    name: String,
    values: Vec<ShownValue>,
    risks: Vec<ShownRisk>,
}

#[derive(Debug, Serialize)]
struct ShownValue {
    key: String,
    from: Option<String>,
    to: Option<String>,
}

#[derive(Debug, Serialize)]
struct ShownRisk {
    consequence: &'static str,
    option: &'static str,
    reason: String,
}

pub(super) fn consequence(risk: Risk) -> &'static str {
    match risk {
        Risk::LostRecords => "removes records",
        Risk::OpenAccess => "opens access",
        Risk::Lockout => "may lock out",
    }
}

pub(super) fn option(risk: Risk) -> &'static str {
    match risk {
        Risk::LostRecords => "--accept-lost-records",
        Risk::OpenAccess => "--accept-open-access",
        Risk::Lockout => "--accept-lockout",
    }
}

impl Shown {
    pub(super) fn of(step: &Step) -> Self {
        let values = step.edits.iter().cloned();
        let mut values = Vec::from_iter(values.map(|Edit { key, from, to }| ShownValue { key, from, to }));
        let (action, kind, name) = match &step.change {
            Change::SetPolicy { policy, is_new: true } => (Action::Create, "policy", format!("{}*", policy.prefix)),
            Change::SetPolicy { policy, .. } => (Action::Change, "policy", format!("{}*", policy.prefix)),
            Change::DeletePolicy { prefix } => (Action::Delete, "policy", format!("{prefix}*")),
            Change::AddAcl(acl) => (Action::Create, "acl", sentence(acl)),
            Change::RemoveAcl(acl) => (Action::Delete, "acl", sentence(acl)),
            Change::CreateTopic { name, .. } => (Action::Create, "topic", name.clone()),
            Change::Configure { name } | Change::Replicate { name, .. } | Change::AddPartitions { name, .. } => {
                (Action::Change, "topic", name.clone())
            }
            Change::DeleteTopic { name } => (Action::Delete, "topic", name.clone()),
            Change::SetQuotas { entity } if step.place.is_none() => (Action::Delete, "quotas", entity_text(entity)),
            Change::SetQuotas { entity } => (Action::Change, "quotas", entity_text(entity)),
            Change::SetGroups { user, join, leave } => {
                let group = |from: Option<&String>, to: Option<&String>| ShownValue {
                    key: "group".to_owned(),
                    from: from.cloned(),
                    to: to.cloned(),
                };
                values.extend(join.iter().map(|name| group(None, Some(name))));
                values.extend(leave.iter().map(|name| group(Some(name), None)));
                (Action::Change, "user", user.clone())
            }
        };
        let risks = step.risks.iter().map(|marked| ShownRisk {
            consequence: consequence(marked.risk),
            option: option(marked.risk),
            reason: marked.reason.clone(),
        });
        Self {
            action,
            kind,
            name,
            values,
            risks: risks.collect(),
        }
    }
}

pub(super) fn text(steps: &[Shown]) -> String {
    let mut lines = Vec::new();
    for step in steps {
        let sign = match step.action {
            Action::Create => '+',
            Action::Change => '~',
            Action::Delete => '-',
        };
        lines.push(format!("{sign} {} {}", step.kind, step.name));
        for ShownValue { key, from, to } in &step.values {
            lines.push(match (from, to) {
                (Some(from), Some(to)) => format!("    ~ {key}: {from} -> {to}"),
                (Some(from), None) => format!("    - {key}: {from}"),
                (None, to) => format!("    + {key}: {}", to.as_deref().unwrap_or_default()),
            });
        }
        lines.extend(
            step.risks
                .iter()
                .map(|it| format!("    ! {}: {}", it.consequence, it.reason)),
        );
    }
    if lines.is_empty() {
        return "nothing to change".to_owned();
    }
    Vec::from_iter(lines.iter().map(|line| printable(line))).join("\n")
}
