//! Counts what clients use, for `klamm top` and the metrics of each user.
//!
//! A request only adds to the meter of its own connection, so connections share no lock and look up no name. The meters
//! are emptied into the broker's tables once a second, and when a connection ends. Each view has a table of its own.
//! So a user or a topic has its whole sum, even if its clients are too many for their table.

use std::collections::BTreeMap;
use std::mem::take;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use metadata::proto::{Usage, UsageRow, UsageView};
use metadata::usage::NAME_BYTES_MAX;
use parking_lot::Mutex;
use quota::{UsageRates, UsageTable, UsageTotals};
use types::{TopicId, shell};

use super::ClientConnection;

/// A meter with this many topics is emptied early.
const METER_TOPICS_MAX: usize = 256;
const VIEWS: usize = UsageView::ClientTopic as usize + 1;

/// The names of a row. Those that its view lacks are `None`.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct UsageKey {
    pub(crate) topic: Option<TopicId>,
    pub(crate) address: Option<IpAddr>,
    pub(crate) client_id: Option<Arc<str>>,
    pub(crate) user: Option<Arc<str>>,
}

impl UsageKey {
    fn in_view(&self, view: UsageView, topic: Option<TopicId>) -> Self {
        use UsageView::{Address, Client, ClientId, ClientTopic, User};
        let has = |views: &[UsageView]| views.contains(&view);
        Self {
            topic,
            address: self.address.filter(|_| has(&[Client, Address])),
            client_id: self.client_id.clone().filter(|_| has(&[Client, ClientId, ClientTopic])),
            user: self.user.clone().filter(|_| has(&[Client, User, ClientTopic])),
        }
    }

    pub(crate) fn row(&self, topic: Option<&str>, usage: Usage) -> UsageRow {
        UsageRow {
            user: self.user.as_deref().map(str::to_owned),
            client_id: self.client_id.as_deref().map(str::to_owned),
            address: self.address.map(|address| address.to_string()),
            topic: topic.map(str::to_owned),
            usage: Some(usage),
        }
    }
}

/// What one connection has used since its meter was last emptied.
#[derive(Debug, Default)]
pub(crate) struct UsageMeter {
    /// That of the latest request, uncut.
    client_id: Option<String>,
    key: UsageKey,
    total: Usage,
    topics: BTreeMap<TopicId, Usage>,
    /// A muted connection uses no topic, so its throttle time counts for those that it used last.
    last_topics: Vec<TopicId>,
    /// Throttle time is counted as it passes, so a client that is muted for a minute shows for that minute.
    pub(super) uncounted_throttle: Duration,
}

/// What a user has used since the broker's start.
#[derive(Debug)]
pub struct UserUsage {
    /// The user's name as the value of a label, or `(others)`.
    pub label: String,
    /// The sums, which never fall.
    pub usage: Usage,
}

/// The recent usage of a broker's clients.
#[derive(Debug, Default)]
pub struct ClientUsage {
    /// The meters of the open connections, by their ids.
    meters: Mutex<BTreeMap<u64, Arc<Mutex<UsageMeter>>>>,
    tables: Mutex<[UsageTable<UsageKey>; VIEWS]>,
    users: Mutex<UsageTotals<Arc<str>>>,
}

impl ClientUsage {
    /// Empties the meters into the tables. `elapsed` is the time since the last call, which should be a second.
    pub fn collect(&self, elapsed: Duration) {
        let meters: Vec<_> = self.meters.lock().values().cloned().collect();
        for meter in meters {
            let mut meter = meter.lock();
            let throttle = meter.uncounted_throttle.min(elapsed);
            meter.uncounted_throttle -= throttle;
            meter.total.throttle_ms = throttle.as_secs_f64() * 1e3;
            self.empty(&mut meter);
        }
        self.tables.lock().iter_mut().for_each(|table| table.advance(elapsed));
        self.users.lock().advance(elapsed);
    }

    /// The sums of each user, up to the last call of [`Self::collect`] at least.
    pub(crate) fn users(&self) -> Vec<UserUsage> {
        let users = self.users.lock();
        let labelled = users.shown().map(|(user, usage)| UserUsage {
            label: user.map_or_else(|| "(others)".to_owned(), |user| label(user)),
            usage,
        });
        labelled.collect()
    }

    pub(crate) fn rates(&self, view: UsageView) -> UsageRates<UsageKey> {
        self.tables.lock()[view as usize].rates()
    }

    pub(crate) fn on_request(&self, client: &ClientConnection, client_id: &str) {
        let mut meter = client.meter.lock();
        if meter.client_id.as_deref() != Some(client_id) {
            self.empty(&mut meter);
            meter.key.client_id = Some(cut(client_id));
            if meter.client_id.replace(client_id.to_owned()).is_none() {
                meter.key.user = Some(cut(&client.principal.name));
                meter.key.address = Some(client.address.to_canonical());
                meter.total.connections = 1.0;
                self.meters.lock().insert(client.id, Arc::clone(&client.meter));
            }
        }
        meter.total.requests += 1.0;
    }

    /// Counts a request's records for one topic. `None` is a topic that is unknown or forbidden.
    pub(crate) fn on_produce(&self, client: &ClientConnection, topic: Option<TopicId>, bytes: usize) {
        let usage = Usage {
            bytes_in: bytes as f64,
            ..Usage::default()
        };
        self.on_records(client, topic, usage);
    }

    /// Counts a response's records of one topic.
    pub(crate) fn on_fetch(&self, client: &ClientConnection, topic: TopicId, bytes: usize) {
        let usage = Usage {
            bytes_out: bytes as f64,
            ..Usage::default()
        };
        if bytes > 0 {
            self.on_records(client, Some(topic), usage);
        }
    }

