//! If a change is compatible, each record of the old schema fits the new one. `changes` has the exceptions, which
//! the generator avoids: it has no `default`, its `oneOf` has branches of different types, all its rules can be
//! checked, and its `unevaluated…` has no branches beside it.

use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};
use serde_json::{Value, json};

use super::helpers::{LATEST, schema};
use crate::Schema;
use crate::json_schema::validate::check;
use crate::json_schema::work::Work;

const PAIRS: usize = 1500;

struct Generator(TestRng);

impl Generator {
    fn below(&mut self, limit: usize) -> usize {
        self.0.next_u32() as usize % limit
    }

    fn word(&mut self, words: &'static str) -> &'static str {
        words.split(' ').nth(self.below(words.split(' ').count())).unwrap()
    }

    fn name(&mut self) -> &'static str {
        self.word("a b ab")
    }

    fn record(&mut self, depth: usize) -> Value {
        match self.below(if depth == 0 { 1 } else { 4 }) {
            0 => self.word(r#"null true 0 1 1.5 2 3 "" "a" "b" "ab""#).parse().unwrap(),
            1 => (0..self.below(4)).map(|_| self.record(depth - 1)).collect(),
            _ => (0..self.below(4))
                .map(|_| (self.name(), self.record(depth - 1)))
                .collect(),
        }
    }

    fn schema(&mut self, depth: usize) -> Value {
        match self.below(8) {
            0 => json!(self.below(3) == 0),
            _ => (0..=self.below(3))
                .flat_map(|_| self.keywords(depth).as_object().cloned().unwrap())
                .collect(),
        }
    }

    fn keywords(&mut self, depth: usize) -> Value {
        let (inner, types) = (depth.saturating_sub(1), "null integer number string array object");
        match self.below(if depth == 0 { 8 } else { 23 }) {
            0 => json!({"type": [self.word(types), self.word(types)]}),
            1 => json!({"enum": [self.record(0), self.record(1)]}),
            2 => json!({self.word("minimum maximum exclusiveMinimum exclusiveMaximum multipleOf"): 1 + self.below(2)}),
            3 => json!({self.word("minLength maxLength minItems maxItems minProperties maxProperties"): self.below(3)}),
            4 => json!({"pattern": self.word("^a b$")}),
            5 => json!({"required": [self.name()]}),
            6 => json!({self.word("uniqueItems additionalProperties"): self.below(2) == 0}),
            7 => json!({self.word("items additionalProperties"): {"$ref": "#"}}),
            8..=10 => json!({"properties": {self.name(): self.schema(inner), self.name(): self.schema(inner)}}),
            11 => json!({"patternProperties": {self.word("^a b$"): self.schema(inner)}}),
            12..=14 => json!({self.word("items additionalProperties not propertyNames"): self.schema(inner)}),
            15..=17 => json!({self.word("allOf anyOf anyOf prefixItems"): [self.schema(inner), self.schema(inner)]}),
            18 => json!({"if": self.schema(inner), self.word("then else"): self.schema(inner)}),
            19 => json!({"contains": self.schema(inner), self.word("minContains maxContains"): self.below(3)}),
            20 => json!({"dependentSchemas": {self.name(): self.schema(inner)}}),
            21 => json!({"oneOf": [{"type": "null"}, {"type": "object", "allOf": [self.schema(inner)]}]}),
            _ => json!({"allOf": [{
                "allOf": [{"properties": {self.name(): self.schema(0)}, "prefixItems": [self.schema(0)]}],
                self.word("unevaluatedProperties unevaluatedItems"): self.schema(0),
            }]}),
        }
    }
}

#[test]
fn records_of_the_old_schema_fit_a_compatible_new_one() {
    let mut random = Generator(TestRng::deterministic_rng(RngAlgorithm::XorShift));
    let records = Vec::from_iter((0..120).map(|count| random.record(count % 4)));
    let mut compatible = 0;
    for _ in 0..PAIRS {
        // Two schemas from the same random numbers but for one are mostly near each other.
        let mut numbers = [0; 2048];
        random.0.fill_bytes(&mut numbers);
        let texts = [(); 2].map(|()| {
            numbers[4 * random.below(24)] ^= 1 + random.below(255) as u8;
            let generated = Generator(TestRng::from_seed(RngAlgorithm::PassThrough, &numbers)).schema(2);
            json!({"$schema": LATEST, "allOf": [generated]})
        });
        let [old, new] = texts.each_ref().map(schema);
        assert_eq!(old.can_read(&old).breaks, [], "{}", texts[0]);
        if texts[0] != texts[1] && new.can_read(&old).breaks.is_empty() {
            compatible += 1;
            for record in &records {
                let fits = |graph| check(graph, record, &mut Work::new(usize::MAX)).is_ok();
                assert!(
                    !fits(&old.graph) || fits(&new.graph),
                    "{record} fits {} and not {}",
                    texts[0],
                    texts[1]
                );
            }
        }
    }
    assert!(compatible > PAIRS / 20, "{compatible}");
}

/// SCH-5. An empty look-ahead keeps a pattern's meaning, but Klamm no longer evaluates it.
#[test]
fn a_good_record_still_fits_when_patterns_are_not_evaluated() {
    let mut random = Generator(TestRng::deterministic_rng(RngAlgorithm::XorShift));
    let records = Vec::from_iter((0..120).map(|count| random.record(count % 4)));
    for _ in 0..PAIRS / 3 {
        let text = json!({"$schema": LATEST, "oneOf": [random.schema(3), random.schema(2)]}).to_string();
        let [exact, blind] = [&text, &text.replace("^a", "^a(?=)")].map(|text| schema(&text.parse().unwrap()));
        for record in records.iter().filter(|_| !blind.unchecked().is_empty()) {
            let fits = |graph| check(graph, record, &mut Work::new(usize::MAX)).is_ok();
            assert!(!fits(&exact.graph) || fits(&blind.graph), "{record} {text}");
        }
    }
}
