//! The dynamic values that override a broker's settings for one share or streams group.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::group_keys::{bounds_of, group_keys, validate_group_config};
use crate::reader::Reader;
use crate::value;

/// The stored configurations that apply to one group.
#[derive(Debug, Clone, Copy)]
pub struct GroupLayers<'a> {
    /// The group's own configuration.
    pub group: &'a BTreeMap<String, String>,
    /// The dynamic configuration of this broker.
    pub broker: &'a BTreeMap<String, String>,
    /// The dynamic defaults of all brokers.
    pub cluster: &'a BTreeMap<String, String>,
}

/// The broker's lowest and highest value for the numeric keys of one kind of group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct GroupBounds(BTreeMap<&'static str, (i64, i64)>);

impl GroupBounds {
    /// Reads the bounds of the group keys that begin with `prefix`.
    pub(super) fn read(reader: &Reader<'_>, prefix: &str) -> Self {
        let keys = group_keys().map(|row| row.name).filter(|key| key.starts_with(prefix));
        Self(
            keys.map(|key| (key, bounds_of(key, |bound| reader.number(bound))))
                .collect(),
        )
    }
}

impl<'a> GroupLayers<'a> {
    /// The group's own value. An invalid one is ignored, because an earlier release may have accepted it.
    pub(super) fn text(self, key: &str) -> Option<&'a str> {
        let text = self.group.get(key)?;
        validate_group_config(key, text).is_ok().then(|| text.trim())
    }

    pub(super) fn boolean(self, key: &str) -> Option<bool> {
        value::boolean(self.text(key)?).ok()
    }

    /// The group's own number. It is moved into the broker's bounds, which may have changed since it was set.
    pub(super) fn number<T: TryFrom<i64>>(self, key: &str, bounds: &GroupBounds) -> Option<T> {
        let number = value::long(self.text(key)?).ok()?;
        let bounded = bounds
            .0
            .get(key)
            .map_or(number, |&(low, high)| number.min(high).max(low));
        bounded.try_into().ok()
    }

    pub(super) fn milliseconds(self, key: &str, bounds: &GroupBounds) -> Option<Duration> {
        self.number(key, bounds).map(Duration::from_millis)
    }

    /// The dynamic value of a broker key.
    pub(super) fn of_broker(self, key: &str) -> Option<&'a str> {
        let text = self.broker.get(key).or_else(|| self.cluster.get(key))?;
        Some(text.trim())
    }

    pub(super) fn milliseconds_of_broker(self, key: &str) -> Option<Duration> {
        self.of_broker(key)?.parse().ok().map(Duration::from_millis)
    }
}
