//! A row of `klamm top`, and the choices of its names and its order.

use metadata::proto::{Usage, UsageRow, UsageView};
use serde::{Serialize, Serializer};

use crate::connection::CONSOLE_CLIENT_ID;
use crate::printable::printable;

/// What [`Order::Load`] adds up, for people.
pub const LOAD_RULE: &str = "the bytes in and out, plus 4 KiB for each request that isn't the console's own";

/// What a row stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum By {
    /// A user with a client id and an address
    Client,
    /// A user
    User,
    /// A client id
    ClientId,
    /// An IP address
    Address,
    /// A topic
    Topic,
    /// A user with a client id and a topic
    ClientTopic,
    /// The topics of a policy
    Policy,
}

impl By {
    /// The headings for [`Names::cells`].
    pub fn headings(self) -> &'static [&'static str] {
        match self {
            Self::Client => &["Client id", "User", "Address"],
            Self::User => &["User"],
            Self::ClientId => &["Client id"],
            Self::Address => &["Address"],
            Self::Topic => &["Topic"],
            Self::Policy => &["Policy"],
            Self::ClientTopic => &["Client id", "User", "Topic"],
        }
    }

    pub(super) fn view(self) -> UsageView {
        match self {
            Self::Client => UsageView::Client,
            Self::User => UsageView::User,
            Self::ClientId => UsageView::ClientId,
            Self::Address => UsageView::Address,
            Self::Topic | Self::Policy => UsageView::Topic,
            Self::ClientTopic => UsageView::ClientTopic,
        }
    }
}

/// The figure by which rows are sorted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Bytes in both directions, and 4 KiB for each request
    Load,
    /// Produced bytes
    In,
    /// Fetched bytes
    Out,
    /// Requests
    Requests,
    /// New connections
    Connects,
    /// Throttle time
    Throttle,
}

impl Order {
    /// This figure of a row.
    pub fn of(self, usage: &Usage) -> f64 {
        match self {
            Self::Load => usage.load(),
            Self::In => usage.bytes_in,
            Self::Out => usage.bytes_out,
            Self::Requests => usage.requests,
            Self::Connects => usage.connections,
            Self::Throttle => usage.throttle_ms,
        }
    }
}

/// The names of a row. Those that its view lacks are `None`.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Names {
    /// The `client.id`, which may be empty.
    pub client_id: Option<String>,
    /// The principal's name, without `User:`.
    pub user: Option<String>,
    /// The IP address.
    pub address: Option<String>,
    /// The topic's name.
    pub topic: Option<String>,
    /// A policy's prefix, followed by `*`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy: Option<String>,
}

impl Names {
    /// The names in printable form. An empty client id is a dash.
    pub fn cells(&self) -> Vec<String> {
        let names = [&self.client_id, &self.user, &self.address, &self.topic, &self.policy]
            .into_iter()
            .flatten();
        names
            .map(|name| printable(if name.is_empty() { "-" } else { name }).into_owned())
            .collect()
    }
}

/// Who has used how much.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    /// Who.
    #[serde(flatten)]
    pub names: Names,
    /// How much.
    #[serde(serialize_with = "rounded")]
    pub per_second: Usage,
}

impl Row {
    /// Whether this is the console's own traffic.
    pub fn is_console(&self) -> bool {
        self.names.client_id.as_deref() == Some(CONSOLE_CLIENT_ID)
    }

    /// The figure by which the row is sorted. The console's requests add no rank, or its polling would be first on every
    /// quiet cluster. Its searches count by their bytes.
    pub fn rank(&self, order: Order) -> f64 {
        match order {
            Order::Load if self.is_console() => self.per_second.bytes(),
            _ => order.of(&self.per_second),
        }
    }
}

impl From<UsageRow> for Row {
    fn from(row: UsageRow) -> Self {
        Self {
            names: Names {
                client_id: row.client_id,
                user: row.user,
                address: row.address,
                topic: row.topic,
                policy: None,
            },
            per_second: row.usage.unwrap_or_default(),
        }
    }
}

pub(super) fn rounded<S: Serializer>(usage: &Usage, serializer: S) -> Result<S::Ok, S::Error> {
    let figures = [
        ("bytesIn", usage.bytes_in),
        ("bytesOut", usage.bytes_out),
        ("requests", usage.requests),
        ("connections", usage.connections),
        ("throttleMs", usage.throttle_ms),
    ];
    serializer.collect_map(figures.map(|(name, rate)| (name, (rate * 10.0).round() / 10.0)))
}
