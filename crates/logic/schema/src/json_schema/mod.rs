//! JSON Schema, drafts 4 to 2020-12.
//!
//! `compile` turns the documents into a `graph` of rules. `validate` applies it to a record, and `compare` to another
//! graph. All three count their `work`, which the `jsonschema` crate can't: a few lines of `$ref` and `anyOf` are enough
//! to describe an exponential check.

mod changes;
mod compare;
mod compile;
mod example;
mod graph;
mod parsed;
mod pattern;
mod pattern_syntax;
mod proof;
mod references;
#[cfg(test)]
mod tests;
mod text;
mod validate;
mod values;
mod work;

pub(crate) use parsed::JsonSchema;
