//! Says how a search was understood, because a word that isn't part of the language is searched as text.

use super::filter::{Condition, Filter};
use super::term::{Place, Sign, Term};

impl Filter {
    /// The search in words, as in `the key equals “42” and not (the record is a tombstone)`.
    pub(crate) fn meaning(&self) -> String {
        self.words(&self.condition, false)
    }

    fn words(&self, condition: &Condition, is_inner: bool) -> String {
        let joined = |parts: &[Condition], word: &str| {
            let text = Vec::from_iter(parts.iter().map(|part| self.words(part, true))).join(word);
            if is_inner { format!("({text})") } else { text }
        };
        match condition {
            Condition::Term(index) => self.terms[*index].meaning(),
            Condition::Tombstone => "the record is a tombstone".to_owned(),
            Condition::Not(inner) => format!("not ({})", self.words(inner, false)),
            Condition::All(parts) => joined(parts, " and "),
            Condition::Any(parts) => joined(parts, " or "),
        }
    }

    /// Advice for the first term that looks like the syntax of another tool. Code stands between backticks.
    pub(crate) fn hint(&self) -> Option<String> {
        self.terms.iter().find_map(Term::hint)
    }
}

impl Term {
    fn meaning(&self) -> String {
        let text = &self.text;
        let place = match &self.place {
            Place::Anywhere => return format!("the record contains the text “{text}”"),
            Place::Whole(part) => format!("the {}", part.name()),
            Place::Field(part, path) => format!("the {}'s field {path}", part.name()),
            Place::Header(name) => format!("the header {name}"),
        };
        let (as_number, as_text) = match self.sign {
            Sign::Contains if text.is_empty() => return format!("{place} exists"),
            Sign::Contains => return format!("{place} contains “{text}”"),
            Sign::Equals => return format!("{place} equals “{text}”"),
            Sign::Above => ("above", "after"),
            Sign::AtLeast => ("of at least", "at or after"),
            Sign::Below => ("below", "before"),
            Sign::AtMost => ("of at most", "at or before"),
        };
        match self.number {
            Some(_) => format!("{place} is a number {as_number} {text}"),
            None => format!("{place} sorts {as_text} the text “{text}”"),
        }
    }

    fn hint(&self) -> Option<String> {
        let text = self.text.as_str();
        let advice = match (&self.place, text) {
            (Place::Whole(_), "null") | (Place::Anywhere, "tombstone" | "tombstones") => {
                "For null values, write `is:tombstone`. For null keys, write `-key:\"\"`."
            }
            (Place::Anywhere, "or" | "and" | "not" | "|" | "||" | "&&" | "!") => {
                "To combine terms, write `OR`, `AND` and `NOT` in capitals."
            }
            (Place::Anywhere, "=" | "==" | "!=" | "<" | "<=" | ">" | ">=") => {
                "A comparison has no spaces, as in `value.total>100`."
            }
            _ if text.contains('*') => "There are no wildcards. `:` finds a part of a text.",
            (Place::Anywhere, _) => return hint_for_name(text),
            _ if text.starts_with(['=', '<', '>', '~']) => "The signs are `:` `=` `!=` `<` `<=` `>` `>=`.",
            _ => return None,
        };
        Some(advice.to_owned())
    }
}

/// Advice for a text such as `id=7`.
fn hint_for_name(text: &str) -> Option<String> {
    let (name, rest) = text.split_at(text.find([':', '=', '<', '>', '!'])?);
    let is_name = name.starts_with(char::is_alphabetic) && !rest.starts_with("://") && rest.len() > 1;
    is_name.then(|| match (name, text.strip_prefix("headers.")) {
        (_, Some(header)) => format!("For a header, write `header.{header}`."),
        ("offset" | "time" | "timestamp", _) => "The start and the end have their own fields above.".to_owned(),
        ("partition" | "partitions", _) => "For partitions, write `partition:0,3`.".to_owned(),
        _ => format!("For a field of JSON, write `value.{text}`."),
    })
}
