//! A parsed Avro schema.

use super::parser::Parser;
use super::printer::{self, Order};
use super::to_json::JsonText;
use super::types::{Id, Type};
use super::{compatibility, defaults, example, from_json, reader};
use crate::example::Trail;
use crate::framing::Payload;
use crate::schema::in_same_format;
use crate::{Format, Import, InvalidSchema, Misfit, Origin, Schema, Verdict};

#[derive(Debug)]
pub(crate) struct Avro {
    pub(super) types: Vec<Type>,
    pub(super) root: Id,
    /// The outermost type of each reference.
    imported: Vec<Id>,
    text: String,
}

impl Avro {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self, InvalidSchema> {
        let (mut parser, mut imported) = (Parser::new(), Vec::new());
        for Import { name, text } in imports {
            let root = parser.add(text, Origin::Stored);
            imported.push(root.map_err(|problem| InvalidSchema(format!("in the reference {name}: {problem}")))?);
        }
        let first_own = parser.types.len();
        let root = parser.add(text, origin).map_err(InvalidSchema)?;
        let types = parser.finish().map_err(InvalidSchema)?;
        if !origin.allows_any_defaults() {
            defaults::check(&types, first_own).map_err(InvalidSchema)?;
        }
        let text = printer::print(&types, root, &imported, Order::AsWritten).map_err(InvalidSchema)?;
        Ok(Self {
            types,
            root,
            imported,
            text,
        })
    }
}

impl Schema for Avro {
    fn format(&self) -> Format {
        Format::Avro
    }

    fn text(&self) -> String {
        self.text.clone()
    }

    fn normalized(&self) -> String {
        printer::print(&self.types, self.root, &self.imported, Order::Sorted).unwrap_or_else(|_| self.text())
    }

    fn resolved(&self, is_normalized: bool) -> Option<String> {
        let order = if is_normalized { Order::Sorted } else { Order::AsWritten };
        printer::print(&self.types, self.root, &[], order).ok()
    }

    fn can_read(&self, writer: &dyn Schema) -> Verdict {
        in_same_format(writer, |writer| compatibility::compare(self, writer))
    }

    fn record_names(&self, _: Payload<'_>) -> Vec<String> {
        self.types[self.root].name.iter().map(ToString::to_string).collect()
    }

    fn check(&self, payload: Payload<'_>) -> Result<(), Misfit> {
        reader::read(&self.types, self.root, payload.bytes, ()).map_err(|misfit| *misfit)
    }

    fn decode_within(&self, payload: Payload<'_>, bytes_max: usize) -> Result<String, Misfit> {
        let json = reader::read(&self.types, self.root, payload.bytes, JsonText::within(bytes_max));
        json.map(JsonText::finish).map_err(|misfit| *misfit)
    }

    fn example(&self, _: Option<&str>) -> Option<String> {
        serde_json::to_string_pretty(&example::value(&self.types, self.root, &mut Trail::default())?).ok()
    }

    fn encode(&self, json: &str, _: Option<&str>) -> Result<Vec<u8>, Misfit> {
        let bytes = from_json::encode(&self.types, self.root, json).map_err(|misfit| *misfit)?;
        // The limit on values depends on the record's final size.
        self.check(Payload::after_prefix(&bytes))?;
        Ok(bytes)
    }
}
