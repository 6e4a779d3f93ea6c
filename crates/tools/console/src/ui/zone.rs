//! The time zone of shown and typed times.
//!
//! The server writes UTC. The script shows the browser's zone instead, and names it in each form that has a [`label`].
//! So a page without the script, and a link without the parameter, use UTC for both.

use maud::{Markup, html};
use terminal::point_in_time::Zone;

/// The parameter in which the script names the zone.
pub(crate) const ZONE: &str = "zone";

/// The name of the zone. A form that contains it sends [`ZONE`].
pub(crate) fn label() -> Markup {
    html! { span data-zone { "UTC" } }
}

/// The name of the zone, and the button that changes between the browser's zone and UTC.
pub(super) fn switch() -> Markup {
    html! { (label()) button #zone-switch type="button" hidden {} }
}

/// A typed time in milliseconds since 1970. `zone` is the value of [`ZONE`].
pub(crate) fn parse(text: &str, zone: Option<&str>) -> Result<i64, String> {
    named(zone)?.parse_time(text)
}

/// Like [`parse`], for the start of a range.
pub(crate) fn parse_start(text: &str, zone: Option<&str>) -> Result<i64, String> {
    named(zone)?.parse_start(text)
}

/// A typed time for its field. It names its zone, because the link may be opened in another one.
pub(crate) fn spelled(text: &str, zone: Option<&str>) -> String {
    named(zone).map_or_else(|_| text.to_owned(), |zone| zone.spell(text))
}

fn named(zone: Option<&str>) -> Result<Zone, String> {
    zone.filter(|name| !name.is_empty()).map_or(Ok(Zone::UTC), Zone::named)
}
