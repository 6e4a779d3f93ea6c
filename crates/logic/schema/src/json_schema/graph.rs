//! A schema as a list of rules that name each other by index. Drafts and references no longer show in it.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Number, Value};

use super::pattern::Pattern;
use super::values::{ALL_TYPES, ARRAY, NUMBER, OBJECT, STRING, Types, order};
use super::work::{Stop, Work};
use crate::Finding;

/// The index of a rule.
pub(super) type Id = usize;
/// The schemas `true` and `false`, with which every graph starts.
pub(super) const ANYTHING: Id = 0;
pub(super) const NOTHING: Id = 1;

#[derive(Debug)]
pub(super) struct Graph {
    pub(super) rules: Vec<Rule>,
    pub(super) root: Id,
    /// By the id of a schema, the types to which its keywords without a rule apply, such as `format`.
    pub(super) ignored: Vec<Types>,
    /// What a check doesn't evaluate.
    pub(super) unchecked: Vec<Finding>,
    /// The values that schemas suggest for an example.
    pub(super) hints: BTreeMap<Id, Value>,
}

#[derive(Debug)]
pub(super) enum Rule {
    /// The keywords of one schema, with its `$ref` and its `allOf`.
    All(Vec<Id>),
    Choice {
        branches: Vec<Id>,
        is_one_of: bool,
    },
    Not(Id),
    /// `if`, `then` and `else`.
    If([Id; 3]),
    Type(Types),
    /// `enum` or `const`, by the identity of each value.
    Enum(BTreeMap<Vec<u8>, Value>),
    Bound(Bound),
    MultipleOf(Number),
    Pattern(Arc<Pattern>),
    Items(Items),
    UniqueItems,
    Contains {
        rule: Id,
        min: usize,
        max: usize,
    },
    Properties(Properties),
    PropertyNames(Id),
    /// Each name, and whether its property has a default.
    Required(BTreeMap<String, bool>),
    /// A rule for objects that have this property.
    Dependent(String, Id),
    /// `rest` is for the items or properties that `inner` doesn't evaluate. Comparisons use `outline` in its place,
    /// which takes all that any branch of `inner` declares as evaluated.
    Unevaluated {
        of: Types,
        inner: Id,
        rest: Id,
        outline: Id,
    },
    /// A reference without a target.
    Unresolved(String),
}

impl Rule {
    /// Values of other types always pass.
    pub(super) fn applies_to(&self) -> Types {
        match self {
            Self::Type(allowed) => ALL_TYPES & !allowed,
            Self::Bound(bound) => bound.of,
            Self::MultipleOf(_) => NUMBER,
            Self::Pattern(_) => STRING,
            Self::Items(_) | Self::UniqueItems | Self::Contains { .. } => ARRAY,
            Self::Properties(_) | Self::PropertyNames(_) | Self::Required(_) | Self::Dependent(..) => OBJECT,
            _ => ALL_TYPES,
        }
    }

    /// The keyword, with its value if that is short.
    pub(super) fn keyword(&self) -> String {
        let keyword = match self {
            Self::Bound(bound) => return format!("{}: {}", bound.keyword, bound.limit),
            Self::MultipleOf(factor) => return format!("multipleOf: {factor}"),
            Self::All(_) => "allOf",
            Self::Choice { is_one_of: true, .. } => "oneOf",
            Self::Choice { .. } => "anyOf",
            Self::Not(_) => "not",
            Self::If(_) => "if",
            Self::Type(_) => "type",
            Self::Enum(_) => "enum",
            Self::Pattern(_) => "pattern",
            Self::Items(_) => "items",
            Self::UniqueItems => "uniqueItems",
            Self::Contains { .. } => "contains",
            Self::Properties(_) => "properties",
            Self::PropertyNames(_) => "propertyNames",
            Self::Required(_) => "required",
            Self::Dependent(..) => "dependencies",
            Self::Unevaluated { of: ARRAY, .. } => "unevaluatedItems",
            Self::Unevaluated { .. } => "unevaluatedProperties",
            Self::Unresolved(_) => "$ref",
        };
        keyword.to_owned()
    }
}

/// A limit for a number, or for the size of a string, an array or an object.
#[derive(Debug)]
pub(super) struct Bound {
    pub(super) keyword: &'static str,
    pub(super) of: Types,
    pub(super) limit: Number,
    /// The side of the limit on which values pass.
    pub(super) side: Ordering,
    pub(super) is_exclusive: bool,
}

impl Bound {
    pub(super) fn allows(&self, number: &Number) -> bool {
        let side = order(number, &self.limit);
        side == self.side || (side.is_eq() && !self.is_exclusive)
    }

    pub(super) fn includes(&self, other: &Self) -> bool {
        (self.of, self.side) == (other.of, other.side)
            && (self.allows(&other.limit) || (other.is_exclusive && order(&self.limit, &other.limit).is_eq()))
    }
}

#[derive(Debug, Default)]
pub(super) struct Items {
    pub(super) first: Vec<Id>,
    pub(super) rest: Option<Id>,
}

impl Items {
    pub(super) fn rule_for(&self, index: usize) -> Option<Id> {
        self.first.get(index).copied().or(self.rest)
    }
}

#[derive(Debug, Default)]
pub(super) struct Properties {
    pub(super) named: BTreeMap<String, Id>,
    pub(super) patterns: Vec<(Arc<Pattern>, Id)>,
    pub(super) rest: Option<Id>,
}

