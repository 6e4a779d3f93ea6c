//! `klamm server --check`, directly and through the container's entry point.

use std::net::TcpListener;
use std::os::unix::fs::symlink;
use std::process::Command;

use cluster::klamm_binary;

const ENTRY_POINT: &str = include_str!("../../../../../../deploy/docker/root/etc/kafka/docker/entrypoint");

/// Runs the entry point for a node whose ports are taken. Returns the exit code and the output.
fn check(words: &[&str], changes: &[(&str, &str)]) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().unwrap();
    let binary = klamm_binary().unwrap().canonicalize().unwrap();
    symlink(binary, folder.path().join("klamm")).unwrap();
    let taken = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [client, controller] = taken.each_ref().map(|socket| socket.local_addr().unwrap());
    let data = folder.path().join("data");
    let output = Command::new("/bin/bash")
        .args(["-c", ENTRY_POINT, "entrypoint"])
        .args(words)
        .env_clear()
        .env("PATH", folder.path())
        .env("KAFKA_NODE_ID", "1")
        .env("KAFKA_PROCESS_ROLES", "broker,controller")
        .env(
            "KAFKA_LISTENERS",
            format!("PLAINTEXT://{client},CONTROLLER://{controller}"),
        )
        .env("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER")
        .env("KAFKA_CONTROLLER_QUORUM_VOTERS", format!("1@{controller}"))
        .env("KAFKA_LOG_DIRS", &data)
        .envs(changes.iter().copied())
        .output()
        .unwrap();
    assert!(!data.exists());
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code(), text)
}

#[test]
fn settings_are_checked_without_ports_or_data() {
    let unit = [("KAFKA_LOG_RETENTION_HOURS", "7d")];
    let console = [("KLAMM_CONSOLE_LISTENER", "0.0.0.0:9680")];
    let keystore = [
        (
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP",
            "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
        ),
        ("KAFKA_SSL_KEYSTORE_TYPE", "PEM"),
        ("KAFKA_SSL_KEYSTORE_LOCATION", "/missing/node.pem"),
    ];
    for words in [&["server", "--check"][..], &["--check"][..]] {
        for (changes, expected, reason) in [
            (&[][..], 0, "the settings of node 1 are valid"),
            (&unit[..], 1, "invalid value 7d"),
            (&console[..], 1, "beyond loopback the console needs TLS"),
            (&keystore[..], 1, "/missing/node.pem"),
        ] {
            let (code, text) = check(words, changes);
            assert!(
                code == Some(expected) && text.contains(reason),
                "{words:?} {changes:?}: {text}"
            );
        }
    }
}
