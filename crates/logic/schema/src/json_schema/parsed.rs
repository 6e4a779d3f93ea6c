//! A parsed JSON Schema. Its records are JSON already.

use super::compile::{NOT_CHECKABLE, compile};
use super::graph::Graph;
use super::work::{COMPARE_STEPS_MAX, COMPILE_STEPS_MAX, STEP_BYTES, Stop, Work, check_steps_max};
use super::{example, proof, text, validate};
use crate::framing::Payload;
use crate::limits::{DECODED_BYTES_MAX, DEPTH_MAX};
use crate::schema::in_same_format;
use crate::{Finding, Format, Import, InvalidSchema, Misfit, Origin, Schema, Verdict};

/// The nesting of a schema's text that `serde_json` reads.
const SCHEMA_DEPTH_MAX: usize = 127;
/// The steps of a first attempt to compile. They are enough for some dozen ordinary patterns.
const FIRST_STEPS: usize = COMPILE_STEPS_MAX / 256;

#[derive(Debug)]
pub(crate) struct JsonSchema {
    text: String,
    title: Option<String>,
    pub(super) graph: Graph,
}

impl JsonSchema {
    #[cfg(test)]
    pub(crate) fn parse(source: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self, InvalidSchema> {
        Self::parse_within(source, imports, origin, &|_| Ok(()))
    }

    /// Only compiling shows the size of patterns. So each attempt asks `need` for the memory that its steps can fill.
    pub(crate) fn parse_within(
        source: &str,
        imports: &[Import<'_>],
        origin: Origin,
        need: &dyn Fn(usize) -> Result<(), InvalidSchema>,
    ) -> Result<Self, InvalidSchema> {
        let texts = imports.iter().map(|import| import.text).chain([source]);
        text::check_size(texts.map(str::as_bytes), SCHEMA_DEPTH_MAX).map_err(InvalidSchema)?;
        let root = text::tree(source.as_bytes()).map_err(InvalidSchema)?;
        let imports = imports.iter().map(|import| match text::tree(import.text.as_bytes()) {
            Ok(tree) => Ok((import.name, tree)),
            Err(problem) => Err(InvalidSchema(format!("the reference {} is {problem}", import.name))),
        });
        let (imports, mut steps) = (imports.collect::<Result<Vec<_>, _>>()?, FIRST_STEPS);
        let graph = loop {
            // An automaton is built before it is paid for.
            need(2 * steps * STEP_BYTES)?;
            let mut work = Work::new(steps);
            match compile(&root, &imports, origin, &mut work) {
                Err(error) if steps < COMPILE_STEPS_MAX && error == Stop::Steps.into() => steps *= 4,
                compiled => {
                    need((steps - work.steps_left) * STEP_BYTES)?;
                    break compiled?;
                }
            }
        };
        Ok(Self {
            graph,
            text: text::compact(source.as_bytes()).map_err(InvalidSchema)?,
            title: root["title"].as_str().map(str::to_owned),
        })
    }
}

fn whole(problem: String) -> Misfit {
    Misfit {
        field: String::new(),
        problem,
    }
}

fn check_size(record: &[u8], bytes_max: usize) -> Result<(), Misfit> {
    match record.len() {
        bytes if bytes <= bytes_max => text::check_size([record], DEPTH_MAX).map_err(whole),
        bytes => Err(whole(format!(
            "the JSON has {bytes} bytes, and the limit is {bytes_max}"
        ))),
    }
}

impl Schema for JsonSchema {
    fn format(&self) -> Format {
        Format::Json
    }

    fn text(&self) -> String {
        self.text.clone()
    }

    fn normalized(&self) -> String {
        text::sorted(&self.text)
    }

    fn check_bytes(&self, payload: Payload<'_>) -> usize {
        crate::memory::json_tree_bytes(payload.bytes)
    }

    fn unchecked(&self) -> &[Finding] {
        &self.graph.unchecked
    }

    fn can_read(&self, writer: &dyn Schema) -> Verdict {
        in_same_format(writer, |writer: &Self| Verdict {
            breaks: proof::compare(&self.graph, &writer.graph, COMPARE_STEPS_MAX),
            warnings: Vec::from_iter(self.unchecked().iter().filter(|it| it.kind == NOT_CHECKABLE).cloned()),
        })
    }

    fn record_names(&self, _: Payload<'_>) -> Vec<String> {
        Vec::from_iter(self.title.clone())
    }

    fn check(&self, payload: Payload<'_>) -> Result<(), Misfit> {
        check_size(payload.bytes, DECODED_BYTES_MAX)?;
        let value = text::tree(payload.bytes).map_err(whole)?;
        validate::check(
            &self.graph,
            &value,
            &mut Work::new(check_steps_max(payload.bytes.len())),
        )
    }

    /// Also shows JSON that doesn't fit, as Java's deserializer does by default.
    fn decode_within(&self, payload: Payload<'_>, bytes_max: usize) -> Result<String, Misfit> {
        check_size(payload.bytes, bytes_max)?;
        text::compact(payload.bytes).map_err(whole)
    }

    fn example(&self, _: Option<&str>) -> Option<String> {
        serde_json::to_string_pretty(&example::record(&self.graph)?).ok()
    }

    fn encode(&self, json: &str, _: Option<&str>) -> Result<Vec<u8>, Misfit> {
        let compact = text::compact(json.as_bytes()).map_err(whole)?.into_bytes();
        self.check(Payload::after_prefix(&compact))?;
        Ok(compact)
    }
}
