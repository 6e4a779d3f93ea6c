//! A fuzz target that sends arbitrary bytes to a listener with SASL: frames, requests and messages in any order.

use std::sync::LazyLock;

use crate::stranger::{Node, login, request};

static NODE: LazyLock<Node> = LazyLock::new(|| Node::new(""));

/// Returns whether the bytes are a successful login.
pub(crate) fn read(input: &[u8]) -> bool {
    NODE.logs_in(input)
}

pub(crate) fn examples() -> Vec<Vec<u8>> {
    // The token is {"alg":"none"} with {"sub":"a","exp":9}.
    let bearer = b"n,,\x01auth=Bearer eyJhbGciOiJub25lIn0.eyJzdWIiOiJhIiwiZXhwIjo5fQ.\x01\x01";
    let proof = b"c=biws,r=nonce,p=AAAA";
    let mut examples = Vec::new();
    for version in [0, 1] {
        let plain = [
            request(18, 9, b"\0"),
            request(18, 0, b""),
            login(version, "PLAIN", &[b"\0n\0p"]),
        ]
        .concat();
        let token = login(version, "OAUTHBEARER", &[bearer, b"\x01"]);
        assert!(read(&plain) && read(&token));
        examples.extend([
            plain,
            token,
            login(version, "SCRAM-SHA-256", &[b"n,,n=first,r=nonce", proof]),
            login(version, "SCRAM-SHA-256", &[b"n,,n=id,r=nonce,tokenauth=true", proof]),
        ]);
    }
    examples
}
