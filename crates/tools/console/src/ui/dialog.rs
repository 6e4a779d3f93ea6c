//! Overlays: the dialog of a change, the buttons that open it, and the side panel.

use maud::{Markup, Render, html};

use super::{Icon, Tone, format, note};
use crate::url::{DIALOG, Url};
use crate::visit::Visit;

/// What the script shows if the change gets no answer.
const NO_ANSWER: &str =
    "The console hasn't answered, so the result is unknown. Look at the cluster before you repeat the change.";

fn dialog_url(visit: &Visit, change: &str, parameters: &[(&str, &str)]) -> Url {
    let url = visit.url.page().with(DIALOG, change);
    parameters.iter().fold(url, |url, (key, value)| url.with(key, value))
}

/// A button that opens the dialog of a change. It is left out if changes are turned off, or if the user lacks the right.
pub(crate) fn action(visit: &Visit, change: &str, parameters: &[(&str, &str)], icon: Icon, label: &str) -> Markup {
    html! {
        @if visit.may_write && visit.rights.allow(change) {
            a.button href=(dialog_url(visit, change, parameters)) { (icon) (label) }
        }
    }
}

/// Like [`action`], but shows only the icon. For the rows of a table, and for deleting.
pub(crate) fn action_icon(visit: &Visit, change: &str, parameters: &[(&str, &str)], icon: Icon, label: &str) -> Markup {
    html! {
        @if visit.may_write && visit.rights.allow(change) {
            a.button.quiet href=(dialog_url(visit, change, parameters)) aria-label=(label) title=(label) { (icon) }
        }
    }
}

/// The dialog of a change. Its form is posted to its own URL, with the field `apply` unless it only asks for a preview.
#[derive(Debug)]
pub(crate) struct Dialog<'a> {
    /// The URL that has opened the dialog.
    pub(crate) url: &'a Url,
    pub(crate) title: &'a str,
    pub(crate) fields: Markup,
    /// The effect and the command line. The script renews it while the user types.
    pub(crate) preview: Markup,
    /// The field that asks for a name again. It follows the effect.
    pub(crate) confirmation: Markup,
    /// Why the last attempt has failed.
    pub(crate) error: Option<&'a str>,
    /// The label of the button that applies the change.
    pub(crate) verb: &'a str,
    /// Whether the change destroys something.
    pub(crate) is_dangerous: bool,
}

impl Render for Dialog<'_> {
    fn render(&self) -> Markup {
        let below = self.url.page();
        html! {
            dialog.change open aria-labelledby="dialog-title" {
                form method="post" action=(self.url) data-preview {
                    h2 #dialog-title { (format::name(self.title)) }
                    (self.fields)
                    div.stack #preview aria-live="polite" { (self.preview) }
                    (self.confirmation)
                    div #failure { @if let Some(error) = self.error { (alert(error)) } }
                    template { (alert(NO_ANSWER)) }
                    div.buttons {
                        button.primary.danger[self.is_dangerous] name="apply" value="1" { (self.verb) }
                        noscript { button formnovalidate { "Preview" } }
                        a.button href=(below) data-close { "Cancel" }
                    }
                }
            }
        }
    }
}

fn alert(text: &str) -> Markup {
    html! { div role="alert" { (note(Tone::Bad, html! { p.lines { (format::prose(text)) } })) } }
}

/// The side panel that `url` opens. `buttons` stand beside its title.
pub(crate) fn panel(url: &Url, title: impl Render, buttons: impl Render, content: impl Render) -> Markup {
    html! {
        aside.panel tabindex="-1" aria-labelledby="panel-title" {
            div.panel-head {
                h2 #panel-title { (title) }
                (buttons)
                a.button.quiet href=(url.page()) data-close aria-label="Close" title="Close" { (Icon::Close) }
            }
            div.stack { (content) }
        }
    }
}
