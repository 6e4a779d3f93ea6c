//! `--delete` of all three tools.

use std::collections::BTreeMap;

use admin::brokers::Brokers;
use admin::groups::{ListedGroup, delete_group};
use admin::printable::printable;
use anyhow::Result;
use types::ErrorCode;

use super::failure::print_error;
use super::listing::GroupType;
use crate::toolkit::kafka_words::{exception, exception_of};
use crate::toolkit::report::write_line;

/// The groups that were deleted, and why the others weren't.
#[derive(Debug, Default)]
pub(crate) struct Deletion {
    pub(crate) deleted: Vec<String>,
    failed: BTreeMap<String, String>,
}

/// Deletes groups of this type. DeleteGroups ignores the type, so the newer tools check it first.
pub(crate) async fn delete_groups(kind: GroupType, groups: &[String], brokers: &mut Brokers) -> Result<Deletion> {
    let listed = match kind {
        GroupType::Consumer => Vec::new(),
        GroupType::Share | GroupType::Streams => kind.groups(brokers).await?,
    };
    let mut deletion = Deletion::default();
    for group in groups {
        let failure = match obstacle(kind, group, &listed) {
            Some(reason) => Some(reason),
            None => delete_group(brokers, group).await.err().as_ref().map(exception_of),
        };
        match failure {
            Some(reason) => drop(deletion.failed.insert(group.clone(), reason)),
            None => deletion.deleted.push(group.clone()),
        }
    }
    Ok(deletion)
}

/// The exception with which Kafka's tool refuses to ask for the deletion.
fn obstacle(kind: GroupType, group: &str, listed: &[ListedGroup]) -> Option<String> {
    let (title, missing) = match kind {
        GroupType::Consumer => return None,
        GroupType::Share => ("Share", "is not a share group"),
        GroupType::Streams => ("Streams", "does not exist or is not a streams group"),
    };
    let name = printable(group);
    let Some(found) = listed.iter().find(|found| found.group == group) else {
        let message = format!("Group '{name}' {missing}.");
        return Some(if kind == GroupType::Share {
            exception(ErrorCode::GroupIdNotFound.code(), Some(&message))
        } else {
            format!("java.lang.IllegalArgumentException: {message}")
        });
    };
    let message = format!("{title} group '{name}' is not EMPTY.");
    (found.state != "Empty").then(|| exception(ErrorCode::NonEmptyGroup.code(), Some(&message)))
}

impl Deletion {
    pub(crate) fn is_complete(&self) -> bool {
        self.failed.is_empty()
    }

    pub(crate) fn print(&self, kind: GroupType) -> Result<()> {
        let (name, deleted) = (kind.name(), quoted(&self.deleted));
        if self.failed.is_empty() {
            return write_line(&format!(
                "Deletion of requested {name} groups ({deleted}) was successful."
            ));
        }
        print_error(&format!("Deletion of some {name} groups failed:"))?;
        for (group, reason) in &self.failed {
            write_line(&format!(
                "* Group '{}' could not be deleted due to: {reason}",
                printable(group)
            ))?;
        }
        if !deleted.is_empty() {
            let end = if kind == GroupType::Streams { "." } else { "" };
            write_line(&format!(
                "\nThese {name} groups were deleted successfully: {deleted}{end}"
            ))?;
        }
        Ok(())
    }
}

/// Lists groups as in `'a', 'b'`.
pub(crate) fn quoted(groups: &[String]) -> String {
    let names = groups.iter().map(|group| format!("'{}'", printable(group)));
    names.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_empty_group_of_the_tools_type_is_deleted() {
        let listed = [("idle", "Empty"), ("busy", "Stable")].map(|(group, state)| ListedGroup {
            group: group.to_owned(),
            kind: "share".to_owned(),
            protocol: "share".to_owned(),
            state: state.to_owned(),
            coordinator: 1,
        });
        let reason = |group| obstacle(GroupType::Share, group, &listed);
        assert_eq!(reason("idle"), None);
        assert!(
            reason("busy")
                .unwrap()
                .ends_with("GroupNotEmptyException: Share group 'busy' is not EMPTY.")
        );
        assert!(
            reason("other")
                .unwrap()
                .ends_with("GroupIdNotFoundException: Group 'other' is not a share group.")
        );
    }
}
