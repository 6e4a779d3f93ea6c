//! Java's regular expressions and replacements, for the rules that map certificates and Kerberos principals to users.

use regex::Regex;

/// A regular expression in Java's syntax.
#[derive(Debug)]
pub struct JavaRegex {
    whole: Regex,
    pattern: Regex,
}

/// A regular expression with a replacement in Java's syntax.
#[derive(Debug)]
pub struct Substitution {
    pattern: Regex,
    replacement: Vec<Piece>,
}

#[derive(Debug)]
enum Piece {
    Literal(char),
    Group(usize),
}

impl JavaRegex {
    /// Compiles the pattern.
    ///
    /// # Errors
    /// It is invalid, or needs look-around or backreferences.
    pub fn new(pattern: &str) -> Result<Self, String> {
        let compile = |pattern: &str| Regex::new(pattern).map_err(|error| error.to_string());
        let pattern = compile(&from_java(pattern))?;
        let whole = compile(&format!(r"\A(?:{pattern})\z"))?;
        Ok(Self { whole, pattern })
    }

    /// Whether the whole text matches.
    #[must_use]
    pub fn matches(&self, text: &str) -> bool {
        self.whole.is_match(text)
    }

    /// Parses a replacement for this pattern's matches.
    ///
    /// # Errors
    /// A `$` names no group.
    pub fn replaced_by(&self, replacement: &str) -> Result<Substitution, String> {
        let replacement = parse_replacement(replacement, &self.pattern).ok_or_else(|| {
            format!("a `$` in the replacement `{replacement}` names no group; write `\\$` for a literal $")
        })?;
        let pattern = self.pattern.clone();
        Ok(Substitution { pattern, replacement })
    }
}

impl Substitution {
    /// Replaces the first `count` matches. Unlike [`Regex::replacen`], it also replaces an empty match directly after
    /// another match, as Java does.
    #[must_use]
    pub fn apply(&self, text: &str, mut count: usize) -> String {
        let mut result = String::new();
        let (mut copied, mut from) = (0, 0);
        while count > 0
            && from <= text.len()
            && let Some(groups) = self.pattern.captures_at(text, from)
        {
            let found = groups.get_match();
            result.push_str(&text[copied..found.start()]);
            for piece in &self.replacement {
                match *piece {
                    Piece::Literal(c) => result.push(c),
                    Piece::Group(group) => result.extend(groups.get(group).map(|group| group.as_str())),
                }
            }
            copied = found.end();
            from = copied;
            if found.is_empty() {
                from += text[copied..].chars().next().map_or(1, char::len_utf8);
            }
            count -= 1;
        }
        result + &text[copied..]
    }
}

/// Converts a Java regular expression to the syntax of the `regex` crate. Classes such as `\w` become ASCII classes,
/// because they match only ASCII in Java, but all of Unicode in `regex`.
fn from_java(pattern: &str) -> String {
    const ESCAPES: [(&str, &str); 16] = [
        ("d", "[[:digit:]]"),
        ("D", "[[:^digit:]]"),
        ("w", "[[:word:]]"),
        ("W", "[[:^word:]]"),
        ("s", "[[:space:]]"),
        ("S", "[[:^space:]]"),
        ("p{Alpha}", "[[:alpha:]]"),
        ("p{Alnum}", "[[:alnum:]]"),
        ("p{Digit}", "[[:digit:]]"),
        ("p{XDigit}", "[[:xdigit:]]"),
        ("p{Lower}", "[[:lower:]]"),
        ("p{Upper}", "[[:upper:]]"),
        ("p{Punct}", "[[:punct:]]"),
        ("<", "<"),
        (">", ">"),
        ("\\", r"\\"),
    ];
    let mut result = String::new();
    let mut rest = pattern;
    while let Some((before, after)) = rest.split_once('\\') {
        result.push_str(before);
        if let Some(quoted) = after.strip_prefix('Q') {
            let (literal, after) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            result.push_str(&regex::escape(literal));
            rest = after;
        } else {
            let (java, ours) = ESCAPES
                .iter()
                .find(|(java, _)| after.starts_with(java))
                .unwrap_or(&("", "\\"));
            result.push_str(ours);
            rest = &after[java.len()..];
        }
    }
    result + rest
}

/// Parses a rule's replacement. In `$12`, the second digit belongs to the group number only if group 12 exists. As in
/// Kafka, a reference to a missing group stays as text.
fn parse_replacement(text: &str, pattern: &Regex) -> Option<Vec<Piece>> {
    let digit = |c: Option<&char>| Some(c?.to_digit(10)? as usize);
    let mut pieces = Vec::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        pieces.push(match c {
            '\\' => Piece::Literal(chars.next()?),
            '$' if chars.next_if_eq(&'{').is_some() => {
                let name: String = chars.by_ref().take_while(|&c| c != '}').collect();
                Piece::Group(pattern.capture_names().position(|group| group == Some(&name))?)
            }
            '$' if digit(chars.peek())? < pattern.captures_len() => {
                let mut group = 0;
                while let Some(next) = digit(chars.peek()).filter(|next| group * 10 + next < pattern.captures_len()) {
                    group = group * 10 + next;
                    chars.next();
                }
                Piece::Group(group)
            }
            _ => Piece::Literal(c),
        });
    }
    Some(pieces)
}
