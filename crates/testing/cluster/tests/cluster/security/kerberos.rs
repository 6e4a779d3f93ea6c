//! Nodes, commands and a mirror log in with the tickets of a real KDC. `tests/kerberos` has the other clients.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::time::Duration;

use cluster::{Cluster, ClusterBuilder, klamm_binary, wait_until};

use super::kdc::Kdc;

const MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule required";
const SERVICE: &str = "kafka/127.0.0.1";
const SASL_AUTHENTICATION_FAILED: [u8; 2] = [0, 58];

/// Nodes with Kafka's default mechanism, which is GSSAPI.
struct Realm {
    cluster: Cluster,
    kdc: Kdc,
    service_keytab: String,
    /// The settings of a super user.
    alice: String,
}

impl Realm {
    fn start(nodes: usize, controllers: &str) -> Option<Self> {
        let kdc = Kdc::start("HOME.TEST")?;
        let service_keytab = kdc.add(SERVICE);
        let jaas = format!("{MODULE} useKeyTab=true keyTab=\"{service_keytab}\" principal=\"{SERVICE}\";");
        let protocols = format!("PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:{controllers}");
        let mut cluster = ClusterBuilder::new(nodes)
            .property("listener.security.protocol.map", &protocols)
            .property("listener.name.plaintext.gssapi.sasl.jaas.config", &jaas)
            .property("listener.name.controller.gssapi.sasl.jaas.config", &jaas)
            .property("sasl.kerberos.service.name", "kafka")
            .property(
                "sasl.kerberos.principal.to.local.rules",
                "RULE:[1:$1@$0](bob@FAR.TEST)s/@.*//U,DEFAULT",
            )
            .property(
                "authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            )
            .property("super.users", "User:kafka;User:alice;User:BOB;User:ANONYMOUS")
            .prepare_only()
            .unwrap();
        for id in (1..).take(nodes) {
            cluster
                .node(id)
                .unwrap()
                .set_variable("KRB5_CONFIG", &kdc.path("krb5.conf"));
        }
        cluster.start_all().unwrap();
        for node in cluster.nodes() {
            node.wait_until_ready(60).unwrap();
        }
        Some(Self {
            alice: with_keytab("alice", &kdc.add("alice")),
            cluster,
            kdc,
            service_keytab,
        })
    }

    /// A command with these client settings, which are also in the file `client`.
    fn command(&self, settings: &str, line: &str) -> Command {
        let settings = format!("security.protocol=SASL_PLAINTEXT\n{settings}");
        fs::write(self.kdc.path("client"), settings).unwrap();
        let mut command = Command::new(klamm_binary().unwrap());
        command
            .args(line.split(' '))
            .args(["--timeout", "60s"])
            .current_dir(self.kdc.path(""));
        command.envs([("KRB5_CONFIG", "krb5.conf"), ("KRB5CCNAME", "FILE:ccache")]);
        command.env("KLAMM_COMMAND_CONFIG", "client");
        command.env("KLAMM_BOOTSTRAP", self.cluster.bootstrap());
        command
    }

    #[track_caller]
    fn logs_in(&self, settings: &str) {
        succeeds(&mut self.command(settings, "topic list"));
    }

    /// Checks that the node refuses the login, and that only its log has the reason.
    #[track_caller]
    fn refuses(&self, command: &mut Command, reason: &str) {
        let node = &self.cluster.nodes()[0];
        assert!(!node.log().contains(reason), "{}", node.log());
        let said = fails(command, "invalid credentials with SASL mechanism GSSAPI");
        assert!(!said.contains(reason), "{said}");
        node.wait_for_log(reason, 60).unwrap();
    }
}

fn with_keytab(principal: &str, keytab: &str) -> String {
    format!("sasl.jaas.config={MODULE} useKeyTab=true keyTab=\"{keytab}\" principal=\"{principal}\";")
}

#[track_caller]
fn succeeds(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[track_caller]
fn fails(command: &mut Command, expected: &str) -> String {
    let output = command.output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success() && said.contains(expected), "{said}");
    said
}

#[test]
fn nodes_commands_and_a_mirror_log_in() {
    let Some(mut realm) = Realm::start(2, "SASL_PLAINTEXT") else {
        return;
    };
    let (kdc, alice) = (&realm.kdc, &realm.alice);
    succeeds(&mut realm.command(alice, "topic create t --partitions 1 --replication-factor 2"));
    fs::write(kdc.path("input"), "one\n").unwrap();
    let input = fs::File::open(kdc.path("input")).unwrap();
    succeeds(realm.command(alice, "produce t").stdin(input));

    let (cache, consume) = ("sasl.mechanism=GSSAPI", "consume t --from-beginning --max-messages 1");
    fails(&mut realm.command(cache, consume), "Run kinit");
    fails(
        realm.command(cache, consume).env("KRB5CCNAME", "KCM:"),
        "KCM: isn't a file",
    );
    kdc.kinit("alice", &[]);
    assert_eq!(succeeds(&mut realm.command(cache, consume)), "one\n");

    let carol = format!(
        "sasl.kerberos.principal=carol\nsasl.kerberos.keytab={}",
        kdc.add("carol")
    );
    assert!(!succeeds(&mut realm.command(&carol, "topic list -o json")).contains("\"t\""));

    // The mirror's node has no krb5.conf and no keytab of its own.
    let target = Cluster::start(1).unwrap();
    let at_target = |settings: &str, line: &str| {
        let mut command = realm.command(settings, line);
        command.env_remove("KLAMM_COMMAND_CONFIG");
        command.env("KLAMM_BOOTSTRAP", target.bootstrap());
        command
    };
    let create = format!(
        "mirror create old --from {} --mirror-config client",
        realm.cluster.bootstrap()
    );
    fails(&mut at_target(cache, &create), "give it a keytab");
    succeeds(&mut at_target(alice, &create));
    succeeds(&mut at_target(alice, "mirror start old --wait"));
    assert_eq!(succeeds(&mut at_target(alice, consume)), "one\n");

    // With the service's ticket in the cache, a login needs no KDC.
    realm.kdc.kinit("alice", &["-S", SERVICE]);
    realm.kdc.stop();
    realm.logs_in(cache);
}

#[test]
fn a_new_key_of_each_cipher_works_at_once_and_the_log_names_a_missing_one() {
    let Some(realm) = Realm::start(1, "PLAINTEXT") else {
        return;
    };
    let (kdc, alice, keytab) = (&realm.kdc, &realm.alice, &realm.service_keytab);
    let rotate = |keytab: &str, cipher: &str| kdc.admin(&format!("ktadd -k {keytab} -e {cipher}:normal {SERVICE}"));
    let (list, elsewhere) = (|| realm.command(alice, "topic list"), kdc.path("elsewhere"));
    rotate(&elsewhere, "aes256-cts");
    realm.refuses(&mut list(), "needs key version 3, but the keytab has version 2");
    rotate(&elsewhere, "aes128-sha2");
    realm.refuses(&mut list(), "the ticket has the cipher aes128-cts-hmac-sha256-128");
    kdc.admin(&format!("set_string {SERVICE} session_enctypes aes256-cts"));
    rotate(keytab, "rc4-hmac");
    realm.refuses(&mut list(), "the cipher rc4-hmac is weak");
    kdc.admin(&format!("del_string {SERVICE} session_enctypes"));

    for cipher in ["aes128-cts", "aes256-cts", "aes128-sha2", "aes256-sha2"] {
        rotate(keytab, cipher);
        kdc.admin(&format!("ktadd -k {} -e {cipher}:normal alice", kdc.path("alice")));
        realm.logs_in(alice);
    }
    fs::write(keytab, b"\x05").unwrap();
    realm.logs_in(alice);
    realm.cluster.nodes()[0]
        .wait_for_log("its earlier keys stay in use", 60)
        .unwrap();
    fs::copy(kdc.path("alice"), keytab).unwrap();
    realm.refuses(
        &mut list(),
        "the keytab has no permitted AES key of kafka/127.0.0.1@HOME.TEST",
    );

    kdc.admin(&format!("ktadd -k {elsewhere} -e aes256-sha2:normal alice"));
    fails(&mut list(), "the keytab or the ticket is outdated");
}

#[test]
fn forged_foreign_and_replayed_tickets_are_refused() {
    let Some(realm) = Realm::start(1, "PLAINTEXT") else {
        return;
    };
    let (kdc, alice) = (&realm.kdc, &realm.alice);
    let forger = Kdc::start("HOME.TEST").unwrap();
    forger.add(SERVICE);
    let mut forged = realm.command(&with_keytab("alice", &forger.add("alice")), "topic list");
    realm.refuses(
        forged.env("KRB5_CONFIG", forger.path("krb5.conf")),
        "another KDC issued it",
    );

    let other_service = format!("{alice}\nsasl.kerberos.service.name=web");
    fails(
        &mut realm.command(&other_service, "topic list"),
        "the KDC doesn't know the service",
    );
    kdc.add("web/127.0.0.1");
    realm.refuses(
        &mut realm.command(&other_service, "topic list"),
        "the ticket is for web/127.0.0.1@HOME.TEST",
    );

    // The realms trust each other, but only bob has a rule.
    let far = Kdc::start("FAR.TEST").unwrap();
    for side in [kdc, &far] {
        side.admin("addprinc -pw shared krbtgt/HOME.TEST@FAR.TEST");
    }
    kdc.write_conf("both.conf", &[&far]);
    let from_far = |user: &str| {
        let mut command = realm.command(&with_keytab(&format!("{user}@FAR.TEST"), &far.add(user)), "acl list");
        command.env("KRB5_CONFIG", "both.conf");
        command
    };
    succeeds(&mut from_far("bob"));
    realm.refuses(&mut from_far("alice"), "give alice@FAR.TEST no user name");

    // A listener between the command and the node sends the first two requests of the login twice.
    let between = TcpListener::bind("127.0.0.1:0").unwrap();
    between.set_nonblocking(true).unwrap();
    let mut command = realm.command(alice, "topic list");
    command.env("KLAMM_BOOTSTRAP", between.local_addr().unwrap().to_string());
    let mut command = command.stderr(Stdio::null()).spawn().unwrap();
    let mut client = wait_until("the command", 60, || Ok(Some(between.accept()?.0))).unwrap();
    client.set_nonblocking(false).unwrap();
    let [mut first, mut second] = [(); 2].map(|()| TcpStream::connect(realm.cluster.bootstrap()).unwrap());
    let handshake = read_frame(&mut client);
    client.write_all(&call(&mut first, &handshake)).unwrap();
    let ticket = read_frame(&mut client);
    command.kill().unwrap();
    command.wait().unwrap();
    call(&mut second, &handshake);
    assert_eq!(call(&mut first, &ticket)[8..10], [0, 0]);
    assert_eq!(call(&mut second, &ticket)[8..10], SASL_AUTHENTICATION_FAILED);
    realm.cluster.nodes()[0]
        .wait_for_log("the login is a replay", 60)
        .unwrap();
}

/// Reads a frame, with its size.
fn read_frame(stream: &mut TcpStream) -> Vec<u8> {
    let mut size = [0; 4];
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    stream.read_exact(&mut size).unwrap();
    let mut frame = vec![0; u32::from_be_bytes(size) as usize];
    stream.read_exact(&mut frame).unwrap();
    [size.to_vec(), frame].concat()
}

fn call(stream: &mut TcpStream, request: &[u8]) -> Vec<u8> {
    stream.write_all(request).unwrap();
    read_frame(stream)
}
