//! JSON that keeps the order of an object's members, which is part of a schema's text. `serde_json::Value` sorts them,
//! and its feature against that would change the output of every command.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;

use serde::de::{DeserializeSeed, MapAccess, SeqAccess, Visitor};
use serde::{Deserializer, Serialize, Serializer};
use serde_json::Number;

/// A JSON value. [`Json::parse`] reads it, to a depth of 127, and `to_string` writes it without spaces.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Json {
    Null,
    Bool(bool),
    Number(Number),
    String(String),
    Array(Vec<Json>),
    /// A repeated name has its first place and its last value, as in Java.
    Object(Vec<(String, Json)>),
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

impl Serialize for Json {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => out.serialize_unit(),
            Self::Bool(value) => out.serialize_bool(*value),
            Self::Number(value) => value.serialize(out),
            Self::String(value) => out.serialize_str(value),
            Self::Array(items) => out.collect_seq(items),
            Self::Object(members) => out.collect_map(members.iter().map(|(name, value)| (name, value))),
        }
    }
}

impl Json {
    pub(crate) fn parse(text: &[u8]) -> serde_json::Result<Self> {
        let mut input = serde_json::Deserializer::from_slice(text);
        let json = Builder { rest: text }.deserialize(&mut input)?;
        input.end().map(|()| json)
    }
}

struct Builder<'a> {
    /// The text after the last number.
    rest: &'a [u8],
}

impl Builder<'_> {
    /// The text of the number that was just read. The `f64` of `serde_json` can be wrong in its last bit.
    fn take_number(&mut self) -> Option<&str> {
        let mut in_string = false;
        loop {
            self.rest = match self.rest {
                [] => return None,
                [b'-' | b'0'..=b'9', ..] if !in_string => break,
                [b'\\', _, rest @ ..] => rest,
                [first, rest @ ..] => {
                    in_string ^= *first == b'"';
                    rest
                }
            };
        }
        let length = self
            .rest
            .iter()
            .take_while(|byte| b"0123456789+-.eE".contains(byte))
            .count();
        str::from_utf8(self.rest.split_off(..length)?).ok()
    }
}

impl<'de> DeserializeSeed<'de> for &mut Builder<'_> {
    type Value = Json;

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<Json, D::Error> {
        input.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Builder<'_> {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json, E> {
        Ok(Json::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Json, E> {
        self.take_number();
        Ok(Json::Number(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Json, E> {
        self.take_number();
        Ok(Json::Number(value.into()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Json, E> {
        let exact = self.take_number().and_then(|text| Number::from_f64(text.parse().ok()?));
        Ok(exact.or(Number::from_f64(value)).map_or(Json::Null, Json::Number))
    }

    fn visit_str<E>(self, value: &str) -> Result<Json, E> {
        Ok(Json::String(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut input: A) -> Result<Json, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = input.next_element_seed(&mut *self)? {
            items.push(item);
        }
        Ok(Json::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut input: A) -> Result<Json, A::Error> {
        let (mut members, mut places) = (Vec::new(), BTreeMap::new());
        while let Some(member) = input.next_entry_seed(PhantomData::<String>, &mut *self)? {
            let place = *places.entry(member.0.clone()).or_insert(members.len());
            match members.get_mut(place) {
                Some(earlier) => *earlier = member,
                None => members.push(member),
            }
        }
        Ok(Json::Object(members))
    }
}
