//! Checks that the members of a group have read every record below the group's highest committed offset (GRP-2).

use crate::ledger::Ledger;
use crate::violations::{Property, Violations};

/// Checks that each group has read every offset below its highest commit.
pub(crate) fn check(ledger: &Ledger, violations: &mut Violations) {
    for (group, partitions) in ledger.groups.iter().enumerate() {
        for (number, state) in partitions.iter().enumerate() {
            let committed = state.committed();
            for offset in 0..committed {
                if !usize::try_from(offset).is_ok_and(|at| state.read.get(at)) {
                    violations.add(Property::Grp2, || {
                        format!(
                            "group {group} committed {committed} in partition {number}, but no member has read {offset}"
                        )
                    });
                }
            }
        }
    }
}
