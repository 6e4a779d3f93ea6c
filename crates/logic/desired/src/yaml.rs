//! YAML as a tree with line numbers.
//!
//! Scalars stay text, and the reader of a key decides what they mean. So `no` and `007` can be names.
//! An alias shares its anchor's node, but counts with that node's whole size. That bounds the work of every reader.

use std::collections::BTreeMap;
use std::rc::Rc;

use granit_parser::{Event, Parser, StrInput};

/// The size of a file with its aliases expanded: its text, and `NODE_BYTES` for each node.
const EXPANDED_BYTES_MAX: usize = 256 << 20;
const NODE_BYTES: usize = 64;
/// A valid file has five levels.
const DEPTH_MAX: usize = 32;
/// Text that is copied from a web page has these. They look like a space, or like nothing.
const INVISIBLE: [char; 3] = ['\u{a0}', '\u{200b}', '\u{202f}'];
const MERGE_KEY: &str = "<<";

/// A mistake in one line.
#[derive(Debug)]
pub(crate) struct Fault {
    pub(crate) line: usize,
    pub(crate) message: String,
}

pub(crate) type Parsed<T> = Result<T, Fault>;

#[derive(Debug, Clone)]
pub(crate) struct Node {
    /// The node's key in its map, or that of its list.
    pub(crate) key: Rc<str>,
    /// The line of the key, or of the item.
    pub(crate) line: usize,
    height: usize,
    value: Value,
}

#[derive(Debug, Clone)]
enum Value {
    Scalar { text: Rc<str>, is_plain: bool },
    List(Rc<[Node]>),
    Map(Rc<[Node]>),
}

impl Node {
    pub(crate) fn fault(&self, message: impl Into<String>) -> Fault {
        Fault {
            line: self.line,
            message: message.into(),
        }
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(&self.value, Value::Scalar { text, is_plain: true } if ["", "~", "null", "Null", "NULL"].contains(&&**text))
    }

    pub(crate) fn text(&self) -> Parsed<&str> {
        match &self.value {
            _ if self.is_null() => Err(self.fault(format!("{} has no value", self.key))),
            Value::Scalar { text, .. } => Ok(text),
            Value::List(_) | Value::Map(_) => Err(self.fault(format!("{} takes a single value", self.key))),
        }
    }

    /// The items of a list. Any other value stands for a list of one.
    pub(crate) fn items(&self) -> &[Node] {
        match &self.value {
            Value::List(items) => items,
            _ if self.is_null() => &[],
            Value::Scalar { .. } | Value::Map(_) => std::slice::from_ref(self),
        }
    }

    pub(crate) fn entries(&self) -> Parsed<&[Node]> {
        let found = match &self.value {
            Value::Map(entries) => return Ok(entries),
            _ if self.is_null() => return Ok(&[]),
            Value::Scalar { .. } => "a single value: is a colon or the space after it missing?",
            Value::List(_) => "a list: remove the dashes, and write each name as a key",
        };
        Err(self.fault(format!("{} takes `key: value` lines, not {found}", self.key)))
    }

    pub(crate) fn get(&self, key: &str) -> Option<&Node> {
        self.entries().ok()?.iter().find(|entry| &*entry.key == key)
    }
}

/// The documents of a file.
pub(crate) fn parse(text: &str) -> Parsed<Vec<Node>> {
    let mut tree = Tree {
        parser: Parser::new_from_str(text),
        text,
        anchors: BTreeMap::new(),
        bytes: 0,
    };
    let (mut documents, key) = (Vec::new(), Rc::from("the file"));
    while let Some(document) = tree.node(&key, 0)? {
        documents.push(document);
    }
    Ok(documents)
}

struct Anchored {
    node: Node,
    bytes: usize,
}

struct Tree<'a> {
    parser: Parser<'a, StrInput<'a>>,
    text: &'a str,
    anchors: BTreeMap<usize, Anchored>,
    bytes: usize,
}

