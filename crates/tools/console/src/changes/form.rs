//! The values of a dialog. The URL names what is changed, and the posted fields say how.

use std::str::FromStr;
use std::time::Duration;

use super::draft::Hold;
use crate::url::{Query, Url};

/// The field of the button that applies the change.
const APPLY: &str = "apply";
/// How old the cluster's answers may be in a preview. A preview is asked for after each pause in typing.
const PREVIEW_AGE_MAX: Duration = Duration::from_secs(3);

/// What the user has entered. Fields never come from the URL, so a link can't fill in a confirmation.
#[derive(Debug, Clone, Copy)]
pub(super) struct Form<'a> {
    url: &'a Url,
    posted: Option<&'a Query>,
}

impl<'a> Form<'a> {
    /// `posted` is `None` for a dialog that has just been opened.
    pub(super) fn new(url: &'a Url, posted: Option<&'a Query>) -> Self {
        Self { url, posted }
    }

    /// A parameter of the URL, such as the topic. Empty if it is missing.
    pub(super) fn subject(&self, key: &str) -> &'a str {
        self.url.get(key).unwrap_or_default()
    }

    /// A field as it was entered.
    pub(super) fn raw(&self, key: &str) -> &'a str {
        self.posted.and_then(|posted| posted.get(key)).unwrap_or_default()
    }

    /// A field without the blanks around it.
    pub(super) fn text(&self, key: &str) -> &'a str {
        self.raw(key).trim()
    }

    /// Like [`Self::text`], but `default` in a dialog that has just been opened.
    pub(super) fn text_or<'b>(&self, key: &str, default: &'b str) -> &'b str
    where
        'a: 'b,
    {
        self.posted.map_or(default, |_| self.text(key))
    }

    /// The lines of a field that aren't blank.
    pub(super) fn lines(&self, key: &str) -> Vec<&'a str> {
        self.raw(key).lines().filter(|line| !line.trim().is_empty()).collect()
    }

    /// Whether a checkbox is checked.
    pub(super) fn is_on(&self, key: &str) -> bool {
        !self.raw(key).is_empty()
    }

    /// A whole number, or `None` if the field is empty. `subject` begins the error message.
    pub(super) fn number<T: FromStr>(&self, key: &str, subject: &str) -> Result<Option<T>, Hold> {
        let text = Some(self.text(key)).filter(|text| !text.is_empty());
        let number = text.map(str::parse).transpose();
        number.map_err(|_| Hold::Invalid(format!("{subject} isn't a whole number, or is out of range.")))
    }

    /// Whether the user has pressed the dialog's button.
    pub(super) fn is_applied(&self) -> bool {
        self.posted.is_some_and(|posted| posted.get(APPLY).is_some())
    }

    /// The age limit for [`crate::viewer::Viewer::recent`]. A change is never based on an old answer.
    pub(super) fn max_age(&self) -> Duration {
        if self.is_applied() {
            Duration::ZERO
        } else {
            PREVIEW_AGE_MAX
        }
    }
}
