//! A fuzz target that sends arbitrary bytes as another node's greeting.

use std::sync::LazyLock;

use crate::stranger::{Node, frame};

static NODE: LazyLock<Node> = LazyLock::new(|| Node::new(""));

/// Returns whether the sender is admitted as a node.
pub(crate) fn read(input: &[u8]) -> bool {
    NODE.admits(input)
}

pub(crate) fn examples() -> Vec<Vec<u8>> {
    let with_secret = [frame(b"+n,,n=klamm-node,r=nonce"), frame(b"c=biws,r=nonce,p=AAAA")].concat();
    let greetings = [frame(b"+"), with_secret];
    greetings.map(|frames| [b"NODE", &frames[..]].concat()).into()
}
