//! `ssl.principal.mapping.rules`, as Kafka's `SslPrincipalMapper` applies them.

use config::{JavaRegex, Substitution};

/// The rules that turn a certificate's subject into a user's name.
#[derive(Debug)]
pub(crate) struct PrincipalMapping(Vec<Rule>);

#[derive(Debug)]
enum Rule {
    Default,
    Replace {
        pattern: JavaRegex,
        substitution: Substitution,
        case: fn(&str) -> String,
    },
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
                pattern,
                substitution,
                case,
            } => pattern
                .matches(subject)
                .then(|| case(&substitution.apply(subject, usize::MAX))),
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
    let pattern = JavaRegex::new(pattern)?;
    let rule = Rule::Replace {
        substitution: pattern.replaced_by(replacement)?,
        pattern,
        case,
    };
    Ok((rule, rest))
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
