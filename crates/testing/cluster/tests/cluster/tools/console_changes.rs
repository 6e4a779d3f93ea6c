//! Each dialog of the console has the same effect as the command line that it shows.
//!
//! Every step is made for two names: by the dialog for one, and by its command line in a shell for the other.

use std::process::Command;

use cluster::{Cluster, ClusterBuilder, ConsoleProcess, Reply, Visitor, klamm_binary, wait_until};

/// The names that stand for `NAME`. Both look like options.
const BY_DIALOG: &str = "-dialog";
const BY_SHELL: &str = "-shell";
const PASSWORD: &str = "open-sesame";
/// Text that a shell would change unless it is quoted well.
const ODD: &str = "-it's \"$HOME\" `x` \\ * ä <b>";
/// The fields of a description that differ between the two names anyway.
const VOLATILE: [&str; 4] = ["topicId", "sizeBytes", "Ms\"", "coordinator"];

// The commands that show the effects.
const TOPIC: &str = "klamm topic describe -o json -- NAME";
const RECORDS: &str =
    "klamm consume --from-beginning -e -o json -- NAME | sed -E 's/\"timestamp\":[0-9]+//' | LC_ALL=C sort";
/// With the default `--stuck-after`, the diagnosis would change as the records age.
const GROUP: &str = "klamm group describe --stuck-after 1h -o json -- NAME";
const USER: &str = "klamm kafka-configs --bootstrap-server $KLAMM_BOOTSTRAP --describe --user=NAME";
const ACLS: &str = "klamm acl list -o json -- NAME";

