//! Turns the schemas that the root uses into rules. A list of open schemas takes the place of recursion.

use std::cmp::Ordering::{self, Greater, Less};
use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::example::hint;
use super::graph::{ANYTHING, Bound, Graph, Id, Items, NOTHING, Properties, Rule};
use super::pattern::Pattern;
use super::pattern_syntax::Unparsed;
use super::references::{Draft, References};
use super::values::{ALL_TYPES, ARRAY, INTEGER, NUMBER, OBJECT, STRING, Types, identity, type_named, type_of};
use super::work::{Stop, Work};
use crate::{Finding, InvalidSchema, Origin};

/// The kind of finding for a rule that Klamm can't evaluate.
pub(super) const NOT_CHECKABLE: &str = "NOT_CHECKABLE";
/// The kind for a keyword that the drafts let a validator skip.
const NOT_CHECKED: &str = "NOT_CHECKED";
/// The findings of each of these kinds.
const UNCHECKED_MAX: usize = 50;

const BOUNDS: [(&str, Types, Ordering); 10] = [
    ("minimum", NUMBER, Greater),
    ("maximum", NUMBER, Less),
    ("exclusiveMinimum", NUMBER, Greater),
    ("exclusiveMaximum", NUMBER, Less),
    ("minLength", STRING, Greater),
    ("maxLength", STRING, Less),
    ("minItems", ARRAY, Greater),
    ("maxItems", ARRAY, Less),
    ("minProperties", OBJECT, Greater),
    ("maxProperties", OBJECT, Less),
];

fn is_schema(value: &Value) -> bool {
    value.is_object() || value.is_boolean()
}

fn is_list(value: &Value, of: fn(&Value) -> bool) -> bool {
    value.as_array().is_some_and(|items| items.iter().all(of))
}

fn is_map(value: &Value, of: fn(&Value) -> bool) -> bool {
    value.as_object().is_some_and(|members| members.values().all(of))
}

/// The value of `type`.
fn types(value: &Value) -> Option<Types> {
    let names = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    names
        .iter()
        .try_fold(0, |types, name| Some(types | type_named(name.as_str()?)?))
}

fn first_draft(keyword: &str) -> Draft {
    match keyword {
        "const" | "contains" | "propertyNames" => 6,
        "if" | "then" | "else" => 7,
        "dependentRequired" | "dependentSchemas" | "minContains" | "maxContains" => 2019,
        "unevaluatedItems" | "unevaluatedProperties" | "$recursiveRef" => 2019,
        "prefixItems" | "$dynamicRef" => 2020,
        _ => 4,
    }
}

/// What the value of a keyword must be, if it is something else.
fn expected(keyword: &str, value: &Value) -> Option<&'static str> {
    let (is_right, expected) = match keyword {
        "type" => (
            types(value).is_some(),
            "null, boolean, integer, number, string, array or object, or a list of them",
        ),
        "$ref" | "$dynamicRef" | "$recursiveRef" | "pattern" => (value.is_string(), "a string"),
        "enum" => (value.is_array(), "a list"),
        "uniqueItems" => (value.is_boolean(), "true or false"),
        "minimum" | "maximum" => (value.is_number(), "a number"),
        "exclusiveMinimum" | "exclusiveMaximum" => (value.is_number() || value.is_boolean(), "a number"),
        "multipleOf" => (value.as_f64() > Some(0.0), "a number above 0"),
        "minLength" | "maxLength" | "minItems" | "maxItems" | "minProperties" | "maxProperties" | "minContains"
        | "maxContains" => (
            type_of(value) == INTEGER && value.as_f64() >= Some(0.0),
            "an integer of 0 or more",
        ),
        "required" => (is_list(value, Value::is_string), "a list of names"),
        "not" | "if" | "then" | "else" | "contains" | "propertyNames" => (is_schema(value), "a schema"),
        "additionalItems" | "additionalProperties" | "unevaluatedItems" | "unevaluatedProperties" => {
            (is_schema(value), "a schema")
        }
        "items" => (is_schema(value) || is_list(value, is_schema), "a schema"),
        "allOf" | "anyOf" | "oneOf" | "prefixItems" => (is_list(value, is_schema), "a list of schemas"),
        "properties" | "patternProperties" | "dependentSchemas" => (is_map(value, is_schema), "an object of schemas"),
        "dependencies" | "dependentRequired" => (
            is_map(value, |value| is_schema(value) || is_list(value, Value::is_string)),
            "an object with lists of names",
        ),
        _ => return None,
    };
    (!is_right).then_some(expected)
}

impl From<Stop> for InvalidSchema {
    fn from(stop: Stop) -> Self {
        Self(format!("{stop}; use fewer or shorter patterns and references"))
    }
}

