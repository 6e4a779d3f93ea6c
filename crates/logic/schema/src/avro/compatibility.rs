//! Whether one schema can read the records of another: Avro's rules of schema resolution.
//!
//! The same walk runs twice. The first gives the verdict. The second collects findings, and follows only the branch of
//! a union that reads the writer's type, or comes closest. So a change inside an optional record is named by its field.

use std::collections::BTreeMap;
use std::{iter, mem};

use super::logical::Logical;
use super::schema::Avro;
use super::types::{Field, Id, Kind, Type};
use crate::{Finding, Verdict};

/// Enough for two unions of 2,000 records each.
const STEPS_MAX: usize = 4_000_000;
/// Through names, a path of types can be much longer than the nesting of the text.
const PATH_MAX: usize = 500;
/// A remembered pair counts as this many steps, which limits the memory.
const STEPS_OF_A_PAIR: usize = 20;
const FINDINGS_MAX: usize = 50;

pub(super) fn compare(reader: &Avro, writer: &Avro) -> Verdict {
    let mut walk = Walk {
        readers: &reader.types,
        writers: &writer.types,
        path: reader.types[reader.root]
            .name
            .iter()
            .map(|name| name.simple.as_str())
            .collect(),
        ..Walk::default()
    };
    let is_compatible = walk.reads(reader.root, writer.root);
    walk.explains = true;
    if walk.steps <= STEPS_MAX {
        walk.steps = 0;
        walk.reads(reader.root, writer.root);
    }
    if is_compatible {
        walk.verdict.breaks.clear();
    } else if walk.verdict.breaks.is_empty() {
        walk.fail("LIMIT_EXCEEDED", || {
            [
                format!("the comparison exceeds the limit of {STEPS_MAX} steps or {PATH_MAX} nested types"),
                "simplify the schema, or use the compatibility level NONE".into(),
            ]
        });
    }
    walk.verdict
}

#[derive(Default)]
struct Walk<'a> {
    readers: &'a [Type],
    writers: &'a [Type],
    /// Whether findings are collected.
    explains: bool,
    /// The answers for pairs of named types, for each value of `explains`.
    answers: BTreeMap<(Id, Id, bool), bool>,
    path: Vec<&'a str>,
    depth: usize,
    steps: usize,
    verdict: Verdict,
}

impl<'a> Walk<'a> {
    fn reads(&mut self, reader_id: Id, writer_id: Id) -> bool {
        if self.steps > STEPS_MAX || self.depth == PATH_MAX {
            self.steps = STEPS_MAX + 1;
            return false;
        }
        self.steps += 1;
        self.depth += 1;
        let (reader, writer) = (&self.readers[reader_id], &self.writers[writer_id]);
        let answer = match (reader.kind, writer.kind) {
            (_, Kind::Union) => writer.branches.iter().filter(|id| !self.reads(reader_id, **id)).count() == 0,
            (Kind::Union, _) => self.union_reads(reader, writer_id),
            (Kind::Array(reader), Kind::Array(writer)) | (Kind::Map(reader), Kind::Map(writer)) => {
                self.reads(reader, writer)
            }
            (Kind::Record, Kind::Record) | (Kind::Enum, Kind::Enum) | (Kind::Fixed(_), Kind::Fixed(_)) => {
                self.names_match(reader, writer) && self.named_reads(reader_id, writer_id)
            }
            (to, from) if to == from || promotes(from, to) => self.compare_meanings(reader, writer),
            _ => self.mismatch(reader, writer),
        };
        self.depth -= 1;
        answer
    }

    fn mismatch(&mut self, reader: &Type, writer: &Type) -> bool {
        self.fail("TYPE_MISMATCH", || {
            let (to, from) = (reader.kind.word(), writer.kind.word());
            let advice = match writer.kind {
                Kind::Null => "make it optional in both schemas or in neither",
                _ => "keep the type, and add a field with a default for the other type",
            };
            [
                format!("the reader's {to} can't read the writer's {from}"),
                advice.into(),
            ]
        })
    }

    fn union_reads(&mut self, union: &Type, writer_id: Id) -> bool {
        let explains = mem::replace(&mut self.explains, false);
        let found = union.branches.iter().find(|id| self.reads(**id, writer_id));
        if !explains || self.steps > STEPS_MAX {
            self.explains = explains;
            return found.is_some();
        }
        self.steps += union.branches.len();
        let (readers, writer) = (self.readers, &self.writers[writer_id]);
        let mut alike = union
            .branches
            .iter()
            .filter(|id| readers[**id].kind.word() == writer.kind.word());
        // A consumer prefers the writer's own type to an earlier branch that could also read it.
        let own = alike.clone().find(|id| readers[**id].name == writer.name);
        let closest = own.filter(|id| self.reads(**id, writer_id)).or(found).or(own);
        let closest = closest.or_else(|| alike.find(|id| self.names_match(&readers[**id], writer)));
        self.explains = true;
        match closest {
            Some(id) => self.reads(*id, writer_id),
            None => self.fail("MISSING_UNION_BRANCH", || {
                [
                    format!("no branch of the reader's union can read the writer's {writer}"),
                    format!("have {writer} in both schemas or in neither"),
                ]
            }),
        }
    }

    fn names_match(&mut self, reader: &Type, writer: &Type) -> bool {
        let (Some(to), Some(from)) = (&reader.name, &writer.name) else {
            return true;
        };
        self.steps += reader.aliases.len();
        // In Java, an alias can't lead from a namespace to a name without one.
        if reader.aliases.contains(from) && (to.space.is_empty() || !from.space.is_empty()) {
            return true;
        }
        if to.simple != from.simple {
            return self.fail("NAME_MISMATCH", || {
                [
                    format!("the reader's type is named {to}, and the writer's {from}"),
                    format!("keep the name, or give {to} \"aliases\": [\"{from}\"]"),
                ]
            });
        }
        if to.space != from.space {
            self.warn("NAMESPACE_CHANGED", || {
                [
                    format!("the reader's {to} has another namespace than the writer's {from}"),
                    "keep the namespace, because generated classes and unions go by the full name".into(),
                ]
            });
        }
        true
    }

