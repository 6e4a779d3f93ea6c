//! Compiles the regular expressions that clients send.

use regex::{Regex, RegexBuilder};
use types::ErrorCode;

/// The size limit for a compiled pattern, so that a client can't fill the coordinator's memory.
const COMPILED_BYTES_MAX: usize = 1 << 20;

/// Compiles a pattern that must match a whole name.
pub(crate) fn compile_whole_match(pattern: &str) -> Result<Regex, ErrorCode> {
    let compile = |pattern: &str| {
        let built = RegexBuilder::new(pattern).size_limit(COMPILED_BYTES_MAX).build();
        built.map_err(|_| ErrorCode::InvalidRegularExpression)
    };
    // Compile the pattern alone first, to reject a stray `)`. It could close the parentheses that are added below.
    compile(pattern)?;
    compile(&format!("^(?:{pattern})$"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_whole_names_and_must_be_valid_by_itself() {
        let pattern = compile_whole_match("a|b").unwrap();
        assert_eq!(["a", "b", "ab"].map(|name| pattern.is_match(name)), [true, true, false]);
        assert_eq!(
            compile_whole_match("a)|(b").unwrap_err(),
            ErrorCode::InvalidRegularExpression
        );
    }
}
