//! The fields of dialogs, and the forms that filter a page.

use maud::{Markup, Render, html};

use super::Icon;
use crate::url::Url;

/// A field with its label: `Field::new("partitions", "Partitions").hint("…").required().number(value)`.
///
/// Fields inside `div.fields` stand side by side.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Field<'a> {
    name: &'a str,
    label: &'a str,
    hint: Option<&'a str>,
    placeholder: Option<&'a str>,
    list: Option<&'a str>,
    is_required: bool,
    is_focused: bool,
}

impl<'a> Field<'a> {
    /// A field that is sent as `name`.
    pub(crate) fn new(name: &'a str, label: &'a str) -> Self {
        Self {
            name,
            label,
            ..Self::default()
        }
    }

    /// Sets a sentence below the field.
    pub(crate) fn hint(mut self, hint: &'a str) -> Self {
        self.hint = Some(hint);
        self
    }

    /// Sets what an empty field shows: an example, or the default.
    pub(crate) fn placeholder(mut self, placeholder: &'a str) -> Self {
        self.placeholder = Some(placeholder);
        self
    }

    /// Suggests the values of the `datalist` with this id.
    pub(crate) fn suggests(mut self, list: &'a str) -> Self {
        self.list = Some(list);
        self
    }

    /// The browser doesn't send the form while this field is empty.
    pub(crate) fn required(mut self) -> Self {
        self.is_required = true;
        self
    }

    /// The field has the focus when its dialog opens, even if a button comes first.
    pub(crate) fn focused(mut self) -> Self {
        self.is_focused = true;
        self
    }

    /// One line of text.
    pub(crate) fn text(self, value: &str) -> Markup {
        self.input("text", Some(value), "off")
    }

    /// A whole number.
    pub(crate) fn number(self, value: &str) -> Markup {
        self.input("number", Some(value), "off")
    }

    /// A password, which never goes back to the browser. `autocomplete` is `current-password` or `new-password`.
    pub(crate) fn password(self, autocomplete: &str) -> Markup {
        self.input("password", None, autocomplete)
    }

    /// Several lines of text. Browsers send each line feed as CR LF.
    pub(crate) fn area(self, value: &str, rows: u8) -> Markup {
        // The parser drops one line feed after the opening tag.
        self.labelled(&html! {
            textarea name=(self.name) rows=(rows) placeholder=[self.placeholder] required[self.is_required]
                spellcheck="false" { "\n" (value) }
        })
    }

    /// One of `options`, each a value and its label.
    pub(crate) fn select(self, options: &[(&str, &str)], chosen: &str) -> Markup {
        self.labelled(&select(self.name, self.label, options, chosen))
    }

    fn input(self, kind: &str, value: Option<&str>, autocomplete: &str) -> Markup {
        self.labelled(&html! {
            input type=(kind) name=(self.name) value=[value] placeholder=[self.placeholder] required[self.is_required]
                list=[self.list] autocomplete=(autocomplete) autocapitalize="off" spellcheck="false"
                autofocus[self.is_focused];
        })
    }

    fn labelled(self, control: &Markup) -> Markup {
        html! { div.field { label { span { (self.label) } (control) } @if let Some(hint) = self.hint { small { (hint) } } } }
    }
}

/// A choice whose label only screen readers get, for a toolbar.
pub(crate) fn select(name: &str, label: &str, options: &[(&str, &str)], chosen: &str) -> Markup {
    html! {
        select name=(name) aria-label=(label) {
            @for (value, text) in options { option value=(value) selected[*value == chosen] { (text) } }
        }
    }
}

/// A checkbox. It is sent as `name=1`.
pub(crate) fn checkbox(name: &str, label: &str, is_checked: bool) -> Markup {
    html! { label.check { input type="checkbox" name=(name) value="1" checked[is_checked]; (label) } }
}

/// The search field `q`, which the key `/` focuses.
pub(crate) fn search(url: &Url, label: &str) -> Markup {
    html! {
        label.search {
            (Icon::Search)
            input type="search" name="q" value=[url.get("q")] aria-label=(label) placeholder=(label) autocomplete="off"
                autocapitalize="off" spellcheck="false";
        }
    }
}

/// A toolbar whose fields become the page's query while the user types. Only the parameters in `kept` stay.
///
/// A field inside an element with `data-on-enter` waits for the Enter key.
pub(crate) fn filter(url: &Url, kept: &[&str], fields: impl Render) -> Markup {
    html! {
        form.toolbar method="get" action=(url.path()) data-filter {
            @for key in kept {
                @if let Some(value) = url.get(key) { input type="hidden" name=(key) value=(value); }
            }
            (fields)
            noscript { button { "Apply" } }
        }
    }
}
