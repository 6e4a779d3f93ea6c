//! From the JSON of a schema and its references to a list of types.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Number;

use super::java_json::{self, count_member, member, text_member};
use super::logical::Logical;
use super::types::{Field, Id, Kind, Name, PRIMITIVES, Type, primitive};
use crate::Origin;
use crate::json_tree::Json;

/// A name, namespace or symbol. Limits of work count a comparison of names as one step.
const NAME_BYTES_MAX: usize = 1024;
/// All other members are properties.
const TYPE_MEMBERS: [&str; 10] = [
    "type",
    "name",
    "namespace",
    "aliases",
    "doc",
    "fields",
    "symbols",
    "items",
    "values",
    "size",
];
const FIELD_MEMBERS: [&str; 6] = ["name", "type", "aliases", "doc", "default", "order"];

type Members = [(String, Json)];

pub(super) struct Parser {
    /// A name can be used before its definition. Until then, it has a type without a name here.
    pub types: Vec<Type>,
    ids: BTreeMap<Name, Id>,
    is_strict: bool,
    any_names: bool,
}

impl Parser {
    pub(super) fn new() -> Self {
        Self {
            types: PRIMITIVES.map(Type::of).into(),
            ids: BTreeMap::new(),
            is_strict: false,
            any_names: true,
        }
    }

    /// Adds the types of a text, and returns the outermost.
    pub(super) fn add(&mut self, text: &str, origin: Origin) -> Result<Id, String> {
        self.is_strict = origin != Origin::Stored;
        self.any_names = origin.allows_any_names();
        self.any(&java_json::read(text)?, &Arc::default())
    }

    pub(super) fn finish(mut self) -> Result<Vec<Type>, String> {
        if let Some((name, _)) = self.ids.iter().find(|(_, id)| self.types[**id].name.is_none()) {
            return Err(format!(
                "the type {name} is unknown; define it, or add a reference to its subject"
            ));
        }
        // Records with the same field names get the same number.
        let (mut first_with, mut shapes) = (BTreeMap::new(), BTreeMap::new());
        for (id, record) in self.types.iter().enumerate().filter(|(_, of)| of.kind == Kind::Record) {
            shapes.insert(
                id,
                *first_with.entry(Vec::from_iter(record.positions.keys())).or_insert(id),
            );
        }
        for union in &mut self.types {
            let mut seen = BTreeSet::new();
            union.has_twins = union
                .branches
                .iter()
                .filter_map(|id| shapes.get(id))
                .any(|shape| !seen.insert(shape));
        }
        self.types.shrink_to_fit();
        Ok(self.types)
    }

    fn push(&mut self, new: Type) -> Id {
        self.types.push(new);
        self.types.len() - 1
    }

    fn any(&mut self, json: &Json, space: &Arc<str>) -> Result<Id, String> {
        match json {
            Json::String(name) => Ok(self.reference(short(name)?, space)),
            Json::Array(branches) => self.union(branches, space),
            Json::Object(members) => self.object(members, space),
            other => Err(format!(
                "{other} isn't a type; a type is a name in quotes, an object or a list"
            )),
        }
    }

    fn reference(&mut self, written: &str, space: &Arc<str>) -> Id {
        if let Some(id) = primitive(written) {
            return id;
        }
        let name = Name::new(written, space);
        // Java also looks outside all namespaces. Since 1.12, it finds only complete definitions there.
        let known = self.ids.get(&name).or_else(|| {
            let outside = self.ids.get(&Name::new(written, &Arc::default()));
            outside.filter(|id| !self.is_strict || self.types[**id].name.is_some())
        });
        known.copied().unwrap_or_else(|| self.id_of(name))
    }

    fn id_of(&mut self, name: Name) -> Id {
        *self.ids.entry(name).or_insert_with(|| {
            self.types.push(Type::of(Kind::Record));
            self.types.len() - 1
        })
    }

    fn union(&mut self, written: &[Json], space: &Arc<str>) -> Result<Id, String> {
        let (mut branches, mut seen) = (Vec::new(), BTreeSet::new());
        for branch in written {
            let id = self.any(branch, space)?;
            let is_first = seen.insert(match self.types[id].kind {
                Kind::Union => return Err("a union can't be a branch of a union".to_owned()),
                Kind::Record | Kind::Enum | Kind::Fixed(_) => (Some(id), None),
                other => (None, Some(other.word())),
            });
            if !is_first && self.is_strict {
                return Err(format!("the union has {} twice", self.types[id]));
            }
            branches.push(id);
        }
        Ok(self.push(Type {
            branches,
            ..Type::of(Kind::Union)
        }))
    }

