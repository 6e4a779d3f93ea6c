//! Quotes the names in commands that a message suggests, because the operator may paste them into a shell.

use std::fmt::Write as _;

/// A name for a command in a message. One that begins with a dash is quoted, too. So the tool that shows the message
/// can tell it from an option.
#[must_use]
pub fn name(name: &str) -> String {
    if name.starts_with('-') {
        quoted(name)
    } else {
        word(name)
    }
}

/// The text as one word of a shell, quoted only if needed.
#[must_use]
pub fn word(text: &str) -> String {
    // zsh expands a word that begins with `=`.
    if !text.is_empty() && !text.starts_with('=') && text.chars().all(is_plain) {
        return text.to_owned();
    }
    quoted(text)
}

/// Whether a shell gives this character no meaning within a word.
#[must_use]
pub fn is_plain(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "-_./:,@+=".contains(letter)
}

/// Includes Unicode's line separators, and the characters that reverse the direction of the following text.
#[must_use]
#[inline]
pub fn is_control(letter: char) -> bool {
    letter.is_control() || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Characters that can't be seen become escapes, so the line is one line, and what the user reads is what runs. So does
/// a backtick, which would end the command in a message.
fn quoted(text: &str) -> String {
    let is_escaped = |letter: char| is_control(letter) || letter == '`';
    if !text.contains(is_escaped) {
        return format!("'{}'", text.replace('\'', r"'\''"));
    }
    let mut escaped = String::from("$'");
    for letter in text.chars() {
        if letter == '\n' {
            escaped.push_str("\\n");
        } else if is_escaped(letter) || matches!(letter, '\'' | '\\') {
            for byte in letter.to_string().bytes() {
                let _ = write!(escaped, "\\{byte:03o}");
            }
        } else {
            escaped.push(letter);
        }
    }
    escaped + "'"
}
