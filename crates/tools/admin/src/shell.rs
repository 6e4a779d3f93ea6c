//! Writes command lines that the user can paste into a shell.

use std::fmt::Write as _;

use crate::printable::printable;

/// The words as one line, each quoted as far as needed.
pub fn line(words: &[impl AsRef<str>]) -> String {
    // A shell would cut the argument there, and the command would then mean another name.
    if words.iter().any(|word| word.as_ref().contains('\0')) {
        return "# A command line can't hold a name with the character NUL.".to_owned();
    }
    Vec::from_iter(words.iter().map(|word| quoted(word.as_ref()))).join(" ")
}

/// The words for a long option with its value, which may begin with a dash.
pub fn option(option: &str, value: &str) -> Vec<String> {
    if value.starts_with('-') {
        vec![format!("{option}={value}")]
    } else {
        vec![option.to_owned(), value.to_owned()]
    }
}

/// The word as a POSIX shell reads it back. Characters that can't be seen become escapes, so the line is one line, and
/// what the user reads is what runs.
fn quoted(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_./:,@+=".contains(letter);
    // zsh expands a word that begins with `=`.
    if !word.is_empty() && !word.starts_with('=') && word.chars().all(is_plain) {
        return word.to_owned();
    }
    let is_visible = |text: &str| printable(text) == text;
    if is_visible(word) {
        return format!("'{}'", word.replace('\'', r"'\''"));
    }
    let mut escaped = String::from("$'");
    for letter in word.chars().map(String::from) {
        if is_visible(&letter) && letter != "'" && letter != "\\" {
            escaped.push_str(&letter);
        } else if letter == "\n" {
            escaped.push_str("\\n");
        } else {
            for byte in letter.bytes() {
                let _ = write!(escaped, "\\{byte:03o}");
            }
        }
    }
    escaped + "'"
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_shell_reads_every_word_back() {
        let words = [
            "orders",
            "",
            "a b",
            "it's",
            "$HOME",
            "`x`",
            "*",
            "~",
            "=a",
            "a\\b",
            "a\n1'\\",
            "ä\t\u{202e}",
            "#",
            "!!",
        ];
        let script = format!("printf '%s\\0' {}", words.map(quoted).join(" "));
        assert!(!script.contains(['\n', '\u{202e}']), "{script}");
        let output = Command::new("bash").args(["-c", &script]).output().unwrap();
        let read = String::from_utf8(output.stdout).unwrap();
        assert_eq!(Vec::from_iter(read.split_terminator('\0')), words);
    }
}
