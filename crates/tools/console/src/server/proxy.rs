//! Lets the console live behind a proxy, under any path and without a setting for that path.
//!
//! All pages are in one folder. The code names them from the root, as in `/topics`. A response names them relative to
//! the folder, and a request is routed without it. So a proxy may strip its path or pass it on.

use std::net::{IpAddr, SocketAddr};

use axum::http::HeaderMap;
use config::security::Subnet;
use memchr::memmem::find_iter;

/// The attributes that hold a URL.
const LINKS: [&str; 5] = [" href", " action", " formaction", " src", " data-events"];

/// A request's path without the console's folder.
pub(super) fn own_path(path: &str) -> &str {
    &path[path.rfind('/').unwrap_or(0)..]
}

/// Makes the links of markup relative. Names and records stay as they are, because their quotes are escaped.
pub(super) fn with_relative_links(html: &str) -> String {
    let (mut relative, mut copied) = (String::with_capacity(html.len() + html.len() / 16), 0);
    for equals in find_iter(html.as_bytes(), b"=\"/") {
        if LINKS.iter().any(|name| html[..equals].ends_with(name)) {
            let slash = equals + 2;
            relative.extend([&html[copied..slash], "."]);
            copied = slash;
        }
    }
    relative.push_str(&html[copied..]);
    relative
}

/// The browser's address. Each proxy appends its client's to `X-Forwarded-For`, and the browser may have made up the rest.
pub(super) fn browser_address(proxies: &[Subnet], peer: IpAddr, headers: &HeaderMap) -> IpAddr {
    let lines = headers.get_all("x-forwarded-for").iter();
    let mut hops = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    let mut address = peer;
    while proxies.iter().any(|proxy| proxy.contains(address))
        && let Some(client) = hops.next_back().and_then(address_in)
    {
        address = client;
    }
    address.to_canonical()
}

/// Some proxies add the port.
fn address_in(hop: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(hop).ok()?.trim();
    let with_port = text.parse::<SocketAddr>().map(|it| it.ip());
    with_port.or_else(|_| text.parse::<IpAddr>()).ok()
}

#[cfg(test)]
mod tests {
    use maud::html;

    use super::*;

    #[test]
    fn only_the_consoles_own_links_change() {
        let record = r#"ü <a href="/topics">"#;
        let page = |link: &str| {
            html! {
                form action=(link) { input value="/tmp" title=(record); (record) }
                a href=(link) {} a href="http://other:9680/" {} script src=(link) {}
            }
        };
        assert_eq!(with_relative_links(&page("/topics").0), page("./topics").0);
    }

    #[test]
    fn only_a_known_proxy_names_the_browser() {
        let proxies: [Subnet; 1] = ["10.0.0.0/8".parse().unwrap()];
        for (peer, header, expected) in [
            ("192.0.2.1", "192.0.2.2", "192.0.2.1"),
            ("10.0.0.1", "192.0.2.9, 192.0.2.2:80, 10.0.0.2", "192.0.2.2"),
            ("10.0.0.1", "192.0.2.9, unknown", "10.0.0.1"),
            ("::ffff:192.0.2.1", "", "192.0.2.1"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-for", header.parse().unwrap());
            let found = browser_address(&proxies, peer.parse().unwrap(), &headers);
            assert_eq!(found.to_string(), expected);
        }
    }
}
