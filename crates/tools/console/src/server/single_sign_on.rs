//! The sign-in at an OpenID Connect provider. The console gets the user's tokens, and logs in to the cluster with them.
//!
//! SIGN-ON-1: only the browser that has begun a sign-in can finish it, because only its cookie has the attempt's secret.
//! Tokens never reach the browser.

use std::sync::Arc;

use anyhow::{Result, ensure};
use axum::http::header::REFRESH;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse as _, Redirect, Response};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use config::security::{KeptTokens, OpenIdClient, Secret, TokenSource};
use maud::html;
use oauth::openid::{Attempt, Provider, TokensInMemory};

use super::login::{Entered, Failure, log_in, user_of, with_tokens};
use super::responses;
use super::sessions::Account;
use super::settings::Access;
use super::sign_in::{NEXT, form_at, next, open_session};
use super::visitor::Caller;
use crate::audit;
use crate::ui::shell;
use crate::url::Url;

/// The route that sends a browser to the provider.
pub(super) const BEGIN: &str = "/single-sign-on";
/// The route to which the provider sends it back.
pub(super) const RETURN: &str = "/signed-in";
/// How long a visitor has to sign in.
const ATTEMPT_SECONDS: u32 = 15 * 60;
/// The longest URL of a page to which a visitor returns. A cookie holds 4 KiB.
const NEXT_BYTES_MAX: usize = 2048;

/// A console's identity provider.
#[derive(Debug)]
pub struct SingleSignOn {
    pub(super) provider: Arc<Provider>,
    /// The console's URL in browsers, if it is configured.
    url: Option<String>,
}

/// Why a sign-in has failed, for the visitor.
struct Refusal {
    status: StatusCode,
    text: String,
}

impl SingleSignOn {
    /// Checks the settings, without contacting the provider.
    ///
    /// # Errors
    /// A URL or the file with the provider's CA can't be used.
    pub fn new(client: &OpenIdClient, url: Option<&str>) -> Result<Arc<Self>> {
        let is_web = |uri: Uri| matches!(uri.scheme_str(), Some("http" | "https"));
        ensure!(
            url.is_none_or(|url| !url.contains(['?', '#']) && url.parse().is_ok_and(is_web)),
            "--url (in a node: klamm.console.url) must be a URL such as https://tools.example.org/kafka"
        );
        Ok(Arc::new(Self {
            provider: Arc::new(Provider::new(client)?),
            url: url.map(|url| url.trim_end_matches('/').to_owned()),
        }))
    }

    /// The provider accepts only the URLs that are registered there, so a forged `Host` header leads nowhere.
    fn redirect_uri(&self, caller: &Caller) -> String {
        match &self.url {
            Some(url) => format!("{url}{RETURN}"),
            None => format!("{}://{}{RETURN}", caller.site.settings.scheme(), caller.host),
        }
    }

    async fn account(&self, caller: &Caller, attempt: &Attempt, query: &str) -> Result<Arc<Account>, Refusal> {
        let tokens = self.provider.redeem(attempt, &self.redirect_uri(caller), query).await?;
        let claimed = user_of(&with_tokens(TokenSource::Given(tokens.access.clone())));
        let keeper = KeptTokens(Arc::new(TokensInMemory::new(Arc::clone(&self.provider), tokens)));
        let logins = vec![with_tokens(TokenSource::Renewed(keeper))];
        let account = log_in(&caller.site, logins, claimed.clone()).await;
        account.map_err(|failure| match failure {
            Failure::Refused => {
                audit::refused_sign_in(&claimed.unwrap_or_default(), caller.address);
                Refusal::forbidden(
                    "The cluster has refused the identity provider's token. A broker's log has the reason.",
                )
            }
            Failure::Problem(problem) => Refusal {
                status: StatusCode::BAD_GATEWAY,
                text: problem.to_string(),
            },
        })
    }
}

