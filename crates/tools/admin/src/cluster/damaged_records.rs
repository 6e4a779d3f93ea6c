//! Turns a broker's findings about damaged records into problems for `klamm cluster describe`.

use metadata::proto::{Finding, FindingKind};

use super::care::{Care, CareKind};

/// The maximum number of ranges to name in one problem.
const NAMED: usize = 5;

/// One problem for each replica on broker `id` that has damaged records.
pub(super) fn damaged_records(id: i32, findings: &[Finding]) -> Vec<Care> {
    let is_damage = |finding: &&Finding| finding.kind() == FindingKind::RecordsDamaged;
    let damage: Vec<&Finding> = findings.iter().filter(is_damage).collect();
    let care = |ranges: &[&Finding]| {
        let Finding {
            topic,
            partition,
            reason,
            ..
        } = ranges.first()?;
        let name = |range: &&Finding| format!("{} to {}", range.start_offset, range.end_offset - 1);
        let named: Vec<String> = ranges.iter().take(NAMED).map(name).collect();
        let (named, more) = (named.join(", "), if ranges.len() > NAMED { ", …" } else { "" });
        Some(Care {
            kind: CareKind::RecordsDamaged,
            problem: format!("offsets {named}{more} of {topic}-{partition} are damaged on broker {id}: {reason}"),
            next: format!(
                "the replica repairs itself as soon as a replica with a good copy runs; if there is none, \
                 `klamm log skip {topic}/{partition}` gives these records up, so that consumers can go on"
            ),
        })
    };
    damage
        .chunk_by(|one, next| one.path == next.path)
        .filter_map(care)
        .collect()
}
