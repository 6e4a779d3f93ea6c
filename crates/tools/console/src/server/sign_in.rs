//! The routes `/sign-in` and `/sign-out`.

use std::sync::Arc;

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use config::security::{Mechanism, Secret};
use http_server::read_body;

use super::login::{Entered, Failure, log_in, user_of};
use super::responses;
use super::sessions::Account;
use super::settings::Access;
use super::sign_in_page::{self, SignInForm};
use super::visitor::Caller;
use crate::audit;
use crate::ui::format;
use crate::url::{Query, Url};

/// The largest sign-in form. OAuth tokens with many claims take several kilobytes.
const FORM_BYTES_MAX: usize = 32 * 1024;
/// The parameter with the page that the visitor has asked for.
pub(super) const NEXT: &str = "next";

/// Sends a caller without a session to the sign-in, and from there back to its page.
pub(super) fn ask(caller: &Caller) -> Response {
    let (sign_in, wanted) = (Url::parse("/sign-in"), &caller.url);
    let is_first_page = *wanted == Url::parse("/");
    responses::redirect(&if is_first_page {
        sign_in
    } else {
        sign_in.with(NEXT, wanted)
    })
}

/// Shows the form, or takes the token of the console's link.
pub(super) fn show(caller: &Caller) -> Response {
    let site = &caller.site;
    // A link from another site arrives without the cookie. The browser sends it when this page is loaded again.
    let has_session = caller
        .session_id
        .as_ref()
        .is_some_and(|id| site.sessions.find(id).is_some());
    match (&site.settings.access, &site.shared) {
        _ if has_session => responses::redirect(&next(caller)),
        (Access::SignIn(offered), _) => form(caller, offered, &Entered::default(), None),
        (Access::Token, Some(account)) if caller.url.get("token").map(Secret::new) == site.token => {
            enter(caller, Arc::clone(account))
        }
        (Access::Token, _) => responses::markup(StatusCode::OK, sign_in_page::needs_link()),
        (Access::Open, _) => responses::redirect(&next(caller)),
    }
}

/// Logs in to the cluster with the form's credentials.
pub(super) async fn submit(caller: Caller, body: Body) -> Response {
    let site = &caller.site;
    let Access::SignIn(offered) = &site.settings.access else {
        return responses::redirect(&Url::parse("/sign-in"));
    };
    let entered = match read_body(body, FORM_BYTES_MAX, &site.settings.memory).await {
        Ok(bytes) => entered(&Query::parse(bytes)),
        Err(refusal) => return refusal.status.into_response(),
    };
    let again = |status, text: &str| form(&caller, offered, &entered, Some((status, text)));
    let connection = &site.settings.connection;
    let logins = entered.logins(offered, connection.security().tls.is_some());
    let claimed = logins.first().and_then(user_of);
    let user = claimed.clone().unwrap_or_default();
    if let Err(wait) = site.throttle.charge(caller.address, &user) {
        let wait = format::duration(i64::try_from(wait.as_millis()).unwrap_or(i64::MAX));
        let text = format!("Too many sign-ins from your address have failed. Try again in {wait}.");
        return again(StatusCode::TOO_MANY_REQUESTS, &text);
    }
    let has_left_out_plain = entered.mechanism.is_none()
        && offered.contains(&Mechanism::Plain)
        && logins.iter().all(|login| login.mechanism() != Mechanism::Plain);
    let outcome = log_in(site, logins, claimed).await;
    if matches!(outcome, Err(Failure::Refused)) {
        audit::refused_sign_in(&user, caller.address);
    } else {
        site.throttle.refund(caller.address, &user);
    }
    match outcome {
        Ok(account) => enter(&caller, account),
        Err(Failure::Refused) if !entered.token.expose().is_empty() => {
            again(StatusCode::FORBIDDEN, "The cluster has refused this token.")
        }
        Err(Failure::Refused) if has_left_out_plain => again(
            StatusCode::FORBIDDEN,
            "The cluster has refused this user or password. PLAIN is tried only if you choose it, because this \
             listener would get the password unencrypted.",
        ),
        Err(Failure::Refused) => again(StatusCode::FORBIDDEN, "The cluster has refused this user or password."),
        Err(Failure::Problem(problem)) => again(StatusCode::BAD_GATEWAY, &problem.to_string()),
    }
}

pub(super) fn sign_out(caller: &Caller) -> Response {
    leave(caller);
    responses::with_cookie(responses::redirect(&Url::parse("/sign-in")), caller.cookie.delete())
}

fn entered(form: &Query) -> Entered {
    let field = |name| form.get(name).unwrap_or_default();
    Entered {
        user: field("user").trim().to_owned(),
        password: Secret::new(field("password")),
        mechanism: Mechanism::named(field("mechanism")),
        token: Secret::new(field("token").trim()),
    }
}

fn form(caller: &Caller, offered: &[Mechanism], entered: &Entered, failure: Option<(StatusCode, &str)>) -> Response {
    form_at(&caller.url, caller, offered, entered, failure)
}

pub(super) fn form_at(
    action: &Url,
    caller: &Caller,
    offered: &[Mechanism],
    entered: &Entered,
    failure: Option<(StatusCode, &str)>,
) -> Response {
    let form = SignInForm {
        action,
        provider: caller
            .site
            .settings
            .single_sign_on
            .as_ref()
            .map(|it| it.provider.host()),
        cluster: &caller.site.settings.connection.bootstrap(),
        offered,
        entered,
        failure: failure.map(|(_, text)| text),
    };
    responses::markup(failure.map_or(StatusCode::OK, |(status, _)| status), form.page())
}

/// Opens a session under a new id, in place of the browser's earlier one.
pub(super) fn open_session(caller: &Caller, account: Arc<Account>, response: Response) -> Response {
    leave(caller);
    audit::signed_in(account.viewer.user.as_deref().unwrap_or_default(), caller.address);
    let (id, _) = caller.site.sessions.open(account);
    responses::with_cookie(response, caller.cookie.set(&id))
}

fn enter(caller: &Caller, account: Arc<Account>) -> Response {
    open_session(caller, account, responses::redirect(&next(caller)))
}

fn leave(caller: &Caller) {
    if let Some(id) = &caller.session_id {
        caller.site.sessions.close(id);
    }
}

pub(super) fn next(caller: &Caller) -> Url {
    Url::parse(caller.url.get(NEXT).unwrap_or("/"))
}