/// A dialog's query, its fields, and a command whose output it changes.
type Step = (&'static str, &'static [(&'static str, &'static str)], &'static str);

const CONFIRMED: &[(&str, &str)] = &[("confirmation", "NAME")];
#[rustfmt::skip]
const STEPS: [Step; 19] = [
    ("create-topic", &[("topic", "NAME"), ("partitions", "3"),
        ("retention.ms", "7d"), ("configs", "segment.bytes=50MB")], TOPIC),
    ("add-partitions&topic=NAME", &[("partitions", "7")], TOPIC),
    ("edit-config&topic=NAME&key=retention.ms", &[("value", "-1")], TOPIC),
    ("edit-config&topic=NAME", &[("key", "segment.bytes"), ("unset", "1")], TOPIC),
    ("produce&topic=NAME", &[("key", ODD), ("value", "-{\r\n\t'a'}"), ("headers", "a=b=c\r\n-d=")], RECORDS),
    ("produce&topic=NAME", &[("empty", "1"), ("partition", "5")], RECORDS),
    ("produce&topic=NAME", &[("key", "order-4711"), ("tombstone", "1")], RECORDS),
    ("reset-offsets&group=NAME", &[("to", "earliest")], GROUP),
    ("delete-offsets&group=NAME&topic=NAME", CONFIRMED, GROUP),
    ("delete-group&group=NAME", CONFIRMED, GROUP),
    ("empty-topic&topic=NAME", &[("partition", "5"), ("confirmation", "NAME")], TOPIC),
    ("empty-topic&topic=NAME", CONFIRMED, TOPIC),
    ("create-user", &[("user", "NAME"), ("password", PASSWORD), ("repeated", PASSWORD)], USER),
    ("add-acl", &[("user", "NAME"), ("purpose", "both"), ("topic", "or*"), ("group", ODD), ("id", "*")], ACLS),
    ("add-acl", &[("user", "NAME"), ("purpose", "deny"),
        ("resource", "or*"), ("READ", "1"), ("ALL", "1"), ("host", "::1")], ACLS),
    ("delete-acl&resource=or&type=TOPIC&pattern=PREFIXED&principal=User:NAME&host=*&operation=READ&permission=ALLOW",
        &[], ACLS),
    ("delete-user&user=NAME", CONFIRMED, USER),
    ("delete-topic&topic=NAME", CONFIRMED, TOPIC),
    ("undelete-topic&topic=NAME", &[("configs", "retention.ms=9d"), ("replace", "1")], TOPIC),
];

/// Runs a line in a shell, with the password as its input. Returns its output, or its error.
fn shell(cluster: &Cluster, line: &str) -> Result<String, String> {
    let script = format!("klamm() {{ \"$BINARY\" \"$@\" <<< {PASSWORD}; }}; {line}");
    let mut bash = Command::new("bash");
    bash.env("BINARY", klamm_binary().unwrap());
    bash.env("KLAMM_BOOTSTRAP", cluster.bootstrap());
    let output = bash.args(["-c", &script]).output().unwrap();
    let [printed, error] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    if output.status.success() {
        Ok(printed)
    } else {
        Err(error)
    }
}

/// What `probe` shows for a name, without the name. Empty if there is no such thing.
fn state(cluster: &Cluster, probe: &str, name: &str) -> String {
    let printed = shell(cluster, &probe.replace("NAME", name)).unwrap_or_default();
    let lines = printed
        .lines()
        .filter(|line| !VOLATILE.iter().any(|key| line.contains(key)));
    Vec::from_iter(lines).join("\n").replace(name, "NAME")
}

fn post(visitor: &mut Visitor, (query, fields, _): Step, name: &str, is_applied: bool) -> Reply {
    let values = Vec::from_iter(fields.iter().map(|(key, value)| (*key, value.replace("NAME", name))));
    let fields = Vec::from_iter(values.iter().map(|(key, value)| (*key, value.as_str())));
    let path = format!("/topics?do={}", query.replace("NAME", name));
    let send = if is_applied { Visitor::change } else { Visitor::post };
    let reply = send(visitor, &path, &fields).unwrap();
    assert!(!reply.body.contains(PASSWORD), "{query}");
    reply
}

/// The command line in a dialog's preview.
fn command_in(cluster: &Cluster, reply: &Reply) -> String {
    let (_, preview) = reply.body.split_once("id=\"preview\"").expect(&reply.body);
    let (_, rest) = preview.split_once("data-copy=\"").expect(preview);
    let entities = [("&quot;", "\""), ("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
    let line = rest.split('"').next().unwrap().to_owned();
    let line = entities.iter().fold(line, |line, (from, to)| line.replace(from, to));
    assert!(line.contains(&format!(" -b {}", cluster.bootstrap())), "{line}");
    line
}

#[test]
fn each_dialog_does_what_its_command_line_does() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let builder = ClusterBuilder::new(1).property("authorizer.class.name", authorizer);
    let cluster = builder.property("super.users", "User:ANONYMOUS").start().unwrap();
    let console = ConsoleProcess::start(&cluster.bootstrap(), &["--write"]).unwrap();
    let mut visitor = console.visitor();
    for step @ (query, _, probe) in STEPS {
        if query.starts_with("reset-offsets") || query.starts_with("delete-group") {
            for name in [BY_DIALOG, BY_SHELL] {
                let line = format!("klamm group reset-offsets --topic={name} --to-latest --execute -- {name}");
                shell(&cluster, &line).unwrap();
            }
        }
        let before = state(&cluster, probe, BY_SHELL);
        let line = command_in(&cluster, &post(&mut visitor, step, BY_SHELL, false));
        assert_eq!(state(&cluster, probe, BY_SHELL), before, "the preview of {query}");
        shell(&cluster, &line).expect(&line);
        let applied = post(&mut visitor, step, BY_DIALOG, true);
        assert_eq!(applied.status, 303, "{query}: {}", applied.body);
        wait_until(&format!("the same effect of {query} and {line}"), 30, || {
            let [one, other] = [BY_DIALOG, BY_SHELL].map(|name| state(&cluster, probe, name));
            anyhow::ensure!(one == other && one != before, "dialog: {one}\nshell: {other}");
            Ok(Some(()))
        })
        .unwrap();
        if query.starts_with("delete-acl") {
            let left = state(&cluster, probe, BY_DIALOG).matches("principal").count();
            assert_eq!(left, 8, "seven ACLs of the roles and two denials, less one");
        }
    }
}
