//! Protocol Buffers. `protox` parses the text, and `prost-reflect` resolves the names.
//!
//! Both libraries trust their input. So [`source`] limits a text before the parser sees it, and [`link`] passes on only
//! what records depend on. A binary descriptor is printed as a text ([`descriptor`]), and then takes the same way.

mod built_in;
mod compatibility;
mod decode;
mod descriptor;
mod encode;
mod example;
mod indexes;
mod layout;
mod link;
mod normalize;
mod numbers;
mod options;
mod print;
mod schema;
mod source;
#[cfg(test)]
mod tests;
mod wire;

pub(crate) use schema::Protobuf;
