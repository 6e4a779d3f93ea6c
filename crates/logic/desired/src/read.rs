//! Reads files into one [`State`].
//!
//! The reader accepts all that a cluster can hold, so that every export can be applied. The plan and the cluster judge
//! only what changes.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use std::sync::Arc;

use access::{
    Acl, GROUP_NAME_BYTES_MAX, NAME_BYTES_MAX, Operation, PatternType, Permission, Resource, ResourceType, WILDCARD,
};
use config::nearest;
use metadata::proto::Policy;
use types::TopicName;

use crate::format::{self, ENTITY_TYPES, Key, operation_word, resource_key};
use crate::state::{Entity, Place, Problem, Section, State, Topic, Values, is_internal, is_managed_setting};
use crate::yaml::{self, Fault, Node, Parsed};

/// It bounds the product of an entry's names and operations.
const ACLS_MAX: usize = 1_000_000;

/// Converts the value of a key to a plain number, if it has a unit.
pub type Units = fn(&str, &str) -> Result<String, String>;

/// Something that a line of a file describes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// A topic.
    Topic(String),
    /// A setting of a topic.
    Setting {
        /// The topic.
        topic: String,
        /// The setting's name.
        key: String,
    },
    /// An ACL.
    Acl(Acl),
    /// A group of users.
    Group(String),
    /// The quotas of an entity.
    Quotas(Entity),
    /// The policy of a prefix.
    Policy(String),
}

#[derive(Debug)]
struct Claim {
    prefix: String,
    section: Section,
}

/// What some files say together.
#[derive(Debug)]
pub struct Files {
    /// It is incomplete if there are problems.
    pub state: State,
    /// The mistakes in the files.
    pub problems: Vec<Problem>,
    claims: Vec<Claim>,
    kept: Vec<String>,
    places: BTreeMap<Subject, Place>,
    file: Arc<str>,
    units: Units,
}

impl Files {
    /// No files yet.
    pub fn new(units: Units) -> Self {
        Self {
            state: State::default(),
            problems: Vec::new(),
            claims: Vec::new(),
            kept: Vec::new(),
            places: BTreeMap::new(),
            file: Arc::from(""),
            units,
        }
    }

    /// Adds a file.
    pub fn read(&mut self, name: &str, text: &str) {
        self.file = name.into();
        let read = self.documents(text);
        self.report(read);
    }

    /// The line that describes the subject.
    pub fn place(&self, subject: &Subject) -> Option<Place> {
        self.places.get(subject).cloned()
    }

    /// Whether `--prune` could delete anything.
    pub fn has_claims(&self) -> bool {
        !self.claims.is_empty()
    }

    /// Whether `--prune` deletes a subject of this name that no file lists.
    pub fn claims(&self, section: Section, name: &str) -> bool {
        let is_kept = |kept: &String| kept.strip_suffix('*').map_or(name == kept, |it| name.starts_with(it));
        let covers = |claim: &Claim| claim.section == section && name.starts_with(&claim.prefix);
        self.claims.iter().any(covers) && !self.kept.iter().any(is_kept)
    }

    fn report(&mut self, result: Parsed<()>) {
        if let Err(Fault { line, message }) = result {
            let file = self.file.clone();
            let place = Some(Place { file, line });
            self.problems.push(Problem { place, message });
        }
    }

    fn documents(&mut self, text: &str) -> Parsed<()> {
        let documents = yaml::parse(text)?;
        if documents.iter().all(Node::is_null) {
            let message = "the file is empty; if that is intended, write `topics: {}`".to_owned();
            return Err(Fault { line: 1, message });
        }
        documents.iter().try_for_each(|document| self.document(document))
    }

