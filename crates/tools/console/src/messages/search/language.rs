//! Parses the search field.
//!
//! ```text
//! paid  "two words"  key:42  key=42  value:paid  header.source:web  value.customer.id=7  partition:0,3
//! -paid  NOT paid  (paid OR sent) AND value.total>=100  value.status!=new  is:tombstone
//! ```
//!
//! `:` means "contains", and `=` means "equals". A word with any other start is plain text, so a URL needs no quotes.
//! So are `-5`, `--help`, an operator that lacks a term, and the brackets around plain text without operators.

use super::filter::{Condition, Filter};
use super::needle::other_cases;
use super::term::{Part, Place, Sign, Term};
use super::unread::Needs;

/// The longest search, in bytes.
const TEXT_BYTES_MAX: usize = 1024;
/// The most terms of a search. Each costs a pass over all bytes.
const TERMS_MAX: usize = 16;
/// The most letters beyond ASCII whose case is ignored, in all terms. Each costs another pass.
const CASED_LETTERS_MAX: usize = 128;
/// The deepest nesting of brackets and negations. It bounds the recursion.
const DEPTH_MAX: usize = 16;
/// The signs after a name, the longer ones first. `!=` negates its term.
const SIGNS: [(&str, Sign); 7] = [
    ("!=", Sign::Equals),
    (">=", Sign::AtLeast),
    ("<=", Sign::AtMost),
    (":", Sign::Contains),
    ("=", Sign::Equals),
    (">", Sign::Above),
    ("<", Sign::Below),
];
const PARTITION_APART: &str = "partition: applies to the whole search, as in partition:0,3 (paid OR sent).";

impl Filter {
    /// Parses a search. The error is a sentence for the user.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(format!("A search can have at most {TEXT_BYTES_MAX} bytes."));
        }
        let is_operator = |word: &str| {
            let opens_term = ["(key:", "(key=", "(key.", "(value.", "(header."]
                .iter()
                .any(|start| word.starts_with(start));
            let word = word.trim_start_matches('(');
            opens_term || matches!(word, "OR" | "AND" | "NOT") || word.starts_with("-(") || word.starts_with("NOT(")
        };
        let mut parser = Parser {
            rest: text.trim(),
            has_groups: text.split_whitespace().any(is_operator),
            open_groups: 0,
            filter: Self::default(),
        };
        let condition = parser.any(0)?;
        let Self { terms, partitions, .. } = parser.filter;
        if terms.len() > TERMS_MAX {
            return Err(format!(
                "A search can have at most {TERMS_MAX} terms. Put a sentence in quotes."
            ));
        }
        if terms.iter().map(|term| other_cases(&term.text).len()).sum::<usize>() > CASED_LETTERS_MAX {
            return Err(format!(
                "A search can have at most {CASED_LETTERS_MAX} different letters with a case beyond A to Z."
            ));
        }
        Ok(Self {
            needs: Needs::of(&terms),
            terms,
            condition,
            partitions,
        })
    }
}

struct Parser<'a> {
    rest: &'a str,
    /// Whether brackets group terms. Otherwise they are text.
    has_groups: bool,
    open_groups: usize,
    filter: Filter,
}

impl<'a> Parser<'a> {
    /// Reads alternatives, up to the end of the search or of the group.
    fn any(&mut self, depth: usize) -> Result<Condition, String> {
        let mut parts = vec![self.all(depth)?];
        while let Some(rest) = self.after("OR") {
            self.rest = rest;
            parts.push(self.all(depth)?);
        }
        match parts.len() {
            1 => Ok(parts.remove(0)),
            _ if depth == 0 && !self.filter.partitions.is_empty() => Err(PARTITION_APART.to_owned()),
            _ => Ok(Condition::Any(parts)),
        }
    }

    fn all(&mut self, depth: usize) -> Result<Condition, String> {
        let mut parts = Vec::new();
        while !self.is_end(self.rest) {
            parts.push(self.one(depth)?);
            self.rest = self.rest.trim_start();
            if self.after("OR").is_some() {
                break;
            }
            self.rest = self.after("AND").unwrap_or(self.rest);
        }
        parts.retain(|part| *part != Condition::default());
        Ok(if parts.len() == 1 {
            parts.remove(0)
        } else {
            Condition::All(parts)
        })
    }

