//! The kinds of responses, and the headers that all of them have.

use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, SET_COOKIE};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{AppendHeaders, Html, IntoResponse as _, Redirect, Response};
use maud::{Markup, html};

use super::proxy::with_relative_links;
use crate::ui::assets::Asset;
use crate::ui::shell;
use crate::url::Url;

/// A record that got past the escaping could still neither run nor load anything.
const POLICY: &str =
    "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'; object-src 'none'";

const PROTECTIONS: [(&str, &str); 6] = [
    ("content-security-policy", POLICY),
    ("x-content-type-options", "nosniff"),
    // With `no-referrer`, a form would be sent without its origin.
    ("referrer-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cache-control", "no-store"),
    // A proxy must not hold back events.
    ("x-accel-buffering", "no"),
];

/// Adds the headers of every response.
pub(super) fn protected(mut response: Response) -> Response {
    for (name, value) in PROTECTIONS {
        let entry = response.headers_mut().entry(name);
        entry.or_insert(HeaderValue::from_static(value));
    }
    response
}

pub(super) fn markup(status: StatusCode, markup: Markup) -> Response {
    (status, Html(with_relative_links(&markup.into_string()))).into_response()
}

/// A page that says only one thing.
pub(super) fn message(status: StatusCode, title: &str, text: &str) -> Response {
    let content = html! {
        section.card.entrance { h1 { (title) } p { (text) } p { a href="/" { "Go to the overview" } } }
    };
    markup(status, shell::bare(title, &content))
}

pub(super) fn not_found() -> Response {
    message(
        StatusCode::NOT_FOUND,
        "Not found",
        "The console has no page at this address.",
    )
}

pub(super) fn redirect(url: &Url) -> Response {
    Redirect::to(&format!(".{url}")).into_response()
}

pub(super) fn with_cookie(response: Response, cookie: String) -> Response {
    (AppendHeaders([(SET_COOKIE, cookie)]), response).into_response()
}

/// An asset's path has a hash of its content, so browsers may keep it.
pub(super) fn asset(asset: &'static Asset) -> Response {
    let headers = [
        (CONTENT_TYPE, asset.content_type),
        (CACHE_CONTROL, "public, max-age=31536000, immutable"),
    ];
    (headers, asset.text).into_response()
}
