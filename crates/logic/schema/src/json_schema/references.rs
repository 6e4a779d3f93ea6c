//! Finds the targets of `$ref` in a schema and its imports. A URI is only a name here, and is never fetched.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::work::{Stop, Work};

/// 4, 6, 7, 2019 or 2020.
pub(super) type Draft = u16;
const DEFAULT_DRAFT: Draft = 7;
const DRAFTS: [(&str, Draft); 5] = [
    ("draft-04", 4),
    ("draft-06", 6),
    ("draft-07", 7),
    ("2019-09", 2019),
    ("2020-12", 2020),
];

/// A document, or a part of one with an `$id` of its own.
pub(super) struct Resource<'a> {
    uri: String,
    root: &'a Value,
    pub(super) draft: Draft,
    pub(super) is_imported: bool,
}

/// The first resource is the schema itself.
#[derive(Default)]
pub(super) struct References<'a> {
    resources: Vec<Resource<'a>>,
    by_uri: BTreeMap<String, usize>,
    by_schema: BTreeMap<*const Value, usize>,
    anchors: BTreeMap<(usize, &'a str), &'a Value>,
    /// The schemas with each `$dynamicAnchor`, by resource. `$recursiveAnchor` has the empty name.
    dynamic: BTreeMap<&'a str, BTreeMap<usize, &'a Value>>,
}

impl<'a> References<'a> {
    pub(super) fn new(root: &'a Value, imports: &'a [(&str, Value)], work: &mut Work) -> Result<Self, Stop> {
        let mut references = Self::default();
        references.add_document("", root, work)?;
        for (name, import) in imports {
            references.add_document(name.trim_end_matches('#'), import, work)?;
        }
        Ok(references)
    }

    fn add_document(&mut self, name: &str, root: &'a Value, work: &mut Work) -> Result<(), Stop> {
        let (document, main) = (self.resources.len(), self.resources.first());
        let uri = join(main.map_or("", |main| &main.uri), name, work)?;
        let (draft, is_imported) = (main.map_or(DEFAULT_DRAFT, |main| main.draft), main.is_some());
        self.by_uri
            .extend([(name.to_owned(), document), (uri.clone(), document)]);
        let mut open: Vec<(&Value, Option<usize>)> = vec![(root, None)];
        while let Some((schema, outer)) = open.pop() {
            let (base, draft) = outer.map_or((&uri, draft), |at| (&self.resources[at].uri, self.resources[at].draft));
            let named = schema["$schema"].as_str().unwrap_or_default();
            let draft = DRAFTS
                .iter()
                .find(|known| named.contains(known.0))
                .map_or(draft, |known| known.1);
            let is_hidden = draft <= 7 && outer.is_some() && schema["$ref"].is_string();
            let id = schema[if draft == 4 { "id" } else { "$id" }]
                .as_str()
                .filter(|_| !is_hidden);
            let (id, anchor) = split_fragment(id.unwrap_or_default());
            let at = outer.filter(|_| id.is_empty()).unwrap_or(self.resources.len());
            if at == self.resources.len() {
                let uri = join(base, id, work)?;
                self.by_uri.entry(uri.clone()).or_insert(at);
                self.resources.push(Resource {
                    uri,
                    root: schema,
                    draft,
                    is_imported,
                });
            }
            self.by_schema.insert(schema, at);
            for name in [
                Some(anchor),
                schema["$anchor"].as_str(),
                schema["$dynamicAnchor"].as_str(),
            ] {
                self.anchors.extend(name.map(|name| ((at, name), schema)));
            }
            if let Some(name) = dynamic_anchor(schema) {
                self.dynamic.entry(name).or_default().entry(at).or_insert(schema);
            }
            for (keyword, value) in schema.as_object().into_iter().flatten() {
                let inner: Vec<&Value> = match (keyword.as_str(), value) {
                    ("enum" | "const" | "default" | "examples", _) => continue,
                    (
                        "properties" | "patternProperties" | "definitions" | "$defs" | "dependencies"
                        | "dependentSchemas",
                        Value::Object(named),
                    ) => named.values().collect(),
                    (_, Value::Array(items)) => items.iter().collect(),
                    _ => vec![value],
                };
                open.extend(
                    inner
                        .into_iter()
                        .filter(|inner| inner.is_object())
                        .map(|inner| (inner, Some(at))),
                );
            }
        }
        Ok(())
    }

    fn index_of(&self, schema: *const Value) -> usize {
        self.by_schema.get(&schema).copied().unwrap_or(0)
    }

    pub(super) fn resource_of(&self, schema: &Value) -> &Resource<'a> {
        &self.resources[self.index_of(schema)]
    }

    pub(super) fn target(&self, from: &Value, reference: &str, work: &mut Work) -> Result<Option<&'a Value>, Stop> {
        let ((name, fragment), mut at) = (split_fragment(reference), self.index_of(from));
        if !name.is_empty() {
            let uri = join(&self.resources[at].uri, name, work)?;
            match self.by_uri.get(&uri).or_else(|| self.by_uri.get(name)) {
                Some(found) => at = *found,
                None => return Ok(None),
            }
        }
        let fragment = percent_decode_str(fragment).decode_utf8_lossy();
        Ok(self.resources[at]
            .root
            .pointer(&fragment)
            .or_else(|| self.anchors.get(&(at, &*fragment)).copied()))
    }

    /// Follows a dynamic reference on from its `first` target, unless the result depends on the way to the reference.
    pub(super) fn dynamic_target(&self, reference: &str, first: &'a Value) -> Option<&'a Value> {
        let name = dynamic_anchor(first).filter(|name| *name == split_fragment(reference).1);
        match name.and_then(|name| self.dynamic.get(name)) {
            Some(targets) if targets.len() > 1 => targets.get(&0).copied(),
            _ => Some(first),
        }
    }
}

fn dynamic_anchor(schema: &Value) -> Option<&str> {
    schema["$dynamicAnchor"]
        .as_str()
        .or((schema["$recursiveAnchor"] == true).then_some(""))
}

fn split_fragment(uri: &str) -> (&str, &str) {
    uri.split_once('#').unwrap_or((uri, ""))
}

/// Resolves a URI without a fragment against a base, which can be relative itself (RFC 3986, 5.2).
fn join(base: &str, uri: &str, work: &mut Work) -> Result<String, Stop> {
    work.spend((base.len() + uri.len()) / 2)?;
    if uri.is_empty() {
        return Ok(base.to_owned());
    }
    let mut parts: Vec<&str> = base.split('/').collect();
    let before_path = if base.contains("://") { 3 } else { 0 };
    let (kept, rest) = match uri.strip_prefix('/') {
        Some(rest) if rest.starts_with('/') => (1, rest),
        Some(rest) => (before_path, rest),
        None if uri.split('/').next().is_some_and(|first| first.contains(':')) => (0, uri),
        None => ((parts.len() - 1).max(before_path), uri),
    };
    parts.truncate(kept);
    for part in rest.split('/').filter(|part| *part != ".") {
        if part == ".." && parts.len() > before_path && parts.last() != Some(&"..") {
            parts.pop();
        } else {
            parts.push(part);
        }
    }
    Ok(parts.join("/"))
}