    /// Reads a negation, a group or a term.
    fn one(&mut self, depth: usize) -> Result<Condition, String> {
        if depth > DEPTH_MAX {
            return Err(format!("Brackets and NOT can be nested at most {DEPTH_MAX} deep."));
        }
        let starts_term = |letter: char| letter.is_alphabetic() || matches!(letter, '"' | '(');
        let after_minus = self.rest.strip_prefix('-').filter(|rest| rest.starts_with(starts_term));
        if let Some(rest) = self.after("NOT").or(after_minus) {
            self.rest = rest;
            let first = self.filter.terms.len();
            let inner = self.one(depth + 1)?;
            return Ok(self.negate(inner, first));
        }
        let Some(rest) = self.rest.strip_prefix('(').filter(|_| self.has_groups) else {
            return self.term(depth);
        };
        self.rest = rest.trim_start();
        self.open_groups += 1;
        let inner = self.any(depth + 1)?;
        self.open_groups -= 1;
        let mistake = "A bracket isn't closed. To find the bracket itself, put its word in quotes.";
        self.rest = self.rest.strip_prefix(')').ok_or(mistake)?;
        Ok(inner)
    }

    fn term(&mut self, depth: usize) -> Result<Condition, String> {
        let text = self.rest;
        let first_word = text.split(char::is_whitespace).next().unwrap_or_default();
        let signs = SIGNS
            .into_iter()
            .filter_map(|(written, sign)| Some((first_word.find(written)?, written, sign)));
        let Some((at, written, sign)) = signs.min_by_key(|(at, ..)| *at) else {
            if first_word.contains('.') && !first_word.ends_with('.') && place_of(first_word)?.is_some() {
                return Err(format!(
                    "{first_word} needs : or = and a text without spaces between them, as in value.id=7 or value.id>7. \
                     To find the word itself, put it in quotes."
                ));
            }
            return self.plain();
        };
        let (name, after_sign) = (&text[..at], &text[at + written.len()..]);
        if name == "partition" && matches!(written, ":" | "=") {
            if depth > 0 {
                return Err(PARTITION_APART.to_owned());
            }
            for number in self.word(after_sign)?.split(',') {
                let partition = number.parse::<i32>().ok().filter(|partition| *partition >= 0);
                let mistake = "partition: needs numbers, as in partition:3 or partition:0,3.";
                self.filter.partitions.insert(partition.ok_or(mistake)?);
            }
            return Ok(Condition::default());
        }
        let Some(place) = place_of(name)? else {
            return self.plain();
        };
        let wanted = self.word(after_sign)?;
        let asks_for_presence = matches!(place, Place::Header(_)) && sign == Sign::Contains;
        if self.rest.len() == after_sign.len() && !asks_for_presence {
            return Err(format!(
                "{name}{written} needs a text right after it, as in {name}{written}42."
            ));
        }
        let first = self.filter.terms.len();
        let term = self.add(Term::new(place, sign, wanted));
        Ok(if written == "!=" {
            self.negate(term, first)
        } else {
            term
        })
    }

    fn plain(&mut self) -> Result<Condition, String> {
        let text = self.rest;
        let wanted = self.word(text)?;
        Ok(match wanted.as_str() {
            "" => Condition::default(),
            "is:tombstone" if !text.starts_with('"') => Condition::Tombstone,
            _ => self.add(Term::new(Place::Anywhere, Sign::Contains, wanted)),
        })
    }

    fn add(&mut self, term: Term) -> Condition {
        self.filter.terms.push(term);
        Condition::Term(self.filter.terms.len() - 1)
    }

    /// `inner` has the terms from the index `first` on.
    fn negate(&mut self, inner: Condition, first: usize) -> Condition {
        for term in &mut self.filter.terms[first..] {
            term.is_negated = !term.is_negated;
        }
        Condition::Not(Box::new(inner))
    }

    /// The text after this operator, if it comes next and a term follows it.
    fn after(&self, operator: &str) -> Option<&'a str> {
        let rest = self.rest.strip_prefix(operator)?;
        let is_word = rest.starts_with(char::is_whitespace) || (self.has_groups && rest.starts_with('('));
        Some(rest.trim_start()).filter(|rest| is_word && !self.is_end(rest))
    }

    fn is_end(&self, rest: &str) -> bool {
        rest.is_empty() || (self.open_groups > 0 && rest.starts_with(')'))
    }

    /// Reads the first word of `text`. Quotes count only around a whole word, so a piece of JSON such as
    /// `"status":"paid"` can be pasted as it is. In a group, a word ends at a bracket that it hasn't opened.
    fn word(&mut self, text: &'a str) -> Result<String, String> {
        if let Some(quoted) = text.strip_prefix('"') {
            let (content, rest) =
                up_to_quote(quoted).ok_or(r#"A quote isn't closed. Between quotes, \" is a quote."#)?;
            if self.is_end(rest) || rest.starts_with(char::is_whitespace) {
                self.rest = rest;
                return Ok(content);
            }
        }
        let mut open = 0_i32;
        let end = text.find(|letter: char| {
            open += i32::from(letter == '(') - i32::from(letter == ')');
            letter.is_whitespace() || (open < 0 && self.open_groups > 0)
        });
        let (word, rest) = text.split_at(end.unwrap_or(text.len()));
        self.rest = rest;
        Ok(word.to_owned())
    }
}

