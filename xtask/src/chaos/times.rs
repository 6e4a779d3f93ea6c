//! How long faults have interrupted the clients, as a Markdown table for `docs/reference/figures.md`.

use serde_json::Value;

const HEADINGS: [&str; 7] = [
    "nodes hit",
    "faults",
    "no write",
    "a record",
    "an offset commit",
    "a transaction",
    "in sync after",
];

/// The head of a table whose first column has this heading.
pub(super) fn head(first: &str) -> String {
    let rule = " --- |".repeat(HEADINGS.len() + 1);
    format!(
        "Seconds, median / longest:\n\n| {first} | {} |\n|{rule}\n",
        HEADINGS.join(" | ")
    )
}

/// One row for the faults of one node, and one for the others. Those leave three nodes without a majority, so their
/// times include the fault's duration.
pub(super) fn rows<'a>(name: &str, faults: impl Iterator<Item = &'a Value>) -> String {
    let (one, several): (Vec<&Value>, Vec<&Value>) =
        faults.partition(|fault| fault["nodes"].as_array().is_some_and(|nodes| nodes.len() == 1));
    row(name, "1", &one) + &row(name, "2 or 3", &several)
}

fn row(name: &str, nodes: &str, faults: &[&Value]) -> String {
    if faults.is_empty() {
        return String::new();
    }
    let waits = ["recordWaitMs", "offsetCommitWaitMs", "transactionWaitMs"];
    let waits = waits.map(|field| cell(faults, field, from_ms)).join(" | ");
    // `klamm verify` reports a gap below 0.2 s as 0.
    let gap = cell(
        faults,
        "gapMs",
        |ms| if ms > 0.0 { from_ms(ms) } else { "< 0.2".to_owned() },
    );
    let whole = cell(faults, "wholeAfterS", |seconds| format!("{seconds:.1}"));
    format!("| {name} | {nodes} | {} | {gap} | {waits} | {whole} |\n", faults.len())
}

fn cell(faults: &[&Value], field: &str, text: fn(f64) -> String) -> String {
    let mut times: Vec<f64> = faults.iter().filter_map(|fault| fault[field].as_f64()).collect();
    times.sort_by(f64::total_cmp);
    match times.get(times.len() / 2).zip(times.last()) {
        Some((median, longest)) => format!("{} / {}", text(*median), text(*longest)),
        None => "-".to_owned(),
    }
}

fn from_ms(ms: f64) -> String {
    format!("{:.1}", ms / 1e3)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn faults_of_one_node_have_a_row_of_their_own() {
        let faults = [
            json!({"nodes": [1], "gapMs": 300, "transactionWaitMs": 1000}),
            json!({"nodes": [1, 2], "gapMs": 5900, "wholeAfterS": 1.5}),
            json!({"nodes": [2], "gapMs": 0, "transactionWaitMs": 500}),
            json!({"nodes": [3], "gapMs": 0, "transactionWaitMs": 20}),
        ];
        assert_eq!(
            rows("kill", faults.iter()),
            "| kill | 1 | 3 | < 0.2 / 0.3 | - | - | 0.5 / 1.0 | - |\n\
             | kill | 2 or 3 | 1 | 5.9 / 5.9 | - | - | - | 1.5 / 1.5 |\n"
        );
    }
}
