//! Serves the REST API: logs the client in, reads the body within limits, and passes the request on.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use access::Principal;
use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, HOST, ORIGIN, USER_AGENT, WWW_AUTHENTICATE};
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::response::Response;
use http_server::{CertifiedUser, HttpListener, Peer, Refusal, is_fixed_host, read_body};
use logging::RepeatedWarnings;
use login::{HttpUser, Images, SecuredListener};
use metadata::levels::Level;
use metadata::proto::{AuditKind, AuditRecord, AuditResource};
use rpc::proto::{RegistryAuthor, RegistryRequest};
use subjects::{BODY_BYTES_MAX, Client};
use tokio::time::Instant;

use crate::permissions::restricted;
use crate::{Answer, Registry};

struct Entrance {
    registry: Arc<Registry>,
    /// The listener whose users must log in. `None` without SASL.
    users: Option<Arc<SecuredListener>>,
    /// Whether the port has no protection but its loopback address.
    relies_on_loopback: bool,
    images: Images,
    denials: RepeatedWarnings<1>,
}

/// One of the registry's ports.
#[derive(Debug)]
pub struct Port {
    /// The socket, with its limits and TLS.
    pub listener: HttpListener,
    /// The broker's listener whose users the port has, unless that is PLAINTEXT.
    pub secured: Option<Arc<SecuredListener>>,
}

/// Serves the registry until the runtime ends.
pub fn serve(registry: &Arc<Registry>, ports: impl Iterator<Item = Port>, images: &Images) {
    for Port { listener, secured } in ports {
        let entrance = Entrance {
            registry: Arc::clone(registry),
            relies_on_loopback: secured.is_none() && listener.socket.local_addr().is_ok_and(|it| it.ip().is_loopback()),
            users: secured.filter(|it| it.has_sasl()),
            images: Arc::clone(images),
            denials: RepeatedWarnings::default(),
        };
        tokio::spawn(listener.serve(Router::new().fallback(handle).with_state(Arc::new(entrance))));
    }
}

async fn handle(State(entrance): State<Arc<Entrance>>, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let (Ok(answer) | Err(answer)) = entrance.answer(&head, body).await;
    entrance.registry.requests.fetch_add(1, Ordering::Relaxed);
    if answer.status >= 500 {
        entrance.registry.failed_requests.fetch_add(1, Ordering::Relaxed);
    }
    let mut response = Response::new(Body::from(answer.body));
    *response.status_mut() = StatusCode::from_u16(answer.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(subjects::CONTENT_TYPE));
    if answer.status == 401 {
        headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"Klamm\""));
    }
    response
}

impl Entrance {
    async fn answer(&self, head: &Parts, body: Body) -> Result<Answer, Answer> {
        let client = self.log_in(head).await;
        let (user, host) =
            client.ok_or_else(|| Answer::error(401, "log in as a user of the cluster, with HTTP Basic or Bearer"))?;
        if head.method != Method::GET && is_from_other_site(&head.headers) {
            return Err(Answer::error(403, "a page of another site can't change the registry"));
        }
        if self.relies_on_loopback && self.is_browser_with_unknown_host(&head.headers) {
            let advice = "in a browser, use localhost or an IP address, or add this host name to klamm.console.hosts";
            return Err(Answer::error(403, advice));
        }
        let restricted = restricted(self.registry.config.security.authorizer.as_ref(), &user, host);
        let image = self.registry.image();
        // The leader decides, and one of release 0.5 would ignore the DENY of a group.
        if restricted.as_ref().is_some_and(|it| it.token_groups.is_some())
            && image.level() < Level::USER_GROUPS
            && image.acls().names_groups()
        {
            let advice = "tokens with groups need a finished upgrade: run `klamm cluster upgrade finish`";
            return Err(Answer::error(403, advice));
        }
        drop(image);
        let memory = self.registry.memory();
        let body = read_body(body, BODY_BYTES_MAX, &memory).await?;
        let method = if head.method == Method::HEAD {
            "GET"
        } else {
            head.method.as_str()
        };
        let target = head.uri.path_and_query().map_or("/", |it| it.as_str());
        let special = Client::of(|name| head.headers.get(name)?.to_str().ok());
        let author = || {
            let agent = head.headers.get(USER_AGENT).and_then(|it| it.to_str().ok());
            RegistryAuthor {
                principal: format!("User:{}", user.principal.name),
                host: host.to_canonical().to_string(),
                user_agent: format!("{:.300}", agent.unwrap_or_default()),
            }
        };
        let request = RegistryRequest {
            method: method.to_owned(),
            target: special.map_or_else(|| target.to_owned(), |client| client.add_to(target)),
            body,
            user: restricted,
            author: (method != "GET").then(author),
        };
        let Answer { status, body } = self.registry.respond(request).await;
        if status == 403 {
            self.registry.audit.count(|| denial(author(), method, head.uri.path()));
        }
        if status == 403 && self.denials.is_due(&user.principal.name, Instant::now()) {
            let (user, path) = (user.principal.name.as_str(), format!("{:.300}", head.uri.path()));
            tracing::info!(user, %host, method, path, "the schema registry denied a request");
        }
        let body = memory.hold(body).map_err(Refusal::from)?;
        Ok(Answer { status, body })
    }

    /// Another site can point its own name at 127.0.0.1, and then has the same origin (DNS rebinding). Clients that
    /// aren't browsers may use any name, such as `host.docker.internal`.
    fn is_browser_with_unknown_host(&self, headers: &HeaderMap) -> bool {
        let text = |name: HeaderName| headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or_default();
        let is_known = |host: &str| {
            let named = self
                .registry
                .config
                .defaults
                .get("klamm.console.hosts")
                .unwrap_or_default();
            is_fixed_host(host) || named.split(',').any(|it| it.trim().eq_ignore_ascii_case(host))
        };
        let agent = text(USER_AGENT);
        let is_browser =
            headers.contains_key(ORIGIN) || (agent.starts_with("Mozilla/") && !agent.contains("PowerShell/"));
        is_browser && !text(HOST).parse::<Authority>().is_ok_and(|it| is_known(it.host()))
    }

    /// As on Kafka's listeners, a certificate names the user only where there is no SASL.
    async fn log_in(&self, head: &Parts) -> Option<(HttpUser, IpAddr)> {
        let Peer(host) = *head.extensions.get::<Peer>()?;
        let user = match (&self.users, head.extensions.get::<CertifiedUser>()) {
            (Some(users), _) => {
                let header = head.headers.get(AUTHORIZATION)?.to_str().ok()?;
                users.log_in_http(header, host, &self.images).await?
            }
            (None, Some(CertifiedUser(name))) => Principal { name: name.clone() }.into(),
            (None, None) => Principal::anonymous().into(),
        };
        Some((user, host))
    }
}

fn denial(author: RegistryAuthor, method: &str, path: &str) -> AuditRecord {
    let text = format!("was denied {method} {path} of the schema registry");
    AuditRecord {
        principal: author.principal,
        host: author.host,
        client_id: author.user_agent,
        ..AuditRecord::new(AuditKind::Denial, method, text).on(AuditResource::new("path", path))
    }
}

/// A browser lets any page post to 127.0.0.1, but names that page's origin.
fn is_from_other_site(headers: &HeaderMap) -> bool {
    let text = |name: HeaderName| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    text(ORIGIN).is_some_and(|origin| origin.rsplit("://").next() != text(HOST))
}
