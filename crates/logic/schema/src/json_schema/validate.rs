//! Checks a value against a graph.
//!
//! A rule that isn't evaluated, such as `format` or a look-behind, makes no good record fail (SCH-5). So `false` means
//! that the value surely doesn't fit, and `true` that it may fit. A `true` that rests on such a rule raises a count of
//! doubts. `not`, `oneOf`, `if` and `maxContains` can turn a fit into a failure, and do so only for a fit without doubt.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::graph::{ANYTHING, Graph, Id, Items, NOTHING, OTHER_NAME, Properties, Rule, Segment, path};
use super::values::{Types, identity, is_multiple, type_names, type_of};
use super::work::{Stop, Work};
use crate::Misfit;

/// The answer for a comparison, which must be sure. Keywords without a rule take no part in comparisons.
pub(super) fn fits(graph: &Graph, id: Id, value: &Value, work: &mut Work) -> Result<bool, Stop> {
    let mut check = Check::new(graph, &[], work);
    match check.fits(id, value)? {
        true if check.doubts > 0 => Err(check.last_doubt),
        fits => Ok(fits),
    }
}

pub(super) fn check(graph: &Graph, value: &Value, work: &mut Work) -> Result<(), Misfit> {
    let mut check = Check::new(graph, &graph.ignored, work);
    let problem = match (check.fits(graph.root, value), &graph.rules[check.fault.rule]) {
        (Ok(true), _) => return Ok(()),
        (Err(stop), _) => format!("can't be checked: {stop}"),
        (_, Rule::Type(0)) => "isn't allowed by the schema".to_owned(),
        (_, Rule::Type(types)) => format!(
            "expected {}, found {}",
            type_names(*types),
            type_names(check.fault.found)
        ),
        (_, Rule::Required(_)) => "is required, but missing".to_owned(),
        (_, Rule::Enum(_)) => "isn't one of the schema's values".to_owned(),
        (_, rule) => format!("doesn't meet `{}`", rule.keyword()),
    };
    Err(Misfit {
        field: path(&check.fault.segments),
        problem,
    })
}

/// The rule that failed. The path grows while the calls return.
#[derive(Default)]
struct Fault<'a> {
    rule: Id,
    found: Types,
    segments: Vec<Segment<'a>>,
}

struct Check<'a> {
    graph: &'a Graph,
    ignored: &'a [Types],
    work: &'a mut Work,
    doubts: usize,
    last_doubt: Stop,
    fault: Fault<'a>,
    /// The indexes of the current value's items or properties that rules may have evaluated, if a rule asks for them.
    evaluated: Option<Vec<u32>>,
}

impl<'a> Check<'a> {
    fn new(graph: &'a Graph, ignored: &'a [Types], work: &'a mut Work) -> Self {
        Self {
            graph,
            ignored,
            work,
            doubts: 0,
            last_doubt: Stop::Pattern,
            fault: Fault::default(),
            evaluated: None,
        }
    }

    /// Each case is a call, which keeps this frame of the recursion small.
    fn fits(&mut self, id: Id, value: &'a Value) -> Result<bool, Stop> {
        self.fault.segments.clear();
        self.work.enter(1)?;
        let evaluated_before = self.evaluated.as_ref().map_or(0, Vec::len);
        let doubts_before = self.doubts;
        let fits = match (&self.graph.rules[id], value) {
            (Rule::All(parts), _) => self.all(parts, value),
            (Rule::Choice { branches, is_one_of }, _) => self.choice(id, branches, *is_one_of, value),
            (Rule::Not(rule), _) => self
                .fits(*rule, value)
                .map(|fits| !fits || self.doubts > doubts_before || self.fail(id, value)),
            (Rule::If(parts), _) => self.conditional(*parts, value),
            (Rule::Items(rules), Value::Array(items)) => self.items(rules, items),
            (Rule::Contains { rule, min, max }, Value::Array(items)) => self
                .contains(*rule, *min, *max, items)
                .map(|fits| fits || self.fail(id, value)),
            (Rule::Properties(rules), Value::Object(members)) => self.properties(rules, members),
            (Rule::PropertyNames(rule), Value::Object(members)) => {
                self.names(*rule, members).map(|fits| fits || self.fail(id, value))
            }
            (Rule::Dependent(name, rule), Value::Object(members)) => {
                self.work.read(name)?;
                Ok(!members.contains_key(name) || self.fits(*rule, value)?)
            }
            (Rule::Unevaluated { of, inner, rest, .. }, _) if *of == type_of(value) => {
                self.unevaluated(*inner, *rest, value)
            }
            (Rule::Unevaluated { inner, .. }, _) => self.fits(*inner, value),
            _ => self.single(id, value),
        };
        self.work.leave(1);
        if let (Ok(false), Some(evaluated)) = (fits, &mut self.evaluated) {
            evaluated.truncate(evaluated_before);
        }
        if fits == Ok(false) {
            self.doubts = doubts_before;
        } else if self.ignored.get(id).is_some_and(|types| types & type_of(value) != 0) {
            self.doubts += 1;
        }
        fits
    }

