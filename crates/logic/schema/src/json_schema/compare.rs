//! Tries to prove that each value of the writer's schema fits the reader's. What it can't prove is incompatible.
//!
//! Four changes count as compatible although an old value can fail:
//! - A property with a `default` becomes required.
//! - The branches of the reader's `oneOf` overlap. Those of open objects nearly always do.
//! - Beside `unevaluatedProperties` or `unevaluatedItems`, what any branch or `contains` may evaluate counts as evaluated.
//! - The reader can't check the value: its references form a loop, or one of its `patternProperties` can't be matched.
//!
//! Three are incompatible even if all values fit, as in Confluent's registry: see [`changed_form`].

use std::collections::BTreeMap;

use super::changes::Change;
use super::graph::{ANYTHING, Id, Items, NOTHING, OTHER_NAME, Properties, Rule, Segment};
use super::proof::{GOAL_STEPS, Goal, Goals, Proof};
use super::validate::fits;
use super::values::{ALL_TYPES, FRACTION, STRING, Types, is_multiple, type_of};
use super::work::Stop;

impl<'a> Proof<'a> {
    /// Reports what contradicts a goal, or returns the goals from which it follows.
    pub(super) fn step(&mut self, mut goal: Goal) -> Goals {
        let (reader, writer) = self.sides(&goal);
        goal.claim.writers = writer.flatten(&goal.claim.writers, &mut self.work)?;
        goal.claim.types &= writer.types(&goal.claim.writers);
        let (rule, facts) = (&reader.rules[goal.claim.reader], self.facts(&goal));
        if goal.claim.types != 0 && (goal.claim.is_whole || matches!(rule, Rule::All(_) | Rule::Unevaluated { .. })) {
            return self.each_rule(&goal);
        }
        if rule.applies_to() & goal.claim.types == 0 || self.is_implied(rule, &facts, goal.claim.types)? {
            return Ok(Vec::new());
        }
        match rule {
            _ if facts.iter().any(|fact| matches!(fact, Rule::Enum(_))) => self.each_value(&goal),
            _ if facts.iter().any(|fact| matches!(fact, Rule::Choice { .. })) => self.each_branch(&goal),
            Rule::Choice { branches, .. } => self.some_branch(&goal, branches),
            Rule::Type(allowed) => self.report(goal.place, Change::Types(goal.claim.types & !allowed)),
            Rule::Items(items) => self.items(&goal, items),
            Rule::Properties(properties) => self.properties(&goal, properties),
            Rule::Required(names) => self.required(&goal, names),
            _ => self.counterpart(&goal, rule),
        }
    }

    fn each_rule(&mut self, goal: &Goal) -> Goals {
        let reader = self.sides(goal).0;
        let ids = reader.flatten(&[goal.claim.reader], &mut self.work)?;
        let rules: Vec<&Rule> = ids.iter().map(|id| &reader.rules[*id]).collect();
        if goal.claim.is_whole
            && let Some(fact) = changed_form(&rules, &self.facts(goal))
        {
            return self.report(goal.place, Change::Form(fact));
        }
        ids.into_iter()
            .map(|id| self.beside(goal, id, &goal.claim.writers))
            .collect()
    }

    /// Whether a rule that names no others follows from one of the writer's.
    fn is_implied(&mut self, rule: &Rule, facts: &[&Rule], types: Types) -> Result<bool, Stop> {
        for fact in facts {
            let (steps, is_implied) = match (rule, fact) {
                (Rule::Bound(own), Rule::Bound(other)) => (0, own.includes(other)),
                (Rule::MultipleOf(own), Rule::MultipleOf(other)) => (30, is_multiple(other, own)),
                (Rule::Pattern(own), Rule::Pattern(other)) => (own.source.len() / 64, own.source == other.source),
                (Rule::Unresolved(own), Rule::Unresolved(other)) => (own.len() / 64, own == other),
                (Rule::UniqueItems, Rule::UniqueItems) => (0, true),
                _ => continue,
            };
            self.work.spend(steps)?;
            if is_implied {
                return Ok(true);
            }
        }
        Ok(matches!(rule, Rule::MultipleOf(factor) if types & FRACTION == 0 && is_multiple(&1.into(), factor)))
    }