    fn object(&mut self, members: &Members, space: &Arc<str>) -> Result<Id, String> {
        let word = match required(members, "type")? {
            Json::String(word) => short(word)?,
            inner if !self.is_strict => return self.any(inner, space),
            _ => return Err("the \"type\" of a type must be a name, such as \"record\"".to_owned()),
        };
        let kind = match (word, primitive(word)) {
            (_, Some(id)) => PRIMITIVES[id],
            ("array", _) => Kind::Array(self.any(required(members, "items")?, space)?),
            ("map", _) => Kind::Map(self.any(required(members, "values")?, space)?),
            ("record" | "error", _) => return self.named(Kind::Record, members, space),
            ("enum", _) => return self.named(Kind::Enum, members, space),
            ("fixed", _) => {
                let size = count_member(members, "size").ok_or("a fixed needs a \"size\" of 0 or more")?;
                return self.named(Kind::Fixed(size), members, space);
            }
            // Java before 1.12 and other languages accept this form of a reference.
            _ => return Ok(self.reference(word, space)),
        };
        Ok(self.push(with_properties(kind, members)))
    }

    fn named(&mut self, kind: Kind, members: &Members, outer: &Arc<str>) -> Result<Id, String> {
        let written = text_member(members, "name").ok_or_else(|| format!("each {} needs a \"name\"", kind.word()))?;
        let space = text_member(members, "namespace").map_or_else(|| outer.clone(), Arc::from);
        let name = Name::new(written, &space);
        self.check_name(&name.simple)?;
        if !name.space.is_empty() {
            short(&name.to_string())?;
            name.space.split('.').try_for_each(|part| self.check_name(part))?;
        } else if primitive(&name.simple).is_some() {
            return Err(format!("{name} is the name of a primitive type"));
        }
        let id = self.id_of(name.clone());
        let mut new = with_properties(kind, members);
        new.doc = text_member(members, "doc").map(str::to_owned);
        new.is_error = text_member(members, "type") == Some("error");
        new.aliases = distinct(self.aliases(members)?.iter().map(|alias| Name::new(alias, &name.space)));
        new.aliases
            .iter()
            .try_for_each(|alias| self.check_name(&alias.simple))?;
        match kind {
            Kind::Record => self.add_fields(&mut new, members, &name)?,
            Kind::Enum => self
                .add_symbols(&mut new, members)
                .map_err(|problem| format!("{name}: {problem}"))?,
            _ => {}
        }
        if self.types[id].name.is_none() {
            new.name = Some(name);
            self.types[id] = new;
        } else if !self.agree(&self.types[id], &new) {
            return Err(format!("{name} has two different definitions; rename one"));
        }
        Ok(id)
    }

    /// Whether a definition repeats another. Clients inline referenced types, and references can share a type.
    fn agree(&self, old: &Type, new: &Type) -> bool {
        let same = |old: Id, new: Id| {
            let is_anonymous = |id: Id| !matches!(self.types[id].kind, Kind::Record | Kind::Enum | Kind::Fixed(_));
            old == new || is_anonymous(old) && is_anonymous(new) && self.agree(&self.types[old], &self.types[new])
        };
        let same_field = |(old, new): (&Field, &Field)| {
            old.name == new.name && same(old.of, new.of) && (old.default == new.default || !self.is_strict)
        };
        match (old.kind, new.kind) {
            (Kind::Array(old), Kind::Array(new)) | (Kind::Map(old), Kind::Map(new)) => same(old, new),
            _ => {
                (old.kind, old.logical, &old.symbols) == (new.kind, new.logical, &new.symbols)
                    && (old.fields.len(), old.branches.len()) == (new.fields.len(), new.branches.len())
                    && old.fields.iter().zip(&new.fields).all(same_field)
                    && old
                        .branches
                        .iter()
                        .zip(&new.branches)
                        .all(|(old, new)| same(*old, *new))
            }
        }
    }

