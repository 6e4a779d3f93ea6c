//! JSON as text. Numbers keep their digits, which a way through `f64` would change.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;
use serde_json::Value;

/// The values and the objects of one text. They limit the memory of its tree: an object takes about 650 bytes.
const VALUES_MAX: usize = 1_000_000;
const OBJECTS_MAX: usize = 200_000;

/// Each string with its quotes, and each other byte.
fn tokens(mut text: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let mut last = 0;
        if *text.first()? == b'"' {
            last = 1;
            while *text.get(last)? != b'"' {
                last += if text[last] == b'\\' { 2 } else { 1 };
            }
        }
        text.split_off(..=last)
    })
}

/// Checks the limits for texts whose trees are in memory together.
pub(super) fn check_size<'a>(texts: impl IntoIterator<Item = &'a [u8]>, depth_max: usize) -> Result<(), String> {
    let (mut depth, mut deepest, mut values, mut objects) = (0_usize, 0, 0, 0);
    for token in texts.into_iter().flat_map(tokens) {
        match token[0] {
            opening @ (b'[' | b'{') => {
                depth += 1;
                deepest = deepest.max(depth);
                values += 1;
                objects += usize::from(opening == b'{');
            }
            b']' | b'}' => depth = depth.saturating_sub(1),
            b',' => values += 1,
            _ => {}
        }
    }
    for (count, limit, unit) in [
        (deepest, depth_max, "levels"),
        (values, VALUES_MAX, "values"),
        (objects, OBJECTS_MAX, "objects"),
    ] {
        if count > limit {
            return Err(format!("the JSON has {count} {unit}, and the limit is {limit}"));
        }
    }
    Ok(())
}

fn not_json(error: impl std::fmt::Display) -> String {
    format!("not JSON: {error}")
}

pub(super) fn tree(text: &[u8]) -> Result<Value, String> {
    serde_json::from_slice(text)
        .or_else(|_| serde_json::from_slice(&without_lone_surrogates(text)))
        .map_err(not_json)
}

/// JavaScript writes half of an emoji as `\ud83d`. Java reads that, and `serde_json` doesn't.
fn without_lone_surrogates(text: &[u8]) -> Vec<u8> {
    let unit =
        |at: usize| u16::from_str_radix(str::from_utf8(text.get(at..at + 6)?.strip_prefix(br"\u")?).ok()?, 16).ok();
    let (mut out, mut at) = (text.to_vec(), 0);
    while at < text.len() {
        match unit(at) {
            Some(0xd800..0xdc00) if matches!(unit(at + 6), Some(0xdc00..0xe000)) => at += 6,
            Some(0xd800..0xe000) => out[at..at + 6].copy_from_slice(br"\ufffd"),
            _ => {}
        }
        at += if text[at] == b'\\' { 2 } else { 1 };
    }
    out
}

/// A compact text with the members of each object in the order of their names.
pub(super) fn sorted(compact: &str) -> String {
    // Each open object or array has the text before it, and an object also its finished members.
    let (mut open, mut out) = (Vec::new(), Vec::new());
    for token in tokens(compact.as_bytes()) {
        match (token[0], open.last_mut()) {
            (b'{' | b'[', _) => open.push((std::mem::take(&mut out), token[0], BTreeMap::new())),
            (b',' | b'}', Some((_, b'{', members))) | (b']', Some((_, _, members))) => {
                let name = tokens(&out).next().unwrap_or_default().to_vec();
                members.insert(name, std::mem::take(&mut out));
            }
            _ => out.extend(token),
        }
        if let Some((before, opening, members)) = open.pop_if(|_| matches!(token, b"}" | b"]")) {
            out = before;
            out.push(opening);
            out.extend(Vec::from_iter(members.into_values()).join(&b','));
            out.extend(token);
        }
    }
    String::from_utf8_lossy(&out).into_owned()
}

/// The text without spaces, and without escapes that JSON doesn't need.
pub(super) fn compact(text: &[u8]) -> Result<String, String> {
    serde_json::from_slice::<IgnoredAny>(text).map_err(not_json)?;
    let mut out = Vec::with_capacity(text.len());
    for token in tokens(text).filter(|token| !token[0].is_ascii_whitespace()) {
        if token.contains(&b'\\')
            && let Ok(string) = serde_json::from_slice::<Value>(token)
        {
            out.extend(string.to_string().bytes());
        } else {
            out.extend(token);
        }
    }
    String::from_utf8(out).map_err(not_json)
}
