//! Prints a file in the layout of the registry's answers: no comments, two spaces, and members in sections by kind.
//!
//! The file may come from any descriptor. The parser then judges the text.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Debug;

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, ServiceDescriptorProto,
    UninterpretedOption,
};

use super::link::map_entry;

const FIELD_NUMBER_MAX: i32 = (1 << 29) - 1;

/// The options of any element, each as `name = value`.
macro_rules! options_of {
    ($element:expr) => {
        $element
            .options
            .iter()
            .flat_map(|options| &options.uninterpreted_option)
            .map(option)
    };
}

pub(super) fn file(file: &FileDescriptorProto) -> String {
    let syntax = if file.syntax().is_empty() {
        "proto2"
    } else {
        file.syntax()
    };
    let mut head = format!("syntax = {};\n", quoted(syntax.as_bytes()));
    if !file.package().is_empty() {
        head += &format!("package {};\n", file.package());
    }
    let weak = file.weak_dependency.iter().map(|at| (at, "weak "));
    let kinds: BTreeMap<_, _> = weak
        .chain(file.public_dependency.iter().map(|at| (at, "public ")))
        .collect();
    let imports = (0..).zip(&file.dependency);
    let imports =
        imports.map(|(at, path)| format!("import {}{};\n", kinds.get(&at).unwrap_or(&""), quoted(path.as_bytes())));
    let mut scope = Scope::new(
        file.package().to_owned(),
        syntax == "proto3",
        &file.message_type,
        file.extension.iter(),
    );
    let types = scope.types_and_extensions(&file.enum_type, &file.extension);
    sections(&[
        head,
        imports.collect(),
        statements(options_of!(file)),
        types,
        file.service.iter().map(service).collect(),
    ])
}

/// A file or message. Its maps and groups declare messages too, which count in the message indexes of records.
struct Scope<'a> {
    name: String,
    is_proto3: bool,
    /// The messages of maps and groups, by the name of their field.
    inline: BTreeMap<&'a str, &'a DescriptorProto>,
    /// The messages that aren't printed yet. `None` is the place of a map or group.
    waiting: VecDeque<Option<&'a DescriptorProto>>,
}

