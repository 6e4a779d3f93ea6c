//! Resolves the names of a file and its imports.
//!
//! `prost-reflect` gets each file without its defaults and with only three options: `map_entry`, `packed` and
//! `allow_alias`. Wherever its work is the product of two sizes, that product is counted first.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumOptions, FieldDescriptorProto, FieldOptions, FileDescriptorProto,
    MessageOptions,
};
use prost_reflect::{DescriptorPool, FileDescriptor};

use super::normalize::{merge_reserved_fields, merge_reserved_values};
use super::options::flag;
use super::print::member_of;
use super::source::{self, NAME_BYTES_MAX, limit};
use super::{built_in, descriptor};
use crate::{Import, InvalidSchema, Origin};

/// A step is about the work of copying or hashing one byte. An ordinary field takes some hundred.
const STEPS_MAX: usize = 200_000_000;
/// The library holds about this many copies of each name.
const NAME_COPIES: usize = 16;
/// Each extension is compared with all ranges of its message.
const EXTENSION_RANGES_MAX: usize = 100;
/// No import can have this path.
const ROOT: &str = ".";

#[derive(Default)]
pub(super) struct Linker {
    pool: DescriptorPool,
    pub(super) proto3_files: BTreeSet<String>,
    /// What an import of each file makes visible. The library follows `import public` wrongly, and in exponential time.
    exports: BTreeMap<String, BTreeSet<String>>,
    tokens: usize,
    steps: usize,
    /// The longest search that one value of an option can cause: through a oneof, or through the enclosing scopes.
    longest_search: usize,
    /// The current file breaks one of the library's rules for proto3 that doesn't concern records.
    needs_proto2_rules: bool,
    is_new: bool,
    /// The scope, the name and the default of each new field with a named type.
    defaults: Vec<(String, String, String)>,
}

