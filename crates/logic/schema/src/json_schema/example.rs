//! An example record. Each value is the first of a few guesses that passes its rules. If none passes, a required
//! value is the first guess, which the user has to correct.

use std::collections::{BTreeMap, BTreeSet};

use regex_syntax::hir::{Class, Hir, HirKind};
use serde_json::Value;

use super::graph::{ANYTHING, Bound, Graph, Id, Rule};
use super::values::{ALL_TYPES, ARRAY, NUMBER, OBJECT, STRING, Types, type_of};
use super::work::Work;
use super::{pattern_syntax, validate};
use crate::example::{LENGTH_MAX, TEXT, Trail, UUID};
use crate::json_tree::Json;

const STEPS_MAX: usize = 2_000_000;

/// A short value that a schema suggests.
pub(super) fn hint(schema: &Value) -> Option<Value> {
    let is_short = |it: &&Value| it.is_number() || it.as_str().is_some_and(|text| text.len() <= LENGTH_MAX);
    let by_format = match schema["format"].as_str() {
        Some("date-time") => Some("1970-01-01T00:00:00Z"),
        Some("date") => Some("1970-01-01"),
        Some("time") => Some("00:00:00Z"),
        Some("duration") => Some("PT1S"),
        Some("email") => Some("user@example.com"),
        Some("uri") => Some("https://example.com"),
        Some("uuid") => Some(UUID),
        _ => None,
    };
    let given = [&schema["examples"][0], &schema["default"]].into_iter().find(is_short);
    given.cloned().or(by_format.map(Value::from))
}

pub(super) fn record(graph: &Graph) -> Option<Json> {
    let work = Work::new(STEPS_MAX);
    Guesser { graph, work }.value(&[graph.root], &[], &mut Trail::default())
}

struct Guesser<'a> {
    graph: &'a Graph,
    work: Work,
}

