//! The clients that can't read the usual answers.
//!
//! The broker that takes a request names such a client in a query parameter. So its cache keeps their answers apart,
//! and a leader of an earlier release ignores the name.

use super::request::Call;

const PARAMETER: &str = "klammClient";

/// A client that needs its own form of some answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Client {
    /// Confluent's client for Java up to 6.1 fails at an unknown member. Version 7 has the same headers, and needs a
    /// schema's metadata and rules.
    OldJava,
    /// A recent client of Confluent. That for Python caches the text in a registration's answer, and expects it in
    /// the form that it has sent.
    Caching,
}

impl Client {
    /// Recognises a client by its headers, whose names are in lower case.
    pub fn of<'a>(header: impl Fn(&str) -> Option<&'a str>) -> Option<Self> {
        if header("confluent-accept-unknown-properties")
            .or(header("confluent-client-version"))
            .is_some()
        {
            return Some(Self::Caching);
        }
        // The JVM appends its name to an application's `http.agent`.
        header("user-agent")?
            .rsplit(' ')
            .next()?
            .starts_with("Java/")
            .then_some(Self::OldJava)
    }

    /// Adds the client's name to a path with its query.
    pub fn add_to(self, target: &str) -> String {
        let separator = if target.contains('?') { '&' } else { '?' };
        format!("{target}{separator}{PARAMETER}={}", self.name())
    }

    fn name(self) -> &'static str {
        match self {
            Self::OldJava => "old-java",
            Self::Caching => "caching",
        }
    }
}

impl Call<'_> {
    pub(super) fn is_from(&self, client: Client) -> bool {
        self.parameter(PARAMETER) == Some(client.name())
    }
}
