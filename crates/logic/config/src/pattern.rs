//! Compiles regular expressions that must match a whole name, as Java's `Pattern.matches` requires.

use regex::{Error, Regex, RegexBuilder};

/// The size limit for an operator's compiled pattern. It is the default `size_limit` of the `regex` crate.
const COMPILED_BYTES_MAX: usize = 10 << 20;

/// Compiles a pattern that must match a whole name.
///
/// # Errors
/// The pattern is invalid, or too large.
pub fn compile_whole_match(pattern: &str) -> Result<Regex, Error> {
    compile_whole_match_within(pattern, COMPILED_BYTES_MAX)
}

/// Like [`compile_whole_match`]. The compiled pattern and its cache may each take up to `bytes_max`.
pub(crate) fn compile_whole_match_within(pattern: &str, bytes_max: usize) -> Result<Regex, Error> {
    let compile = |pattern: &str| {
        let mut builder = RegexBuilder::new(pattern);
        builder.size_limit(bytes_max).dfa_size_limit(bytes_max).build()
    };
    // Compile the pattern alone first, to reject a stray `)`. It could close the parentheses that are added below.
    compile(pattern)?;
    compile(&format!("^(?:{pattern})$"))
}
