//! A parsed `.proto` file as a [`Schema`].

use std::sync::Arc;

use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DescriptorPool, FileDescriptor, MessageDescriptor};

use super::indexes::Messages;
use super::layout::{Layout, Layouts};
use super::link::Linker;
use super::{compatibility, decode, descriptor, encode, example, indexes, normalize, numbers, options, print, wire};
use crate::example::Trail;
use crate::framing::Payload;
use crate::schema::in_same_format;
use crate::{Format, Import, InvalidSchema, MapEntries, Misfit, Numbered, Origin, Schema, Verdict};

#[derive(Clone, Debug)]
pub(crate) struct Protobuf {
    /// The file with its type names and options as they were written.
    written: FileDescriptorProto,
    linked: FileDescriptor,
    layouts: Layouts,
    messages: Messages,
    /// `None` unless the user has said how the records' writers count.
    entries: Option<MapEntries>,
}

impl Protobuf {
    /// Parses a text, or a `FileDescriptorProto` in base64.
    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self, InvalidSchema> {
        let from_text = |source: &str, descriptor_bytes| {
            let mut linker = Linker::default();
            let (written, linked) = linker.link(source, descriptor_bytes, imports, origin)?;
            let layouts = Layouts::of(linked.parent_pool(), &linker.proto3_files);
            let messages = Messages::of(&mut linked.messages(), &layouts);
            Ok(Self {
                written,
                linked,
                layouts,
                messages,
                entries: None,
            })
        };
        let Some(bytes) = descriptor::from_base64(text) else {
            return from_text(text, 0);
        };
        // Custom options are only numbers, until the files that declare them are linked.
        let plain_text = descriptor::to_text(&bytes, &DescriptorPool::new())?;
        let plain = from_text(&plain_text, bytes.len())?;
        let full_text = descriptor::to_text(&bytes, plain.linked.parent_pool())?;
        if full_text == plain_text {
            Ok(plain)
        } else {
            from_text(&full_text, 0)
        }
    }

    fn qualified(&self) -> FileDescriptorProto {
        normalize::with_full_names(self.written.clone(), self.linked.file_descriptor_proto())
    }

    fn sorted(&self) -> FileDescriptorProto {
        let file = self.qualified();
        let respelled = options::respell(&file, self.linked.parent_pool());
        normalize::sorted(respelled.unwrap_or(file))
    }

    /// The record's message and its bytes, if these fit.
    fn indexed<'a>(&self, payload: Payload<'a>) -> Result<(&Layout, &'a [u8]), Misfit> {
        let mut first_misfit = None;
        for (layout, bytes) in self.messages.read(&self.layouts, payload, self.entries) {
            match wire::check(&self.layouts, layout, bytes) {
                Ok(()) => return Ok((layout, bytes)),
                Err(misfit) => first_misfit = first_misfit.or(Some(misfit)),
            }
        }
        Err(first_misfit.unwrap_or_else(|| wire::misfit("the message index names no message of the schema")))
    }

    /// The same for a record of kafkajs, which writes the first message without indexes.
    fn unindexed<'a>(&self, payload: Payload<'a>) -> Option<(&Layout, &'a [u8])> {
        let first = self.messages.first(&self.layouts)?;
        let fits = payload.header_rest.is_none_or(<[u8]>::is_empty)
            && wire::check(&self.layouts, first, payload.bytes).is_ok();
        fits.then_some((first, payload.bytes))
    }

    /// The other message that Java takes the record for, unless the user has said how to count.
    fn rival(&self, message: &MessageDescriptor, payload: Payload<'_>) -> Option<&Layout> {
        let (in_java, _) = self
            .messages
            .read(&self.layouts, payload, Some(MapEntries::Skipped))
            .next()?;
        (self.entries.is_none() && in_java.message != *message).then_some(in_java)
    }
}

fn two_meanings(message: &MessageDescriptor, in_java: &str) -> String {
    format!(
        "the message index means {} if the entries of maps are counted, as in Python, and {in_java} if they are \
         skipped, as in Java; set the client property {} to `counted` or `skipped`",
        message.full_name(),
        MapEntries::PROPERTY
    )
}

impl Schema for Protobuf {
    fn format(&self) -> Format {
        Format::Protobuf
    }