impl Tree<'_> {
    /// The next node. `None` at the end of a list, a map or the file.
    fn node(&mut self, key: &Rc<str>, depth: usize) -> Parsed<Option<Node>> {
        while let Some(next) = self.parser.next() {
            let (event, span) = next.map_err(|error| self.syntax_fault(error.marker().line(), &error.info()))?;
            let (line, before) = (span.start.line(), self.bytes);
            let fault = |message: &str| {
                let message = message.to_owned();
                Err(Fault { line, message })
            };
            if depth > DEPTH_MAX {
                return fault("the file is nested too deeply");
            }
            if event.tag().is_some_and(|tag| !tag.is_yaml_core_schema()) {
                return fault("tags aren't supported: put a value that starts with ! in quotes");
            }
            let (value, anchor) = match event {
                Event::Scalar {
                    value,
                    style,
                    anchor_id,
                    ..
                } => {
                    if style.is_plain() && value.starts_with(['“', '”', '„', '‘', '’']) {
                        return fault("typographic quotes would become part of the value: use \" or '");
                    }
                    if style.is_plain() && value.contains(INVISIBLE) {
                        return fault("there is a no-break or zero-width space: retype the line, or use quotes");
                    }
                    self.bytes += value.len();
                    let (text, is_plain) = (Rc::from(&*value), style.is_plain());
                    (Value::Scalar { text, is_plain }, anchor_id)
                }
                Event::SequenceStart { anchor_id, .. } => (self.list(key, depth)?, anchor_id),
                Event::MappingStart { anchor_id, .. } => (self.map(depth)?, anchor_id),
                Event::Alias { anchor_id, .. } => {
                    let Some(anchored) = self.anchors.get(&anchor_id) else {
                        return fault("an alias can't be inside its own anchor");
                    };
                    self.bytes += anchored.bytes;
                    (anchored.node.value.clone(), 0)
                }
                Event::SequenceEnd { .. } | Event::MappingEnd { .. } => return Ok(None),
                _ => continue,
            };
            let height = match &value {
                Value::Scalar { .. } => 0,
                Value::List(inner) | Value::Map(inner) => 1 + inner.iter().map(|it| it.height).max().unwrap_or(0),
            };
            self.bytes += NODE_BYTES;
            if self.bytes > EXPANDED_BYTES_MAX || height > DEPTH_MAX {
                return fault("with its aliases expanded, the file is too large");
            }
            let node = Node {
                key: key.clone(),
                line,
                height,
                value,
            };
            if anchor != 0 {
                let (node, bytes) = (node.clone(), self.bytes - before);
                self.anchors.insert(anchor, Anchored { node, bytes });
            }
            return Ok(Some(node));
        }
        Ok(None)
    }

    fn list(&mut self, key: &Rc<str>, depth: usize) -> Parsed<Value> {
        let mut items = Vec::new();
        while let Some(item) = self.node(key, depth + 1)? {
            items.push(item);
        }
        Ok(Value::List(items.into()))
    }

    fn map(&mut self, depth: usize) -> Parsed<Value> {
        let (mut entries, mut merged, mut lines) = (Vec::new(), Vec::new(), BTreeMap::new());
        let unnamed = Rc::from("a key");
        while let Some(key) = self.node(&unnamed, depth + 1)? {
            let Value::Scalar {
                text: name, is_plain, ..
            } = &key.value
            else {
                return Err(key.fault("a key can't be a list or a map"));
            };
            if let Some(first) = lines.insert(name.clone(), key.line) {
                return Err(key.fault(format!("{name} is already in line {first}")));
            }
            let Some(mut entry) = self.node(name, depth + 1)? else {
                break;
            };
            entry.line = key.line;
            if &**name == MERGE_KEY && *is_plain {
                for source in entry.items() {
                    merged.extend_from_slice(source.entries()?);
                }
            } else {
                entries.push(entry);
            }
        }
        // The map's own keys win, and then those of the first source.
        merged.retain(|entry| lines.insert(entry.key.clone(), entry.line).is_none());
        entries.append(&mut merged);
        Ok(Value::Map(entries.into()))
    }

    fn syntax_fault(&self, line: usize, reason: &str) -> Fault {
        let text = self.text.lines().nth(line.saturating_sub(1)).unwrap_or_default();
        let mut indentation = text.chars().take_while(|letter| letter.is_whitespace());
        // The parser may notice the cause only in the next line.
        let mut nearby = self.text.lines().skip(line.saturating_sub(2)).take(2);
        let advice = if nearby.any(|it| it.contains(INVISIBLE)) {
            "; this line or the one before it has a no-break or zero-width space"
        } else if indentation.any(|letter| letter != ' ') {
            "; indent with plain spaces, not with tabs"
        } else if text.contains('*') && (reason.contains("alias") || reason.contains("anchor")) {
            "; put a value that starts with * in quotes"
        } else {
            ""
        };
        let message = format!("this isn't valid YAML: {reason}{advice}");
        Fault { line, message }
    }
}