impl<'a> Scope<'a> {
    fn new(
        name: String,
        is_proto3: bool,
        messages: &'a [DescriptorProto],
        fields: impl Iterator<Item = &'a FieldDescriptorProto>,
    ) -> Self {
        let mut unclaimed: BTreeMap<_, _> = messages.iter().map(|message| (message.name(), message)).collect();
        let claim = |field: &'a FieldDescriptorProto| {
            let message = *unclaimed.get(field.type_name().rsplit('.').next()?)?;
            let is_map = field.label() == Label::Repeated
                && field.extendee.is_none()
                && map_entry(message).is_some()
                && message.name() == camel_case(&format!("_{}_entry", field.name()))
                && format!(".{}", member_of(&name, message.name())).ends_with(field.type_name());
            if is_map || field.r#type() == Type::Group {
                Some((field.name(), unclaimed.remove(message.name())?))
            } else {
                None
            }
        };
        let inline = fields.filter_map(claim).collect();
        let waiting = messages
            .iter()
            .map(|message| unclaimed.contains_key(message.name()).then_some(message))
            .collect();
        Self {
            name,
            is_proto3,
            inline,
            waiting,
        }
    }

    /// The messages up to the place of the next map or group.
    fn next_messages(&mut self) -> String {
        let mut text = String::new();
        while let Some(&Some(message)) = self.waiting.front() {
            self.waiting.pop_front();
            text += &block(&format!("message {}", message.name()), &self.body(message));
        }
        text
    }

    fn types_and_extensions(&mut self, enums: &[EnumDescriptorProto], extensions: &[FieldDescriptorProto]) -> String {
        let types = self.next_messages() + &enums.iter().map(enumeration).collect::<String>();
        let mut rest = String::new();
        for fields in extensions.chunk_by(|one, next| one.extendee == next.extendee) {
            let body: String = fields.iter().map(|field| self.field(field, false, &mut rest)).collect();
            rest += &block(&format!("extend {}", fields[0].extendee()), &body);
        }
        self.waiting.retain(Option::is_some);
        sections(&[types, rest, self.next_messages()])
    }

    fn body(&self, message: &DescriptorProto) -> String {
        let name = member_of(&self.name, message.name());
        let mut scope = Scope::new(
            name,
            self.is_proto3,
            &message.nested_type,
            message.field.iter().chain(&message.extension),
        );
        let (mut fields, mut oneofs, mut choices) = (String::new(), String::new(), BTreeMap::<_, Vec<_>>::new());
        let mut order = Vec::new();
        for field in &message.field {
            let place = field.oneof_index.and_then(|at| usize::try_from(at).ok());
            if let Some(at) = place.filter(|at| *at < message.oneof_decl.len() && !field.proto3_optional()) {
                choices.entry(at).or_default().push(field);
                order.push(at);
            } else {
                let line = scope.field(field, false, &mut fields);
                fields += &line;
            }
        }
        for (at, members) in order.iter().filter_map(|at| choices.remove_entry(at)) {
            let oneof = &message.oneof_decl[at];
            let members = members
                .iter()
                .map(|field| scope.field(field, true, &mut oneofs))
                .collect();
            oneofs += &block(
                &format!("oneof {}", oneof.name()),
                &sections(&[statements(options_of!(oneof)), members]),
            );
        }
        let reserved_ranges = message
            .reserved_range
            .iter()
            .map(|range| (range.start(), range.end().saturating_sub(1)));
        let extension_ranges = message.extension_range.iter().map(|range| {
            let last = range_end(range.end().saturating_sub(1), FIELD_NUMBER_MAX);
            format!(
                "extensions {} to {last}{};\n",
                range.start(),
                in_brackets(options_of!(range))
            )
        });
        sections(&[
            reserved(reserved_ranges, FIELD_NUMBER_MAX, &message.reserved_name),
            statements(options_of!(message)),
            fields,
            oneofs,
            extension_ranges.collect(),
            scope.types_and_extensions(&message.enum_type, &message.extension),
        ])
    }

    /// The field's declaration. Messages that must precede it to keep their indexes go to `before`.
    fn field(&mut self, field: &FieldDescriptorProto, is_in_oneof: bool, before: &mut String) -> String {
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if is_in_oneof || (self.is_proto3 && !field.proto3_optional()) => "",
            Label::Optional => "optional ",
        };
        let default = field
            .default_value
            .as_ref()
            .map(|value| match (field.r#type(), value.parse::<f64>()) {
                (Type::String, _) => quoted(value.as_bytes()),
                (Type::Bytes, _) => format!("\"{value}\""),
                (Type::Float | Type::Double, Ok(number)) if field.type_name().is_empty() => {
                    format!("{number:?}").to_lowercase()
                }
                _ => value.clone(),
            });
        let json_name = field
            .json_name
            .as_ref()
            .filter(|name| **name != camel_case(field.name()));
        let options = options_of!(field)
            .chain(default.map(|value| format!("default = {value}")))
            .chain(json_name.map(|name| format!("json_name = {}", quoted(name.as_bytes()))));
        let (name, tail) = (field.name(), format!("= {}{}", field.number(), in_brackets(options)));
        let Some(message) = self.inline.remove(name) else {
            return format!("{label}{} {name} {tail};\n", type_name(field));
        };
        *before += &self.next_messages();
        self.waiting.pop_front();
        match map_entry(message).filter(|_| field.r#type() != Type::Group) {
            Some((key, value)) => format!("map<{}, {}> {name} {tail};\n", type_name(key), type_name(value)),
            None => block(&format!("{label}group {} {tail}", message.name()), &self.body(message)),
        }
    }
}

fn enumeration(element: &EnumDescriptorProto) -> String {
    let ranges = element.reserved_range.iter().map(|range| (range.start(), range.end()));
    let mut body = reserved(ranges, i32::MAX, &element.reserved_name) + &statements(options_of!(element));
    for value in &element.value {
        body += &format!(
            "{} = {}{};\n",
            value.name(),
            value.number(),
            in_brackets(options_of!(value))
        );
    }
    block(&format!("enum {}", element.name()), &body)
}

fn service(service: &ServiceDescriptorProto) -> String {
    let methods = service.method.iter().map(|method| {
        let [input, output] =
            [method.client_streaming(), method.server_streaming()].map(|is| if is { "stream " } else { "" });
        let head = format!(
            "rpc {} ({input}{}) returns ({output}{})",
            method.name(),
            method.input_type(),
            method.output_type()
        );
        let options = statements(options_of!(method));
        if options.is_empty() {
            head + ";\n"
        } else {
            block(&head, &options)
        }
    });
    block(
        &format!("service {}", service.name()),
        &sections(&[statements(options_of!(service)), methods.collect()]),
    )
}