pub(super) fn compile(
    root: &Value,
    imports: &[(&str, Value)],
    origin: Origin,
    work: &mut Work,
) -> Result<Graph, InvalidSchema> {
    if !is_schema(root) {
        return Err(InvalidSchema(
            "a JSON Schema must be an object, true or false".to_owned(),
        ));
    }
    let mut compiler = Compiler {
        references: References::new(root, imports, work)?,
        rules: vec![Rule::All(Vec::new()), Rule::Type(0)],
        ids: BTreeMap::new(),
        patterns: BTreeMap::new(),
        open: Vec::new(),
        ignored: Vec::new(),
        unchecked: Vec::new(),
        name: "",
        is_strict: false,
        work,
    };
    let (root, mut hints) = (compiler.id(root), BTreeMap::new());
    while let Some((id, schema, name)) = compiler.open.pop() {
        hints.extend(hint(schema).map(|value| (id, value)));
        compiler.name = name;
        compiler.is_strict = origin != Origin::Stored && !compiler.references.resource_of(schema).is_imported;
        compiler.rules[id] = compiler.schema(id, schema)?;
    }
    let mut graph = Graph {
        rules: compiler.rules,
        root,
        hints,
        ignored: compiler.ignored,
        unchecked: compiler.unchecked,
    };
    for id in 0..graph.rules.len() {
        if let Rule::Unevaluated {
            of,
            inner,
            rest,
            outline,
        } = graph.rules[id]
        {
            graph.rules[outline] = graph.outline(of, inner, rest, work)?;
        }
    }
    Ok(graph)
}

/// The keywords of one schema that its draft knows, and whose values are valid.
type Keywords<'a> = BTreeMap<&'a str, &'a Value>;

fn items_of<'a>(keywords: &Keywords<'a>, keyword: &str) -> &'a [Value] {
    keywords
        .get(keyword)
        .and_then(|value| value.as_array())
        .map_or(&[], Vec::as_slice)
}

fn members_of<'a>(keywords: &Keywords<'a>, keyword: &str) -> impl Iterator<Item = (&'a String, &'a Value)> {
    keywords
        .get(keyword)
        .and_then(|value| value.as_object())
        .into_iter()
        .flatten()
}

fn required(names: &[Value], properties: &Value) -> Rule {
    let names = names.iter().filter_map(Value::as_str);
    Rule::Required(
        names
            .map(|name| (name.to_owned(), properties[name].get("default").is_some()))
            .collect(),
    )
}

struct Compiler<'a> {
    references: References<'a>,
    rules: Vec<Rule>,
    ids: BTreeMap<*const Value, Id>,
    patterns: BTreeMap<&'a str, Arc<Pattern>>,
    /// Schemas that have an id and no rule yet, each with its `name`.
    open: Vec<(Id, &'a Value, &'a str)>,
    ignored: Vec<Types>,
    unchecked: Vec<Finding>,
    /// The nearest property around the current schema, for errors.
    name: &'a str,
    /// Whether a fault in the current schema is refused. A stored schema must load with its faults.
    is_strict: bool,
    work: &'a mut Work,
}

impl<'a> Compiler<'a> {
    fn add(&mut self, rule: Rule) -> Id {
        self.rules.push(rule);
        self.rules.len() - 1
    }

    fn id(&mut self, schema: &'a Value) -> Id {
        self.named_id(schema, self.name)
    }

    fn named_id(&mut self, schema: &'a Value, name: &'a str) -> Id {
        match schema {
            Value::Bool(true) => ANYTHING,
            Value::Bool(false) => NOTHING,
            _ => *self.ids.entry(schema).or_insert_with(|| {
                self.open.push((self.rules.len(), schema, name));
                self.rules.push(Rule::Type(0));
                self.rules.len() - 1
            }),
        }
    }

    fn one(&mut self, keywords: &Keywords<'a>, keyword: &str) -> Option<Id> {
        keywords.get(keyword).map(|schema| self.id(schema))
    }

    fn list(&mut self, keywords: &Keywords<'a>, keyword: &str) -> Vec<Id> {
        items_of(keywords, keyword)
            .iter()
            .map(|schema| self.id(schema))
            .collect()
    }

    fn fault(&self, problem: String) -> Result<(), InvalidSchema> {
        match self.name {
            _ if !self.is_strict => Ok(()),
            "" => Err(InvalidSchema(problem)),
            name => Err(InvalidSchema(format!("property {name:.100}: {problem}"))),
        }
    }

