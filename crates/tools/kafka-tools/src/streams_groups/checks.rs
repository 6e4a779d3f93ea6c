//! Checks which options of `kafka-streams-groups` can be combined.

use anyhow::Result;

use crate::group_tools::checks::{
    check_reset_conflicts, check_views, refuse_if, require_reset_mode, require_reset_target, takes_one_of,
};
use crate::toolkit::options::Options;

const INPUT_TOPICS: [&str; 2] = ["all-input-topics", "input-topic"];

/// Refuses the same combinations as Kafka's tool, with its messages.
pub(super) fn check(options: &Options) -> Result<()> {
    options.require(&["bootstrap-server"])?;
    check_views(options)?;
    options.only_with(&["topology"], &["describe"])?;
    options.forbid("topology", &["members", "offsets", "state"])?;
    for action in ["describe", "delete", "reset-offsets"] {
        takes_one_of(options, action, &["all-groups", "group"])?;
    }
    refuse_if(
        options.has("delete") && options.has_any(&INPUT_TOPICS),
        "Kafka Streams does not support topic-specific offset deletion from a streams group.",
    )?;
    if options.has("delete-offsets") {
        refuse_if(
            !options.has("group") || !options.has_any(&INPUT_TOPICS),
            "Option [delete-offsets] takes the [group] and one of these options: [all-input-topics], [input-topic]",
        )?;
        let groups: Vec<&str> = options.values("group").collect();
        refuse_if(
            groups.len() > 1,
            format!(
                "Option [delete-offsets] supports only one [group] at a time, but found: [{}]",
                groups.join(", ")
            ),
        )?;
    }
    let is_reset = options.has("reset-offsets");
    if is_reset {
        check_reset_conflicts(options)?;
        require_reset_mode(options)?;
        require_reset_target(options, &INPUT_TOPICS)?;
    }
    takes_one_of(options, "delete-all-internal-topics", &["delete", "reset-offsets"])?;
    refuse_if(
        options.has("delete-all-internal-topics") && is_reset && !options.has("execute"),
        "Option [delete-all-internal-topics] takes [execute] when [reset-offsets] is used.",
    )?;
    refuse_if(
        options.has("delete-internal-topic") && !(is_reset && options.has("execute")),
        "Option [delete-internal-topic] takes [reset-offsets] when [execute] is used.",
    )?;
    refuse_if(
        options.has_any(&["dry-run", "execute"]) && !is_reset,
        "Only Option [reset-offsets] accepts [execute] or [dry-run]",
    )?;
    options.forbid("group", &["all-groups", "list"])?;
    options.forbid("input-topic", &["list", "describe"])?;
    refuse_if(
        options
            .one_of(&["list", "describe", "delete", "reset-offsets", "delete-offsets"])
            .is_err(),
        "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or --delete-offsets.",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group_tools::checks::refusal;
    use crate::streams_groups::OPTIONS;

    #[test]
    fn internal_topics_are_never_deleted_by_a_dry_run() {
        let refused = |line: &str| refusal(OPTIONS, check, &format!("--group g {line}"));
        let reset = "--reset-offsets --all-input-topics --to-earliest";
        for topics in ["--delete-all-internal-topics", "--delete-internal-topic t"] {
            assert_eq!(refused(&format!("{reset} --execute {topics}")), "");
            assert!(refused(&format!("{reset} --dry-run {topics}")).contains("[execute]"));
            assert!(refused(&format!("--describe {topics}")).contains("[reset-offsets]"));
        }
        assert_eq!(refused("--delete --delete-all-internal-topics"), "");
        assert!(refused("--delete --delete-all-internal-topics --dry-run").starts_with("Only Option"));
    }
}