/// The place that a name means, or `None` for plain text.
pub(crate) fn place_of(name: &str) -> Result<Option<Place>, String> {
    let (first, path) = name
        .split_once('.')
        .map_or((name, None), |(first, path)| (first, Some(path)));
    let part = [Part::Key, Part::Value].into_iter().find(|part| part.name() == first);
    match (part, path) {
        (Some(part), None) => Ok(Some(Place::Whole(part))),
        (Some(_), Some(path)) if path.split('.').any(str::is_empty) => Err(format!(
            "{name} lacks the name of a field. Write it as in {first}.customer.id=7."
        )),
        (Some(_), Some(path)) if path.contains(['!', '[']) => Err(format!(
            "A path has only names, numbers and dots, as in {first}.items.0.sku=7."
        )),
        (Some(part), Some(path)) => Ok(Some(Place::Field(part, path.to_owned()))),
        (None, None | Some("")) if first == "header" => {
            Err("A header needs its name, as in header.source:web.".to_owned())
        }
        (None, Some(header)) if first == "header" => Ok(Some(Place::Header(header.to_owned()))),
        (None, _) => Ok(None),
    }
}

fn up_to_quote(text: &str) -> Option<(String, &str)> {
    let mut content = String::new();
    let mut letters = text.chars();
    loop {
        match letters.next()? {
            '"' => return Some((content, letters.as_str())),
            '\\' if letters.as_str().starts_with(['"', '\\']) => content.extend(letters.next()),
            letter => content.push(letter),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn terms(text: &str) -> Vec<(Place, String, bool)> {
        let terms = Filter::parse(text).unwrap().terms.into_iter();
        terms
            .map(|term| (term.place, term.text, term.sign == Sign::Equals))
            .collect()
    }

    #[test]
    fn the_example_of_the_manual_has_three_terms_and_a_partition() {
        let text = " key:42 header.source:web  value.customer.id=7 partition:3,0 ";
        let expected = [
            (Place::Whole(Part::Key), "42".to_owned(), false),
            (Place::Header("source".to_owned()), "web".to_owned(), false),
            (
                Place::Field(Part::Value, "customer.id".to_owned()),
                "7".to_owned(),
                true,
            ),
        ];
        assert_eq!(terms(text), expected);
        assert_eq!(Vec::from_iter(Filter::parse(text).unwrap().partitions), [0, 3]);
    }

    #[test]
    fn other_words_are_plain_text() {
        for (text, wanted) in [
            ("https://example.org/?a=1", "https://example.org/?a=1"),
            (r#""status":"paid""#, r#""status":"paid""#),
            (r#""key:a \"b\" \n""#, r#"key:a "b" \n"#),
            ("key", "key"),
            ("-5", "-5"),
            ("--help", "--help"),
            ("OR", "OR"),
            ("NOT", "NOT"),
            ("(a)", "(a)"),
            ("<key>5</key>", "<key>5</key>"),
            (r#""is:tombstone""#, "is:tombstone"),
            ("header", "header"),
            ("注文:7", "注文:7"),
        ] {
            assert_eq!(terms(text), [(Place::Anywhere, wanted.to_owned(), false)]);
        }
        assert_eq!(terms(r#"key="""#), [(Place::Whole(Part::Key), String::new(), true)]);
        assert_eq!(terms(r#"value:"a b""#)[0].1, "a b");
    }

    #[test]
    fn a_mistake_is_explained() {
        for (text, advice) in [
            ("\"open", "isn't closed"),
            ("key: 42", "as in key:42"),
            ("partition:x", "needs numbers"),
            ("partition:-1", "needs numbers"),
            ("header:web", "needs its name"),
            ("value.id", "needs : or ="),
            ("value.items[0]=7", "numbers and dots"),
            ("value.id> 7", "as in value.id>42"),
            ("(a OR b", "isn't closed"),
            ("-partition:1", "whole search"),
            ("partition:0 a OR partition:1 b", "whole search"),
            (&"NOT ".repeat(200), "nested at most"),
            ("value..id=7", "lacks the name"),
            (&"a ".repeat(17), "at most 16 terms"),
            (&"a".repeat(1025), "at most 1024 bytes"),
        ] {
            let mistake = Filter::parse(text).unwrap_err();
            assert!(mistake.contains(advice), "{text}: {mistake}");
        }
    }
}
