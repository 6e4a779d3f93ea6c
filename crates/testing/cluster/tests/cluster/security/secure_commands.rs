//! The operator's commands and Kafka's tools against `klamm dev --secure`.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use cluster::{klamm_binary, wait_until};
use serde_json::Value;

const ADMIN: &str = "klamm-data/security/client.properties";
const MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";
/// The prefix of every password in this test.
const PASSWORD: &str = "open-sesame";

/// A running `klamm dev --secure`. It stops when this is dropped.
struct Dev<'a> {
    folder: &'a Path,
    process: Child,
    bootstrap: String,
    /// The HTTP address of node 1.
    http: String,
}

/// A running command, with the files that capture its output. The process is killed when this value is dropped.
struct Running {
    process: Child,
    files: [tempfile::NamedTempFile; 2],
}

impl<'a> Dev<'a> {
    fn start(folder: &'a Path, session_ms: u32) -> Self {
        let mut process = Command::new(klamm_binary().unwrap())
            .args("dev --secure --free-ports --quiet --stop-with-stdin".split(' '))
            .arg("--override=offsets.topic.num.partitions=1")
            .arg(format!("--override=connections.max.reauth.ms={session_ms}"))
            .current_dir(folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let [bootstrap, metrics, config] = ["bootstrap.servers=", "metrics=http://", "command.config="]
            .map(|key| lines.next().unwrap().unwrap().strip_prefix(key).unwrap().to_owned());
        assert!(config.ends_with(ADMIN));
        let registry = lines.next().unwrap().unwrap();
        assert!(registry.starts_with("schema.registry.url=https://127.0.0.1:"));
        Self {
            folder,
            process,
            bootstrap,
            http: metrics.replace("/metrics", ""),
        }
    }

    fn spawn(&self, line: &str) -> Running {
        let files = [(); 2].map(|()| tempfile::NamedTempFile::new().unwrap());
        let process = Command::new(klamm_binary().unwrap())
            .args(line.split(' '))
            .args(["--bootstrap-server", &self.bootstrap])
            .env("KLAMM_COMMAND_CONFIG", ADMIN)
            .envs(
                line.contains("by-jaas")
                    .then_some(("KAFKA_OPTS", "-Djava.security.auth.login.config=jaas")),
            )
            .current_dir(self.folder)
            .stdin(Stdio::piped())
            .stdout(File::create(&files[0]).unwrap())
            .stderr(File::create(&files[1]).unwrap())
            .spawn()
            .unwrap();
        Running { process, files }
    }

    /// The standard output of a successful command.
    #[track_caller]
    fn run(&self, line: &str, input: &str) -> String {
        let mut running = self.spawn(line);
        running.write(input);
        running.end(0, "")
    }

    #[track_caller]
    fn says(&self, line: &str, code: i32, text: &str) {
        self.spawn(line).end(code, text);
    }

    /// Writes the administrator's properties to `file`, with these lines in place of those that contain `without`.
    fn write_config(&self, file: &str, without: &str, lines: &str) {
        let admin = fs::read_to_string(self.folder.join(ADMIN)).unwrap();
        let kept: String = admin
            .split_inclusive('\n')
            .filter(|line| !line.contains(without))
            .collect();
        fs::write(self.folder.join(file), kept + lines).unwrap();
    }

    fn write_login(&self, file: &str, user: &str, password: &str, more: &str) {
        let login = format!("sasl.jaas.config={MODULE} username=\"{user}\" password=\"{password}\" {more};");
        self.write_config(file, "sasl.jaas.config", &login);
    }

    /// The number of successful re-authentications at node 1.
    fn reauthentications(&self) -> f64 {
        let (mut stream, mut page) = (TcpStream::connect(&self.http).unwrap(), String::new());
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        stream.read_to_string(&mut page).unwrap();
        let lines = page
            .lines()
            .filter(|line| line.starts_with("klamm_") && line.contains("=\"reauthentication\""));
        lines
            .map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap())
            .sum()
    }
}

impl Drop for Dev<'_> {
    fn drop(&mut self) {
        // `wait` closes the process's stdin, which makes `klamm dev` stop.
        let _ = self.process.wait();
    }
}

impl Running {
    fn write(&mut self, input: &str) {
        self.process
            .stdin
            .as_mut()
            .unwrap()
            .write_all(input.as_bytes())
            .unwrap();
    }