    pub(crate) fn on_connection_end(&self, client: &ClientConnection) {
        self.meters.lock().remove(&client.id);
        self.empty(&mut client.meter.lock());
    }

    fn on_records(&self, client: &ClientConnection, topic: Option<TopicId>, usage: Usage) {
        let mut meter = client.meter.lock();
        meter.total += usage;
        if let Some(topic) = topic {
            *meter.topics.entry(topic).or_default() += Usage { requests: 1.0, ..usage };
        }
        if meter.topics.len() >= METER_TOPICS_MAX {
            self.empty(&mut meter);
        }
    }

    fn empty(&self, meter: &mut UsageMeter) {
        use UsageView::{Address, Client, ClientId, ClientTopic, Topic, User};
        if meter.total.is_none() {
            return;
        }
        let (total, mut topics) = (take(&mut meter.total), take(&mut meter.topics));
        if !topics.is_empty() {
            meter.last_topics = topics.keys().copied().collect();
        }
        if total.throttle_ms > 0.0 {
            for topic in &meter.last_topics {
                topics.entry(*topic).or_default().throttle_ms = total.throttle_ms;
            }
        }
        if let Some(user) = &meter.key.user {
            self.users.lock().add(user, total);
        }
        let mut tables = self.tables.lock();
        for view in [Client, User, ClientId, Address] {
            tables[view as usize].add(meter.key.in_view(view, None), total);
        }
        for (topic, usage) in topics {
            for view in [Topic, ClientTopic] {
                tables[view as usize].add(meter.key.in_view(view, Some(topic)), usage);
            }
        }
    }
}

/// An odd name is quoted and escaped. No two names get the same label, because Prometheus refuses a repeated series.
fn label(user: &str) -> String {
    if user.is_empty() || user.starts_with(['"', '(']) || user.contains(shell::is_control) {
        format!("{user:?}")
    } else {
        user.to_owned()
    }
}

fn cut(name: &str) -> Arc<str> {
    if name.len() <= NAME_BYTES_MAX {
        return name.into();
    }
    format!("{}…", &name[..name.ceil_char_boundary(NAME_BYTES_MAX)]).into()
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn connection(id: u64) -> ClientConnection {
        ClientConnection::new("PLAINTEXT", ([127, 0, 0, 1], 1).into(), id)
    }

    fn rows(usage: &ClientUsage, view: UsageView) -> Vec<Usage> {
        usage.rates(view).rows.into_values().collect()
    }

    #[test]
    fn a_user_and_a_topic_have_the_whole_sum_of_many_short_lived_clients() {
        let usage = ClientUsage::default();
        for id in 0..5_000 {
            let client = connection(id);
            usage.on_request(&client, &format!("{id}{}", "€".repeat(1_000)));
            usage.on_produce(&client, Some(TopicId(Uuid::nil())), 10);
            usage.on_connection_end(&client);
        }
        assert!(usage.meters.lock().is_empty());
        assert_eq!(rows(&usage, UsageView::User)[0].connections, 5_000.0);
        assert_eq!(rows(&usage, UsageView::Topic)[0].bytes_in, 50_000.0);
        let keys = usage.rates(UsageView::Client).rows.into_keys();
        let lengths: Vec<_> = keys.map(|key| key.client_id.unwrap().len()).collect();
        assert!((1..2_000).contains(&lengths.len()));
        assert!(lengths.iter().all(|length| (257..263).contains(length)));
    }

    #[test]
    fn each_user_has_its_own_label_and_keeps_its_sums_after_its_connections() {
        let usage = ClientUsage::default();
        for name in ["CN=a\\, b", "(others)", "", "a\n\u{1b}", r#""a\n\u{1b}""#, "CN=a\\, b"] {
            let mut client = connection(1);
            client.principal.name = name.to_owned();
            usage.on_request(&client, "app");
            usage.on_produce(&client, None, 10);
            usage.on_connection_end(&client);
        }
        (0..20).for_each(|_| usage.collect(SECOND));
        let users = usage.users();
        let shown = BTreeMap::from_iter(users.iter().map(|it| (it.label.as_str(), it.usage.bytes_in)));
        assert_eq!(shown.len(), 6, "{shown:?}");
        assert_eq!((shown["CN=a\\, b"], shown["(others)"]), (20.0, 0.0));
        assert!(shown.keys().all(|it| !it.is_empty() && !it.contains(char::is_control)));
    }

    #[test]
    fn each_client_id_of_a_connection_has_its_own_row() {
        let (usage, client) = (ClientUsage::default(), connection(1));
        for client_id in ["a", "b", "a"] {
            usage.on_request(&client, client_id);
        }
        usage.collect(SECOND);
        let requests = rows(&usage, UsageView::ClientId).into_iter().map(|it| it.requests);
        assert_eq!(Vec::from_iter(requests), [2.0, 1.0]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_throttle_shows_while_it_lasts_and_counts_once() {
        let (usage, client) = (ClientUsage::default(), connection(1));
        usage.on_request(&client, "a");
        usage.on_fetch(&client, TopicId(Uuid::nil()), 10);
        client.mute(20 * SECOND);
        client.mute(20 * SECOND);
        (0..20).for_each(|_| usage.collect(SECOND));
        for view in [UsageView::Client, UsageView::Topic] {
            assert_eq!(rows(&usage, view)[0].throttle_ms, 1_000.0);
        }
        (0..4).for_each(|_| usage.collect(SECOND));
        assert_eq!(rows(&usage, UsageView::Client), []);
        assert_eq!(usage.users()[0].usage.throttle_ms, 20_000.0);
    }
}
