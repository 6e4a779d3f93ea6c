//! Parses the text of one file, after a pass that refuses what would exhaust the parser's stack or memory.

use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{ReflectMessage, Value};

use crate::InvalidSchema;
use crate::limits::SCHEMA_BYTES_MAX;

/// The words and signs of a schema with its imports. The parser needs some hundred bytes for each.
const TOKENS_MAX: usize = 1_000_000;
/// Nested brackets of all kinds. `protoc` allows 31 nested messages.
pub(super) const NESTING_MAX: usize = 40;
/// A name with its package and its enclosing messages. Each member holds copies of it.
pub(super) const NAME_BYTES_MAX: usize = 512;
/// The ranges of one `extensions` statement with options. Each range gets a copy of them.
const RANGES_WITH_OPTIONS_MAX: usize = 4;
/// The parser writes `1e300` with all its digits, so it counts as this many tokens.
const EXPONENT_TOKENS: usize = 30;
/// Takes the place of a hyphen in a name while the parser runs.
const HYPHEN: &str = "0hyphen0";

pub(super) const NO_EDITIONS: &str = "Protobuf editions aren't supported; use `syntax = \"proto3\";` or \"proto2\"";

pub(super) fn limit(count: usize, max: usize, unit: &str) -> Result<(), InvalidSchema> {
    if count > max {
        return Err(InvalidSchema(format!("the schema exceeds the limit of {max} {unit}")));
    }
    Ok(())
}

/// Parses `text`, and adds its size to `tokens`.
pub(super) fn parse(text: &str, tokens: &mut usize) -> Result<FileDescriptorProto, InvalidSchema> {
    let mut screened = String::with_capacity(text.len());
    if let Err(problem) = screen(text.trim_start_matches('\u{feff}'), tokens, &mut screened) {
        return Err(InvalidSchema(format!(
            "line {}: {problem}",
            screened.split('\n').count()
        )));
    }
    // Only the error's debug form has the line and the column, after the file's name.
    let file = protox::file::File::from_source("", &screened).map_err(|error| {
        let text: String = format!("{error:?}").chars().take(NAME_BYTES_MAX).collect();
        InvalidSchema(
            text.strip_prefix(':')
                .map_or_else(|| text.clone(), |place| format!("line {place}")),
        )
    })?;
    Ok(FileDescriptorProto {
        source_code_info: None,
        ..file.into()
    })
}

/// Like [`parse`], but names may have hyphens, which Java's parser accepts. Connect takes such names from databases.
pub(super) fn parse_with_hyphens(text: &str, tokens: &mut usize) -> Result<FileDescriptorProto, InvalidSchema> {
    let before = *tokens;
    let flaw = match parse(text, tokens) {
        Err(flaw) if text.len() <= SCHEMA_BYTES_MAX && text.contains('-') && !text.contains(HYPHEN) => flaw,
        parsed => return parsed,
    };
    let (mut rest, mut masked, mut is_in_name) = (text, String::new(), false);
    while let Some(first) = rest.chars().next() {
        let token;
        (token, rest) = rest.split_at(token_length(rest).map_err(|_| flaw.clone())?);
        is_in_name = first.is_ascii_alphabetic() || first == '_' || (is_in_name && matches!(first, '-' | '0'..='9'));
        masked += if is_in_name && first == '-' { HYPHEN } else { token };
    }
    *tokens = before;
    let mut file = parse(&masked, tokens)?.transcode_to_dynamic();
    file.fields_mut().for_each(|(_, value)| unmask(value));
    file.transcode_to().map_err(|_| flaw)
}

fn unmask(value: &mut Value) {
    match value {
        Value::String(text) => *text = text.replace(HYPHEN, "-"),
        Value::List(items) => items.iter_mut().for_each(unmask),
        Value::Message(message) => message.fields_mut().for_each(|(_, value)| unmask(value)),
        _ => {}
    }
}

/// Copies the text as ASCII without comments. Unoptimised, the lexer takes a stack frame for each other character.
fn screen(mut rest: &str, tokens: &mut usize, out: &mut String) -> Result<(), InvalidSchema> {
    let (mut brackets, mut previous, mut name_bytes, mut ranges) = (Vec::new(), "", 0, 0);
    let mut follows_to = false;
    while let Some(first) = rest.chars().next() {
        let token;
        (token, rest) = rest.split_at(token_length(rest).map_err(|problem| InvalidSchema(problem.to_owned()))?);
        if first.is_whitespace() || first == '#' || (first == '/' && token.len() > 1) {
            out.extend(token.chars().map(|c| if c == '\n' { c } else { ' ' }));
            continue;
        }
        match first {
            'e' if token == "edition" && previous.is_empty() => return Err(InvalidSchema(NO_EDITIONS.to_owned())),
            '{' => brackets.push('}'),
            '<' => brackets.push('>'),
            '[' => {
                limit(ranges, RANGES_WITH_OPTIONS_MAX, "extension ranges that share options")?;
                if ranges > 0 && !follows_to {
                    // The parser accepts options only after a range with an end.
                    out.extend([" to ", previous]);
                }
                ranges = 0;
                brackets.push(']');
            }
            '}' | '>' | ']' if brackets.pop() != Some(first) => {
                return Err(InvalidSchema(format!("'{first}' has no opening bracket")));
            }
            '0'..='9' | '-' if previous == "extensions" => ranges = 1,
            '0'..='9' if token.contains(['e', 'E']) => *tokens += EXPONENT_TOKENS,
            ',' if ranges > 0 => ranges += 1,
            ';' => ranges = 0,
            _ => {}
        }
        name_bytes = match first {
            '"' | '\'' => 0,
            _ if token == "." || previous == "." => name_bytes + token.len(),
            _ => token.len(),
        };
        *tokens += 1;
        limit(*tokens, TOKENS_MAX, "words and signs")?;
        limit(brackets.len(), NESTING_MAX, "nested brackets")?;
        // There is room for a keyword and a dot before the longest name.
        limit(
            name_bytes.saturating_sub("optional.".len()),
            NAME_BYTES_MAX,
            "bytes in a name",
        )?;
        for byte in token.bytes() {
            match byte {
                0..0x80 => out.push(char::from(byte)),
                _ => out.extend(byte.escape_ascii().map(char::from)),
            }
        }
        (follows_to, previous) = (previous == "to", token);
    }
    Ok(())
}

/// The length of the comment, string, word or sign at the start of `text`.
fn token_length(text: &str) -> Result<usize, &'static str> {
    let bytes = text.as_bytes();
    match bytes {
        [b'/', b'/', ..] | [b'#', ..] => Ok(text.find('\n').unwrap_or(text.len())),
        [b'/', b'*', ..] => text[2..].find("*/").map(|at| at + 4).ok_or("a comment doesn't end"),
        [quote @ (b'"' | b'\''), ..] => {
            let mut at = 1;
            loop {
                match &bytes[at..] {
                    [] | [b'\n', ..] => return Err("a string doesn't end"),
                    [b'\\', b' '..=b'~', ..] => at += 2,
                    [b'\\', ..] => return Err("a string has an invalid escape"),
                    [byte, ..] if byte == quote => return Ok(at + 1),
                    _ => at += 1,
                }
            }
        }
        [0x80..=0xff, ..] => Err("only strings and comments can have characters outside ASCII"),
        _ => Ok(bytes
            .iter()
            .take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'_')
            .count()
            .max(1)),
    }
}
