//! The markup of the sign-in.

use config::security::Mechanism;
use maud::{Markup, html};

use super::login::Entered;
use super::single_sign_on::BEGIN;
use crate::ui::form::Field;
use crate::ui::{self, Tone, format, shell};
use crate::url::Url;

/// The form, with the fields that the listener's mechanisms need.
pub(super) struct SignInForm<'a> {
    pub(super) action: &'a Url,
    pub(super) cluster: &'a str,
    /// The host of the identity provider, if the console has one.
    pub(super) provider: Option<String>,
    pub(super) offered: &'a [Mechanism],
    /// The last attempt. Its secrets never go back to the browser.
    pub(super) entered: &'a Entered,
    pub(super) failure: Option<&'a str>,
}

impl SignInForm<'_> {
    pub(super) fn page(&self) -> Markup {
        let (tokens, passwords): (Vec<Mechanism>, Vec<Mechanism>) =
            self.offered.iter().partition(|it| **it == Mechanism::OAuthBearer);
        let content = html! {
            section.card.entrance {
                h1 { "Sign in" }
                p { "As a user of the cluster at " code { (self.cluster.split(',').next().unwrap_or_default()) } }
                @if let Some(text) = self.failure { div role="alert" { (ui::note(Tone::Bad, format::prose(text))) } }
                @if let Some(host) = &self.provider {
                    a.button.primary href=(self.action.at(BEGIN)) { "Continue with " (host) }
                    @if !passwords.is_empty() { p.or { "or" } }
                }
                @if !passwords.is_empty() { (self.with_password(&passwords)) }
                @if !tokens.is_empty() && self.provider.is_none() {
                    @if !passwords.is_empty() { p.or { "or" } }
                    form method="post" action=(self.action) {
                        (Field::new("token", "OAuth token").required().password("off"))
                        button.primary[passwords.is_empty()] { "Use the token" }
                    }
                }
            }
        };
        shell::bare("Sign in", &content)
    }

    fn with_password(&self, mechanisms: &[Mechanism]) -> Markup {
        let user = &self.entered.user;
        let names = mechanisms.iter().map(|mechanism| (mechanism.name(), mechanism.name()));
        let choices = Vec::from_iter([("", "Automatic")].into_iter().chain(names));
        html! {
            form method="post" action=(self.action) {
                div.field { label {
                    span { "User" }
                    input type="text" name="user" value=(user) required autofocus[user.is_empty()]
                        autocomplete="username" autocapitalize="off" spellcheck="false";
                } }
                div.field { label {
                    span { "Password" }
                    input type="password" name="password" required autofocus[!user.is_empty()]
                        autocomplete="current-password";
                } }
                @if mechanisms.len() > 1 {
                    (Field::new("mechanism", "Mechanism")
                        .select(&choices, self.entered.mechanism.map_or("", Mechanism::name)))
                }
                button.primary[self.provider.is_none()] { "Sign in" }
            }
        }
    }
}

/// What a visitor sees without the token of the console's link.
pub(super) fn needs_link() -> Markup {
    let title = "Open the console's link";
    let content = html! {
        section.card.entrance {
            h1 { (title) }
            p { "This console has an identity of its own, so only its link lets you in." }
            p { code { "klamm console" } " has printed the link in its terminal. Each start makes a new one." }
        }
    };
    shell::bare(title, &content)
}