impl Guesser<'_> {
    /// A value for all of `ids`. These include one branch of each choice in `chosen`.
    fn value(&mut self, ids: &[Id], chosen: &[Id], trail: &mut Trail) -> Option<Json> {
        let (graph, mut fallback) = (self.graph, None);
        let flat = graph.flatten(ids, &mut self.work).ok()?;
        for id in flat.iter().filter(|id| !chosen.contains(id)) {
            let Rule::Choice { branches, .. } = &graph.rules[*id] else {
                continue;
            };
            for branch in branches {
                self.work.spend(ids.len()).ok()?;
                let (ids, chosen) = ([ids, &[*branch]].concat(), [chosen, &[*id]].concat());
                match trail.within(*id, |trail| self.value(&ids, &chosen, trail)) {
                    Some(Json::Null) => fallback = Some(Json::Null),
                    Some(guess) if self.passes(&ids, &guess) => return Some(guess),
                    guess => fallback = fallback.or(guess),
                }
            }
            return fallback;
        }
        let guesses = self.guesses(ids, &flat, trail);
        guesses
            .iter()
            .find(|guess| self.passes(ids, guess))
            .or(guesses.first())
            .cloned()
    }

    fn passes(&mut self, ids: &[Id], guess: &Json) -> bool {
        let value = serde_json::to_value(guess).unwrap_or_default();
        ids.iter()
            .all(|id| validate::fits(self.graph, *id, &value, &mut self.work) != Ok(false))
    }

    fn guesses(&mut self, ids: &[Id], flat: &[Id], trail: &mut Trail) -> Vec<Json> {
        let (graph, types) = (self.graph, self.graph.types(flat));
        let rules = Vec::from_iter(flat.iter().map(|id| &graph.rules[*id]));
        let mut simple = Vec::from_iter(ids.iter().filter_map(|id| graph.hints.get(id).cloned()));
        let mut step = 1.0;
        for rule in &rules {
            match rule {
                Rule::Enum(values) => simple.extend(values.values().take(2).cloned()),
                Rule::MultipleOf(factor) => step = factor.as_f64().unwrap_or(step),
                Rule::Pattern(pattern) => {
                    let parts = pattern_syntax::parse(&pattern.source, &mut self.work).unwrap_or_default();
                    simple.extend(parts.last().map(|(term, _)| matching(term).into()));
                }
                _ => {}
            }
        }
        simple.push(String::from_iter(TEXT.chars().cycle().take(length(&rules, STRING, TEXT.len()))).into());
        let near = |limit: f64| [0.0, 1.0, -1.0, 0.5].map(|steps| ((limit / step).floor() + steps) * step);
        let numbers = [step]
            .into_iter()
            .chain(bounds(&rules, NUMBER).filter_map(|it| it.limit.as_f64()).flat_map(near));
        simple.extend(numbers.filter_map(|number| number.to_string().parse().ok()));
        simple.extend([false.into(), Value::Null]);
        let mut guesses = Vec::new();
        for of in [OBJECT, ARRAY].into_iter().filter(|of| types & of != 0) {
            let own = flat.iter().rfind(|id| graph.rules[**id].applies_to() == of);
            if let Some(id) = own.or(flat.last().filter(|_| types != ALL_TYPES)) {
                // A schema without `type` allows single values, but they aren't what its author means.
                simple.retain(|_| types != ALL_TYPES);
                guesses.extend(trail.within(*id, |trail| match of {
                    OBJECT => self.object(&rules, trail),
                    _ => Some(self.array(&rules, trail)),
                }));
            }
        }
        let texts = simple
            .iter()
            .filter(|it| types & type_of(it) != 0)
            .map(Value::to_string);
        let paid = texts.take_while(|text| self.work.read(text).is_ok());
        guesses.extend(paid.filter_map(|text| Json::parse(text.as_bytes()).ok()));
        guesses
    }

    fn object(&mut self, rules: &[&Rule], trail: &mut Trail) -> Option<Json> {
        let (mut properties, mut required) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
        for rule in rules {
            match rule {
                Rule::Properties(own) => own
                    .named
                    .iter()
                    .for_each(|(name, id)| properties.entry(name).or_default().push(*id)),
                Rule::Required(names) => required.extend(names.keys()),
                _ => {}
            }
        }
        required
            .iter()
            .for_each(|name| properties.entry(*name).or_default().push(ANYTHING));
        let mut members = Vec::new();
        for (name, ids) in properties {
            self.work.read(name).ok()?;
            if required.contains(name) {
                members.push((name.clone(), self.value(&ids, &[], trail)?));
            } else if trail.has_room() {
                let guess = self.value(&ids, &[], trail).filter(|guess| self.passes(&ids, guess));
                members.extend(guess.map(|guess| (name.clone(), guess)));
            }
        }
        Some(Json::Object(members))
    }

    fn array(&mut self, rules: &[&Rule], trail: &mut Trail) -> Json {
        let items = (0..length(rules, ARRAY, trail.has_room().into())).map_while(|index| {
            let ids = rules.iter().filter_map(|rule| match rule {
                Rule::Items(items) => items.rule_for(index),
                Rule::Contains { rule, .. } => Some(*rule),
                _ => None,
            });
            self.value(&Vec::from_iter(ids), &[], trail)
        });
        Json::Array(items.collect())
    }
}

fn bounds<'a>(rules: &'a [&'a Rule], of: Types) -> impl Iterator<Item = &'a Bound> {
    rules.iter().filter_map(move |rule| match rule {
        Rule::Bound(bound) if bound.of == of => Some(bound),
        _ => None,
    })
}

/// The allowed length that is nearest to the usual one.
fn length(rules: &[&Rule], of: Types, usual: usize) -> usize {
    let broken = bounds(rules, of).find(|bound| !bound.allows(&usual.into()));
    broken
        .and_then(|bound| bound.limit.as_u64())
        .map_or(usual, |limit| LENGTH_MAX.min(limit as usize))
}

/// A short text that the term matches.
fn matching(term: &Hir) -> String {
    let text = match term.kind() {
        HirKind::Literal(bytes) => String::from_utf8_lossy(&bytes.0).into_owned(),
        HirKind::Class(Class::Unicode(class)) => {
            let has = |it: &char| class.iter().any(|range| (range.start()..=range.end()).contains(it));
            String::from_iter(
                "aA1 "
                    .chars()
                    .find(has)
                    .or(class.iter().next().map(|range| range.start())),
            )
        }
        HirKind::Repetition(repeated) => matching(&repeated.sub).repeat(LENGTH_MAX.min(repeated.min as usize)),
        HirKind::Alternation(terms) => terms.iter().take(1).map(matching).collect(),
        other => other.subs().iter().map(matching).collect(),
    };
    text.chars().take(LENGTH_MAX).collect()
}
