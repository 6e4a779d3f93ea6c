//! LOGIN-5, in a process whose panic hook ends it, as in a node.

#![cfg(test)]

#[path = "fuzz/stranger.rs"]
mod stranger;

use std::process::Command;
use std::sync::Arc;

use stranger::{Node, frame, login};

const AUTHORIZER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:n";
const SURVIVED: &str = "the process has survived the logins";
const ENDED: i32 = 70;

#[test]
fn only_a_panic_outside_a_login_ends_the_process() {
    let child = Command::new(std::env::current_exe().unwrap())
        .args([
            "--exact",
            "panics_in_logins_and_then_elsewhere",
            "--ignored",
            "--nocapture",
        ])
        .output()
        .unwrap();
    assert!(String::from_utf8_lossy(&child.stdout).contains(SURVIVED), "{child:?}");
    assert_eq!(child.status.code(), Some(ENDED));
}

#[test]
#[ignore = "it ends its process, so the test above runs it"]
fn panics_in_logins_and_then_elsewhere() {
    // An exit stands for the abort, which could leave a core file.
    login::set_panic_hook(|panic| {
        println!("{panic}");
        std::process::exit(ENDED);
    });
    let mut node = Node::new(AUTHORIZER);
    let (panics, counted) = std::sync::mpsc::sync_channel(2);
    // SCRAM and the admission of a node read the metadata, and PLAIN doesn't.
    node.images = Arc::new(move || {
        panics.try_send(()).unwrap();
        panic!("a bug in a login")
    });
    assert!(!node.logs_in(&login(1, "SCRAM-SHA-256", &[b"n,,n=first,r=nonce"])));
    assert!(!node.admits(&[b"NODE", &frame(b"+")[..]].concat()));
    assert_eq!(counted.try_iter().count(), 2);
    assert!(node.logs_in(&login(1, "PLAIN", &[b"\0n\0p"])));
    println!("{SURVIVED}");
    panic!("a bug elsewhere");
}
