//! The table of routes. Only assets and the sign-in are served without a session.

use std::net::IpAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::{Extension, Router};
use futures::FutureExt as _;
use http_server::{Peer, Purpose};

use super::cookie::Cookie;
use super::site::Site;
use super::visitor::{Caller, Visitor};
use super::{events, guard, proxy, responses, show, sign_in, single_sign_on, submit};
use crate::command_line::VIEWER;
use crate::shares::Work;
use crate::ui::assets;
use crate::url::Url;

/// The header with which the script asks for a part of a page.
const PART: &str = "klamm-part";
/// The room of a page while it is gathered. A table has at most 100 rows. A larger page gets the rest when it is finished.
const PAGE_BYTES: usize = 64 << 10;

pub(super) fn router(site: Arc<Site>) -> Router {
    let handler = |State(site): State<Arc<Site>>, Extension(peer): Extension<Peer>, request: Request| {
        contained(respond(site, peer.0, request))
    };
    Router::new().fallback(handler).with_state(site)
}

/// Adds the headers of every response, and turns a panic into an error page.
pub(super) async fn contained(answer: impl Future<Output = Response>) -> Response {
    let response = AssertUnwindSafe(answer).catch_unwind().await.unwrap_or_else(|_| {
        let text = "This is a bug in the console. Its log names the place. The cluster isn't affected.";
        responses::message(StatusCode::INTERNAL_SERVER_ERROR, "This page has failed", text)
    });
    responses::protected(response)
}

pub(super) async fn respond(site: Arc<Site>, peer: IpAddr, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let is_post = match head.method {
        Method::GET | Method::HEAD => false,
        Method::POST => true,
        _ => return StatusCode::METHOD_NOT_ALLOWED.into_response(),
    };
    let host = match guard::check(&site.settings, &head.method, &head.headers) {
        Ok(host) => host,
        Err(refusal) => return (StatusCode::FORBIDDEN, refusal.text()).into_response(),
    };
    if let Some(asset) = assets::find(head.uri.path()) {
        return responses::asset(asset);
    }
    let path = proxy::own_path(head.uri.path());
    let address = proxy::browser_address(&site.settings.proxies, peer, &head.headers);
    let cookie = Cookie::new(
        &host,
        site.settings.tls.is_some(),
        &site.settings.connection.bootstrap(),
    );
    let caller = Caller {
        url: Url::parse(&format!("{path}?{}", head.uri.query().unwrap_or_default())),
        session_id: cookie.read(&head.headers).map(str::to_owned),
        wants_overlay: head.headers.get(PART).is_some_and(|part| part == "overlay"),
        site,
        host,
        address,
        cookie,
    };
    match (is_post, path) {
        (false, "/sign-in") => sign_in::show(&caller),
        (true, "/sign-in") => sign_in::submit(caller, body).await,
        (true, "/sign-out") => sign_in::sign_out(&caller),
        (false, single_sign_on::BEGIN) => Box::pin(single_sign_on::begin(&caller)).await,
        (false, single_sign_on::RETURN) => {
            let query = head.uri.query().unwrap_or_default();
            Box::pin(single_sign_on::finish(&caller, query, &head.headers)).await
        }
        _ => match Box::pin(caller.admit()).await {
            Ok(visitor) => {
                let viewer = Arc::clone(&visitor.account.viewer);
                VIEWER
                    .scope(viewer, Box::pin(admitted(visitor, is_post.then_some(body))))
                    .await
            }
            Err(caller) if caller.url.path() == "/events" => events::reload(),
            Err(caller) if caller.wants_overlay || caller.url.path() == "/find" => {
                StatusCode::UNAUTHORIZED.into_response()
            }
            Err(caller) => sign_in::ask(&caller),
        },
    }
}

async fn admitted(visitor: Visitor, posted: Option<Body>) -> Response {
    let Some(_place) = visitor.account.viewer.share.try_take(Work::Request) else {
        let text = "Your other requests are still running. Close some tabs or downloads, and try again.";
        return responses::message(StatusCode::TOO_MANY_REQUESTS, "Too many requests", text);
    };
    if let Some(body) = posted {
        return submit::change(visitor, body).await;
    }
    if visitor.caller.url.path() == "/events" {
        return events::stream(&visitor);
    }
    let room = match visitor
        .account
        .viewer
        .share
        .memory
        .reserve(Purpose::Request, PAGE_BYTES)
        .await
    {
        Ok(room) => room,
        Err(shortage) => {
            return responses::message(
                StatusCode::TOO_MANY_REQUESTS,
                "Too many requests",
                &shortage.to_string(),
            );
        }
    };
    let response = match visitor.caller.url.path() {
        "/find" => show::matches(&visitor).await,
        "/download" => show::download(&visitor).await,
        _ => show::page(&visitor).await,
    };
    (Extension(room), response).into_response()
}
