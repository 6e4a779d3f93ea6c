//! `Group:` ACLs on a broker with a separate controller, with groups from OAuth tokens and from `klamm user groups`.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cluster::{ClusterBuilder, klamm_binary, wait_until};
use serde_json::{Value, json};

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const OAUTH: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";
const TOPIC_AUTHORIZATION_FAILED: i16 = 29;

/// An unsigned token of the user eve.
fn token(groups: &Value) -> String {
    let claims = json!({ "sub": "eve", "exp": 4_000_000_000_u32, "realm": { "roles": groups } });
    let [header, claims] = [json!({ "alg": "none" }), claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    format!("{header}.{claims}.")
}

/// Sends a request without a client id, and returns the body of its response.
fn call(stream: &mut TcpStream, api_key: u8, version: u8, body: &[u8]) -> Vec<u8> {
    let request = [&[0, api_key, 0, version, 0, 0, 0, 1, 0, 0], body].concat();
    stream
        .write_all(&[&(request.len() as u32).to_be_bytes()[..], &request].concat())
        .unwrap();
    let mut size = [0; 4];
    stream.read_exact(&mut size).unwrap();
    let mut response = vec![0; u32::from_be_bytes(size) as usize];
    stream.read_exact(&mut response).unwrap();
    response.split_off(4)
}

/// Logs in, and returns the error code of DeleteTopics for a topic `pay.none` that doesn't exist.
fn log_in_and_delete(stream: &mut TcpStream, groups: &Value) -> i16 {
    assert_eq!(call(stream, 17, 1, b"\0\x0bOAUTHBEARER")[..2], [0, 0]);
    let message = format!("n,,\x01auth=Bearer {}\x01\x01", token(groups));
    let body = [&(message.len() as u32).to_be_bytes()[..], message.as_bytes()].concat();
    assert_eq!(call(stream, 36, 1, &body)[..2], [0, 0]);
    let response = call(stream, 20, 1, b"\0\0\0\x01\0\x08pay.none\0\0\x75\x30");
    i16::from_be_bytes(*response.last_chunk().unwrap())
}

#[test]
fn the_acls_of_a_group_apply_to_its_members_on_the_broker_the_controller_and_the_registry() {
    let users = "username=node password=sesame user_node=sesame user_admin=sesame user_ann=sesame";
    let mut cluster = ClusterBuilder::separate(1, 1)
        .property(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .property("super.users", "User:ANONYMOUS;User:node;User:admin")
        .property("klamm.oauth.groups.claim", "realm.roles")
        .prepare_only()
        .unwrap();
    let (plain, oauth) = (
        format!("{PLAIN} {users};"),
        format!("{OAUTH} unsecuredLoginStringClaim_sub=a;"),
    );
    for (key, value) in [
        (
            "listener.security.protocol.map",
            "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        ),
        ("klamm.schema.registry.listener", "127.0.0.1:0"),
        ("sasl.enabled.mechanisms", "PLAIN,OAUTHBEARER"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("listener.name.plaintext.plain.sasl.jaas.config", plain.as_str()),
        ("listener.name.plaintext.oauthbearer.sasl.jaas.config", oauth.as_str()),
    ] {
        cluster.node(1).unwrap().set_property(key, value).unwrap();
    }
    cluster.start_all().unwrap();
    let broker = cluster.nodes().iter().find(|node| node.id() == 1).unwrap();
    broker.wait_until_ready(60).unwrap();
    let with_password =
        |user| format!("sasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN} username={user} password=sesame;");
    let with_token = |name: &str, groups: Value| {
        let file = broker.directory(name);
        fs::write(&file, token(&groups)).unwrap();
        format!(
            "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:{}",
            file.display()
        )
    };
    let expect = |login: &str, line: &str, is_success: bool, text: &str| {
        let file = broker.directory("client.properties");
        fs::write(&file, format!("security.protocol=SASL_PLAINTEXT\n{login}")).unwrap();
        let output = Command::new(klamm_binary().unwrap())
            .args(line.split(' '))
            .args(["--bootstrap-server", &broker.address(), "--command-config"])
            .arg(file)
            .output()
            .unwrap();
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(
            output.status.success() == is_success && said.contains(text),
            "{line}: {said}"
        );
    };
    let (admin, ann) = (&with_password("admin"), &with_password("ann"));
    let (member, denied) = (&with_token("member", json!(["pay"])), "acl check USER OPERATION");

    expect(admin, "acl allow Group:pay all --topic pay.*", true, " Group:pay ");
    expect(
        admin,
        "kafka-acls --add --deny-principal Group:temp --topic pay.secret",
        true,
        "",
    );
    expect(admin, "acl list --topic pay.secret", true, "Group:pay");
    expect(ann, "topic create pay.a", false, denied);
    expect(ann, "user groups ann --add pay", false, denied);
    expect(admin, "user groups ann --add pay", true, "pay");
    expect(ann, "topic create pay.secret", true, "");
    expect(
        admin,
        "acl check ann read --topic pay.secret",
        true,
        "allowed: ALLOW Group:pay",
    );
    expect(admin, "user groups ann --add temp", true, "temp");
    expect(ann, "topic describe pay.secret", false, denied);
    expect(
        admin,
        "acl check ann read --topic pay.secret",
        false,
        "denied: DENY Group:temp",
    );

    expect(member, "topic create pay.b", true, "");
    expect(
        &with_token("other", json!(["shop"])),
        "topic create pay.c",
        false,
        denied,
    );
    expect(admin, "acl allow eve all --topic pay.secret", true, "");
    expect(
        admin,
        "acl check eve read --topic pay.secret",
        false,
        "give --member-of",
    );
    expect(
        admin,
        "acl check eve read --topic pay.secret --member-of pay",
        true,
        "allowed",
    );
    let create = "topic create pay.secret";
    expect(member, create, false, "exists");
    expect(&with_token("missing", Value::Null), create, false, denied);
    let is_logged = || Ok(broker.log().contains("groups are missing or cut").then_some(()));
    wait_until("the reason in the log", 60, is_logged).unwrap();

    let schema = broker.directory("schema.avsc");
    fs::write(&schema, "\"int\"").unwrap();
    let register = format!("schema register pay.secret-value {}", schema.display());
    expect(member, &register, true, "");
    expect(
        &with_token("temp", json!(["pay", "temp"])),
        &register,
        false,
        "pay.secret",
    );

    // The second login on a connection replaces the groups of the first.
    let mut stream = TcpStream::connect(broker.address()).unwrap();
    assert_ne!(
        log_in_and_delete(&mut stream, &json!(["pay"])),
        TOPIC_AUTHORIZATION_FAILED
    );
    assert_eq!(log_in_and_delete(&mut stream, &json!([])), TOPIC_AUTHORIZATION_FAILED);
}
