//! LAYER-4: an invariant id is defined once, so it means the same wherever a comment, a test or a report names it.
//!
//! A module header defines an id by naming it with a colon, as the line above does. All other places put the id in
//! brackets or in the middle of a sentence. The promises in docs/reference/promises.md use the same ids, so the code
//! must define each of them.

use std::collections::BTreeMap;

use crate::sources::Source;

/// Words such as KIP-966 look like invariant ids, but with these prefixes they refer to Kafka's proposals and issues.
const KAFKA_PREFIXES: [&str; 2] = ["KIP", "KAFKA"];

/// Reports every id that is defined more than once in `files`, and every id in `promises` that isn't defined at all.
/// `promises` is the text of docs/reference/promises.md.
pub(crate) fn check_ids(files: &[Source], promises: &str) -> Vec<String> {
    let mut definitions: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for file in files {
        for (at, line) in file.lines().enumerate().filter(|(_, line)| line.starts_with("//!")) {
            for id in line.split_whitespace().filter_map(defined_id) {
                definitions
                    .entry(id)
                    .or_default()
                    .push(format!("{}:{}", file.path, at + 1));
            }
        }
    }
    let mut violations: Vec<String> = definitions
        .iter()
        .filter(|(_, places)| places.len() > 1)
        .map(|(id, places)| format!("{id} is defined {} times: {}", places.len(), places.join(", ")))
        .collect();
    let promised = promises.lines().filter_map(promised_id);
    let undefined = promised.filter(|id| !definitions.contains_key(id));
    violations.extend(undefined.map(|id| format!("{id} of docs/reference/promises.md is defined in no module header")));
    violations
}

/// The id in `HW-1:`.
fn defined_id(word: &str) -> Option<&str> {
    word.strip_suffix(':').filter(|word| is_id(word))
}

/// The id in the first cell of a table row.
fn promised_id(line: &str) -> Option<&str> {
    let cell = line.strip_prefix('|')?.split('|').next()?;
    Some(cell.trim()).filter(|word| is_id(word))
}

/// Whether `word` has the form of an invariant id: capital letters, possibly with hyphens between them, then a hyphen
/// and a number.
fn is_id(word: &str) -> bool {
    let Some((family, number)) = word.rsplit_once('-') else {
        return false;
    };
    let is_capitals = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_uppercase());
    !number.is_empty()
        && number.bytes().all(|byte| byte.is_ascii_digit())
        && family.split('-').all(is_capitals)
        && !KAFKA_PREFIXES.contains(&family)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(path: &str, text: &str) -> Source {
        Source::new(path, text)
    }

    #[test]
    fn an_id_with_two_definitions_is_found() {
        let files = [
            file("a.rs", "//! - HW-1: never above the log end. HW-2: never goes back."),
            file("b.rs", "//! Header.\n//!\n//! HW-1: never lost."),
        ];
        assert_eq!(
            check_ids(&files, ""),
            ["HW-1 is defined 2 times: a.rs:1, b.rs:3".to_owned()]
        );
    }

    #[test]
    fn uses_and_kafkas_numbers_are_no_definitions() {
        let files = [
            file("a.rs", "//! * FETCH-API-1: ends by a deadline.\n//! KIP-848: groups."),
            file(
                "b.rs",
                "//! Ends in time (FETCH-API-1).\n//! KIP-848: groups.\n/// FETCH-API-1: here.",
            ),
        ];
        assert_eq!(check_ids(&files, ""), Vec::<String>::new());
    }

    #[test]
    fn a_promise_needs_a_definition() {
        let files = [file("a.rs", "//! ACK-1: is in the log.")];
        let page = "| id | promise |\n| --- | --- |\n| ACK-1 | It is in the log. |\n| ACK-2 | At its offset. |";
        assert_eq!(
            check_ids(&files, page),
            ["ACK-2 of docs/reference/promises.md is defined in no module header"]
        );
    }
}
