//! Keeps other web sites from using a visitor's browser against the console.
//!
//! - ORIGIN-1: without TLS, the `Host` header must be a name that no stranger can point at the console (DNS rebinding).
//!   With TLS, the browser has checked the name against the certificate.
//! - ORIGIN-2: only the console's own pages can send a POST. Another site can only link to a page.

use axum::http::header::{HOST, ORIGIN};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Method};
use http_server::is_fixed_host;

use super::settings::ConsoleSettings;

/// Why a request is refused before it is looked at.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Refusal {
    UnknownHost,
    OtherSite,
}

impl Refusal {
    pub(super) fn text(self) -> &'static str {
        match self {
            Self::UnknownHost => {
                "The console doesn't know this host name. Use localhost or an IP address, or add the name to \
                 klamm.console.hosts (klamm console --host).\n"
            }
            Self::OtherSite => "The console takes this request only from its own pages.\n",
        }
    }
}

/// Checks a request. Returns the host and port that the browser has asked for.
pub(super) fn check(settings: &ConsoleSettings, method: &Method, headers: &HeaderMap) -> Result<Authority, Refusal> {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let is_named = |host: &str| settings.hosts.iter().any(|known| known.eq_ignore_ascii_case(host));
    let host = text(HOST.as_str()).and_then(authority);
    let host = host.filter(|host| settings.tls.is_some() || is_fixed_host(host.host()) || is_named(host.host()));
    let host = host.ok_or(Refusal::UnknownHost)?;

    // A proxy may end TLS, so the scheme isn't compared. Browsers send Sec-Fetch-Site only to loopback and with TLS.
    let is_own_origin =
        |origin: &str| origin.split_once("://").and_then(|(_, it)| authority(it)).as_ref() == Some(&host);
    let is_own = match text("sec-fetch-site") {
        Some(site) => matches!(site, "same-origin" | "none"),
        None => text(ORIGIN.as_str()).is_none_or(is_own_origin),
    };
    let is_link = method == Method::GET && text("sec-fetch-dest") == Some("document");
    if is_own || is_link {
        Ok(host)
    } else {
        Err(Refusal::OtherSite)
    }
}

fn authority(text: &str) -> Option<Authority> {
    text.parse().ok().filter(|_| !text.contains('@'))
}

#[cfg(test)]
mod tests {
    use admin::connection::Connection;
    use config::security::TlsConfig;

    use super::*;
    use crate::server::{ANSWER_WITHIN, Access};

    fn settings() -> ConsoleSettings {
        ConsoleSettings {
            hosts: vec!["kafka.example.org".to_owned()],
            ..ConsoleSettings::new(Connection::to(String::new(), ANSWER_WITHIN), Access::Open)
        }
    }

    fn refusal(settings: &ConsoleSettings, method: Method, lines: &str) -> Option<Refusal> {
        let pairs = lines.split(' ').filter_map(|pair| pair.split_once('='));
        let headers = pairs.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
        check(settings, &method, &headers.collect()).err()
    }

    #[test]
    fn without_tls_only_known_hosts_are_served() {
        let unknown = |settings: &ConsoleSettings, host| refusal(settings, Method::GET, &format!("host={host}"));
        for host in [
            "localhost:1",
            "a.localhost",
            "127.0.0.1:1",
            "[::1]:1",
            "KAFKA.example.org:8",
        ] {
            assert_eq!(unknown(&settings(), host), None, "{host}");
        }
        for host in [
            "",
            "example.org",
            "localhost.example.org",
            "127.0.0.1.example.org",
            "a@localhost",
        ] {
            assert_eq!(unknown(&settings(), host), Some(Refusal::UnknownHost), "{host}");
        }
        assert_eq!(refusal(&settings(), Method::GET, ""), Some(Refusal::UnknownHost));
        let with_tls = ConsoleSettings {
            tls: Some(TlsConfig::default()),
            ..settings()
        };
        assert_eq!(unknown(&with_tls, "example.org"), None);
    }

    #[test]
    fn another_site_or_port_can_only_link() {
        for (method, lines, is_served) in [
            (Method::POST, "origin=http://localhost:1", true),
            (Method::POST, "sec-fetch-site=same-origin origin=https://proxy", true),
            (Method::POST, "", true),
            (Method::POST, "origin=http://localhost:2", false),
            (Method::POST, "origin=null", false),
            (Method::POST, "sec-fetch-site=same-site sec-fetch-dest=document", false),
            (Method::GET, "sec-fetch-site=cross-site sec-fetch-dest=document", true),
            (Method::GET, "sec-fetch-site=cross-site sec-fetch-dest=image", false),
            (Method::GET, "origin=http://example.org", false),
        ] {
            let refusal = refusal(&settings(), method, &format!("host=localhost:1 {lines}"));
            assert_eq!(refusal, (!is_served).then_some(Refusal::OtherSite), "{lines}");
        }
    }
}