impl Linker {
    /// The file as written, and as linked. `descriptor_bytes` is the size of a descriptor whose options will be read.
    pub(super) fn link(
        &mut self,
        text: &str,
        descriptor_bytes: usize,
        imports: &[Import<'_>],
        origin: Origin,
    ) -> Result<(FileDescriptorProto, FileDescriptor), InvalidSchema> {
        let root = if origin.allows_any_names() {
            source::parse_with_hyphens(text, &mut self.tokens)?
        } else {
            source::parse(text, &mut self.tokens)?
        };
        let option_values = self.tokens.max(descriptor_bytes);
        let within = |name: &str, problem| InvalidSchema(format!("in the reference \"{name}\": {problem}"));
        let (mut needed, mut files) = (BTreeSet::from_iter(root.dependency.clone()), Vec::new());
        for import in imports.iter().rev() {
            if needed.remove(import.name) {
                let file = self
                    .parse_import(import.text)
                    .map_err(|problem| within(import.name, problem))?;
                needed.extend(file.dependency.clone());
                files.push((import.name, file));
            }
        }
        for (name, file) in files.into_iter().rev() {
            self.add(name, file, Origin::Stored)
                .map_err(|problem| within(name, problem))?;
        }
        let linked = self.add(ROOT, root.clone(), origin)?;
        let search = self.longest_search.max(self.pool.all_extensions().len());
        self.spend(option_values, 2 * search)?;
        self.check_defaults()?;
        Ok((root, linked))
    }

    fn parse_import(&mut self, text: &str) -> Result<FileDescriptorProto, InvalidSchema> {
        match descriptor::from_base64(text) {
            Some(bytes) => {
                source::parse_with_hyphens(&descriptor::to_text(&bytes, &DescriptorPool::new())?, &mut self.tokens)
            }
            None => source::parse_with_hyphens(text, &mut self.tokens),
        }
    }

    /// Drop the result before the next call. The library copies a pool that is shared.
    fn add(
        &mut self,
        name: &str,
        mut file: FileDescriptorProto,
        origin: Origin,
    ) -> Result<FileDescriptor, InvalidSchema> {
        if let Some(known) = self.pool.get_file_by_name(name) {
            return Ok(known);
        }
        limit(name.len(), NAME_BYTES_MAX, "bytes in a name")?;
        self.resolve_imports(name, &mut file)?;
        (self.is_new, self.needs_proto2_rules) = (origin != Origin::Stored, false);
        (file.name, file.options) = (Some(name.to_owned()), None);
        let package = self.member("", file.package())?;
        self.strip_types(&package, &mut file.message_type, &mut file.enum_type)?;
        self.strip_fields(&package, &mut file.extension)?;
        for service in &mut file.service {
            let scope = self.member(&package, service.name())?;
            service.options = None;
            for method in &mut service.method {
                self.member(&scope, method.name())?;
                method.options = None;
            }
        }
        if file.syntax() == "proto3" {
            self.proto3_files.insert(name.to_owned());
        }
        file.syntax.take_if(|_| self.needs_proto2_rules);
        self.pool
            .add_file_descriptor_proto(file)
            .map_err(|error| InvalidSchema(error.to_string()))?;
        Ok(FileDescriptor::new(self.pool.clone(), self.pool.files().len() - 1))
    }

    /// Adds the built-in imports, and makes the file import directly whatever it can see.
    fn resolve_imports(&mut self, name: &str, file: &mut FileDescriptorProto) -> Result<(), InvalidSchema> {
        let public = BTreeSet::from_iter(file.public_dependency.drain(..));
        let (mut visible, mut exported) = (BTreeSet::new(), BTreeSet::from([name.to_owned()]));
        for (at, path) in (0..).zip(&file.dependency) {
            if !self.exports.contains_key(path) {
                let missing = || {
                    InvalidSchema(format!(
                        "the import \"{path}\" is missing; add a reference with this name"
                    ))
                };
                self.add(path, built_in::file(path).ok_or_else(missing)?, Origin::Stored)?;
            }
            let paths = self.exports.get(path).cloned().unwrap_or_default();
            for file in Vec::from_iter(paths.iter().filter_map(|path| self.pool.get_file_by_name(path))) {
                self.spend(NAME_COPIES + file.dependencies().len(), NAME_BYTES_MAX / 4)?;
            }
            if public.contains(&at) {
                exported.extend(paths.clone());
            }
            visible.extend(paths);
        }
        self.exports.insert(name.to_owned(), exported);
        (file.dependency, file.weak_dependency) = (Vec::from_iter(visible), Vec::new());
        Ok(())
    }

    fn strip_types(
        &mut self,
        scope: &str,
        messages: &mut [DescriptorProto],
        enums: &mut [EnumDescriptorProto],
    ) -> Result<(), InvalidSchema> {
        for element in enums {
            self.member(scope, element.name())?;
            merge_reserved_values(element);
            // The library inserts each value into a sorted list.
            self.spend(
                element.value.len(),
                element.reserved_range.len() + element.value.len() / 16,
            )?;
            self.needs_proto2_rules |= !self.is_new && element.value.first().is_some_and(|value| value.number() != 0);
            element.options = element.options.take().map(|options| EnumOptions {
                allow_alias: flag(&options.uninterpreted_option, "allow_alias"),
                ..Default::default()
            });
            for value in &mut element.value {
                self.member(scope, value.name())?;
                value.options = None;
            }
        }
        messages
            .iter_mut()
            .try_for_each(|message| self.strip_message(scope, message))
    }

    fn strip_message(&mut self, scope: &str, message: &mut DescriptorProto) -> Result<(), InvalidSchema> {
        let name = self.member(scope, message.name())?;
        if claims_map_entry(message) && map_entry(message).is_none() {
            return Err(InvalidSchema(format!(
                "{name} has the option map_entry, but not the key and value of a map"
            )));
        }
        message.options = map_entry(message).map(|_| MessageOptions {
            map_entry: Some(true),
            ..Default::default()
        });
        merge_reserved_fields(message);
        if !message.extension_range.is_empty() {
            let ranges = message.extension_range.len() + message.reserved_range.len();
            limit(ranges, EXTENSION_RANGES_MAX, "ranges in a message with extensions")?;
        }
        self.spend(message.field.len(), message.reserved_range.len())?;
        message
            .extension_range
            .iter_mut()
            .for_each(|range| range.options = None);
        for oneof in &mut message.oneof_decl {
            self.member(&name, oneof.name())?;
            oneof.options = None;
        }
        let oneofs = message
            .field
            .chunk_by(|one, next| one.oneof_index.is_some() && one.oneof_index == next.oneof_index);
        self.longest_search = oneofs.map(<[_]>::len).fold(self.longest_search, usize::max);
        let reserved = BTreeSet::from_iter(message.reserved_name.iter().map(String::as_str));
        if let Some(field) = message
            .field
            .iter()
            .find(|field| self.is_new && reserved.contains(field.name()))
        {
            return Err(InvalidSchema(format!(
                "the name of {name}.{} is reserved",
                field.name()
            )));
        }
        // `protoc` allows `user_name` beside `username`.
        let folded = BTreeSet::from_iter(
            message
                .field
                .iter()
                .map(|field| field.name().replace('_', "").to_lowercase()),
        );
        self.needs_proto2_rules |= folded.len() < message.field.len();
        self.strip_fields(&name, &mut message.field)?;
        self.strip_fields(&name, &mut message.extension)?;
        self.strip_types(&name, &mut message.nested_type, &mut message.enum_type)
    }

    fn strip_fields(&mut self, scope: &str, fields: &mut [FieldDescriptorProto]) -> Result<(), InvalidSchema> {
        for field in fields {
            self.member(scope, field.name())?;
            self.spend(field.type_name().len() + field.extendee().len(), NAME_COPIES)?;
            if let Some(default) = field
                .default_value
                .take()
                .filter(|_| self.is_new && field.type_name.is_some())
            {
                self.defaults.push((scope.to_owned(), field.name().to_owned(), default));
            }
            let packed = field
                .options
                .take()
                .and_then(|options| options.packed.or(flag(&options.uninterpreted_option, "packed")));
            field.options = packed.map(|_| FieldOptions {
                packed,
                ..Default::default()
            });
        }
        Ok(())
    }

    fn check_defaults(&self) -> Result<(), InvalidSchema> {
        for (scope, name, default) in &self.defaults {
            let (message, full_name) = (self.pool.get_message_by_name(scope), member_of(scope, name));
            let kind = message.and_then(|message| Some(message.get_field_by_name(name)?.kind()));
            let kind = kind.or_else(|| Some(self.pool.get_extension_by_name(&full_name)?.kind()));
            if kind
                .and_then(|kind| kind.as_enum()?.get_value_by_name(default))
                .is_none()
            {
                return Err(InvalidSchema(format!(
                    "the default of {full_name} isn't a value of its type"
                )));
            }
        }
        Ok(())
    }

    /// The full name of a member. Its type is searched in each enclosing scope.
    fn member(&mut self, scope: &str, name: &str) -> Result<String, InvalidSchema> {
        let full_name = member_of(scope, name);
        let scopes = full_name.split('.').count();
        limit(full_name.len(), NAME_BYTES_MAX, "bytes in a name")?;
        self.spend(full_name.len(), scopes + NAME_COPIES)?;
        self.longest_search = self.longest_search.max(4 * scopes);
        Ok(full_name)
    }

    fn spend(&mut self, count: usize, steps_each: usize) -> Result<(), InvalidSchema> {
        self.steps = self.steps.saturating_add(count.saturating_mul(steps_each));
        limit(
            self.steps,
            STEPS_MAX,
            "steps to resolve its names; use fewer members or imports, or shorter names",
        )
    }
}

/// Java's serializer writes a map as a repeated message with `option map_entry = true`.
fn claims_map_entry(message: &DescriptorProto) -> bool {
    let options = message.options.as_ref();
    options.is_some_and(|options| options.map_entry() || flag(&options.uninterpreted_option, "map_entry") == Some(true))
}

/// The key and the value, if the message is the entry of a map. The library panics on any other shape.
pub(super) fn map_entry(message: &DescriptorProto) -> Option<(&FieldDescriptorProto, &FieldDescriptorProto)> {
    let [key, value] = &message.field[..] else {
        return None;
    };
    let is = |field: &FieldDescriptorProto, name, number| {
        (field.name(), field.number(), field.label()) == (name, number, Label::Optional)
    };
    let is_entry = is(key, "key", 1)
        && is(value, "value", 2)
        && key.type_name().is_empty()
        && !matches!(key.r#type(), Type::Float | Type::Double | Type::Bytes)
        && message.nested_type.len() + message.enum_type.len() + message.extension.len() == 0
        && message
            .options
            .as_ref()
            .is_some_and(|options| options.uninterpreted_option.len() <= 1);
    (is_entry && claims_map_entry(message)).then_some((key, value))
}
