//! What the example records of all formats share: their limits, and the end of a recursion.

use crate::json_tree::Json;

/// The example of a string.
pub(crate) const TEXT: &str = "text";
pub(crate) const UUID: &str = "00000000-0000-4000-8000-000000000001";
/// The length of a string or a list that a schema can ask for.
pub(crate) const LENGTH_MAX: usize = 256;
/// After this many values, an example gets only those that its schema requires.
const OPTIONAL_VALUES_MAX: usize = 500;
const VALUES_MAX: usize = 5000;
const DEPTH_MAX: usize = 40;

/// The types around the value that is being made.
#[derive(Default)]
pub(crate) struct Trail {
    types: Vec<usize>,
    values: usize,
}

impl Trail {
    /// Makes a value of the type with this number. There is none inside a value of the same type, or beyond a limit.
    pub(crate) fn within(&mut self, of: usize, make: impl FnOnce(&mut Self) -> Option<Json>) -> Option<Json> {
        self.values += 1;
        if self.values > VALUES_MAX || self.types.len() >= DEPTH_MAX || self.types.contains(&of) {
            return None;
        }
        self.types.push(of);
        let value = make(self);
        self.types.pop();
        value
    }

    /// Whether the example may get another optional value.
    pub(crate) fn has_room(&self) -> bool {
        self.values < OPTIONAL_VALUES_MAX
    }
}

#[cfg(test)]
mod tests {
    use crate::{Format, Origin, parse};

    /// The example without spaces. It must fit.
    fn example(format: Format, text: &str) -> String {
        let schema = parse(format, text, &[], Origin::New).unwrap();
        let json = schema.example(None).unwrap();
        assert_eq!(schema.encode(&json, None).err(), None, "{json}");
        json.split_whitespace().collect()
    }

    #[test]
    fn an_avro_example_has_each_field_in_order() {
        let text = r#"{"type":"record","name":"A","fields":[{"name":"note","type":["null","string"]},
            {"name":"day","type":{"type":"int","logicalType":"date"}},{"name":"next","type":["null","A"]},
            {"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}},
            {"name":"hashes","type":{"type":"map","values":{"type":"fixed","name":"H","size":2}}},
            {"name":"states","type":{"type":"array","items":{"type":"enum","name":"S","symbols":["NEW"]}}}]}"#;
        assert_eq!(
            example(Format::Avro, text),
            r#"{"note":"text","day":"1970-01-02","next":null,"price":"0.01","hashes":{"key":"AAA="},"states":["NEW"]}"#
        );
    }

    #[test]
    fn a_protobuf_example_has_one_field_of_a_oneof() {
        let text = "syntax = 'proto3'; import 'google/protobuf/timestamp.proto'; import 'google/protobuf/any.proto';
            message A { oneof pay { A next = 1; bool cash = 2; string card = 3; } map<int32, E> by_id = 4;
            repeated google.protobuf.Timestamp at = 5; google.protobuf.Any any = 6; } enum E { X = 0; }";
        assert_eq!(
            example(Format::Protobuf, text),
            r#"{"cash":false,"by_id":{"1":"X"},"at":["1970-01-01T00:00:00Z"]}"#
        );
        example(Format::Protobuf, include_str!("protobuf/tests/everything.proto"));
    }

    #[test]
    fn a_json_example_meets_the_usual_rules() {
        let text = r##"{"required":["id"],"properties":{"id":{"type":"integer","exclusiveMinimum":10,"multipleOf":5},
            "next":{"anyOf":[{"$ref":"#"},{"type":"null"}]},"sku":{"type":"string","pattern":"^[A-Z]{2}-\\d+$"},
            "on":{"anyOf":[{"type":"null"},{"type":"string","format":"date"}]},"city":{"examples":["Prague"]},
            "tags":{"type":"array","minItems":2,"items":{"enum":["a"]}},"zip":{"type":"string","minLength":5}}}"##;
        assert_eq!(
            example(Format::Json, text),
            r#"{"city":"Prague","id":15,"next":null,"on":"1970-01-01","sku":"AA-1","tags":["a","a"],"zip":"textt"}"#
        );
    }

    #[test]
    fn an_exponential_schema_has_a_small_example() {
        let link = |at| format!("message M{at} {{ M{0} a = 1; M{0} b = 2; }}", at + 1);
        let text = format!(
            "syntax = 'proto3'; {} message M60 {{}}",
            String::from_iter((0..60).map(link))
        );
        assert!(example(Format::Protobuf, &text).len() < 10_000);
    }
}