    /// Claims apply only to the sections beside them, because a stream of documents may join the files of several teams.
    fn document(&mut self, document: &Node) -> Parsed<()> {
        let (mut prefixes, mut sections) = (Vec::new(), BTreeSet::new());
        for entry in document.entries()? {
            let section = Section::ALL.into_iter().find(|it| it.name() == &*entry.key);
            sections.extend(section);
            let read = match (section, &*entry.key) {
                (Some(section), _) => self.section(section, entry),
                (None, "claims") => claimed_prefixes(entry).map(|claimed| prefixes.extend(claimed)),
                (None, "keep") => texts(entry).map(|kept| self.kept.extend(kept)),
                (None, key) if key.starts_with(format::EXTENSION) => Ok(()),
                (None, _) => Err(unknown_key(entry, format::FILE)),
            };
            self.report(read);
        }
        for section in sections {
            self.state.sections.insert(section);
            let claims = prefixes.iter().cloned().map(|prefix| Claim { prefix, section });
            self.claims.extend(claims);
        }
        Ok(())
    }

    fn section(&mut self, section: Section, node: &Node) -> Parsed<()> {
        let entries = match section {
            Section::Acls | Section::Quotas => node.items(),
            Section::Topics | Section::UserGroups | Section::Policies => node.entries()?,
        };
        for entry in entries {
            let read = match section {
                Section::Topics => self.topic(entry),
                Section::Acls => self.acls(entry),
                Section::UserGroups => self.group(entry),
                Section::Quotas => self.quotas(entry),
                Section::Policies => self.policy(entry),
            };
            self.report(read);
        }
        Ok(())
    }

    /// Notes the subject's line. Fails if it already has one.
    fn declare(&mut self, subject: Subject, node: &Node) -> Parsed<()> {
        if let Some(first) = self.places.get(&subject) {
            let name = if matches!(subject, Subject::Quotas(_)) {
                "this entry"
            } else {
                &node.key
            };
            return Err(node.fault(format!("{name} is already in {first}")));
        }
        let (file, line) = (self.file.clone(), node.line);
        self.places.insert(subject, Place { file, line });
        Ok(())
    }

    fn topic(&mut self, node: &Node) -> Parsed<()> {
        let name = node.key.to_string();
        let valid = TopicName::new(&name).validate();
        valid.map_err(|error| node.fault(error.to_string()))?;
        if is_internal(&name) {
            return Err(node.fault(format!("{name} is an internal topic, which the brokers manage")));
        }
        check_keys(node, format::TOPIC)?;
        self.declare(Subject::Topic(name.clone()), node)?;
        let mut topic = Topic {
            partitions: node.get("partitions").map(positive).transpose()?,
            replication_factor: node.get("replication-factor").map(positive).transpose()?,
            config: Values::new(),
        };
        for setting in node.get("config").map(Node::entries).transpose()?.unwrap_or_default() {
            let key = setting.key.to_string();
            if !is_managed_setting(&key) {
                return Err(setting.fault(format!("files don't manage {key}: use `klamm config alter`")));
            }
            let value = if setting.is_null() || setting.text().is_ok() {
                self.plain(&key, setting)?
            } else {
                texts(setting)?.join(",")
            };
            topic.config.insert(key.clone(), value);
            let topic = name.clone();
            self.declare(Subject::Setting { topic, key }, setting)?;
        }
        self.state.topics.insert(name, topic);
        Ok(())
    }