pub(super) async fn begin(caller: &Caller) -> Response {
    let Some(sign_on) = &caller.site.settings.single_sign_on else {
        return responses::not_found();
    };
    let (attempt, wanted) = (Attempt::random(), next(caller));
    let url = match sign_on
        .provider
        .authorization_url(&attempt, &sign_on.redirect_uri(caller))
        .await
    {
        Ok(url) => url,
        Err(error) => return Refusal::from(error).page(caller, &wanted),
    };
    let wanted = Some(wanted.to_string()).filter(|url| url.len() <= NEXT_BYTES_MAX);
    let value = format!(
        "{}.{}",
        attempt.0.expose(),
        URL_SAFE_NO_PAD.encode(wanted.unwrap_or_default())
    );
    let cookie = format!(
        "{}; Max-Age={ATTEMPT_SECONDS}",
        caller.cookie.for_single_sign_on().set(&value)
    );
    responses::with_cookie(Redirect::to(&url).into_response(), cookie)
}

pub(super) async fn finish(caller: &Caller, query: &str, headers: &HeaderMap) -> Response {
    let (site, cookie) = (&caller.site, caller.cookie.for_single_sign_on());
    let Some(sign_on) = &site.settings.single_sign_on else {
        return responses::not_found();
    };
    let (secret, wanted) = cookie
        .read(headers)
        .and_then(|it| it.split_once('.'))
        .unwrap_or_default();
    let wanted = Url::parse(&String::from_utf8_lossy(
        &URL_SAFE_NO_PAD.decode(wanted).unwrap_or_default(),
    ));
    let attempt = Attempt(Secret::new(secret));
    // The cookie stays, so that another site can't spoil a sign-in by a link.
    if secret.is_empty() || !attempt.is_answered_by(query) {
        let text =
            "This sign-in has expired, is already used, or didn't begin in this browser at this address. Try again.";
        return Refusal::forbidden(text).page(caller, &wanted);
    }
    if site.throttle.charge(caller.address, secret).is_err() {
        let text = "Too many sign-ins from your address have failed. Try again in a few minutes.".to_owned();
        let status = StatusCode::TOO_MANY_REQUESTS;
        return Refusal { status, text }.page(caller, &wanted);
    }
    let response = match sign_on.account(caller, &attempt, query).await {
        Ok(account) => {
            site.throttle.refund(caller.address, secret);
            open_session(caller, account, onward(&wanted))
        }
        Err(refusal) => refusal.page(caller, &wanted),
    };
    responses::with_cookie(response, cookie.delete())
}

/// A redirect would still count as coming from the provider's site, and the browser would hold back the session's cookie.
fn onward(wanted: &Url) -> Response {
    let content = html! { section.card.entrance { h1 { "Signed in" } p { a href=(wanted) { "Continue" } } } };
    let page = responses::markup(StatusCode::OK, shell::bare("Signed in", &content));
    ([(REFRESH, format!("0; url=.{wanted}"))], page).into_response()
}

impl Refusal {
    fn forbidden(text: &str) -> Self {
        Self {
            status: StatusCode::FORBIDDEN,
            text: text.to_owned(),
        }
    }

    /// The sign-in form with this reason.
    fn page(&self, caller: &Caller, wanted: &Url) -> Response {
        let Access::SignIn(offered) = &caller.site.settings.access else {
            return responses::not_found();
        };
        let action = Url::parse("/sign-in").with(NEXT, wanted);
        form_at(
            &action,
            caller,
            offered,
            &Entered::default(),
            Some((self.status, &self.text)),
        )
    }
}

impl From<oauth::OAuthError> for Refusal {
    fn from(error: oauth::OAuthError) -> Self {
        Self {
            status: if error.is_refusal() {
                StatusCode::FORBIDDEN
            } else {
                StatusCode::BAD_GATEWAY
            },
            text: format!("The sign-in at the identity provider has failed: {error}."),
        }
    }
}
