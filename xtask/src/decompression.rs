//! Checks that a node reserves memory before it decompresses a batch (LAYER-7).
//!
//! `Batch::records` holds all of a batch's records in memory, which suits only tools and tests. The compiler can't keep a
//! public method from some crates, so this module searches the sources. The method returns a `Result`, and others of its
//! name don't.

use crate::sources::Source;

const CALLS: [&str; 4] = [
    ".records()?",
    ".records().map_err(",
    ".records().ok()",
    "|()| batch.records()",
];

/// Returns a message for each such call in the crates of a node.
pub(crate) fn unreserved_calls(file: &Source) -> Vec<String> {
    let is_of_node = file.path.starts_with("crates/io/") || file.path.starts_with("crates/logic/");
    if !is_of_node || file.is_test() || file.path.starts_with("crates/logic/records/") {
        return Vec::new();
    }
    let lines = file.product_lines().into_iter().zip(1..);
    let calls = lines.filter(|(line, _)| CALLS.iter().any(|call| line.contains(call)));
    let message = |(_, number)| format!("{}:{number}: use Batch::stream, which reserves its memory", file.path);
    calls.map(message).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tools_may_decompress_a_whole_batch() {
        let calls = |path| unreserved_calls(&Source::new(path, "for record in batch.records()? {}")).len();
        assert_eq!(["crates/io/a/src/b.rs", "crates/tools/a/src/b.rs"].map(calls), [1, 0]);
    }
}
