//! Tests of the client against a server with fixed answers.

use std::sync::Arc;
use std::time::Duration;

use config::Properties;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::route::would_expose;
use super::{Decoder, Framed, Registry, RegistryError, subject_and_version};
use crate::connection::Connection;

const SCRAM: &str = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.username=a\nsasl.password=b";

/// Answers GET for these paths, and closes the connection for a null. A number is the status of an error page.
/// Returns its URL and the requests so far.
async fn serve(answers: Value) -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let requests = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&requests);
    tokio::spawn(async move {
        while let Ok((mut socket, _)) = listener.accept().await {
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                head.push(char::from(socket.read_u8().await.unwrap()));
            }
            seen.lock().push(head.clone());
            let response = match answers.get(head.split(' ').nth(1).unwrap()) {
                Some(Value::Null) => continue,
                Some(Value::Number(status)) => format!("HTTP/1.1 {status} Error\r\n\r\n<html>A proxy</html>"),
                Some(body) => format!("HTTP/1.1 200 OK\r\n\r\n{body}"),
                None => "HTTP/1.1 404 Not Found\r\n\r\n{\"error_code\":40403,\"message\":\"not found\"}".to_owned(),
            };
            socket.write_all(response.as_bytes()).await.unwrap();
        }
    });
    (url, requests)
}

fn connection(properties: &str, registry: Option<&str>) -> anyhow::Result<Connection> {
    let connection = Connection::to(",".to_owned(), Duration::from_secs(600));
    let connection = connection.with_security(&Properties::parse(properties))?;
    registry.into_iter().try_fold(connection, Connection::with_registry)
}

#[tokio::test]
async fn a_named_registry_gets_only_the_login_that_is_meant_for_it() {
    let (url, requests) = serve(json!({"/subjects/s/versions": [1]})).await;
    let with_user = url.replace("://", "://u:%70@");
    let stored = format!("schema.registry.url={url}/\nbasic.auth.user.info=u:p");
    for (properties, option, expected) in [
        ("", Some(url.as_str()), None),
        ("", Some(with_user.as_str()), Some("Basic dTpw")),
        (stored.as_str(), None, Some("Basic dTpw")),
        (stored.as_str(), Some(url.as_str()), Some("Basic dTpw")),
        (
            "schema.registry.url=http://other.invalid\nbasic.auth.user.info=u:p",
            Some(url.as_str()),
            None,
        ),
        (
            "schema.registry.bearer.auth.token=t",
            Some(url.as_str()),
            Some("Bearer t"),
        ),
    ] {
        let connection = connection(&format!("{SCRAM}\n{properties}"), option).unwrap();
        // The console signs a visitor in like this.
        let connection = connection.secured_by(connection.security()).unwrap();
        assert_eq!(Registry::of(&connection).versions("s").await.unwrap(), [1]);
        let request = requests.lock().pop().unwrap();
        let login = request.lines().find_map(|line| line.strip_prefix("authorization: "));
        assert_eq!(login, expected, "{properties}");
    }
}

#[test]
fn a_stored_login_is_dropped_for_another_registry_and_for_a_visitor() {
    let mut stored = connection("schema.registry.url=http://a.invalid\nbasic.auth.user.info=u:p", None).unwrap();
    stored
        .take_security(&mut vec![(super::URL.to_owned(), "http://b.invalid".to_owned())])
        .unwrap();
    assert_eq!(stored.registry_properties().len(), 1);
    let own = connection("basic.auth.user.info=u:p", None).unwrap();
    assert!(own.secured_by(own.security()).unwrap().registry_properties().is_empty());
}

#[test]
fn a_hidden_password_stays_hidden() {
    let scram = connection(SCRAM, None).unwrap().security();
    let plain = connection(&SCRAM.replace("SCRAM-SHA-256", "PLAIN"), None)
        .unwrap()
        .security();
    assert!(would_expose(&scram, "http://broker:8081") && !would_expose(&plain, "http://broker:8081"));
    for address in ["https://broker:8081", "http://127.0.0.1:8081", "http://[::1]:8081"] {
        assert!(!would_expose(&scram, address), "{address}");
    }
    for url in ["", "u:secret@host", "ftp://u:secret@host", "http://u:secret@a b"] {
        let error = format!("{:#}", connection("", Some(url)).unwrap_err());
        assert!(error.contains("expected a URL") && !error.contains("secret"), "{error}");
    }
}

