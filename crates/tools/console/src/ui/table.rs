//! Tables whose order, filter and page are in the URL. The server sorts, because 10,000 rows take a browser seconds.

use maud::{Markup, html};

use super::{Icon, format};
use crate::url::Url;

/// The rows of one page.
const ROWS_MAX: usize = 100;

/// The heading and the alignment of a column.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Column<'a> {
    label: &'a str,
    key: Option<&'a str>,
    is_number: bool,
    is_wide: bool,
    is_main: bool,
    is_unlabelled: bool,
}

impl<'a> Column<'a> {
    /// A column of text, as narrow as its content.
    pub(crate) fn text(label: &'a str) -> Self {
        Self {
            label,
            ..Self::default()
        }
    }

    /// A column that takes the spare width, and cuts its text if there is too little. Several share it equally.
    pub(crate) fn main(label: &'a str) -> Self {
        Self {
            is_main: true,
            ..Self::text(label)
        }
    }

    /// A right-aligned column. It sorts the largest first.
    pub(crate) fn number(label: &'a str) -> Self {
        Self {
            is_number: true,
            ..Self::text(label)
        }
    }

    /// Lets the user sort by this column. [`Table::sort_key`] then returns `key`.
    pub(crate) fn by(mut self, key: &'a str) -> Self {
        self.key = Some(key);
        self
    }

    /// Hides the column on a phone.
    pub(crate) fn wide(mut self) -> Self {
        self.is_wide = true;
        self
    }

    /// Shows the label only to screen readers, for a column of buttons or sparklines.
    pub(crate) fn unlabelled(mut self) -> Self {
        self.is_unlabelled = true;
        self
    }

    fn class(&self) -> Option<String> {
        let classes = [(self.is_number, "num"), (self.is_wide, "wide"), (self.is_main, "main")];
        let names: Vec<_> = classes.iter().filter(|(is, _)| *is).map(|(_, name)| *name).collect();
        (!names.is_empty()).then(|| names.join(" "))
    }
}

/// The state of one table. Filter with [`Self::matches`], order with [`Self::sort`], then [`Self::render`] all rows.
///
/// A click anywhere in a row follows the link of the class `row-link`.
#[derive(Debug)]
pub(crate) struct Table {
    url: Url,
    caption: String,
    /// The beginning of the table's parameters.
    prefix: &'static str,
    default_sort: &'static str,
    filter: String,
}

impl Table {
    /// A table that is sorted by `default_sort` at first, such as `name`, or `-size` for the largest first.
    pub(crate) fn new(url: &Url, caption: impl Into<String>, default_sort: &'static str) -> Self {
        Self {
            url: url.page(),
            caption: caption.into(),
            prefix: "",
            default_sort,
            filter: url.get("q").unwrap_or_default().trim().to_lowercase(),
        }
    }

    /// Gives a page's second table parameters of its own.
    pub(crate) fn prefixed(self, prefix: &'static str) -> Self {
        Self { prefix, ..self }
    }

    /// Whether `text` contains what is in the search field, in any case.
    pub(crate) fn matches(&self, text: &str) -> bool {
        self.filter.is_empty() || text.to_lowercase().contains(&self.filter)
    }

    /// The key of the column by which the user sorts.
    pub(crate) fn sort_key(&self) -> &str {
        self.order().0
    }

    /// Sorts in the user's direction. Equal rows keep their order.
    pub(crate) fn sort<T, K: Ord>(&self, rows: &mut [T], key: impl Fn(&T) -> K) {
        if self.order().1 {
            rows.sort_by_cached_key(|row| std::cmp::Reverse(key(row)));
        } else {
            rows.sort_by_cached_key(key);
        }
    }