fn reserved(ranges: impl Iterator<Item = (i32, i32)>, max: i32, names: &[String]) -> String {
    let ranges = ranges.map(|(first, last)| {
        if first == last {
            first.to_string()
        } else {
            format!("{first} to {}", range_end(last, max))
        }
    });
    let names = BTreeSet::from_iter(names)
        .into_iter()
        .map(|name| quoted(name.as_bytes()));
    ranges.chain(names).map(|item| format!("reserved {item};\n")).collect()
}

fn range_end(last: i32, max: i32) -> String {
    if last >= max {
        "max".to_owned()
    } else {
        last.to_string()
    }
}

fn sections(parts: &[String]) -> String {
    Vec::from_iter(parts.iter().map(String::as_str).filter(|part| !part.is_empty())).join("\n")
}

fn block(head: &str, body: &str) -> String {
    let lines = body
        .split_inclusive('\n')
        .flat_map(|line| [if line == "\n" { "" } else { "  " }, line]);
    [head, if body.is_empty() { " {" } else { " {\n" }]
        .into_iter()
        .chain(lines)
        .chain(["}\n"])
        .collect()
}

fn statements(options: impl Iterator<Item = String>) -> String {
    options.map(|option| format!("option {option};\n")).collect()
}

fn in_brackets(options: impl Iterator<Item = String>) -> String {
    match &Vec::from_iter(options)[..] {
        [] => String::new(),
        [option] => format!(" [{option}]"),
        options => format!(" [\n  {}\n]", options.join(",\n  ")),
    }
}

fn option(option: &UninterpretedOption) -> String {
    format!("{} = {}", option_name(option), option_value(option))
}

pub(super) fn option_name(option: &UninterpretedOption) -> String {
    let parts = option.name.iter();
    Vec::from_iter(parts.map(|part| {
        if part.is_extension {
            format!("({})", part.name_part)
        } else {
            part.name_part.clone()
        }
    }))
    .join(".")
}

pub(super) fn option_value(option: &UninterpretedOption) -> String {
    (option.identifier_value.clone())
        .or(option.positive_int_value.map(|value| value.to_string()))
        .or(option.negative_int_value.map(|value| value.to_string()))
        .or(option.double_value.map(float))
        .or(option.string_value.as_deref().map(quoted))
        .unwrap_or_else(|| aggregate(option.aggregate_value()))
}

/// The parser puts a space between all tokens. Other parsers, such as that of kafkajs, don't accept `- 1`.
fn aggregate(tokens: &str) -> String {
    let (mut text, mut is_in_string, mut is_escaped) = (String::from("{ "), false, false);
    let mut rest = tokens.chars().peekable();
    while let Some(c) = rest.next() {
        is_in_string ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        if c != ' ' || is_in_string || !(text.ends_with(['-', '[']) || matches!(rest.peek(), Some(':' | ',' | ']'))) {
            text.push(c);
        }
    }
    format!("{} }}", text.trim_end())
}

/// A float as the value of an option, where the parser refuses `-inf`.
pub(super) fn float(value: impl Debug) -> String {
    format!("{value:?}").to_lowercase().replace("-inf", "-1e999")
}

pub(super) fn quoted(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            match u8::try_from(c) {
                Ok(byte @ (..b' ' | b'"' | b'\\')) => text.extend(byte.escape_ascii().map(char::from)),
                _ => text.push(c),
            }
        }
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text + "\""
}

fn type_name(field: &FieldDescriptorProto) -> String {
    match field.type_name() {
        "" => field.r#type().as_str_name().trim_start_matches("TYPE_").to_lowercase(),
        name => name.to_owned(),
    }
}

pub(super) fn member_of(scope: &str, name: &str) -> String {
    if scope.is_empty() {
        name.to_owned()
    } else {
        format!("{scope}.{name}")
    }
}

fn camel_case(name: &str) -> String {
    let pairs = name
        .chars()
        .zip([' '].into_iter().chain(name.chars()))
        .filter(|(c, _)| *c != '_');
    pairs
        .map(|(c, before)| if before == '_' { c.to_ascii_uppercase() } else { c })
        .collect()
}