    fn acls(&mut self, node: &Node) -> Parsed<()> {
        check_keys(node, format::ACL)?;
        let (permission, principal) = match (node.get("allow"), node.get("deny")) {
            (Some(principal), None) => (Permission::Allow, principal.text()?),
            (None, Some(principal)) => (Permission::Deny, principal.text()?),
            _ => return Err(node.fault("an ACL needs either allow or deny, with the principal")),
        };
        let kinds = ResourceType::VALUES.iter();
        let resources = Vec::from_iter(kinds.filter_map(|kind| Some((*kind, node.get(resource_key(*kind))?))));
        let (resource_type, names) = match resources[..] {
            [(ResourceType::Cluster, flag)] if flag.text().is_ok_and(|it| it.ends_with('*')) => {
                (ResourceType::Cluster, texts(flag)?)
            }
            [(ResourceType::Cluster, flag)] => {
                check_true(flag)?;
                (ResourceType::Cluster, vec![Resource::CLUSTER.name.to_owned()])
            }
            [(kind, names)] => (kind, texts(names)?),
            _ => return Err(node.fault("an ACL needs one type of resource, such as topic, group or `cluster: true`")),
        };
        let operations = node.get("operations").map(Node::items).unwrap_or_default();
        let operations = operations.iter().map(operation).collect::<Parsed<BTreeSet<_>>>()?;
        if operations.is_empty() || names.is_empty() {
            return Err(node.fault("an ACL needs operations, and the name of a resource"));
        }
        if self.state.acls.len() + operations.len() * names.len() > ACLS_MAX {
            return Err(node.fault(format!("the files have more than {ACLS_MAX} ACLs")));
        }
        let is_literal = node.get("literal").map(check_true).transpose()?.is_some();
        let host = node.get("host").map_or(Ok(WILDCARD), Node::text)?;
        let kind = if principal.contains(':') { "" } else { "User:" };
        for name in &names {
            let prefix = name.strip_suffix('*').filter(|it| !it.is_empty() && !is_literal);
            for operation in operations.iter().copied() {
                let acl = Acl {
                    resource_name: prefix.unwrap_or(name).to_owned(),
                    resource_type,
                    pattern_type: prefix.map_or(PatternType::Literal, |_| PatternType::Prefixed),
                    principal: format!("{kind}{principal}"),
                    host: host.to_owned(),
                    operation,
                    permission,
                };
                // Two teams may need the same ACL.
                if self.state.acls.insert(acl.clone()) {
                    self.declare(Subject::Acl(acl), node)?;
                }
            }
        }
        Ok(())
    }

    fn group(&mut self, node: &Node) -> Parsed<()> {
        let (name, users) = (node.key.to_string(), texts(node)?);
        let names = users.iter().map(|user| (user, NAME_BYTES_MAX));
        for (name, most) in names.chain([(&name, GROUP_NAME_BYTES_MAX)]) {
            if !(1..=most).contains(&name.len()) || name == WILDCARD {
                return Err(node.fault(format!("a name has 1 to {most} bytes here, and isn't '*'")));
            }
        }
        self.declare(Subject::Group(name.clone()), node)?;
        self.state.user_groups.insert(name, users.into_iter().collect());
        Ok(())
    }

    fn quotas(&mut self, node: &Node) -> Parsed<()> {
        check_keys(node, format::QUOTA)?;
        let (mut entity, mut values) = (Entity::new(), Values::new());
        for entry in node.entries()? {
            let (kind, name) = match entry.key.strip_prefix("default-") {
                Some(kind) => (kind, check_true(entry).map(|()| None)?),
                None if ENTITY_TYPES.contains(&&*entry.key) => (&*entry.key, Some(entry.text()?.to_owned())),
                None => {
                    let plain = (self.units)(&entry.key, entry.text()?.trim_end_matches("/s"));
                    let number = plain.map_err(|error| entry.fault(error))?.parse::<f64>().ok();
                    let number = number.filter(|number| number.is_finite() && *number > 0.0);
                    let number = number.ok_or_else(|| entry.fault(format!("{} takes a number above 0", entry.key)))?;
                    values.insert(entry.key.to_string(), number.to_string());
                    continue;
                }
            };
            if entity.insert(kind.to_owned(), name).is_some() {
                return Err(entry.fault(format!("give either {kind} or default-{kind}")));
            }
        }
        if entity.is_empty() {
            return Err(node.fault("quotas need a user, client-id or ip, or a default such as `default-user: true`"));
        }
        self.declare(Subject::Quotas(entity.clone()), node)?;
        self.state.quotas.insert(entity, values);
        Ok(())
    }

