//! `klamm export` and `klamm apply` on real nodes, with the file of the manual.

use std::fs;

use cluster::{Cluster, ClusterBuilder, TopicSpec};

use super::questions::confirm_after;
use crate::pages::blocks;

const PAGE: &str = include_str!("../../../../../../docs/reference/topics-as-code.md");

/// The command's standard output. The exit code must be `code`, and both outputs together must have `text`.
#[track_caller]
fn says(cluster: &Cluster, line: &str, code: i32, text: &str) -> String {
    let output = cluster
        .klamm(&Vec::from_iter(line.split(' ').chain(["--timeout=60s"])))
        .unwrap();
    let [out, errors] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
    assert!(
        output.status.code() == Some(code) && format!("{out}{errors}").contains(text),
        "{line}: {}\n{out}{errors}",
        output.status
    );
    out
}

#[test]
fn a_cluster_follows_its_file_and_a_risk_needs_its_own_consent() {
    let cluster = ClusterBuilder::new(1)
        .property(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .property("super.users", "User:ANONYMOUS")
        .start()
        .unwrap();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("team.yaml");
    let apply = |file: &str, options: &str, code, text: &str| {
        fs::write(&path, file).unwrap();
        says(
            &cluster,
            format!("apply {} {options}", path.display()).trim_end(),
            code,
            text,
        )
    };
    let export = || says(&cluster, "export", 0, "");
    for name in ["payments.old", "payments.app-store", "shop"] {
        cluster.create_topic(&TopicSpec::new(name, 1, 1)).unwrap();
    }
    let (file, before) = (blocks(PAGE, "yaml")[0].trim_start(), export());

    // Each of these fails before its first change, which is the policy.
    apply(file, "--dry-run", 3, "+ topic payments.orders");
    apply(file, "", 1, "add --yes");
    apply(
        &file.replace("retention.ms", "retention.sm"),
        "-y",
        1,
        "team.yaml:9: unknown configuration retention.sm; did you mean retention.ms?",
    );
    apply(
        &file.replace("factor: 1", "factor: 2"),
        "-y",
        1,
        "team.yaml:5: creating topic payments.orders failed",
    );
    apply(
        &file.replace("partitions: 6", "partitions: 25"),
        "-y",
        1,
        "team.yaml:5: topic payments.orders would break",
    );
    apply(file, "--prune -y", 1, "add --accept-lost-records");
    assert_eq!(export(), before);

    // This leaves what an interrupted run would.
    apply(
        &file[..file.find("user-groups:").unwrap()],
        "-y",
        0,
        "--prune would delete 1 item",
    );
    assert!(!apply(file, "-y", 0, "applied 4 changes").contains("topic"));
    let exported = export();
    for text in [
        "retention.ms: 2592000000",
        "deny: User:intern",
        "- bob",
        "rate: 10485760",
        "max-partitions: 24",
    ] {
        assert!(exported.contains(text), "{exported}");
    }
    apply(
        &format!("claims: ['*']\n{exported}"),
        "--dry-run --prune",
        0,
        "nothing to change",
    );
    apply(&exported, "--prune", 1, "no file has any");

    // The policy changes before the topic does.
    let file = &file
        .replace("partitions: 6", "partitions: 25")
        .replace("partitions: 24", "partitions: 25");
    apply(file, "-y", 0, "~ partitions: 6 -> 25");

    says(&cluster, "produce payments.orders old", 0, "");
    apply(&file.replace("30d", "1h"), "--dry-run", 3, "records older than 60 min");
    apply(&file.replace("30d", "31d"), "-y", 0, "applied 1 change");
    apply(&file.replace("retention.ms: 30d", ""), "-y", 1, "! removes records");
    apply(
        &file.replace("cleanup.policy: compact", ""),
        "-y",
        1,
        "--accept-lost-records",
    );
    let file = &file.replace("30d", "31d").replace("User:intern", "User:guest");
    apply(file, "--prune -y --accept-lost-records", 1, "add --accept-open-access");

    // A yes is for the topic that was there during the question.
    let asked = [
        "apply",
        path.to_str().unwrap(),
        "--prune",
        "--accept-lost-records",
        "--accept-open-access",
        "--timeout=60s",
    ];
    let outdated = confirm_after(&cluster, &asked, || {
        says(&cluster, "topic delete payments.old", 0, "");
        cluster.create_topic(&TopicSpec::new("payments.old", 1, 1)).unwrap();
    });
    assert!(!outdated.success() && export().contains("payments.old"));
    assert!(confirm_after(&cluster, &asked, || ()).success());
    let exported = export();
    assert!(
        exported.contains("payments.app-store") && exported.contains("shop"),
        "{exported}"
    );
    assert!(
        !exported.contains("payments.old") && !exported.contains("intern"),
        "{exported}"
    );
    apply(file, "--prune --dry-run -o json", 0, "[]");
}