    fn named_reads(&mut self, reader_id: Id, writer_id: Id) -> bool {
        let pair = (reader_id, writer_id, self.explains);
        if let Some(answer) = self.answers.get(&pair) {
            return *answer;
        }
        // A recursive type fits if all else in it fits.
        self.answers.insert(pair, true);
        self.steps += STEPS_OF_A_PAIR;
        let (reader, writer) = (&self.readers[reader_id], &self.writers[writer_id]);
        let answer = match (reader.kind, writer.kind) {
            _ if !self.compare_meanings(reader, writer) => false,
            (Kind::Fixed(to), Kind::Fixed(from)) if to != from => self.fail("FIXED_SIZE_MISMATCH", || {
                [
                    format!("the reader's {reader} has {to} bytes, and the writer's {from}"),
                    "keep the size, and add a field with a default for the other size".into(),
                ]
            }),
            (Kind::Enum, _) => self.enum_reads(reader, writer),
            _ => {
                reader
                    .fields
                    .iter()
                    .filter(|field| !self.field_reads(field, writer))
                    .count()
                    == 0
            }
        };
        self.answers.insert(pair, answer);
        answer
    }

    fn enum_reads(&mut self, reader: &Type, writer: &Type) -> bool {
        self.steps += writer.symbols.len();
        let is_known = |symbol: &str| reader.positions.contains_key(symbol);
        let unknown = writer
            .symbols
            .iter()
            .map(String::as_str)
            .filter(|symbol| !is_known(symbol));
        let unknown: Vec<_> = unknown.take(FINDINGS_MAX).collect();
        if unknown.is_empty() || reader.default_symbol.as_deref().is_some_and(is_known) {
            return true;
        }
        self.fail("MISSING_ENUM_SYMBOLS", || {
            [
                format!("the reader's enum {reader} lacks the writer's {}", unknown.join(", ")),
                "keep the symbols, or first give the enum a \"default\" symbol".into(),
            ]
        })
    }

    fn field_reads(&mut self, field: &'a Field, writer: &Type) -> bool {
        self.steps += 1 + field.aliases.len();
        self.path.push(&field.name);
        let mut sources = iter::once(&field.name)
            .chain(&field.aliases)
            .filter_map(|name| writer.field(name));
        let answer = match (sources.next(), sources.next()) {
            (Some(source), None) => self.reads(field.of, source.of),
            (Some(one), Some(other)) => self.fail("AMBIGUOUS_ALIAS", || {
                [
                    format!("the reader's field matches both {} and {} of the writer", one.name, other.name),
                    format!("remove the alias {}", other.name),
                ]
            }),
            (None, _) if field.default.is_some() => true,
            (None, _) => self.fail("READER_FIELD_MISSING_DEFAULT_VALUE", || {
                [
                    "the writer lacks this field, and the reader has no default for it".into(),
                    "give a field a \"default\" when you add it and before you remove it, or \"aliases\" when you rename it".into(),
                ]
            }),
        };
        self.path.pop();
        answer
    }

    /// Another scale or unit multiplies each value, so it is a break. Avro for Java accepts it.
    fn compare_meanings(&mut self, reader: &Type, writer: &Type) -> bool {
        let (is_kept, is_scaled) = match (reader.logical, writer.logical) {
            (Some(Logical::Decimal(to)), Some(Logical::Decimal(from))) => {
                (to.precision >= from.precision, to.scale != from.scale)
            }
            (Some(Logical::Time(to, to_unit)), Some(Logical::Time(from, from_unit))) => {
                (to == from, to_unit != from_unit)
            }
            (to, from) => (to == from, false),
        };
        let meaning = |of: &Type| {
            of.logical
                .map_or_else(|| format!("plain {}", of.kind.word()), |logical| logical.to_string())
        };
        let texts = || {
            [
                format!(
                    "the reader takes the writer's {} for {}, without a conversion",
                    meaning(writer),
                    meaning(reader)
                ),
                "keep the logical type, and add a field with a default for the other one".into(),
            ]
        };
        if is_scaled {
            return self.fail("SCALE_CHANGED", texts);
        }
        if !is_kept {
            self.warn("LOGICAL_TYPE_CHANGED", texts);
        }
        true
    }

    /// Notes a break with its problem and advice, and returns the answer `false`.
    fn fail(&mut self, kind: &'static str, texts: impl FnOnce() -> [String; 2]) -> bool {
        if self.explains && self.verdict.breaks.len() < FINDINGS_MAX {
            self.verdict.breaks.push(self.finding(kind, texts()));
        }
        false
    }

    fn warn(&mut self, kind: &'static str, texts: impl FnOnce() -> [String; 2]) {
        if self.explains && self.verdict.warnings.len() < FINDINGS_MAX {
            self.verdict.warnings.push(self.finding(kind, texts()));
        }
    }

    fn finding(&self, kind: &'static str, [problem, advice]: [String; 2]) -> Finding {
        Finding {
            kind,
            field: self.path.join("."),
            problem,
            advice,
        }
    }
}

fn promotes(from: Kind, to: Kind) -> bool {
    use Kind::{Bytes, Double, Float, Int, Long, String};
    matches!(
        (from, to),
        (Int, Long) | (Int | Long, Float) | (Int | Long | Float, Double) | (String, Bytes) | (Bytes, String)
    )
}