#[tokio::test]
async fn a_request_moves_to_the_address_that_answers_and_stays_there() {
    let (broken, attempts) = serve(json!({"/subjects/a%2Fb/versions": null})).await;
    let (good, _) = serve(json!({"/subjects/a%2Fb/versions": [2, 1]})).await;
    let registry = Registry::of(&connection("", Some(&format!("{broken}, {good}"))).unwrap());
    for _ in 0..2 {
        assert_eq!(registry.versions("a/b").await.unwrap(), [1, 2]);
    }
    assert_eq!(attempts.lock().len(), 1);
    let error = registry.set_level(Some("."), Some("NONE")).await.unwrap_err();
    assert!(error.to_string().contains("can't name a subject"));
}

#[tokio::test]
async fn records_are_decoded_with_references_and_each_schema_is_fetched_once() {
    let order = json!({
        "schema": r#"{"type":"record","name":"Order","fields":[{"name":"state","type":"State"}]}"#,
        "references": [{"name": "State", "subject": "state", "version": 2}],
    });
    let state = r#"{"type":"enum","name":"State","symbols":["NEW","PAID"]}"#;
    let (url, requests) = serve(json!({
        "/schemas/ids/7": order,
        "/schemas/guids/01010101-0101-0101-0101-010101010101": order,
        "/subjects/state/versions/2?deleted=true": {"subject": "state", "version": 2, "id": 1, "schema": state, "references": null},
    }))
    .await;
    let decoder = Decoder::new(&connection("", Some(&url)).unwrap());
    let decode =
        async |bytes: &[u8], header: Option<&[u8]>| Some(decoder.decode(Framed::of(bytes, header)?).await?.json);
    let paid = Some(Ok(r#"{"state":"PAID"}"#.to_owned()));
    assert_eq!(decode(b"\0\0\0\0\x07\x02", None).await, paid);
    assert!(
        decode(b"\0\0\0\0\x07\x08", None)
            .await
            .unwrap()
            .unwrap_err()
            .contains("state")
    );
    assert_eq!(decode(b"plain text", None).await, None);
    assert_eq!(decode(&7_i64.to_be_bytes(), None).await, None);
    assert_eq!(requests.lock().len(), 2);
    assert_eq!(decode(b"\x02", Some(&[1_u8; 17][..])).await, paid);
    assert_eq!(
        decode(b"\0\0\0\0\x08\x02", None).await,
        Some(Err(Arc::from("not found")))
    );
    assert_eq!(decode(&1_700_000_000_000_i64.to_be_bytes(), None).await, None);
}

#[test]
fn a_printed_command_names_the_registry_without_its_password() {
    let connection = Connection::to("h:1".to_owned(), std::time::Duration::ZERO);
    let connection = connection.with_registry("http://ann:secret@r:1").unwrap();
    let line = crate::command_line::CommandLine::new(&connection, ["schema", "list"]);
    assert_eq!(line.to_string(), "klamm schema list --registry http://r:1 -b h:1");
}

#[test]
fn a_subject_may_hold_an_at_sign() {
    assert_eq!(subject_and_version("a@b@2"), ("a@b", Some(2)));
    assert_eq!(subject_and_version("a@b"), ("a@b", None));
    assert_eq!(subject_and_version("a@2@latest"), ("a@2", None));
}

#[tokio::test]
async fn only_a_registry_can_say_that_a_subject_is_missing() {
    let (url, _) = serve(json!({"/subjects/hidden/versions": 404})).await;
    let registry = Registry::of(&connection("", Some(&url)).unwrap());
    for (subject, is_missing) in [("absent", true), ("hidden", false)] {
        let error = registry.versions(subject).await.unwrap_err();
        assert_eq!(RegistryError::is_missing(&error), is_missing, "{error:#}");
    }
}
