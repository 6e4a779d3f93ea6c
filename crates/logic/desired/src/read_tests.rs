use access::{Acl, Operation, PatternType, Permission, ResourceType};
use metadata::proto::Policy;

use crate::{Entity, Files, Section, State, Topic, Values, write};

pub(crate) fn read(texts: &[&str]) -> Files {
    let mut files = Files::new(|_, value| Ok(value.replace("7d", "604800000")));
    for (text, name) in texts.iter().zip(["a.yaml", "b.yaml"]) {
        files.read(name, text);
    }
    files
}

pub(crate) fn state(text: &str) -> State {
    let files = read(&[text]);
    assert_eq!(files.problems, [], "{text}");
    files.state
}

fn problems(texts: &[&str]) -> String {
    Vec::from_iter(read(texts).problems.iter().map(ToString::to_string)).join("\n")
}

#[test]
fn a_file_means_the_same_however_it_is_typed() {
    let plain = "topics:\n  no:\n    partitions: 2\n    config:\n      retention.ms: 604800000\n      preallocate: true\n      \
                 cleanup.policy: compact,delete\n  007:\n";
    let expected = state(plain);
    assert!(expected.topics.keys().eq(["007", "no"]));
    assert_eq!(expected.topics["no"].config["preallocate"], "true");
    for text in [
        &plain.replace('\n', "\r\n"),
        &plain.replace('\n', " \t\n"),
        &plain
            .replace("compact,delete", "[compact, delete]")
            .replace("604800000", "7d"),
        &format!(
            "# ours\n---\n{}...\n---\n",
            plain.replace("  007:", "---\ntopics:\n  '007': ~")
        ),
        r#"{"topics": {"007": {}, "no": {"partitions": "2", "config":
            {"retention.ms": "604800000", "preallocate": true, "cleanup.policy": "compact,delete"}}}}"#,
        "x-usual: &usual {retention.ms: 1, preallocate: true}
topics:
  no: {partitions: 2, config: {retention.ms: 7d, <<: *usual, cleanup.policy: 'compact,delete'}}
  !!str 007:",
    ] {
        assert_eq!(state(text), expected, "{text}");
    }
}

#[test]
fn an_error_names_the_file_the_line_and_the_cause() {
    for (text, expected) in [
        ("", "a.yaml:1: the file is empty"),
        ("# topics:\n---\n", "a.yaml:1: the file is empty"),
        ("\ntopcs: {}", "a.yaml:2: unknown key \"topcs\"; did you mean topics?"),
        (
            "topics:\n  t:\n    replicationFactor: 1",
            ":3: unknown key \"replicationFactor\"; did you mean replication-factor?",
        ),
        (
            "topics:\n  t:\n    retention.ms: 1",
            "valid here: partitions, replication-factor, config",
        ),
        ("topics:\n  t:\n    partitions:\n  u:", ":3: partitions has no value"),
        ("topics:\n  t: {partitions: 1.5}", ":2: partitions takes a whole number"),
        ("topics:\n  t: {partitions: -1}", ":2: partitions is at least 1"),
        (
            "topics:\n  t:\n    config:\n      retention.ms=7d",
            ":3: config takes `key: value` lines",
        ),
        (
            "topics:\n  - name: t",
            ":1: topics takes `key: value` lines, not a list",
        ),
        ("topics:\n  t:\n  t:", ":3: t is already in line 2"),
        ("topics:\n  t:\n---\ntopics:\n  t:", ":5: t is already in a.yaml:2"),
        ("topics:\n\tt: {}", ":2: this isn't valid YAML"),
        ("topics:\n  t:\n\t  partitions: 1", "not with tabs"),
        ("topics:\n  a b:", ":2: topic name 'a b' is illegal"),
        ("topics:\n  _schemas:", "internal topic"),
        ("topics:\n  t: !include t.yaml", ":2: tags aren't supported"),
        ("topics: {}\n\0\nacls: []", ":2:"),
        ("user-groups: {g: [ann\u{a0}]}", "no-break"),
        ("topics:\n  t:\n    partitions:\u{a0}1\n    config: {}", "no-break"),
        ("claims: [pay]", "as in pay*"),
        ("claims:\n  - *\n", "in quotes"),
        ("acls:\n  - allow: “ann”", ":2: typographic quotes"),
        (
            "acls:\n  - {allow: a, operations: raed, topic: t}",
            ":2: unknown operation \"raed\"",
        ),
        ("acls:\n  - {allow: a, deny: a}", "either allow or deny"),
        (
            "acls:\n  - {allow: a, operations: all, topic: t, group: g}",
            "one type of resource",
        ),
        (
            "acls:\n  - {allow: a, operations: all, cluster: false}",
            "`cluster: true`",
        ),
        ("acls:\n  - {allow: a, topic: t}", "needs operations"),
        ("quotas:\n  - {producer_byte_rate: 1}", "quotas need a user"),
        ("quotas:\n  - {user: a, producer_byte_rate: 0}", "above 0"),
        (
            "quotas:\n  - {user: a}\n  - {user: a}",
            ":3: this entry is already in a.yaml:2",
        ),
        ("user-groups: {g: ['*']}", "isn't '*'"),
        ("a: &a [*a]", "alias"),
    ] {
        let found = problems(&[text]);
        assert!(found.contains(expected), "{text:?}: {found}");
    }
    let found = problems(&["topics:\n  t:\n  u: 1", "\ntopics:\n  t:"]);
    assert!(
        found.starts_with("a.yaml:3: ") && found.ends_with("\nb.yaml:3: t is already in a.yaml:2"),
        "{found}"
    );
}