    fn output(&self) -> [String; 2] {
        self.files.each_ref().map(|file| fs::read_to_string(file).unwrap())
    }

    /// Closes the command's stdin and waits for its exit. Asserts that the exit code is `code`, and that the output
    /// contains `text` and no password. Returns the standard output.
    #[track_caller]
    fn end(mut self, code: i32, text: &str) -> String {
        drop(self.process.stdin.take());
        let status = wait_until("the command's end", 60, || Ok(self.process.try_wait()?));
        let [out, errors] = self.output();
        let all = format!("{out}{errors}");
        assert_eq!(status.ok().and_then(|status| status.code()), Some(code), "{all}");
        assert!(all.contains(text) && !all.contains(PASSWORD), "{all}");
        out
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

#[test]
fn commands_work_on_a_secured_cluster_and_name_refusals() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::start(folder.path(), 0);
    dev.run("kafka-topics --create --topic orders --replica-assignment 1", "");
    users(&dev);
    reused_name(&dev);
    acls(&dev);
    tokens(&dev);
    wrong_logins(&dev);
    drop(dev);
    reauthentication(&Dev::start(folder.path(), 1_500));
}

fn reused_name(dev: &Dev<'_>) {
    dev.run("user create carol", "first\n");
    dev.write_login("carol", "carol", "first", "");
    dev.run("acl allow carol alter --cluster", "");
    dev.run("acl deny carol read --topic salaries", "");
    dev.says("user delete carol --command-config carol", 1, "log in as another user");
    dev.run("user delete carol --keep-acls", "");
    dev.says("user create carol", 1, "already has 1 ACL");
    dev.run("user create carol --keep-acls", "second\n");
    dev.says("user delete carol", 0, "removed ALLOW User:carol ALTER");
    dev.run("user create carol", "third\n");
    dev.says("acl check carol alter --cluster", 1, "denied");
    dev.run("user delete carol", "");
    dev.run("acl remove carol --deny", "");
}

fn users(dev: &Dev<'_>) {
    dev.run("user create alice", "first\n");
    dev.says("user create alice", 1, "exists already");
    dev.run("user passwd alice", PASSWORD);
    dev.write_login("alice", "alice", PASSWORD, "");
    let listed: Value = serde_json::from_str(&dev.run("user list -o json", "")).unwrap();
    assert_eq!(listed[1]["name"], "alice");
    assert_eq!(listed[1]["credentials"].as_array().unwrap().len(), 2);

    let add =
        format!("kafka-configs --alter --user bob --add-config SCRAM-SHA-512=[iterations=4100,password={PASSWORD}]");
    dev.says(
        &format!("{add} --command-config alice"),
        1,
        "ClusterAuthorizationException",
    );
    dev.says(&add, 0, "Completed updating config for user bob.");
    dev.says(
        "kafka-configs --describe --user bob",
        0,
        "'bob' are SCRAM-SHA-512=iterations=4100\n",
    );
    dev.write_config("by-jaas", "sasl.", "sasl.mechanism=SCRAM-SHA-512");
    let jaas = format!("KafkaClient {{ {MODULE} username=bob password=\"{PASSWORD}\"; }};");
    fs::write(dev.folder.join("jaas"), jaas).unwrap();
    dev.says("kafka-cluster cluster-id --config by-jaas", 0, "Cluster ID");
    dev.run("kafka-configs --alter --user bob --delete-config SCRAM-SHA-512", "");
    dev.says("kafka-cluster cluster-id --config by-jaas", 1, "invalid credentials");
}

fn acls(dev: &Dev<'_>) {
    dev.says(
        "group describe g --command-config alice",
        1,
        "or you may not describe it",
    );
    dev.says(
        "produce orders refused --command-config alice",
        1,
        "TOPIC_AUTHORIZATION_FAILED",
    );
    dev.run("acl allow alice describe --topic orders", "");
    dev.says("produce orders refused --command-config alice", 1, "authoriz");
    dev.run(
        "kafka-acls --add --allow-principal User:alice --producer --consumer --topic orders --group g",
        "",
    );
    assert_eq!(
        dev.run("kafka-acls --list --group g", ""),
        "Current ACLs for resource `ResourcePattern(resourceType=GROUP, name=g, patternType=LITERAL)`:\n\
         \t(principal=User:alice, host=*, operation=READ, permissionType=ALLOW)\n\n"
    );
    dev.run("kafka-console-producer --topic orders --producer.config alice", "one\n");
    dev.run("produce orders two --acks 0 --command-config alice", "");
    dev.says(
        "kafka-console-consumer --topic orders --group g --from-beginning --max-messages 2 --consumer.config alice",
        0,
        "one\ntwo\n",
    );

    dev.says(
        "consume orders -g other --command-config alice",
        1,
        "needs READ on the group",
    );

    dev.run("acl deny * read --topic ord*", "");
    dev.says(
        "acl check alice read -t orders",
        1,
        "denied: DENY User:* READ on TOPIC ord*",
    );
    dev.says(
        "consume orders --from-beginning --command-config alice",
        1,
        "Topic authorization failed",
    );
    dev.says("acl remove * --deny", 0, "removed 1 ACL");
    dev.says("acl check alice read -t orders", 0, "allowed: ALLOW User:alice READ");
    dev.run("kafka-acls --remove --group g", "y\n");
    dev.run("acl allow alice describe --cluster", "");
    dev.run("topic create hidden -p 1 -r 1", "");
    dev.says("transaction find-hanging", 0, "no hanging transactions");
    dev.says(
        "cluster describe --command-config alice",
        1,
        "couldn't check the topics that this user can't see",
    );
    dev.says(
        "transaction find-hanging --command-config alice",
        1,
        "the search is incomplete",
    );
    assert_eq!(dev.run("acl list --group g -o json --command-config alice", ""), "[]\n");
    dev.says("bench produce -n 1000 -p 1 -r 1", 0, "relay");
}

fn tokens(dev: &Dev<'_>) {
    let tool = "kafka-delegation-tokens --command-config alice";
    let created = dev.run(&format!("{tool} --create --max-life-time-period -1"), "");
    let row = created.lines().last().unwrap();
    let [id, hmac, owner] = [0, 1, 2].map(|at| row.split_whitespace().nth(at).unwrap());
    assert_eq!(owner, "User:alice");
    dev.says(&format!("{tool} --describe"), 0, row);
    dev.write_login("token", id, hmac, "tokenauth=true");
    dev.says("consume orders --from-beginning -n 1 --command-config token", 0, "one");
    let renew = format!("{tool} --renew --hmac {hmac} --renew-time-period -1");
    dev.says(&renew, 0, "Completed renew");
    dev.run(&format!("{tool} --expire --hmac {hmac} --expiry-time-period -1"), "");
    dev.says(&renew, 1, "DelegationTokenNotFoundException");
}

fn wrong_logins(dev: &Dev<'_>) {
    dev.write_login("wrong", "alice", &format!("{PASSWORD}!"), "");
    dev.write_config("untrusting", "truststore", "");
    let health = format!("healthcheck --url http://{}/readyz", dev.http);
    dev.run(&health, "");
    // With a group, the console consumer connects only through librdkafka, so it tests librdkafka's errors.
    for command in [
        "produce orders",
        "kafka-console-consumer --topic orders --group g",
        &health,
    ] {
        dev.says(&format!("{command} --command-config wrong"), 1, "invalid credentials");
        dev.says(&format!("{command} --command-config untrusting"), 1, "certificate");
    }
}

/// Tests re-authentication on a restarted `klamm dev`. The user, the ACLs and the certificates were created before the
/// restart.
fn reauthentication(dev: &Dev<'_>) {
    let consumer = dev.spawn("consume orders --from-beginning --command-config alice");
    let mut producer = dev.spawn("produce orders --command-config alice");
    let mut sent = "one\ntwo\n".to_owned();
    let renewed = wait_until("re-authentications", 60, || {
        let line = format!("{}\n", sent.len());
        producer.write(&line);
        sent += &line;
        Ok((dev.reauthentications() >= 4.0).then_some(()))
    });
    producer.end(0, "");
    renewed.unwrap();
    wait_until("all records", 60, || {
        Ok((consumer.output()[0].len() >= sent.len()).then_some(()))
    })
    .unwrap();
    dev.run("user delete alice --keep-acls", "");
    assert_eq!(consumer.end(1, "invalid credentials"), sent);
}
