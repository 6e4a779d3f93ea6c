//! A parsed JSON Schema. Its records are JSON already.

use super::compile::{NOT_CHECKABLE, compile};
use super::graph::Graph;
use super::work::{COMPARE_STEPS_MAX, COMPILE_STEPS_MAX, STEP_BYTES, Work, check_steps_max};
use super::{example, proof, text, validate};
use crate::framing::Payload;
use crate::limits::{DECODED_BYTES_MAX, DEPTH_MAX};
use crate::schema::in_same_format;
use crate::{Finding, Format, Import, InvalidSchema, Misfit, Origin, Schema, Verdict};

/// The nesting of a schema's text that `serde_json` reads.
const SCHEMA_DEPTH_MAX: usize = 127;

#[derive(Debug)]
pub(crate) struct JsonSchema {
    text: String,
    title: Option<String>,
    pub(super) graph: Graph,
    extra_bytes: usize,
}

impl JsonSchema {
    pub(crate) fn parse(source: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self, InvalidSchema> {
        let texts = imports.iter().map(|import| import.text).chain([source]);
        text::check_size(texts.map(str::as_bytes), SCHEMA_DEPTH_MAX).map_err(InvalidSchema)?;
        let root = text::tree(source.as_bytes()).map_err(InvalidSchema)?;
        let imports = imports.iter().map(|import| match text::tree(import.text.as_bytes()) {
            Ok(tree) => Ok((import.name, tree)),
            Err(problem) => Err(InvalidSchema(format!("the reference {} is {problem}", import.name))),
        });
        let mut work = Work::new(COMPILE_STEPS_MAX);
        Ok(Self {
            graph: compile(&root, &imports.collect::<Result<Vec<_>, _>>()?, origin, &mut work)?,
            extra_bytes: (COMPILE_STEPS_MAX - work.steps_left) * STEP_BYTES,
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

fn check_size(record: &[u8]) -> Result<(), Misfit> {
    match record.len() {
        ..=DECODED_BYTES_MAX => text::check_size([record], DEPTH_MAX).map_err(whole),
        bytes => Err(whole(format!(
            "the JSON has {bytes} bytes, and the limit is {DECODED_BYTES_MAX}"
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

    fn extra_bytes(&self) -> usize {
        self.extra_bytes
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
        check_size(payload.bytes)?;
        let value = text::tree(payload.bytes).map_err(whole)?;
        validate::check(
            &self.graph,
            &value,
            &mut Work::new(check_steps_max(payload.bytes.len())),
        )
    }

    /// Also shows JSON that doesn't fit, as Java's deserializer does by default.
    fn decode(&self, payload: Payload<'_>) -> Result<String, Misfit> {
        check_size(payload.bytes)?;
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