    /// The writer lists its values, so each is checked.
    fn each_value(&mut self, goal: &Goal) -> Goals {
        let (reader, writer) = self.sides(goal);
        let listed = self.facts(goal).into_iter().find_map(|fact| match fact {
            Rule::Enum(values) => Some(values.values()),
            _ => None,
        });
        // A value may fit several branches, like one that isn't listed.
        let branches = match &reader.rules[goal.claim.reader] {
            Rule::Choice { branches, .. } => branches,
            _ => std::slice::from_ref(&goal.claim.reader),
        };
        'values: for value in listed.into_iter().flatten() {
            self.work.spend(1)?;
            for branch in nearest_first(branches, goal.branch) {
                if type_of(value) & goal.claim.types == 0 || fits(reader, branch, value, &mut self.work)? {
                    continue 'values;
                }
            }
            for fact in &goal.claim.writers {
                if !fits(writer, *fact, value, &mut self.work)? {
                    continue 'values;
                }
            }
            return self.report(goal.place, Change::Value(value));
        }
        Ok(Vec::new())
    }

    /// Splits one choice of the writer, and leaves the others out: their product would be exponential.
    fn each_branch(&mut self, goal: &Goal) -> Goals {
        if self.fits_inner_choice(goal)? {
            return Ok(Vec::new());
        }
        let (writer, mut plain, mut ways) = (self.sides(goal).1, goal.claim.writers.clone(), Vec::new());
        plain.retain(|id| !matches!(writer.rules[*id], Rule::Choice { .. }));
        for fact in self.facts(goal) {
            let Rule::Choice { branches, .. } = fact else { continue };
            let way = branches.iter().enumerate().map(|(branch, id)| {
                let part = self.beside(goal, goal.claim.reader, &[&plain[..], &[*id]].concat())?;
                Ok(Goal {
                    branch: Some(branch),
                    ..part
                })
            });
            ways.push(way.collect::<Goals>()?);
        }
        self.any_way(ways)
    }

    /// In "null or any kind of node", the writer's kinds are compared with the reader's as a whole, and so only once.
    fn fits_inner_choice(&mut self, goal: &Goal) -> Result<bool, Stop> {
        let reader = self.sides(goal).0;
        let Rule::Choice { branches, .. } = &reader.rules[goal.claim.reader] else {
            return Ok(false);
        };
        for branch in nearest_first(branches, goal.branch).take(goal.branch.map_or(0, |_| 3)) {
            let rules = reader.flatten(&[branch], &mut self.work)?;
            let part = self.beside(goal, branch, &goal.claim.writers)?;
            if rules.iter().any(|id| matches!(reader.rules[*id], Rule::Choice { .. }))
                && self.attempt(&[Goal { branch: None, ..part }])?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Finds a branch of the reader for each type of the writer.
    fn some_branch(&mut self, goal: &Goal, branches: &[Id]) -> Goals {
        let (reader, mut goals, mut missing) = (self.sides(goal).0, Vec::new(), 0);
        'types: for types in (0..Types::BITS)
            .map(|bit| goal.claim.types & (1 << bit))
            .filter(|types| *types != 0)
        {
            let mut nearest: Option<Goal> = None;
            for branch in nearest_first(branches, goal.branch) {
                if reader.types(&reader.flatten(&[branch], &mut self.work)?) & types == 0 {
                    continue;
                }
                let mut part = self.beside(goal, branch, &goal.claim.writers)?;
                part.claim.types = types;
                // The only branch of a type needs no attempt, and so no stack.
                match &nearest {
                    None => nearest = Some(part),
                    Some(first) if self.attempt(std::slice::from_ref(first))? || self.attempt(&[part])? => {
                        continue 'types;
                    }
                    Some(_) => {}
                }
            }
            missing |= if nearest.is_none() { types } else { 0 };
            goals.extend(nearest);
        }
        if missing == 0 {
            Ok(goals)
        } else {
            self.report(goal.place, Change::Types(missing))
        }
    }

    fn required(&mut self, goal: &Goal, names: &'a BTreeMap<String, bool>) -> Goals {
        let facts = self.facts(goal);
        for (name, has_default) in names {
            self.work.spend((1 + facts.len()) * (1 + name.len() / 64))?;
            let requires = |fact: &&Rule| matches!(fact, Rule::Required(names) if names.contains_key(name));
            if (!has_default || goal.claim.is_reversed) && !facts.iter().any(requires) {
                self.work.spend(GOAL_STEPS)?;
                let place = self.place(goal, Segment::Name(name));
                self.report(place, Change::Required)?;
            }
        }
        Ok(Vec::new())
    }

    fn items(&mut self, goal: &Goal, own: &Items) -> Goals {
        let others = Vec::from_iter(self.facts(goal).into_iter().filter_map(|fact| match fact {
            Rule::Items(items) => Some(items),
            _ => None,
        }));
        let listed = others
            .iter()
            .fold(own.first.len(), |most, other| most.max(other.first.len()));
        self.work.spend(listed * others.len())?;
        let goals = (0..=listed).map(|index| {
            let writers = Vec::from_iter(others.iter().filter_map(|other| other.rule_for(index)));
            let segment = if index < listed {
                Segment::Index(index)
            } else {
                Segment::EachItem
            };
            self.below(goal, segment, own.rule_for(index).unwrap_or(ANYTHING), &writers)
        });
        goals.collect()
    }

    fn properties(&mut self, goal: &Goal, own: &'a Properties) -> Goals {
        let others = Vec::from_iter(self.facts(goal).into_iter().filter_map(|fact| match fact {
            Rule::Properties(properties) => Some(properties),
            _ => None,
        }));
        let mut goals = self.unnamed_properties(goal, own, &others)?;
        let only_written = others.iter().flat_map(|other| other.named.keys());
        for (index, name) in own.named.keys().chain(only_written).enumerate() {
            let readers = own.known_rules_for(name, &mut self.work)?;
            if readers.is_empty() || (index >= own.named.len() && own.named.contains_key(name)) {
                continue;
            }
            let mut writers = Vec::new();
            for other in &others {
                writers.extend(other.known_rules_for(name, &mut self.work)?);
            }
            let is_new = !others.iter().any(|other| other.named.contains_key(name));
            let is_open = is_new && self.sides(goal).1.flatten(&writers, &mut self.work)?.is_empty();
            for reader in readers {
                let part = self.below(goal, Segment::Name(name), reader, &writers)?;
                match reader {
                    _ if is_open => self.demand(vec![part], Change::AddedToOpen)?,
                    NOTHING => self.demand(vec![part], Change::RemovedFromClosed)?,
                    _ => goals.push(part),
                }
            }
        }
        Ok(goals)
    }

    /// The properties that neither side names. Any two different patterns may match the same name.
    fn unnamed_properties(&mut self, goal: &Goal, own: &Properties, others: &[&Properties]) -> Goals {
        let (open, mut goals) = (Properties::default(), Vec::new());
        let patterns = own.patterns.iter().map(|(pattern, reader)| (Some(&**pattern), *reader));
        for (pattern, reader) in patterns.chain(own.rest.map(|rest| (None, rest))) {
            let mut ways = Vec::new();
            for other in others.iter().copied().chain(others.is_empty().then_some(&open)) {
                let writers = other.rules_that_meet(own, pattern, &mut self.work)?;
                let way = writers
                    .into_iter()
                    .map(|writer| self.below(goal, OTHER_NAME, reader, &[writer]));
                ways.push(way.collect::<Goals>()?);
            }
            let left = self.any_way(ways)?;
            match reader {
                NOTHING => self.demand(left, Change::Closed)?,
                _ => goals.extend(left),
            }
        }
        Ok(goals)
    }

    /// The remaining rules need one of their own kind in the writer.
    fn counterpart(&mut self, goal: &Goal, rule: &'a Rule) -> Goals {
        for fact in self.facts(goal) {
            if let Some(way) = self.way_from(goal, rule, fact)?
                && self.attempt(&way)?
            {
                return Ok(Vec::new());
            }
        }
        self.report(goal.place, Change::Stricter(rule))
    }

    fn way_from(&mut self, goal: &Goal, rule: &Rule, fact: &Rule) -> Result<Option<Vec<Goal>>, Stop> {
        if let Rule::Dependent(name, _) = rule {
            self.work.read(name)?;
        }
        // Pairs of the reader's rule and the writer's: first those where the reader must allow more, then less.
        let (types, wider, narrower) = match (rule, fact) {
            (Rule::Not(own), Rule::Not(other)) => (goal.claim.types, vec![], Some((*own, *other))),
            (Rule::If(own), Rule::If(other)) => (
                goal.claim.types,
                std::iter::zip(*own, *other).collect(),
                Some((own[0], other[0])),
            ),
            (Rule::PropertyNames(own), Rule::PropertyNames(other)) => (STRING, vec![(*own, *other)], None),
            (Rule::Dependent(name, own), Rule::Dependent(same, other)) if name == same => {
                (rule.applies_to(), vec![(*own, *other)], None)
            }
            (Rule::Dependent(name, _), Rule::Properties(other))
                if other.known_rules_for(name, &mut self.work)? == [NOTHING] =>
            {
                (0, vec![], None)
            }
            (
                Rule::Contains { rule: own, min, max },
                Rule::Contains {
                    rule: other,
                    min: least,
                    max: most,
                },
            ) if min <= least && most <= max => (
                ALL_TYPES,
                vec![(*own, *other)],
                (*max < usize::MAX).then_some((*own, *other)),
            ),
            _ => return Ok(None),
        };
        let pairs = wider.into_iter().map(|(own, other)| (own, other, false));
        let way = pairs
            .chain(narrower.map(|(own, other)| (other, own, true)))
            .map(|(reader, writer, is_reversed)| {
                let mut part = self.beside(goal, reader, &[writer])?;
                part.claim.types = types;
                part.claim.is_reversed ^= is_reversed;
                Ok(part)
            });
        way.collect::<Goals>().map(Some)
    }
}

fn nearest_first(branches: &[Id], index: Option<usize>) -> impl Iterator<Item = Id> {
    let index = index.unwrap_or(0).min(branches.len());
    let around = (0..branches.len()).flat_map(move |distance| [index + distance, index.wrapping_sub(distance + 1)]);
    around.filter_map(|index| branches.get(index).copied())
}

/// Finds an `if` that is dropped, an `anyOf` that becomes a `oneOf`, or `items` that becomes a tuple.
fn changed_form<'a>(rules: &[&Rule], facts: &[&'a Rule]) -> Option<&'a Rule> {
    let form = |rule: &Rule| match rule {
        Rule::If(_) => "if",
        Rule::Choice { is_one_of: true, .. } => "oneOf",
        Rule::Choice { .. } => "anyOf",
        Rule::Items(items) if items.first.is_empty() => "list",
        Rule::Items(_) => "tuple",
        _ => "other",
    };
    let reader_has = |wanted| rules.iter().any(|rule| form(rule) == wanted);
    let of_writer = |wanted| facts.iter().copied().find(|fact| form(fact) == wanted);
    let becomes = |old, new| of_writer(old).filter(|_| reader_has(new) && of_writer(new).is_none());
    let dropped = of_writer("if").filter(|_| !rules.is_empty() && !reader_has("if"));
    dropped
        .or_else(|| becomes("anyOf", "oneOf"))
        .or_else(|| becomes("list", "tuple"))
}
