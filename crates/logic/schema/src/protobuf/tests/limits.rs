//! SCH-4 for Protobuf. A test's thread has 2 MiB of stack, like those of a node.

use base64::prelude::{BASE64_STANDARD, Engine};

use super::support::{assert_refused, schema, with_imports};
use crate::framing::Payload;
use crate::limits::DEPTH_MAX;

fn nested(open: &str, close: &str, depth: usize) -> String {
    open.repeat(depth) + &close.repeat(depth)
}

fn numbered(count: usize, item: impl Fn(usize) -> String) -> String {
    (1..=count).map(item).collect()
}

/// `inner`, `depth` times behind `tag` and its length.
fn wrapped(tag: &[u8], depth: usize, inner: Vec<u8>) -> Vec<u8> {
    (0..depth).fold(inner, |inner, _| {
        let mut outer = tag.to_vec();
        prost::encoding::encode_varint(inner.len() as u64, &mut outer);
        [outer, inner].concat()
    })
}

#[test]
fn the_deepest_schemas_and_the_longest_tokens_fit_the_stack() {
    let head = "syntax = 'proto2'; import 'google/protobuf/descriptor.proto';
        message R { optional R r = 1; optional string s = 2; }
        extend google.protobuf.FileOptions { optional R r = 5000; }";
    let long = "é ".repeat(10_000);
    for rest in [
        format!("message A {{ {} }}", nested("optional group G = 1 {", "}", 30)),
        format!("option (r) = {{ {} }};", nested("r <", ">", 39)),
        format!(
            "/* {long} */ option (r) = {{ s: '{long}{}' }}; // {long}",
            "x".repeat(50_000)
        ),
    ] {
        let text = schema(&format!("{head} {rest}"));
        assert!(schema(&text.serialized().unwrap()).normalized() == text.normalized());
    }
    let path = ".(r)".repeat(5_000);
    assert!(
        schema(&format!("{head} option (r){path} = 1;"))
            .normalized()
            .contains(&path)
    );
}

#[test]
fn what_would_exhaust_the_libraries_is_refused() {
    assert_refused(&nested("message A {", "}", 10_000), "40 nested brackets");
    assert_refused(
        &format!("option (a) = {{ {} }};", nested("a <", ">", 10_000)),
        "40 nested brackets",
    );
    assert_refused(&format!("package a{};", " . a".repeat(10_000)), "512 bytes in a name");
    assert_refused(
        &nested(&format!("message {} {{", "A".repeat(200)), "}", 3),
        "512 bytes in a name",
    );
    assert_refused(
        "message A { extensions 1, 2, 3, 4, 5 to 6 [a = 1]; }",
        "ranges that share options",
    );
    assert_refused(
        &format!("option (a) = {{ {} }};", "1e300 ".repeat(40_000)),
        "words and signs",
    );
    let fields = numbered(2_000, |n| format!("A f{n} = {n};"));
    assert_refused(
        &format!("package a{}; message A {{ {fields} }}", ".a".repeat(240)),
        "steps",
    );
    assert_refused(
        &BASE64_STANDARD.encode(wrapped(b"\x22", 1, wrapped(b"\x1a", 500, Vec::new()))),
        "nesting",
    );
    assert_refused(
        &BASE64_STANDARD.encode(b"\x22\0".repeat(200_001)),
        "parts in a descriptor",
    );
}

#[test]
fn long_chains_of_imports_and_messages_work() {
    for (count, kind, reach) in [(1000, "", 1), (50, "public", 2)] {
        let files = Vec::from_iter((0..count).map(|n: usize| {
            let imports = numbered(reach.min(n), |back| format!("import {kind} '{}';", n - back));
            (
                n.to_string(),
                format!("{imports} message M{n} {{ optional M{} m = 1; }}", n.saturating_sub(1)),
            )
        }));
        let imports = Vec::from_iter(files.iter().map(|(name, text)| (name.as_str(), text.as_str())));
        let root = with_imports(
            &format!("import '{0}'; message A {{ M{0} m = 1; }}", count - 1),
            &imports,
        )
        .unwrap();
        assert_eq!(root.can_read(&*root).breaks, []);
    }
}

#[test]
fn the_nesting_of_records_is_limited() {
    let tree = schema("import 'google/protobuf/any.proto'; message A { A a = 1; google.protobuf.Any any = 2; }");
    let decode = |bytes| tree.decode(Payload::after_prefix(&[vec![0], bytes].concat()));
    let deepest = decode(wrapped(b"\x0a", DEPTH_MAX, Vec::new())).unwrap();
    assert!(tree.encode(&deepest, None).is_ok());
    assert!(tree.encode(&deepest.replace("{}", "7"), None).is_err());
    let too_deep = format!("{}{{}}{}", "{\"a\":".repeat(126), "}".repeat(126));
    assert!(tree.encode(&too_deep, None).unwrap_err().problem.contains("nesting"));
    for bytes in [wrapped(b"\x0a", DEPTH_MAX + 1, Vec::new()), vec![0x1b; 100_000]] {
        assert!(decode(bytes).unwrap_err().problem.contains("nesting"));
    }
    let boxes = wrapped(
        b"\x12",
        1,
        wrapped(b"\x0a\x13google.protobuf.Any\x12", 2_000, Vec::new()),
    );
    assert_eq!(decode(boxes).unwrap().matches("@type").count(), DEPTH_MAX - 1);
}