    fn doubt(&mut self, reason: Stop) -> bool {
        (self.doubts, self.last_doubt) = (self.doubts + 1, reason);
        true
    }

    fn conditional(&mut self, [condition, then, otherwise]: [Id; 3], value: &'a Value) -> Result<bool, Stop> {
        let doubts = self.doubts;
        if !self.fits(condition, value)? {
            return self.fits(otherwise, value);
        }
        let fits_otherwise = self.doubts > doubts && self.fits(otherwise, value)?;
        Ok(self.fits(then, value)? || fits_otherwise)
    }

    fn fail(&mut self, id: Id, value: &Value) -> bool {
        (self.fault.rule, self.fault.found) = (id, type_of(value));
        self.fault.segments.clear();
        false
    }

    /// The rules that name no others.
    fn single(&mut self, id: Id, value: &Value) -> Result<bool, Stop> {
        let fits = match (&self.graph.rules[id], value) {
            (rule, _) if rule.applies_to() & type_of(value) == 0 => true,
            (Rule::Unresolved(_), _) => {
                if let Some(evaluated) = &mut self.evaluated {
                    let count = value.as_array().map_or(0, Vec::len) + value.as_object().map_or(0, Map::len);
                    self.work.spend(count)?;
                    evaluated.extend(0..count as u32);
                }
                self.doubt(Stop::Reference)
            }
            (Rule::Enum(values), _) => values.contains_key(&identity(value, self.work)?),
            (Rule::Bound(bound), Value::Number(number)) => bound.allows(number),
            (Rule::Bound(bound), Value::Array(items)) => bound.allows(&items.len().into()),
            (Rule::Bound(bound), Value::Object(members)) => bound.allows(&members.len().into()),
            (Rule::Bound(bound), Value::String(text)) => {
                self.work.read(text)?;
                bound.allows(&text.chars().count().into())
            }
            (Rule::MultipleOf(factor), Value::Number(number)) => {
                self.work.spend(30)?;
                is_multiple(number, factor)
            }
            (Rule::Pattern(pattern), Value::String(text)) => {
                pattern.matches(text, self.work).unwrap_or_else(|stop| self.doubt(stop))
            }
            (Rule::UniqueItems, Value::Array(items)) => {
                self.work.spend(10 * items.len())?;
                let identities = items.iter().map(|item| identity(item, self.work));
                identities.collect::<Result<BTreeSet<_>, _>>()?.len() == items.len()
            }
            (Rule::Required(names), Value::Object(members)) => {
                for name in names.keys() {
                    self.work.read(name)?;
                    if !members.contains_key(name) {
                        self.fail(id, value);
                        self.fault.segments.push(Segment::Name(name));
                        return Ok(false);
                    }
                }
                true
            }
            _ => false,
        };
        Ok(fits || self.fail(id, value))
    }