    /// The rows of the user's page.
    pub(crate) fn visible<'r, T>(&self, rows: &'r [T]) -> &'r [T] {
        let start = self.page(rows.len()) * ROWS_MAX;
        &rows[start..rows.len().min(start + ROWS_MAX)]
    }

    /// The table with the visible ones of `rows`, and links to the other pages.
    pub(crate) fn render<T, const N: usize>(
        &self,
        columns: [Column<'_>; N],
        rows: &[T],
        cells: impl Fn(&T) -> [Markup; N],
    ) -> Markup {
        let classes = columns.map(|column| column.class());
        html! {
            div.table tabindex="0" role="group" aria-label=(self.caption) {
                table {
                    thead { tr { @for column in &columns { (self.heading(column)) } } }
                    tbody {
                        @for row in self.visible(rows) {
                            tr { @for (cell, class) in cells(row).iter().zip(&classes) { td class=[class] { (cell) } } }
                        }
                    }
                }
            }
            @if rows.len() > ROWS_MAX { (self.pages(rows.len())) }
        }
    }

    fn parameter(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// The key, and whether the order is descending.
    fn order(&self) -> (&str, bool) {
        let sort = self.url.get(&self.parameter("sort")).unwrap_or(self.default_sort);
        sort.strip_prefix('-').map_or((sort, false), |key| (key, true))
    }

    /// The index of the user's page, or of the last one if the table has shrunk.
    fn page(&self, rows: usize) -> usize {
        let asked: usize = self.url.parsed(&self.parameter("page")).unwrap_or(1);
        asked.saturating_sub(1).min(rows.saturating_sub(1) / ROWS_MAX)
    }

    fn heading(&self, column: &Column<'_>) -> Markup {
        let (sorted_key, is_descending) = self.order();
        let is_sorted = column.key == Some(sorted_key);
        let direction = is_sorted.then_some(if is_descending { "descending" } else { "ascending" });
        let descends_next = if is_sorted { !is_descending } else { column.is_number };
        let link = column.key.map(|key| {
            let sort = format!("{}{key}", if descends_next { "-" } else { "" });
            let first_page = self.url.without(&self.parameter("page"));
            first_page.with(&self.parameter("sort"), sort)
        });
        html! {
            th scope="col" class=[column.class()] aria-sort=[direction] {
                @if let Some(link) = link { a href=(link) { (column.label) } }
                @else { span class=[column.is_unlabelled.then_some("unseen")] { (column.label) } }
            }
        }
    }

    fn pages(&self, rows: usize) -> Markup {
        let page = self.page(rows);
        let (first, last) = (page * ROWS_MAX + 1, rows.min((page + 1) * ROWS_MAX));
        let link = |number: usize| self.url.with(&self.parameter("page"), number);
        html! {
            nav.pages aria-label={ "Pages of " (self.caption) } {
                span { (format::exact(first)) "–" (format::exact(last)) " of " (format::exact(rows)) }
                @if page > 0 { a.button href=(link(page)) data-top { (Icon::Left) "Previous" } }
                @if last < rows { a.button href=(link(page + 2)) data-top { "Next" (Icon::Right) } }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(url: &str) -> Table {
        Table::new(&Url::parse(url), "Numbers", "value")
    }

    #[test]
    fn a_page_beyond_the_end_shows_the_last_rows() {
        let rows: Vec<_> = (0..250).collect();
        assert_eq!(table("/?page=2").visible(&rows), &rows[100..200]);
        assert_eq!(table("/?page=18446744073709551615").visible(&rows), &rows[200..]);
        assert!(table("/?page=3").visible(&rows[..0]).is_empty());
    }

    #[test]
    fn the_heading_of_the_sorted_column_reverses_the_order_and_leaves_the_page() {
        let table = table("/?sort=-value&page=2");
        let mut rows = [1, 3, 2];
        table.sort(&mut rows, |row| *row);
        assert_eq!(rows, [3, 2, 1]);
        let shown = table.render([Column::number("Value").by("value")], &rows, |row| [html! { (row) }]);
        assert!(
            shown.0.contains(r#"aria-sort="descending"><a href="/?sort=value">"#),
            "{}",
            shown.0
        );
    }
}
