//! A yes on the terminal applies only to the topic that the question was about.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Command, ExitStatus, Stdio};

use cluster::{Cluster, ClusterBuilder, TopicSpec, klamm_binary};
use rustix::fs::{Mode, OFlags, open};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};

/// Runs a command on a terminal. Its question waits for `meanwhile`, and is then answered with yes.
pub(super) fn confirm_after(cluster: &Cluster, arguments: &[&str], meanwhile: impl FnOnce()) -> ExitStatus {
    let mut operator = File::from(openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap());
    grantpt(&operator).unwrap();
    unlockpt(&operator).unwrap();
    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
    let terminal = open(ptsname(&operator, Vec::new()).unwrap(), flags, Mode::empty()).unwrap();
    let mut child = Command::new(klamm_binary().unwrap())
        .args(arguments)
        .env("KLAMM_BOOTSTRAP", cluster.bootstrap())
        .stdin(terminal.try_clone().unwrap())
        .stderr(terminal)
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let screen = BufReader::new(operator.try_clone().unwrap());
    let mut lines = screen.lines().map_while(Result::ok);
    assert!(lines.any(|line| line.contains("(y/n)")), "{arguments:?} didn't ask");
    meanwhile();
    operator.write_all(b"y\n").unwrap();
    lines.for_each(drop);
    child.wait().unwrap()
}

#[test]
fn a_topic_that_is_created_again_during_the_question_keeps_its_records() {
    let cluster = ClusterBuilder::new(1).start().unwrap();
    let run = |arguments: &[&str]| {
        let output = cluster.klamm(&[arguments, &["--timeout=60s"]].concat()).unwrap();
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let create_with = |value| {
        cluster.create_topic(&TopicSpec::new("t", 1, 1)).unwrap();
        run(&["produce", "t", value]);
    };
    let records = || run(&["consume", "t", "--from-beginning", "-e"]);
    create_with("old");
    let empty = ["topic", "empty", "t", "--timeout=60s"];
    let outdated = confirm_after(&cluster, &empty, || {
        run(&["topic", "delete", "t"]);
        create_with("new");
    });
    assert!(!outdated.success());
    assert_eq!(records().trim(), "new");
    assert!(confirm_after(&cluster, &empty, || ()).success());
    assert_eq!(records(), "");

    // A purge asks, because the first topic is still kept.
    let outdated = confirm_after(&cluster, &["topic", "delete", "t", "--purge", "--timeout=60s"], || {
        run(&["topic", "delete", "t"]);
        create_with("newest");
    });
    assert!(outdated.success());
    assert_eq!(records().trim(), "newest");
    assert_eq!(run(&["topic", "list", "--deleted", "-o", "json"]).trim(), "[]");

    // A purge of a running topic asks, too.
    let purge = ["topic", "delete", "t", "--purge", "--timeout=60s"];
    assert!(confirm_after(&cluster, &purge, || assert_eq!(records().trim(), "newest")).success());
}