    fn all(&mut self, parts: &[Id], value: &'a Value) -> Result<bool, Stop> {
        for part in parts {
            if !self.fits(*part, value)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// If only one branch is of the value's kind, as in "null or an address", its fault is the one to report.
    fn choice(&mut self, id: Id, branches: &[Id], is_one_of: bool, value: &'a Value) -> Result<bool, Stop> {
        let (mut fitting, mut sure, mut near, mut nearest) = (0, 0, 0, Fault::default());
        for branch in branches {
            let doubts = self.doubts;
            if self.fits(*branch, value)? {
                fitting += 1;
                sure += usize::from(self.doubts == doubts);
                if !is_one_of && self.evaluated.is_none() {
                    break;
                }
            } else if !self.fault.segments.is_empty() || !matches!(self.graph.rules[self.fault.rule], Rule::Type(_)) {
                near += 1;
                std::mem::swap(&mut nearest, &mut self.fault);
            }
        }
        if fitting == 0 && near == 1 {
            self.fault = nearest;
            return Ok(false);
        }
        Ok((fitting > 0 && (sure <= 1 || !is_one_of)) || self.fail(id, value))
    }

    /// Checks the item or property with this index.
    fn child(&mut self, rule: Id, index: usize, segment: Segment<'a>, value: &'a Value) -> Result<bool, Stop> {
        let evaluated = self.evaluated.take();
        let fits = self.fits(rule, value);
        self.evaluated = evaluated;
        if fits != Ok(true) {
            self.fault.segments.push(segment);
        } else if let Some(evaluated) = &mut self.evaluated {
            evaluated.push(index as u32);
        }
        fits
    }

    fn items(&mut self, rules: &Items, items: &'a [Value]) -> Result<bool, Stop> {
        for (index, item) in items.iter().enumerate() {
            let Some(rule) = rules.rule_for(index) else { break };
            if !self.child(rule, index, Segment::Index(index), item)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn contains(&mut self, rule: Id, min: usize, max: usize, items: &'a [Value]) -> Result<bool, Stop> {
        let (mut fitting, mut sure) = (0, 0);
        for (index, item) in items.iter().enumerate() {
            let doubts = self.doubts;
            if self.child(rule, index, Segment::Index(index), item)? {
                fitting += 1;
                sure += usize::from(self.doubts == doubts);
            }
        }
        Ok(fitting >= min && sure <= max)
    }

    /// Properties with single values go first. One of them usually tells the branches of a `oneOf` apart, and a tree
    /// would otherwise be checked once for each branch at each level.
    fn properties(&mut self, rules: &Properties, members: &'a Map<String, Value>) -> Result<bool, Stop> {
        self.work.spend(members.len() / 2)?;
        for is_nested in [false, true] {
            for (index, (name, value)) in members.iter().enumerate() {
                if (value.is_object() || value.is_array()) != is_nested {
                    continue;
                }
                for rule in self.rules_for(rules, name)? {
                    let is_shown =
                        rules.named.contains_key(name) || (rules.patterns.is_empty() && is_stray(name, rule));
                    if !self.child(
                        rule,
                        index,
                        if is_shown { Segment::Name(name) } else { OTHER_NAME },
                        value,
                    )? {
                        return Ok(false);
                    }
                }
            }
        }
        Ok(true)
    }

    fn rules_for(&mut self, rules: &Properties, name: &str) -> Result<Vec<Id>, Stop> {
        let mut unmatched = None;
        self.work.spend(rules.patterns.len())?;
        let found = rules.rules_with(
            name,
            |pattern, work| {
                Ok(pattern
                    .matches(name, work)
                    .inspect_err(|stop| unmatched = Some(*stop))
                    .ok())
            },
            self.work,
        );
        if let Some(stop) = unmatched {
            self.doubt(stop);
        }
        found
    }

    fn names(&mut self, rule: Id, members: &Map<String, Value>) -> Result<bool, Stop> {
        for name in members.keys() {
            self.work.read(name)?;
            let name = Value::from(name.as_str());
            let mut check = Check::new(self.graph, self.ignored, self.work);
            if !check.fits(rule, &name)? {
                return Ok(false);
            }
            if let Check {
                doubts: 1..,
                last_doubt,
                ..
            } = check
            {
                self.doubt(last_doubt);
            }
        }
        Ok(true)
    }

    fn unevaluated(&mut self, inner: Id, rest: Id, value: &'a Value) -> Result<bool, Stop> {
        let outer = self.evaluated.replace(Vec::new());
        let fits = self.fits(inner, value)?;
        let evaluated = std::mem::replace(&mut self.evaluated, outer).unwrap_or_default();
        Ok(fits && self.all_but(evaluated, rest, value)?)
    }

    fn all_but(&mut self, mut evaluated: Vec<u32>, rest: Id, value: &'a Value) -> Result<bool, Stop> {
        evaluated.sort_unstable();
        let items = value.as_array().into_iter().flatten().map(|item| (None, item));
        let members = value
            .as_object()
            .into_iter()
            .flatten()
            .map(|(name, value)| (Some(name), value));
        for (index, (name, value)) in items.chain(members).enumerate() {
            let segment = match name {
                None => Segment::Index(index),
                Some(name) if is_stray(name, rest) => Segment::Name(name),
                Some(_) => OTHER_NAME,
            };
            let rule = evaluated.binary_search(&(index as u32)).map_or(rest, |_| ANYTHING);
            if !self.child(rule, index, segment, value)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Whether a name looks like a field that a closed object lacks. Other unknown names can be data, and stay out of logs.
fn is_stray(name: &str, rule: Id) -> bool {
    rule == NOTHING && name.len() <= 32 && name.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'_')
}