    fn warn(&mut self, kind: &'static str, what: String) {
        let finding = Finding {
            kind,
            field: format!("{:.100}", self.name),
            problem: format!("the check `content` doesn't evaluate {what}"),
            advice: "validate it in the producer".to_owned(),
        };
        let has_room = self.unchecked.iter().filter(|known| known.kind == kind).count() < UNCHECKED_MAX;
        if has_room && !self.unchecked.contains(&finding) {
            self.unchecked.push(finding);
        }
    }

    fn ignore(&mut self, id: Id, types: Types) {
        self.ignored.resize(self.rules.len(), 0);
        self.ignored[id] |= types;
    }

    fn keywords(&mut self, id: Id, schema: &'a Value) -> Result<Keywords<'a>, InvalidSchema> {
        let (draft, mut keywords) = (self.references.resource_of(schema).draft, Keywords::new());
        let is_only_reference = draft <= 7 && schema["$ref"].is_string();
        for (keyword, value) in schema.as_object().into_iter().flatten() {
            match expected(keyword, value) {
                _ if draft < first_draft(keyword) || (is_only_reference && keyword != "$ref") => {}
                Some(expected) => {
                    self.fault(format!("`{keyword}` must be {expected}"))?;
                    self.ignore(id, ALL_TYPES);
                    self.warn(NOT_CHECKABLE, format!("`{keyword}`, which must be {expected}"));
                }
                None if ["format", "contentEncoding", "contentMediaType"].contains(&keyword.as_str()) => {
                    self.ignore(id, STRING);
                    self.warn(NOT_CHECKED, format!("`{keyword}`"));
                }
                None => keywords.extend([(keyword.as_str(), value)]),
            }
        }
        Ok(keywords)
    }

    fn schema(&mut self, id: Id, schema: &'a Value) -> Result<Rule, InvalidSchema> {
        let keywords = &self.keywords(id, schema)?;
        let mut rules = self.value_rules(keywords)?;
        rules.extend(self.array_rules(keywords));
        rules.extend(self.object_rules(keywords)?);
        for (keyword, is_one_of) in [("anyOf", false), ("oneOf", true)] {
            let branches = self.list(keywords, keyword);
            rules.extend(keywords.get(keyword).map(|_| Rule::Choice { branches, is_one_of }));
        }
        rules.extend(self.one(keywords, "not").map(Rule::Not));
        if keywords.contains_key("if") {
            rules.push(Rule::If(
                ["if", "then", "else"].map(|part| self.one(keywords, part).unwrap_or(ANYTHING)),
            ));
        }
        let mut others = self.list(keywords, "allOf");
        for keyword in ["$ref", "$dynamicRef", "$recursiveRef"] {
            if let Some(Value::String(reference)) = keywords.get(keyword) {
                others.push(self.reference(schema, keyword, reference)?);
            }
        }
        let mut rule = match (rules.len(), others.len()) {
            (1, 0) => rules.remove(0),
            _ => Rule::All(rules.into_iter().map(|rule| self.add(rule)).chain(others).collect()),
        };
        for (keyword, of) in [("unevaluatedItems", ARRAY), ("unevaluatedProperties", OBJECT)] {
            if let Some(rest) = self.one(keywords, keyword) {
                let (inner, outline) = (self.add(rule), self.add(Rule::Type(0)));
                rule = Rule::Unevaluated {
                    of,
                    inner,
                    rest,
                    outline,
                };
            }
        }
        Ok(rule)
    }

    fn reference(&mut self, schema: &Value, keyword: &str, reference: &str) -> Result<Id, InvalidSchema> {
        let mut target = self
            .references
            .target(schema, reference, self.work)?
            .filter(|target| is_schema(target));
        // Validators have the drafts' own schemas built in, so clients don't register them.
        if target.is_none() && !reference.contains("://json-schema.org/") {
            self.fault(format!(
                "`{keyword}` names {reference:.200}, which is neither a part of the schema nor one of its references"
            ))?;
        }
        if keyword != "$ref" {
            target = target.and_then(|first| self.references.dynamic_target(reference, first));
        }
        Ok(match target {
            Some(target) => self.id(target),
            None => {
                self.warn(NOT_CHECKABLE, format!("{reference:.100}: {}", Stop::Reference));
                self.add(Rule::Unresolved(reference.to_owned()))
            }
        })
    }

    fn pattern(&mut self, source: &'a str) -> Result<Arc<Pattern>, InvalidSchema> {
        let pattern = match self.patterns.get(source) {
            Some(known) => known.clone(),
            None => Arc::new(Pattern::new(source, self.work)?),
        };
        if let Err(Unparsed::Invalid) = pattern.parts {
            self.fault(format!("the pattern {source:.200} isn't a regular expression"))?;
        }
        if pattern.parts.is_err() {
            self.warn(NOT_CHECKABLE, format!("{source:.100}: {}", Stop::Pattern));
        } else if pattern.is_expensive() {
            self.warn(NOT_CHECKABLE, format!("the pattern {source:.100} for long values"));
        }
        self.patterns.insert(source, pattern.clone());
        Ok(pattern)
    }

    fn value_rules(&mut self, keywords: &Keywords<'a>) -> Result<Vec<Rule>, InvalidSchema> {
        let mut rules = Vec::from_iter(keywords.get("type").copied().and_then(types).map(Rule::Type));
        let listed = keywords.get("enum").map(|_| items_of(keywords, "enum"));
        for values in listed
            .into_iter()
            .chain(keywords.get("const").copied().map(std::slice::from_ref))
        {
            let values = values.iter().map(|value| {
                let identity = identity(value, self.work)?;
                // A `$ref` can point into the value, which is then copied again.
                self.work.spend(if value.is_object() || value.is_array() {
                    4 * identity.len()
                } else {
                    0
                })?;
                Ok((identity, value.clone()))
            });
            rules.push(Rule::Enum(values.collect::<Result<_, Stop>>()?));
        }
        for (mut keyword, of, side) in BOUNDS {
            let Some(Value::Number(limit)) = keywords.get(keyword) else {
                continue;
            };
            let exclusive = if side == Less {
                "exclusiveMaximum"
            } else {
                "exclusiveMinimum"
            };
            // Draft 4 has a switch beside the limit.
            if of == NUMBER && matches!(keywords.get(exclusive), Some(Value::Bool(true))) {
                keyword = exclusive;
            }
            if of == NUMBER || side == Less || limit.as_u64() != Some(0) {
                rules.push(Rule::Bound(Bound {
                    keyword,
                    of,
                    limit: limit.clone(),
                    side,
                    is_exclusive: keyword == exclusive,
                }));
            }
        }
        if let Some(Value::Number(factor)) = keywords.get("multipleOf") {
            rules.push(Rule::MultipleOf(factor.clone()));
        }
        if let Some(Value::String(source)) = keywords.get("pattern") {
            rules.push(Rule::Pattern(self.pattern(source)?));
        }
        Ok(rules)
    }

    fn array_rules(&mut self, keywords: &Keywords<'a>) -> Vec<Rule> {
        let (first, rest) = match keywords.get("items") {
            Some(Value::Array(_)) => ("items", "additionalItems"),
            _ => ("prefixItems", "items"),
        };
        let (first, rest, mut rules) = (self.list(keywords, first), self.one(keywords, rest), Vec::new());
        if !first.is_empty() || rest.is_some() {
            rules.push(Rule::Items(Items { first, rest }));
        }
        if let Some(Value::Bool(true)) = keywords.get("uniqueItems") {
            rules.push(Rule::UniqueItems);
        }
        let count = |keyword| Some(keywords.get(keyword)?.as_f64()? as usize);
        let (min, max) = (
            count("minContains").unwrap_or(1),
            count("maxContains").unwrap_or(usize::MAX),
        );
        rules.extend(
            self.one(keywords, "contains")
                .map(|rule| Rule::Contains { rule, min, max }),
        );
        rules
    }

    fn object_rules(&mut self, keywords: &Keywords<'a>) -> Result<Vec<Rule>, InvalidSchema> {
        let (mut rules, mut named, mut patterns) = (Vec::new(), BTreeMap::new(), Vec::new());
        if let Some(Value::Array(names)) = keywords.get("required") {
            rules.push(required(names, keywords.get("properties").unwrap_or(&&Value::Null)));
        }
        for (name, schema) in members_of(keywords, "properties") {
            named.insert(name.clone(), self.named_id(schema, name));
        }
        for (source, schema) in members_of(keywords, "patternProperties") {
            patterns.push((self.pattern(source)?, self.id(schema)));
        }
        let rest = self.one(keywords, "additionalProperties");
        if !named.is_empty() || !patterns.is_empty() || rest.is_some() {
            rules.push(Rule::Properties(Properties { named, patterns, rest }));
        }
        rules.extend(self.one(keywords, "propertyNames").map(Rule::PropertyNames));
        for keyword in ["dependencies", "dependentRequired", "dependentSchemas"] {
            for (name, needed) in members_of(keywords, keyword) {
                let rule = match needed {
                    Value::Array(names) => self.add(required(names, &Value::Null)),
                    schema => self.id(schema),
                };
                rules.push(Rule::Dependent(name.clone(), rule));
            }
        }
        Ok(rules)
    }
}
