//! Checks which options of `kafka-share-groups` can be combined.

use anyhow::Result;

use crate::group_tools::checks::{
    check_reset_conflicts, check_views, refuse_dry_deletion, refuse_if, require_reset_mode, takes_one_of,
};
use crate::toolkit::options::Options;

/// Refuses the same combinations as Kafka's tool, with its messages.
pub(super) fn check(options: &Options) -> Result<()> {
    options.require(&["bootstrap-server"])?;
    check_views(options)?;
    refuse_dry_deletion(options)?;
    takes_one_of(options, "describe", &["all-groups", "group"])?;
    if options.has("delete") {
        refuse_if(
            !options.has_any(&["group", "all-groups"]),
            "Option [delete] takes the options [group] or [all-groups]",
        )?;
        refuse_if(
            options.has("group") && options.has("all-groups"),
            "Option [delete] takes either [group] or [all-groups], not both.",
        )?;
        refuse_if(
            options.has_any(&["topic", "all-topics"]),
            "Option [delete] does not take the options [topic] or [all-topics].",
        )?;
    }
    refuse_if(
        options.has("delete-offsets") && !(options.has("group") && options.has("topic")),
        "Option [delete-offsets] takes the following options: [group], [topic]",
    )?;
    if options.has("reset-offsets") {
        check_reset_conflicts(options)?;
        require_reset_mode(options)?;
        refuse_if(
            !options.has("group"),
            "Option [reset-offsets] takes the option: [group]",
        )?;
        takes_one_of(options, "reset-offsets", &["all-topics", "from-file", "topic"])?;
        options.forbid("topic", &["all-topics", "from-file"])?;
        options.forbid("all-topics", &["from-file"])?;
        let scenarios = [
            "from-file",
            "to-current",
            "to-datetime",
            "to-earliest",
            "to-latest",
            "to-offset",
        ];
        takes_one_of(options, "reset-offsets", &scenarios)?;
    }
    options.forbid("group", &["all-groups", "list"])?;
    options.forbid("topic", &["list", "describe"])?;
    let actions = ["list", "describe", "delete", "reset-offsets", "delete-offsets"];
    refuse_if(
        options.one_of(&actions).is_err(),
        format!("Command must include exactly one action: --{}.", actions.join(", --")),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group_tools::checks::refusal;
    use crate::share_groups::OPTIONS;

    #[test]
    fn a_reset_needs_one_group_a_scope_a_target_and_a_mode() {
        let refused = |line: &str| refusal(OPTIONS, check, &format!("--reset-offsets {line}"));
        assert_eq!(refused("--group g --all-topics --to-latest --execute"), "");
        assert_eq!(refused("--group g --from-file f --dry-run --export"), "");
        for (line, part) in [
            ("--group g --all-topics --to-latest", "[execute] or [dry-run]"),
            ("--all-groups --all-topics --to-latest --execute", "the option: [group]"),
            ("--group g --to-latest --execute", "[from-file], [topic]"),
            ("--group g --topic t --from-file f --execute", "[from-file]\""),
            ("--group g --topic t --execute", "[to-latest], [to-offset]"),
        ] {
            assert!(refused(line).ends_with(part), "{line}: {}", refused(line));
        }
    }
}
