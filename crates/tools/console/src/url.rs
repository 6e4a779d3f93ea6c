//! The addresses of pages. A URL holds all state of its page.
//!
//! Names are always in the query, never in the path. A group may be named `..`, and browsers would resolve that.

use std::fmt;
use std::str::FromStr;

/// The parameter that opens a dialog. The dialog's own parameters follow it.
pub(crate) const DIALOG: &str = "do";
/// The parameter that opens a record in the side panel.
pub(crate) const RECORD: &str = "record";

/// The pairs of a query or of a posted form, in their order.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Query(Vec<(String, String)>);

impl Query {
    /// Parses `application/x-www-form-urlencoded`.
    pub(crate) fn parse(encoded: impl AsRef<[u8]>) -> Self {
        Self(form_urlencoded::parse(encoded.as_ref()).into_owned().collect())
    }

    /// The first value of `key`, which may be empty.
    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.pairs().find(|(name, _)| *name == key).map(|(_, value)| value)
    }

    /// All pairs.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }
}

/// Shows only the keys, because a form may hold a password.
impl fmt::Debug for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.pairs().map(|(key, _)| key)).finish()
    }
}

/// A path of the console and a query. It never names another origin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Url {
    path: String,
    query: Query,
}

impl Url {
    /// Parses `/path?query`. The path keeps only letters, digits and `-`, so `//host` can't become a link.
    pub(crate) fn parse(text: &str) -> Self {
        let (path, query) = text.split_once('?').unwrap_or((text, ""));
        let plain = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '-' };
        let name: String = path.strip_prefix('/').unwrap_or(path).chars().map(plain).collect();
        Self {
            path: format!("/{name}"),
            query: Query::parse(query),
        }
    }

    /// The path, with its leading slash.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// The value of a parameter. An empty value counts as none, because forms also send their empty fields.
    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.query.get(key).filter(|value| !value.is_empty())
    }

    /// The value of a parameter, if it parses.
    pub(crate) fn parsed<T: FromStr>(&self, key: &str) -> Option<T> {
        self.get(key)?.trim().parse().ok()
    }

    /// This URL with the parameter as its last one.
    pub(crate) fn with(&self, key: &str, value: impl fmt::Display) -> Self {
        let mut url = self.without(key);
        url.query.0.push((key.to_owned(), value.to_string()));
        url
    }

    /// The same query at another path.
    pub(crate) fn at(&self, path: &str) -> Self {
        Self {
            path: Self::parse(path).path,
            query: self.query.clone(),
        }
    }

    /// This URL without the parameter.
    pub(crate) fn without(&self, key: &str) -> Self {
        let mut url = self.clone();
        url.query.0.retain(|(name, _)| name != key);
        url
    }

    /// The page below the dialog or the side panel.
    pub(crate) fn page(&self) -> Self {
        let mut url = self.without(RECORD);
        let own = url.query.pairs().take_while(|(key, _)| *key != DIALOG).count();
        url.query.0.truncate(own);
        url
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.path)?;
        if self.query.0.is_empty() {
            return Ok(());
        }
        let mut encoded = form_urlencoded::Serializer::new(String::new());
        write!(f, "?{}", encoded.extend_pairs(self.query.pairs()).finish())
    }
}

/// The page of a topic.
pub(crate) fn topic(name: &str) -> Url {
    Url::parse("/topic").with("name", name)
}

/// The page of a group.
pub(crate) fn group(name: &str) -> Url {
    Url::parse("/group").with("name", name)
}

/// The page of a registry's subject.
pub(crate) fn subject(name: &str) -> Url {
    Url::parse("/schema").with("subject", name)
}

/// The page of a node.
pub(crate) fn node(id: i32) -> Url {
    Url::parse("/node").with("id", id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_survives_its_url() {
        for name in ["..", "a&do=delete-topic", "ü #?/\\\n+%2F"] {
            let url = Url::parse(&group(name).to_string());
            assert_eq!(
                (url.path(), url.get("name"), url.get(DIALOG)),
                ("/group", Some(name), None)
            );
        }
    }

    #[test]
    fn a_url_never_names_another_origin() {
        for text in [
            "//example.org",
            "/\\example.org",
            "https://example.org/",
            "/\t/example.org",
        ] {
            let shown = Url::parse(text).to_string();
            assert!(!shown[1..].contains(['/', '\\', ':']), "{shown}");
        }
    }

    #[test]
    fn the_page_ends_where_the_dialog_begins() {
        let url = Url::parse("/topic?name=a&record=0-1&q=x&do=produce&topic=a");
        assert_eq!(url.page().to_string(), "/topic?name=a&q=x");
    }
}
