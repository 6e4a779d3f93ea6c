//! A broker's reply, as text and as JSON.

use admin::advice::completed;
use admin::mirrors::{Compared, Finding, Severity, bytes_text, counted, findings_of, fold, some_names};
use admin::printable::printable;
use metadata::proto::MirrorReply;
use serde::Serialize;
use types::Check;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    pub(super) is_done: bool,
    pub(super) topics: Vec<String>,
    pub(super) findings: Vec<Finding>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) plan: Option<Plan>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) cuts: Vec<Cut>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) compared: Option<Compared>,
    #[serde(flatten)]
    pub(super) check: Option<Check>,
}

/// What a start would copy.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Plan {
    source_cluster_id: String,
    source_brokers: u32,
    topics: Vec<String>,
    partitions: u32,
    bytes: Option<u64>,
    needed_bytes: Option<u64>,
    usable_bytes: Option<u64>,
    pub(super) closed_topics: Vec<String>,
}

/// The offsets that `--truncate` drops from a partition.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Cut {
    pub(super) topic: String,
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) log_end_offset: i64,
}

impl From<MirrorReply> for Report {
    fn from(reply: MirrorReply) -> Self {
        let cuts = reply.cuts.into_iter().map(|cut| Cut {
            topic: cut.topic,
            partition: cut.partition,
            offset: cut.offset,
            log_end_offset: cut.log_end_offset,
        });
        Self {
            is_done: reply.is_done,
            topics: reply.topics,
            findings: findings_of(reply.findings),
            plan: reply.plan.map(|plan| Plan {
                source_cluster_id: plan.source_cluster_id,
                source_brokers: plan.source_brokers,
                topics: plan.topics,
                partitions: plan.partitions,
                bytes: plan.bytes,
                needed_bytes: plan.needed_bytes,
                usable_bytes: plan.usable_bytes,
                closed_topics: plan.closed_topics,
            }),
            cuts: cuts.collect(),
            compared: None,
            check: None,
        }
    }
}

impl Report {
    pub(super) fn has(&self, severity: Severity) -> bool {
        self.findings.iter().any(|finding| finding.severity == severity)
    }

    /// The plan and the findings.
    pub(super) fn outlook(&self) -> String {
        paragraphs([
            self.plan.as_ref().map(Plan::text).unwrap_or_default(),
            findings_text(&self.findings),
        ])
    }
}

impl Plan {
    fn text(&self) -> String {
        let source = format!(
            "Source:   cluster {}, {}",
            printable(&self.source_cluster_id),
            counted(self.source_brokers, "broker")
        );
        if self.topics.is_empty() {
            return format!("{source}\nTopics:   no new ones");
        }
        let size = self.bytes.map_or_else(
            || "unknown: the source doesn't tell all sizes".to_owned(),
            |bytes| format!("{} in new topics", bytes_text(bytes)),
        );
        let needed = self
            .needed_bytes
            .map(|bytes| format!("{} needed for all replicas, ", bytes_text(bytes)));
        let free = self
            .usable_bytes
            .map_or_else(|| "an unknown amount".to_owned(), bytes_text);
        format!(
            "{source}\nTopics:   {} with {}\nTo copy:  {size}\nDisks:    {}{free} free",
            listed(&self.topics, "topic"),
            counted(self.partitions, "partition"),
            needed.unwrap_or_default()
        )
    }
}

/// A count with the first names, as in `2 topics (orders, payments)`.
pub(super) fn listed(names: &[String], noun: &str) -> String {
    match names.len() {
        0 => format!("no {noun}"),
        count => format!("{} ({})", counted(count, noun), printable(&some_names(names))),
    }
}

/// The folded findings under a heading for each severity, each with its next step.
pub(super) fn findings_text(findings: &[Finding]) -> String {
    let (mut lines, mut last) = (Vec::new(), None);
    for finding in fold(findings) {
        let heading = match finding.severity {
            _ if finding.is_unchecked => "Couldn't check:",
            Severity::Blocking => "Needs care:",
            Severity::Waiting => "Waiting for:",
            Severity::Note => "Notes:",
        };
        if last.replace(heading) != Some(heading) {
            lines.push(heading.to_owned());
        }
        lines.push(format!(
            "- {}: {}",
            printable(&finding.subject),
            printable(&finding.text)
        ));
        if !finding.hint.is_empty() {
            lines.push(format!("  next: {}", completed(&printable(&finding.hint))));
        }
    }
    lines.join("\n")
}

/// Joins the texts that aren't empty, with an empty line between them.
pub(super) fn paragraphs(texts: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(texts.into_iter().filter(|text| !text.is_empty())).join("\n\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gravest_finding_comes_first_and_a_name_cannot_add_a_line() {
        let findings = [
            Finding::new(Severity::Note, "group a\nNeeds care:", "it is idle", ""),
            Finding::new(Severity::Blocking, "topic b", "it exists", "delete it"),
        ];
        assert_eq!(
            findings_text(&findings),
            "Needs care:\n- topic b: it exists\n  next: delete it\nNotes:\n- group a\\nNeeds care:: it is idle"
        );
    }
}
