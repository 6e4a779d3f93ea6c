//! Decides which of the source's topics, groups and ACLs a mirror takes.

use std::collections::BTreeMap;

use config::compile_whole_match;
use metadata::MetadataImage;
use metadata::proto::Mirror;
use regex::Regex;

use crate::{SettingsError, SourceTopic};

/// The longest regular expression. It is enough for a list of 2,000 names.
const PATTERN_BYTES_MAX: usize = 64 << 10;

/// A regular expression for whole names. Commas separate alternatives, as in MirrorMaker. The empty one matches all.
#[derive(Debug, Clone, Default)]
pub struct Pattern(Option<Regex>);

impl Pattern {
    /// Compiles the value of the setting or option `key`.
    ///
    /// # Errors
    /// The expression is invalid or too large.
    pub fn parse(key: &str, text: &str) -> Result<Self, SettingsError> {
        if text.len() > PATTERN_BYTES_MAX {
            return Err(SettingsError::invalid(
                key,
                format!("it has more than {PATTERN_BYTES_MAX} bytes"),
            ));
        }
        let compiled = (!text.is_empty()).then(|| compile_whole_match(&alternatives(text)));
        Ok(Self(
            compiled
                .transpose()
                .map_err(|error| SettingsError::invalid(key, error))?,
        ))
    }

    /// Whether the whole name matches.
    #[must_use]
    pub fn matches(&self, name: &str) -> bool {
        self.0.as_ref().is_none_or(|regex| regex.is_match(name))
    }
}

/// Replaces the commas of a list, but not those of `{1,3}`, `[,;]` or `\,`.
fn alternatives(text: &str) -> String {
    let (mut depth, mut is_escaped) = (0_usize, false);
    let parts = text.split(|letter| {
        match (std::mem::take(&mut is_escaped), letter) {
            (false, '\\') => is_escaped = true,
            (false, '{' | '[') => depth += 1,
            (false, '}' | ']') => depth = depth.saturating_sub(1),
            (false, ',') => return depth == 0,
            _ => {}
        }
        false
    });
    parts.map(str::trim).collect::<Vec<_>>().join("|")
}

/// The settings `KIND.include` and `KIND.exclude`. The default takes every name.
#[derive(Debug, Clone, Default)]
pub struct Filter {
    pub(crate) include: Pattern,
    pub(crate) exclude: Pattern,
}

impl Filter {
    /// Reads the two settings of `kind`.
    ///
    /// # Errors
    /// A pattern is invalid.
    pub fn of(settings: &BTreeMap<String, String>, kind: &str) -> Result<Self, SettingsError> {
        let pattern = |key: String| Pattern::parse(&key, settings.get(&key).map_or("", |text| text.trim()));
        Ok(Self {
            include: pattern(format!("{kind}.include"))?,
            exclude: pattern(format!("{kind}.exclude"))?,
        })
    }

    /// Whether the exclusion is `.*`. The source isn't asked then, so the mirror's user needs no permission.
    #[must_use]
    pub fn excludes_all(&self) -> bool {
        self.exclude
            .0
            .as_ref()
            .is_some_and(|own| compile_whole_match(".*").is_ok_and(|all| own.as_str() == all.as_str()))
    }

    /// Whether the name is included, and not excluded.
    #[must_use]
    pub fn takes(&self, name: &str) -> bool {
        self.include.matches(name) && !self.excludes(name)
    }

    /// Whether the operator has excluded the name, and not just left it out.
    #[must_use]
    pub fn excludes(&self, name: &str) -> bool {
        self.exclude.0.as_ref().is_some_and(|regex| regex.is_match(name))
    }
}

/// The patterns of a mirror's starts and stops.
#[derive(Debug, Clone, Default)]
pub struct Rules(Vec<(Pattern, bool)>);

impl Rules {
    /// Compiles the stored rules.
    ///
    /// # Errors
    /// A pattern is invalid.
    pub fn of(mirror: &Mirror) -> Result<Self, SettingsError> {
        let rules = mirror
            .rules
            .iter()
            .map(|rule| Ok((Pattern::parse("--topics", &rule.pattern)?, rule.takes)));
        rules.collect::<Result<_, _>>().map(Self)
    }

    /// Whether the last command that named the topic was a start. So a topic that is deleted after its stop isn't
    /// mirrored again.
    #[must_use]
    pub fn takes(&self, topic: &str) -> bool {
        let last = self.0.iter().rev().find(|(pattern, _)| pattern.matches(topic));
        last.is_some_and(|(_, takes)| *takes)
    }
}

/// What this cluster has under the name of a source's topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Standing {
    /// Nothing.
    New,
    /// The mirror copies the topic.
    Running,
    /// The topic is paused, or its source was created anew. Its partitions report that.
    Idle,
    /// The mirror has copied the topic, and was stopped.
    Stopped,
    /// The topic takes writes, and has the same origin.
    Related,
    /// The topic takes writes, and has only the name in common.
    Unrelated,
    /// This other mirror copies the topic.
    OfMirror(String),
}

impl Standing {
    /// The standing of the source's topic `name` for the mirror `mirror`.
    #[must_use]
    pub fn of(image: &MetadataImage, mirror: &str, name: &str, source: &SourceTopic) -> Self {
        let Some(topic) = image.topic(name) else {
            return Self::New;
        };
        let is_related = source.is_related(image, topic.id);
        match image.mirror_topic(topic.id) {
            Some(state) if state.mirror != mirror && !state.is_stopped() => Self::OfMirror(state.mirror.clone()),
            Some(state) if state.is_running() && is_related => Self::Running,
            Some(state) if !state.is_stopped() => Self::Idle,
            Some(state) if state.mirror == mirror && is_related => Self::Stopped,
            _ if is_related => Self::Related,
            _ => Self::Unrelated,
        }
    }
}