    fn text(&self) -> String {
        print::file(&self.written)
    }

    fn normalized(&self) -> String {
        print::file(&self.sorted())
    }

    fn normalized_elsewhere(&self) -> Option<String> {
        let mut file = self.sorted();
        normalize::put_maps_first(&mut file.message_type);
        Some(print::file(&file))
    }

    fn serialized(&self) -> Option<String> {
        descriptor::to_base64(self.qualified(), self.linked.parent_pool())
    }

    fn can_read(&self, writer: &dyn Schema) -> Verdict {
        in_same_format(writer, |writer: &Self| {
            compatibility::compare((&self.linked, &self.layouts), (&writer.linked, &writer.layouts))
        })
    }

    fn numbers(&self) -> Vec<Numbered> {
        let mut all = Vec::new();
        numbers::collect("", &self.written.message_type, &self.written.enum_type, &mut all);
        all
    }

    fn record_names(&self, payload: Payload<'_>) -> Vec<String> {
        let name = |layout: &Layout| layout.message.full_name().to_owned();
        let indexed = self.messages.read(&self.layouts, payload, self.entries).next();
        let likeliest = indexed
            .map(|(layout, _)| layout)
            .or_else(|| self.messages.first(&self.layouts));
        // Otherwise a record could pass the check of its subject as one type, and that of its content as the other.
        let rival = indexed.and_then(|(layout, bytes)| {
            self.rival(&layout.message, payload)
                .filter(|rival| wire::check(&self.layouts, rival, bytes).is_ok())
        });
        likeliest.into_iter().chain(rival).map(name).collect()
    }

    fn check(&self, payload: Payload<'_>) -> Result<(), Misfit> {
        self.indexed(payload)
            .map(drop)
            .map_err(|misfit| match self.unindexed(payload) {
                Some(_) => wire::misfit(
                    "the message index is missing, as in records of kafkajs, so Java can't read the record; \
                 write the byte 0 after the id",
                ),
                None => misfit,
            })
    }

    fn decode_within(&self, payload: Payload<'_>, bytes_max: usize) -> Result<String, Misfit> {
        let (message, bytes) = self
            .indexed(payload)
            .or_else(|misfit| self.unindexed(payload).ok_or(misfit))?;
        if let Some(rival) = self.rival(&message.message, payload)
            && wire::check(&self.layouts, rival, bytes).is_ok()
        {
            return Err(wire::misfit(two_meanings(&message.message, rival.message.full_name())));
        }
        decode::to_json(&self.layouts, message, bytes, bytes_max)
    }

    fn encode(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>, Misfit> {
        let message = encode::choose(&self.linked, message)?;
        let bytes = encode::from_json(&message, json)?;
        let layout = self.layouts.named(message.full_name());
        layout.map_or(Ok(()), |layout| wire::check(&self.layouts, layout, &bytes))?;
        let indexes = indexes::write(&message, self.entries.unwrap_or(MapEntries::Counted));
        // Java keeps values of the wrong type as unknown fields, so it reads even bytes that don't fit the rival.
        match self.rival(&message, Payload::after_prefix(&indexes)) {
            Some(rival) => Err(wire::misfit(two_meanings(&message, rival.message.full_name()))),
            None => Ok([indexes, bytes].concat()),
        }
    }

    fn example(&self, message: Option<&str>) -> Option<String> {
        let layout = self
            .layouts
            .named(encode::choose(&self.linked, message).ok()?.full_name())?;
        serde_json::to_string_pretty(&example::message(&self.layouts, layout, &mut Trail::default())?).ok()
    }

    fn caution(&self, message: Option<&str>) -> Option<String> {
        let message = encode::choose(&self.linked, message).ok()?;
        let [counted, skipped] = [MapEntries::Counted, MapEntries::Skipped].map(|it| indexes::write(&message, it));
        let is_written = self.rival(&message, Payload::after_prefix(&counted)).is_none();
        (self.entries.is_none() && counted != skipped && is_written).then(|| two_meanings(&message, "nothing"))
    }

    fn with_map_entries(&self, entries: MapEntries) -> Option<Arc<dyn Schema>> {
        Some(Arc::new(Self {
            entries: Some(entries),
            ..self.clone()
        }))
    }
}
