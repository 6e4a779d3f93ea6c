//! The balancer's status: the modes of the brokers, the work that is left, and the buttons of its jobs.

use std::sync::Arc;
use std::time::Duration;

use admin::balance::{BalanceStatus, BrokerBalance, NoBalancer, describe_request, status_in};
use admin::words::join_ids;
use maud::{Markup, Render as _, html};

use crate::pages::access::words::capitalized;
use crate::pages::at_hand::at_hand;
use crate::ui::format::{self, plural};
use crate::ui::{self, Card, Column, Icon, Table, Tone};
use crate::url::Url;
use crate::visit::Visit;

/// How often the controller is asked.
const MAX_AGE: Duration = Duration::from_secs(2);
/// How many of the planned moves are listed.
const NEXT_MOVES: usize = 5;

/// `None` without a balancer, and without an answer. The card of the quorum shows a missing ACL or controller.
pub(super) async fn status(visit: &Visit) -> Option<Arc<BalanceStatus>> {
    let viewer = Arc::clone(&visit.viewer);
    let load = async move {
        let response = viewer.brokers().await?.call_any(&describe_request()).await?;
        match status_in(&response) {
            Err(error) if error.is::<NoBalancer>() => Ok(None),
            status => Ok(Some(Arc::new(status?))),
        }
    };
    let answer = at_hand(&visit.viewer, "balance", MAX_AGE, load).await?.ok()?;
    Option::clone(&answer)
}

/// The badge of a broker that isn't in normal service.
pub(super) fn mode(status: Option<&BalanceStatus>, id: i32) -> Markup {
    let restriction = status.and_then(|status| status.broker(id)?.restriction());
    html! { @if let Some(words) = restriction { (ui::badge(Tone::Accent, capitalized(&words))) } }
}

/// The button that starts or ends a balance.
pub(super) fn cluster_action(visit: &Visit, status: &BalanceStatus) -> Markup {
    if status.is_requested {
        ui::action(visit, "cancel-balance", &[], Icon::Close, "Cancel the balance")
    } else {
        ui::action(visit, "balance", &[], Icon::Balance, "Balance")
    }
}

/// The buttons for the jobs that fit the broker's mode.
pub(super) fn broker_actions(visit: &Visit, broker: &BrokerBalance) -> Markup {
    let id = broker.id.to_string();
    let action = |change, icon, label| ui::action(visit, change, &[("broker", &id)], icon, label);
    html! {
        @if broker.restriction().is_some() {
            (action("resume", Icon::Reset, "Resume"))
        } @else {
            (action("cordon", Icon::Lock, "Cordon"))
        }
        @if !broker.is_in_maintenance() && !broker.is_draining() {
            (action("maintenance", Icon::Maintenance, "Maintenance"))
        }
        (action("drain", Icon::SignOut, "Drain or replace"))
    }
}

/// The work that is left, what holds it up, and the next moves.
pub(super) fn card(at: &Url, status: &BalanceStatus) -> Markup {
    let columns = [
        Column::main("Next to move"),
        Column::text("Brokers").wide(),
        Column::text("Reason"),
        Column::number("To copy").wide(),
    ];
    let next = Vec::from_iter(status.planned.iter().take(NEXT_MOVES));
    let table = Table::new(at, "Planned moves", "").prefixed("planned-");
    let table = table.render(columns, &next, |one| {
        [
            format::name(&one.name()).render(),
            format!("{} → {}", join_ids(&one.from), join_ids(&one.to)).render(),
            one.reason.render(),
            format::bytes(one.bytes_left),
        ]
    });
    let policy = html! { code { "klamm.balance=" (format::name(&status.policy)) } };
    Card::new("Balancer").aside(policy).with(html! {
        @if status.moves_total() > 0 { p { (work(status)) } } @else { p.muted { "No move is planned." } }
        (causes(status))
        @if !next.is_empty() { (table) }
    })
}

/// The moves, with their bytes and their time.
pub(crate) fn work(status: &BalanceStatus) -> Markup {
    let left_ms = i64::try_from(status.seconds_left.max(1).saturating_mul(1_000)).unwrap_or(i64::MAX);
    let [left, rate] = [status.bytes_left, status.bytes_per_second].map(|bytes| format::short_bytes(bytes as f64));
    html! {
        strong { (plural(status.moves_total(), "move")) ", " (left) " to copy, about " (format::duration(left_ms)) "." }
        br; "Each broker copies at most " (rate) "/s."
    }
}

/// What holds up the moves.
pub(crate) fn causes(status: &BalanceStatus) -> Markup {
    html! {
        @for cause in &status.waits_for {
            (ui::note(Tone::Accent, format::prose(&format!("The balancer waits for {cause}."))))
        }
        @if let Some(first) = status.stuck.first() {
            @let text = format!("{} can't move, such as {first}", plural(status.stuck_total, "replica"));
            (ui::note(Tone::Warning, format::prose(&text)))
        }
    }
}

#[cfg(test)]
mod tests {
    use admin::balance::PartitionMove;

    use super::*;

    #[tokio::test]
    async fn the_buttons_follow_the_mode_and_need_changes_turned_on() {
        let mut visit = Visit::of("/node?id=0");
        let offered = |visit: &Visit, mode: &str| {
            let broker = BrokerBalance {
                mode: mode.to_owned(),
                ..BrokerBalance::default()
            };
            let buttons = broker_actions(visit, &broker).0;
            ["cordon", "maintenance", "drain", "resume"].map(|job| buttons.contains(&format!("do={job}")))
        };
        assert_eq!(offered(&visit, "normal"), [true, true, true, false]);
        assert_eq!(offered(&visit, "maintenance"), [false, false, true, true]);
        visit.may_write = false;
        assert_eq!(offered(&visit, "normal"), [false; 4]);
        assert_eq!(cluster_action(&visit, &BalanceStatus::default()).0, "");
    }

    #[test]
    fn the_card_has_the_next_moves_and_what_they_wait_for() {
        let status = BalanceStatus {
            planned: vec![PartitionMove {
                reason: "new broker",
                ..PartitionMove::default()
            }],
            planned_total: 300,
            waits_for: vec!["<b>".to_owned()],
            ..BalanceStatus::default()
        };
        let card = card(&Url::parse("/nodes"), &status).0;
        for text in ["300 moves", "waits for &lt;b&gt;", "(hidden)-0", "new broker"] {
            assert!(card.contains(text), "{text}: {card}");
        }
    }
}
