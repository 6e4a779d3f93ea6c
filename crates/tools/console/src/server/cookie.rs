//! The cookie that holds the id of a session.
//!
//! Browsers keep cookies by host and ignore the port. So the name has the port, and two consoles on one host keep their
//! own sessions. An id is worth nothing at another console.
//!
//! Consoles may also share a port, under different paths of a proxy. A cookie without `Path` belongs to the console's
//! folder. One with the prefix `__Host-` must have the path `/`, so its name tells the clusters apart.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use axum::http::HeaderMap;
use axum::http::header::COOKIE;
use axum::http::uri::Authority;

/// The name and flags of the cookie for one host and port.
#[derive(Debug)]
pub(super) struct Cookie {
    name: String,
    is_secure: bool,
    same_site: &'static str,
}

impl Cookie {
    pub(super) fn new(host: &Authority, is_secure: bool, cluster: &str) -> Self {
        let mut name = format!("klamm-{}", host.port_u16().unwrap_or_default());
        if is_secure {
            // With this prefix, browsers let neither another subdomain nor plain HTTP set the cookie.
            name = format!(
                "__Host-{name}-{:x}",
                BuildHasherDefault::<DefaultHasher>::default().hash_one(cluster)
            );
        }
        Self {
            name,
            is_secure,
            same_site: "Strict",
        }
    }

    /// The cookie for a sign-in at the identity provider. Browsers also send it when they return from that site.
    pub(super) fn for_single_sign_on(&self) -> Self {
        Self {
            name: format!("{}-sign-on", self.name),
            is_secure: self.is_secure,
            same_site: "Lax",
        }
    }

    /// The session id that the browser has sent.
    pub(super) fn read<'a>(&self, headers: &'a HeaderMap) -> Option<&'a str> {
        // Another program's cookie on this host may hold any bytes.
        let lines = headers.get_all(COOKIE).iter();
        let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        let mut pairs = pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='));
        pairs.find(|(name, _)| *name == self.name).map(|(_, id)| id)
    }

    /// The `Set-Cookie` header that stores `id` until the browser closes.
    pub(super) fn set(&self, id: &str) -> String {
        let secure = if self.is_secure { "; Secure; Path=/" } else { "" };
        format!("{}={id}; HttpOnly; SameSite={}{secure}", self.name, self.same_site)
    }

    /// The `Set-Cookie` header that deletes the cookie.
    pub(super) fn delete(&self) -> String {
        format!("{}; Max-Age=0", self.set(""))
    }
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn each_port_has_its_own_cookie() {
        let cookie = |host: &str, is_secure| Cookie::new(&host.parse().unwrap(), is_secure, "a:9092");
        let line = HeaderValue::from_bytes(b"other=\xff; klamm-1=a; klamm-2=b").unwrap();
        let headers = HeaderMap::from_iter([(COOKIE, line)]);
        let ids = ["h:1", "h:2", "h:3"].map(|host| cookie(host, false).read(&headers));
        assert_eq!(ids, [Some("a"), Some("b"), None]);
        assert_eq!(cookie("h:1", true).read(&headers), None);
        assert_eq!(cookie("h:1", false).set("a"), "klamm-1=a; HttpOnly; SameSite=Strict");
        let secure = cookie("h:1", true).set("a");
        assert!(
            secure.starts_with("__Host-klamm-1-") && secure.ends_with("=a; HttpOnly; SameSite=Strict; Secure; Path=/")
        );
        assert_ne!(Cookie::new(&"h:1".parse().unwrap(), true, "b:9092").set("a"), secure);
    }
}
