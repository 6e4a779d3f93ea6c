//! The commands for one transaction: the one that the user has selected, or else the oldest.

use admin::transactions::DescribedTransaction;
use maud::{Markup, html};

use crate::command_line::CommandLine;
use crate::ui::{self, Card, format};
use crate::visit::Visit;

/// The parameter with the selected transactional id.
const SELECTED: &str = "id";

/// The link that selects a transaction, and scrolls to its commands.
pub(super) fn link(visit: &Visit, id: &str) -> String {
    format!("{}#commands", visit.url.page().with(SELECTED, id))
}

/// The card with the commands. `open` has the oldest transaction first.
pub(super) fn card(visit: &Visit, open: &[DescribedTransaction]) -> Markup {
    let selected = visit.url.get(SELECTED);
    let Some(id) = selected.or(open.first().map(|oldest| oldest.transactional_id.as_str())) else {
        return html! {};
    };
    let transaction = open.iter().find(|one| one.transactional_id == id);
    let command = |verb| ui::command(CommandLine::new(&visit.viewer, ["transaction", verb]).name(id));
    let content = html! {
        div.columns.transaction-commands #commands {
            div { p.muted { "Show its producer and its partitions:" } (command("describe")) }
            div {
                @match transaction {
                    Some(one) if one.state == "Ongoing" => {
                        p.muted { "Abort it now. This also fences its producer:" } (command("abort"))
                    }
                    Some(_) => { p.muted { "The coordinator is ending this transaction." } }
                    None => { p.muted { "This id has no open transaction now." } }
                }
            }
        }
    };
    let remark = if selected.is_some() {
        "Selected"
    } else {
        "The oldest transaction"
    };
    Card::new(format!("Commands for {}", format::name(id)))
        .aside(remark)
        .with(content)
}