    fn add_fields(&mut self, record: &mut Type, members: &Members, name: &Name) -> Result<(), String> {
        let Some(Json::Array(fields)) = member(members, "fields") else {
            return Err(format!("{name} needs a list of \"fields\""));
        };
        let unnamed = || format!("each field of {name} must be an object with a \"name\"");
        for (position, field) in fields.iter().enumerate() {
            let Json::Object(members) = field else {
                return Err(unnamed());
            };
            let label = short(text_member(members, "name").ok_or_else(unnamed)?)?;
            if record.positions.insert(label.to_owned(), position).is_some() {
                return Err(format!("{name} has the field {label} twice"));
            }
            let field = self.field(label, members, &name.space);
            record
                .fields
                .push(field.map_err(|problem| format!("{}.{label}: {problem}", name.simple))?);
        }
        Ok(())
    }

    fn field(&mut self, name: &str, members: &Members, space: &Arc<str>) -> Result<Field, String> {
        self.check_name(name)?;
        let of = self.any(required(members, "type")?, space)?;
        let mut default = member(members, "default").cloned();
        if let (Kind::Float | Kind::Double, Some(Json::String(text))) = (self.types[of].kind, &default)
            && let Some(number) = text.trim().parse().ok().and_then(Number::from_f64)
        {
            default = Some(Json::Number(number));
        }
        let order = text_member(members, "order")
            .map(str::to_ascii_lowercase)
            .filter(|order| order != "ascending");
        if self.is_strict && !matches!(order.as_deref(), None | Some("descending" | "ignore")) {
            return Err("\"order\" must be ascending, descending or ignore".to_owned());
        }
        Ok(Field {
            name: name.to_owned(),
            of,
            default,
            aliases: distinct(self.aliases(members)?.into_iter()),
            doc: text_member(members, "doc").map(str::to_owned),
            order,
            properties: other_than(&FIELD_MEMBERS, members),
        })
    }

    fn add_symbols(&self, new: &mut Type, members: &Members) -> Result<(), String> {
        new.symbols = names(members, "symbols")?;
        for (position, symbol) in new.symbols.iter().enumerate() {
            self.check_name(symbol)?;
            if new.positions.insert(symbol.clone(), position).is_some() && self.is_strict {
                return Err(format!("the enum has the symbol {symbol} twice"));
            }
        }
        new.properties.retain(|(name, _)| name != "default");
        new.default_symbol = text_member(members, "default").map(str::to_owned);
        if self.is_strict
            && new
                .default_symbol
                .as_ref()
                .is_some_and(|symbol| !new.positions.contains_key(symbol))
        {
            return Err("the default must be one of the symbols".to_owned());
        }
        Ok(())
    }

    fn aliases(&self, members: &Members) -> Result<Vec<String>, String> {
        match member(members, "aliases") {
            None => Ok(Vec::new()),
            Some(_) if self.is_strict => names(members, "aliases"),
            Some(_) => Ok(names(members, "aliases").unwrap_or_default()),
        }
    }

    fn check_name(&self, name: &str) -> Result<(), String> {
        let starts_well = short(name)?.starts_with(|first: char| first.is_alphabetic() || first == '_');
        if self.any_names || starts_well && name.chars().all(|next| next.is_alphanumeric() || next == '_') {
            return Ok(());
        }
        Err(format!(
            "{name:?} isn't a valid name; use letters, digits and _, and don't start with a digit"
        ))
    }
}

fn short(name: &str) -> Result<&str, String> {
    match name.len() {
        0..=NAME_BYTES_MAX => Ok(name),
        bytes => Err(format!("a name has {bytes} bytes, and the limit is {NAME_BYTES_MAX}")),
    }
}

fn required<'a>(members: &'a Members, name: &str) -> Result<&'a Json, String> {
    member(members, name).ok_or_else(|| format!("{name:?} is missing"))
}

fn names(members: &Members, list: &str) -> Result<Vec<String>, String> {
    let wrong = || format!("{list:?} must be a list of strings");
    let Json::Array(items) = required(members, list)? else {
        return Err(wrong());
    };
    let name = |item: &Json| match item {
        Json::String(name) => short(name).map(str::to_owned),
        _ => Err(wrong()),
    };
    items.iter().map(name).collect()
}

fn distinct<T: Ord + Clone>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.filter(|item| seen.insert(item.clone())).collect()
}

fn other_than(reserved: &[&str], members: &Members) -> Vec<(String, Json)> {
    members
        .iter()
        .filter(|(name, _)| !reserved.contains(&name.as_str()))
        .cloned()
        .collect()
}

fn with_properties(kind: Kind, members: &Members) -> Type {
    Type {
        logical: Logical::of(kind, members),
        properties: other_than(&TYPE_MEMBERS, members),
        ..Type::of(kind)
    }
}
