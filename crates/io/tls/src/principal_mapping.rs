//! `ssl.principal.mapping.rules`, as Kafka's `SslPrincipalMapper` applies them.

use regex::Regex;

/// The rules that turn a certificate's subject into a user's name.
#[derive(Debug)]
pub(crate) struct PrincipalMapping(Vec<Rule>);

#[derive(Debug)]
enum Rule {
    Default,
    Replace {
        whole: Regex,
        pattern: Regex,
        replacement: Vec<Piece>,
        case: fn(&str) -> String,
    },
}

#[derive(Debug)]
enum Piece {
    Literal(char),
    Group(usize),
}

impl PrincipalMapping {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let mut rules = Vec::new();
        let mut rest = text;
        loop {
            rest = rest.trim_start_matches(|c: char| c == ',' || c.is_whitespace());
            if rest.is_empty() {
                break;
            }
            let (rule, after) = parse_rule(rest).map_err(|problem| format!("rule {}: {problem}", rules.len() + 1))?;
            rest = after.trim_start();
            rules.push(rule);
            if !rest.is_empty() && !rest.starts_with(',') {
                return Err(format!("rule {}: expected a comma before `{rest}`", rules.len()));
            }
        }
        if rules.is_empty() {
            rules.push(Rule::Default);
        }
        Ok(Self(rules))
    }

    /// Maps a certificate's subject to a user name, by the first rule that matches the whole subject.
    pub(crate) fn apply(&self, subject: &str) -> Option<String> {
        self.0.iter().find_map(|rule| match rule {
            Rule::Default => Some(subject.to_owned()),
            Rule::Replace {
                whole,
                pattern,
                replacement,
                case,
            } => whole
                .is_match(subject)
                .then(|| case(&replace_all(subject, pattern, replacement))),
        })
    }
}

fn parse_rule(text: &str) -> Result<(Rule, &str), String> {
    if let Some(rest) = text.strip_prefix("DEFAULT") {
        return Ok((Rule::Default, rest));
    }
    let malformed = || format!("expected DEFAULT or RULE:pattern/replacement/[LU], found `{text}`");
    let (pattern, rest) = text
        .strip_prefix("RULE:")
        .and_then(split_at_slash)
        .ok_or_else(malformed)?;
    let (replacement, rest) = split_at_slash(rest).ok_or_else(malformed)?;
    let (case, rest): (fn(&str) -> String, _) = match rest.split_at_checked(1) {
        Some(("L", rest)) => (str::to_lowercase, rest),
        Some(("U", rest)) => (str::to_uppercase, rest),
        _ => (str::to_owned, rest),
    };
    let compile = |pattern: &str| Regex::new(pattern).map_err(|error| error.to_string());
    let pattern = compile(&from_java(pattern))?;
    let whole = compile(&format!(r"\A(?:{pattern})\z"))?;
    let replacement = parse_replacement(replacement, &pattern).ok_or_else(|| {
        format!("a `$` in the replacement `{replacement}` names no group; write `\\$` for a literal $")
    })?;
    Ok((
        Rule::Replace {
            whole,
            pattern,
            replacement,
            case,
        },
        rest,
    ))
}

/// Splits at the first slash that isn't escaped.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    text.split_once(|c| {
        let is_end = c == '/' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        is_end
    })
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

/// Java's `replaceAll`. Unlike [`Regex::replace_all`], it also replaces an empty match directly after another match.
fn replace_all(text: &str, pattern: &Regex, replacement: &[Piece]) -> String {
    let mut result = String::new();
    let (mut copied, mut from) = (0, 0);
    while from <= text.len()
        && let Some(groups) = pattern.captures_at(text, from)
    {
        let found = groups.get_match();
        result.push_str(&text[copied..found.start()]);
        for piece in replacement {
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
    }
    result + &text[copied..]
}
