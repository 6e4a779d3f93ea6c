//! Sends requests to the routes of a console without a cluster.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use admin::connection::Connection;
use axum::body::{Body, to_bytes};
use axum::http::Request;
use axum::response::Response;
use config::security::Mechanism;

use super::routes::{contained, respond};
use super::site::Site;
use super::{Access, ConsoleSettings};
use crate::shares::Work;

fn site(access: Access) -> Arc<Site> {
    let nowhere = Connection::to(",".to_owned(), Duration::from_secs(60));
    Arc::new(Site::new(ConsoleSettings {
        connections_max: 2,
        ..ConsoleSettings::new(nowhere, access)
    }))
}

async fn send(site: &Arc<Site>, line: &str, cookie: &str) -> Response {
    let mut words = line.split(' ');
    let request = Request::builder()
        .method(words.next().unwrap())
        .uri(words.next().unwrap());
    let request = request.header("host", "localhost:1").header("cookie", cookie);
    let request = request.body(Body::from(words.collect::<String>())).unwrap();
    contained(respond(Arc::clone(site), Ipv4Addr::LOCALHOST.into(), request)).await
}

fn header<'a>(response: &'a Response, name: &str) -> &'a str {
    response.headers().get(name).map_or("", |value| value.to_str().unwrap())
}

async fn text(response: Response) -> String {
    String::from_utf8(to_bytes(response.into_body(), usize::MAX).await.unwrap().into()).unwrap()
}

#[tokio::test]
async fn without_a_session_there_is_only_the_sign_in() {
    for site in [Access::Token, Access::SignIn(vec![Mechanism::Plain])].map(site) {
        for line in [
            "GET /",
            "GET /download?name=a",
            "POST /topics?do=create-topic",
            "GET /a/b",
        ] {
            let response = send(&site, line, "klamm-1=guessed").await;
            assert!(header(&response, "location").starts_with("./sign-in"), "{line}");
        }
        assert_eq!(send(&site, "GET /find?q=a", "").await.status(), 401);
        assert!(
            text(send(&site, "GET /events?page=/", "").await)
                .await
                .contains("event: reload")
        );
        let response = send(&site, "GET /sign-in?token=guessed", "").await;
        assert_eq!((response.status().as_u16(), header(&response, "set-cookie")), (200, ""));
        assert!(header(&response, "content-security-policy").starts_with("default-src 'self'; frame-ancestors 'none'"));
        assert_eq!(header(&response, "cache-control"), "no-store");
    }
}

#[tokio::test]
async fn the_link_opens_a_session_and_signing_out_ends_it_with_its_stream() {
    let site = site(Access::Token);
    let token = site.token.as_ref().unwrap().expose();
    let entered = send(&site, &format!("GET /sign-in?token={token}&next=//example.org"), "").await;
    assert_eq!(header(&entered, "location"), "./-example-org");
    let cookie = header(&entered, "set-cookie").split(';').next().unwrap();
    assert_eq!(send(&site, "GET /nothing", cookie).await.status(), 404);
    assert_eq!(
        send(&site, "POST /topics?do=create-topic apply=1", cookie)
            .await
            .status(),
        403
    );

    let stream = send(&site, "GET /events?page=/nothing", cookie).await;
    assert_eq!(send(&site, "GET /events?page=/nothing", cookie).await.status(), 503);
    send(&site, "POST /sign-out", cookie).await;
    assert!(text(stream).await.ends_with("event: reload\ndata: {}\n\n"));
    assert!(!site.shares.whole().is_full(Work::Stream));
    assert_eq!(send(&site, "GET /nothing", cookie).await.status(), 303);
}

#[tokio::test]
async fn an_unreachable_cluster_is_no_failed_sign_in_and_the_password_stays_out_of_the_page() {
    let site = site(Access::SignIn(Mechanism::ALL.to_vec()));
    for _ in 0..20 {
        let response = send(&site, "POST /sign-in user=%22ann&password=sesame", "").await;
        assert_eq!(response.status(), 502);
        let page = text(response).await;
        assert!(
            page.contains("value=\"&quot;ann\"") && !page.contains("sesame"),
            "{page}"
        );
    }
}

#[tokio::test]
async fn a_panic_ends_only_its_request() {
    let response = contained(async { panic!("a bug in a page") }).await;
    assert_eq!(response.status(), 500);
}

#[tokio::test]
async fn a_proxy_may_pass_on_its_path() {
    let site = site(Access::SignIn(vec![Mechanism::Plain]));
    for (line, location) in [
        ("GET /a/b/", "./sign-in"),
        ("GET /a/b/topics?q=/", "./sign-in?next=%2Ftopics%3Fq%3D%252F"),
    ] {
        assert_eq!(header(&send(&site, line, "").await, "location"), location);
    }
    let page = text(send(&site, "GET /a/b/sign-in", "").await).await;
    assert!(
        page.contains("action=\"./sign-in\"") && !page.contains("=\"/"),
        "{page}"
    );
    let style = page.split('"').find(|it| it.ends_with("console.css")).unwrap();
    assert_eq!(send(&site, &format!("GET /a/b{}", &style[1..]), "").await.status(), 200);
}