    fn policy(&mut self, node: &Node) -> Parsed<()> {
        check_keys(node, format::POLICY)?;
        // No topic has a star in its name, so the prefix may be written like a claim.
        let prefix = node.key.trim_end_matches('*').to_owned();
        let count = |key| node.get(key).map(|it| whole(it, it.text()?)).transpose();
        let amount = |key, like| node.get(key).map(|it| whole(it, &self.plain(like, it)?)).transpose();
        let forbidden = node.get("forbid").map(texts).transpose()?.unwrap_or_default();
        let policy = Policy {
            prefix: prefix.clone(),
            min_replicas: count("min-replicas")?,
            min_insync_replicas: count("min-insync-replicas")?,
            max_partitions: count("max-partitions")?,
            max_total_partitions: count("max-total-partitions")?,
            max_retention_ms: amount("max-retention-ms", "retention.ms")?,
            max_bytes: amount("max-bytes", "max-bytes")?,
            forbidden_settings: BTreeSet::from_iter(forbidden).into_iter().collect(),
        };
        self.declare(Subject::Policy(prefix.clone()), node)?;
        self.state.policies.insert(prefix, policy);
        Ok(())
    }

    fn plain(&self, key: &str, node: &Node) -> Parsed<String> {
        (self.units)(key, node.text()?.trim()).map_err(|error| node.fault(error))
    }
}

fn texts(node: &Node) -> Parsed<Vec<String>> {
    node.items().iter().map(|item| Ok(item.text()?.to_owned())).collect()
}

fn claimed_prefixes(node: &Node) -> Parsed<Vec<String>> {
    let prefix = |item: &Node| {
        let text = item.text()?;
        let prefix = text.strip_suffix('*').map(str::to_owned);
        prefix.ok_or_else(|| item.fault(format!("a claim is a prefix with a star, as in {text}*")))
    };
    node.items().iter().map(prefix).collect()
}

fn whole<T: FromStr>(node: &Node, text: &str) -> Parsed<T> {
    let fault = |_| node.fault(format!("{} takes a whole number in its range, not {text:?}", node.key));
    text.trim().parse().map_err(fault)
}

fn positive<T: FromStr + From<i8> + PartialOrd>(node: &Node) -> Parsed<T> {
    let number: T = whole(node, node.text()?)?;
    if number < T::from(1) {
        return Err(node.fault(format!("{} is at least 1: leave it out for the default", node.key)));
    }
    Ok(number)
}

fn check_true(node: &Node) -> Parsed<()> {
    if node.text()?.eq_ignore_ascii_case("true") {
        return Ok(());
    }
    Err(node.fault(format!("write `{}: true`, or leave it out", node.key)))
}

fn operation(node: &Node) -> Parsed<Operation> {
    let letters = |name: &str| name.replace(['-', '_'], "").to_ascii_lowercase();
    let (text, mut all) = (node.text()?, Operation::VALUES.iter().copied());
    all.find(|it| letters(it.name()) == letters(text)).ok_or_else(|| {
        let words = Vec::from_iter(Operation::VALUES.iter().copied().map(operation_word));
        unknown(
            node,
            "operation",
            text,
            &Vec::from_iter(words.iter().map(String::as_str)),
        )
    })
}

fn check_keys(node: &Node, keys: &[Key]) -> Parsed<()> {
    let is_unknown = |entry: &&Node| keys.iter().all(|key| key.name != &*entry.key);
    let found = node.entries()?.iter().find(is_unknown);
    found.map_or(Ok(()), |entry| Err(unknown_key(entry, keys)))
}

fn unknown_key(entry: &Node, keys: &[Key]) -> Fault {
    unknown(
        entry,
        "key",
        &entry.key,
        &Vec::from_iter(keys.iter().map(|key| key.name)),
    )
}

fn unknown(node: &Node, noun: &str, name: &str, known: &[&str]) -> Fault {
    node.fault(match nearest(&name.to_lowercase(), known.iter().copied()) {
        Some(nearest) => format!("unknown {noun} {name:?}; did you mean {nearest}?"),
        None => format!("unknown {noun} {name:?}; valid here: {}", known.join(", ")),
    })
}
