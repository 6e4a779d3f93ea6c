//! Parses the search field.
//!
//! ```text
//! paid  "two words"  key:42  key=42  value:paid  header.source:web  value.customer.id=7  partition:0,3
//! ```
//!
//! `:` means "contains", and `=` means "equals". A word with any other start is plain text, so a URL needs no quotes.

use super::filter::{Filter, Part, Place, Term};

/// The longest search, in bytes.
const TEXT_BYTES_MAX: usize = 1024;
/// The most terms of a search. Each costs a pass over all bytes.
const TERMS_MAX: usize = 16;

impl Filter {
    /// Parses a search. The error is a sentence for the user.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(format!("A search can have at most {TEXT_BYTES_MAX} bytes."));
        }
        let mut filter = Self::default();
        let mut rest = text.trim();
        while !rest.is_empty() {
            rest = filter.add_term(rest)?.trim_start();
        }
        if filter.terms.len() > TERMS_MAX {
            return Err(format!(
                "A search can have at most {TERMS_MAX} terms. Put a sentence in quotes."
            ));
        }
        Ok(filter)
    }

    /// Adds the first term of `text`, and returns the rest.
    fn add_term<'a>(&mut self, text: &'a str) -> Result<&'a str, String> {
        let name_end = text.find(|letter: char| matches!(letter, ':' | '=') || letter.is_whitespace());
        let (name, after_name) = text.split_at(name_end.unwrap_or(text.len()));
        let Some(after_sign) = after_name.strip_prefix([':', '=']) else {
            if name.contains('.') && !name.ends_with('.') && place_of(name)?.is_some() {
                return Err(format!(
                    "{name} needs : or = and a text, as in value.id=7. To find the word itself, put it in quotes."
                ));
            }
            return self.add_plain(text);
        };
        if name == "partition" {
            let (numbers, rest) = word(after_sign)?;
            for number in numbers.split(',') {
                let partition = number.parse().ok().filter(|partition| *partition >= 0);
                let mistake = "partition: needs numbers, as in partition:3 or partition:0,3.";
                self.partitions.insert(partition.ok_or(mistake)?);
            }
            return Ok(rest);
        }
        let Some(place) = place_of(name)? else {
            return self.add_plain(text);
        };
        let is_exact = after_name.starts_with('=');
        let (wanted, rest) = word(after_sign)?;
        let asks_for_presence = matches!(place, Place::Header(_)) && !is_exact;
        if rest.len() == after_sign.len() && !asks_for_presence {
            let term = text.split_at(name.len() + 1).0;
            return Err(format!("{term} needs a text right after it, as in {term}42."));
        }
        self.terms.push(Term::new(place, wanted, is_exact));
        Ok(rest)
    }

    fn add_plain<'a>(&mut self, text: &'a str) -> Result<&'a str, String> {
        let (wanted, rest) = word(text)?;
        if !wanted.is_empty() {
            self.terms.push(Term::new(Place::Anywhere, wanted, false));
        }
        Ok(rest)
    }
}

/// The place that a name means, or `None` for plain text.
fn place_of(name: &str) -> Result<Option<Place>, String> {
    let (first, path) = name
        .split_once('.')
        .map_or((name, None), |(first, path)| (first, Some(path)));
    let part = [Part::Key, Part::Value].into_iter().find(|part| part.name() == first);
    match (part, path) {
        (Some(part), None) => Ok(Some(Place::Whole(part))),
        (Some(_), Some(path)) if path.split('.').any(str::is_empty) => Err(format!(
            "{name} lacks the name of a field. Write it as in {first}.customer.id=7."
        )),
        (Some(_), Some(path)) if path.contains(['<', '>', '!', '[']) => Err(format!(
            "A field can only contain (:) or equal (=) a text, as in {first}.items.0.sku=7."
        )),
        (Some(part), Some(path)) => Ok(Some(Place::Field(part, path.to_owned()))),
        (None, None | Some("")) if first == "header" => {
            Err("A header needs its name, as in header.source:web.".to_owned())
        }
        (None, Some(header)) if first == "header" => Ok(Some(Place::Header(header.to_owned()))),
        (None, _) => Ok(None),
    }
}

/// The first word of `text`, and the rest. Quotes count only around a whole word, so a piece of JSON such as
/// `"status":"paid"` can be pasted as it is.
fn word(text: &str) -> Result<(String, &str), String> {
    if let Some(quoted) = text.strip_prefix('"') {
        let (content, rest) = up_to_quote(quoted).ok_or(r#"A quote isn't closed. Between quotes, \" is a quote."#)?;
        if rest.chars().next().is_none_or(char::is_whitespace) {
            return Ok((content, rest));
        }
    }
    let (word, rest) = text.split_at(text.find(char::is_whitespace).unwrap_or(text.len()));
    Ok((word.to_owned(), rest))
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
        terms.map(|term| (term.place, term.text, term.is_exact)).collect()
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
            ("value.id>=7", "only contain"),
            ("value.id!=7", "only contain"),
            ("value..id=7", "lacks the name"),
            (&"a ".repeat(17), "at most 16 terms"),
            (&"a".repeat(1025), "at most 1024 bytes"),
        ] {
            let mistake = Filter::parse(text).unwrap_err();
            assert!(mistake.contains(advice), "{text}: {mistake}");
        }
    }
}