impl Properties {
    /// For comparisons, a pattern that can't be matched has only the names that neither schema lists.
    pub(super) fn known_rules_for(&self, name: &str, work: &mut Work) -> Result<Vec<Id>, Stop> {
        work.spend(self.patterns.len())?;
        self.rules_with(
            name,
            |pattern, work| Ok(Some(pattern.parts.is_ok() && pattern.matches(name, work)?)),
            work,
        )
    }

    /// The rules for a property. If `matches` has no answer, neither the pattern's rule nor `rest` is sure to apply.
    pub(super) fn rules_with(
        &self,
        name: &str,
        mut matches: impl FnMut(&Pattern, &mut Work) -> Result<Option<bool>, Stop>,
        work: &mut Work,
    ) -> Result<Vec<Id>, Stop> {
        work.read(name)?;
        let mut rules = Vec::from_iter(self.named.get(name).copied());
        for (pattern, rule) in &self.patterns {
            rules.extend(matches(pattern, work)?.map_or(Some(ANYTHING), |does| does.then_some(*rule)));
        }
        rules.extend(self.rest.filter(|_| rules.is_empty()));
        Ok(rules)
    }

    /// One of these rules holds for each unnamed property under a `pattern` of `reader`, or under its `rest`.
    pub(super) fn rules_that_meet(
        &self,
        reader: &Self,
        pattern: Option<&Pattern>,
        work: &mut Work,
    ) -> Result<Vec<Id>, Stop> {
        if let Some(pattern) = pattern
            && let Some(same) = self.rule_for_pattern(pattern, work)?
        {
            return Ok(vec![same]);
        }
        let mut rules = vec![self.rest.unwrap_or(ANYTHING)];
        for (own, rule) in &self.patterns {
            if pattern.is_some() || reader.rule_for_pattern(own, work)?.is_none() {
                rules.push(*rule);
            }
        }
        Ok(rules)
    }

    fn rule_for_pattern(&self, pattern: &Pattern, work: &mut Work) -> Result<Option<Id>, Stop> {
        work.spend(1 + self.patterns.len() * (1 + pattern.source.len() / 64))?;
        Ok(self
            .patterns
            .iter()
            .find(|own| own.0.source == pattern.source)
            .map(|own| own.1))
    }
}

/// A part of the way to a value.
#[derive(Clone, Copy)]
pub(super) enum Segment<'a> {
    Name(&'a str),
    Index(usize),
    EachItem,
}

/// Stands for names that the schema doesn't have.
pub(super) const OTHER_NAME: Segment<'static> = Segment::Name("*");

/// A path such as `items[2].price`, from its segments with the innermost first.
pub(super) fn path(segments: &[Segment<'_>]) -> String {
    let parts = segments.iter().rev().map(|segment| match segment {
        Segment::Name(name) => format!(".{name:.100}"),
        Segment::Index(index) => format!("[{index}]"),
        Segment::EachItem => "[]".to_owned(),
    });
    let path: String = parts.collect();
    path.strip_prefix('.').unwrap_or(&path).to_owned()
}

impl Graph {
    /// The single rules that hold where all of `ids` hold.
    pub(super) fn flatten(&self, ids: &[Id], work: &mut Work) -> Result<Vec<Id>, Stop> {
        let (mut open, mut seen, mut flat) = (ids.to_vec(), BTreeSet::new(), Vec::new());
        while let Some(id) = open.pop() {
            work.spend(2)?;
            match &self.rules[id] {
                _ if !seen.insert(id) => {}
                Rule::All(parts) => open.extend(parts),
                Rule::Unevaluated { inner, outline, .. } => open.extend([inner, outline]),
                _ => flat.push(id),
            }
        }
        flat.sort_unstable();
        Ok(flat)
    }

    /// The types that single rules leave.
    pub(super) fn types(&self, flat: &[Id]) -> Types {
        flat.iter().fold(ALL_TYPES, |types, id| match self.rules[*id] {
            Rule::Type(allowed) => types & allowed,
            _ => types,
        })
    }

    /// The outline of a [`Rule::Unevaluated`].
    pub(super) fn outline(&self, of: Types, inner: Id, rest: Id, work: &mut Work) -> Result<Rule, Stop> {
        let (mut items, mut properties, mut rest) = (Items::default(), Properties::default(), Some(rest));
        let (mut open, mut seen) = (vec![inner], BTreeSet::new());
        while let Some(id) = open.pop() {
            work.spend(2)?;
            match &self.rules[id] {
                rule if !seen.insert(id) || rule.applies_to() & of == 0 => {}
                Rule::All(parts) | Rule::Choice { branches: parts, .. } => open.extend(parts),
                Rule::If(parts) => open.extend(parts),
                Rule::Dependent(_, part) => open.push(*part),
                Rule::Unevaluated { of: other, inner, .. } if *other != of => open.push(*inner),
                Rule::Items(Items { first, rest: None }) => {
                    work.spend(first.len())?;
                    items.first.resize(first.len().max(items.first.len()), ANYTHING);
                }
                Rule::Properties(Properties {
                    named,
                    patterns,
                    rest: None,
                }) => {
                    work.spend(2 * patterns.len() + named.keys().map(|name| 8 + name.len() / 8).sum::<usize>())?;
                    properties
                        .named
                        .extend(named.keys().map(|name| (name.clone(), ANYTHING)));
                    properties
                        .patterns
                        .extend(patterns.iter().map(|(pattern, _)| (pattern.clone(), ANYTHING)));
                }
                Rule::Items(_) | Rule::Properties(_) | Rule::Contains { .. } | Rule::Unevaluated { .. } => rest = None,
                _ => {}
            }
        }
        Ok(match of {
            ARRAY => Rule::Items(Items { rest, ..items }),
            _ => Rule::Properties(Properties { rest, ..properties }),
        })
    }
}