#[test]
fn aliases_and_nesting_are_bounded() {
    let chain = |width: usize| {
        let line = |n: usize| format!("x-{}: &a{} [{}]\n", n + 1, n + 1, format!("*a{n}, ").repeat(width));
        format!("x-0: &a0 a\n{}", String::from_iter((0..40).map(line)))
    };
    assert!(problems(&[&chain(9)]).contains("a.yaml:8: with its aliases expanded"));
    assert!(problems(&[&chain(1)]).contains("with its aliases expanded"));
    assert!(problems(&[&format!("x-a: {}{}", "[".repeat(99), "]".repeat(99))]).contains("too deeply"));
}

#[test]
fn an_export_reads_back_as_the_same_state() {
    let mut all = State {
        sections: Section::ALL.into(),
        ..State::default()
    };
    assert_eq!(state(&write(&all)), all);
    for name in ["no", "007", "null", "1e3", "-", "a.b"] {
        let config = [
            ("retention.ms", "-1"),
            ("cleanup.policy", ""),
            ("other", "a, b: #c"),
            ("x", "007"),
        ];
        let topic = Topic {
            partitions: Some(3),
            replication_factor: (name != "no").then_some(2),
            config: config.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        };
        all.topics.insert(name.to_owned(), topic);
    }
    let names = [
        "~",
        "a*",
        "**",
        "true",
        "a:",
        " a ",
        "“a”",
        "CN=a\\, b,O=\"c\"",
        "\u{1b}\n\u{85}\u{2028}\u{feff}大",
        "<<",
    ];
    for (name, &resource_type) in names
        .into_iter()
        .chain(["*"])
        .flat_map(|it| ResourceType::VALUES.iter().map(move |kind| (it, kind)))
    {
        for (&pattern_type, &permission) in PatternType::VALUES.iter().zip(Permission::VALUES) {
            let is_cluster = resource_type == ResourceType::Cluster;
            all.acls
                .extend([Operation::All, Operation::DescribeConfigs].map(|operation| Acl {
                    resource_name: if is_cluster { "kafka-cluster" } else { name }.to_owned(),
                    resource_type,
                    pattern_type,
                    principal: format!("User:{name}"),
                    host: name.to_owned(),
                    operation,
                    permission,
                }));
        }
    }
    for name in names.map(str::to_owned) {
        all.user_groups
            .insert(name.clone(), [name.clone(), "ann".to_owned()].into());
        let entity = Entity::from([("user".to_owned(), Some(name)), ("client-id".to_owned(), None)]);
        all.quotas.insert(
            entity,
            Values::from([("request_percentage".to_owned(), "12.5".to_owned())]),
        );
    }
    for prefix in ["", "pay."].map(str::to_owned) {
        let policy = Policy {
            prefix: prefix.clone(),
            min_replicas: Some(1),
            min_insync_replicas: Some(2),
            max_partitions: Some(3),
            max_total_partitions: Some(0),
            max_retention_ms: Some(u64::MAX),
            forbidden_settings: vec!["a".to_owned(), "cleanup.policy=compact,delete".to_owned()],
            max_bytes: Some(6),
        };
        all.policies.insert(prefix, policy);
    }
    let text = write(&all);
    assert!(!text.contains(|it: char| it != '\n' && types::shell::is_control(it)));
    assert!(
        text.contains("\n  \"no\":\n") && text.contains("retention.ms: -1\n"),
        "{text}"
    );
    assert_eq!(state(&text), all);
}
