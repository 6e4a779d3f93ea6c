//! Lines of padded columns, like Java's `%-15s`. Control characters in cells are escaped.

use std::collections::BTreeMap;

use admin::printable::printable;

/// The width of a column in a [`table`].
#[derive(Debug, Clone, Copy)]
pub(crate) enum Width {
    /// Longer cells shift the rest of their line.
    Fixed(usize),
    /// At least this, and as wide as the widest cell below the header.
    Fit(usize),
    Hidden,
}

impl Width {
    /// Hides the column unless `is_shown`.
    pub(crate) fn only_if(self, is_shown: bool) -> Self {
        if is_shown { self } else { Self::Hidden }
    }
}

/// A header and rows of padded columns.
pub(crate) fn table<const N: usize>(
    columns: [(&str, Width); N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let rows: Vec<[String; N]> = rows.into_iter().collect();
    let widths: [Option<usize>; N] = std::array::from_fn(|at| match columns[at].1 {
        Width::Fixed(width) => Some(width),
        Width::Fit(least) => Some(width(least, rows.iter().map(|row| row[at].as_str()))),
        Width::Hidden => None,
    });
    let header = columns.map(|(name, _)| name.to_owned());
    let lines = [&header].into_iter().chain(&rows).map(|row| {
        let cells = row.iter().zip(widths);
        padded(cells.filter_map(|(cell, width)| Some((cell.as_str(), width?))))
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Joins the cells with one space, each padded on the right to its width.
pub(crate) fn padded<'a>(cells: impl IntoIterator<Item = (&'a str, usize)>) -> String {
    let cells = cells
        .into_iter()
        .map(|(text, width)| format!("{:width$}", printable(text)));
    cells.collect::<Vec<_>>().join(" ")
}

/// A table whose cells are padded to their column's width. Every cell ends with a tab, even the last one.
pub(crate) fn tabbed<const N: usize>(rows: &[[String; N]]) -> String {
    let widths: Vec<usize> = (0..N)
        .map(|column| width(0, rows.iter().filter_map(|row| row.get(column)).map(String::as_str)))
        .collect();
    let lines = rows.iter().map(|row| {
        let cells = row
            .iter()
            .zip(&widths)
            .map(|(cell, width)| format!("{:width$}\t", printable(cell)));
        cells.collect::<String>()
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// The width of the widest text, at least `least`.
pub(crate) fn width<'a>(least: usize, texts: impl IntoIterator<Item = &'a str>) -> usize {
    let widths = texts.into_iter().map(|text| printable(text).chars().count());
    widths.max().map_or(least, |widest| widest.max(least))
}

/// How Kafka's tools print a missing value.
pub(crate) const MISSING: &str = "-";

/// Joins ids with commas, as in `1,2,3`.
pub(crate) fn joined(ids: &[i32]) -> String {
    ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

/// Formats partitions by topic, as in `a:0,1;b:2`.
pub(crate) fn partitions_by_topic(partitions: &BTreeMap<String, Vec<i32>>) -> String {
    let topics = partitions.iter().filter(|(_, indexes)| !indexes.is_empty());
    let topics = topics.map(|(topic, indexes)| {
        let mut indexes = indexes.clone();
        indexes.sort_unstable();
        format!("{topic}:{}", joined(&indexes))
    });
    topics.collect::<Vec<_>>().join(";")
}

#[cfg(test)]
mod tests {
    use admin::words::or_dash;

    use super::*;

    #[test]
    fn a_column_fits_its_cells_is_fixed_or_is_hidden() {
        let columns = [
            ("A", Width::Fit(2)),
            ("B", Width::Hidden),
            ("C", Width::Fixed(2)),
            ("D", Width::Fixed(0)),
        ];
        let rows = [["long", "x", "wide", "z"].map(str::to_owned)];
        assert_eq!(table(columns, rows), "A    C  D\nlong wide z");
    }

    #[test]
    fn cells_are_padded_on_the_right_and_never_cut() {
        assert_eq!(padded([("a", 3), ("long", 2), ("z", 0)]), "a   long z");
        assert_eq!(width(5, ["ä", "longest"]), 7);
        assert_eq!(width(5, []), 5);
        assert_eq!(padded([("a\n", 4), ("b", 0)]), "a\\n  b");
        assert_eq!(tabbed(&[["\t".to_owned()], ["a".to_owned()]]), "\\t\t\na \t");
        assert_eq!(or_dash(Some(3)), "3");
        assert_eq!(or_dash::<i64>(None), "-");
        assert_eq!(joined(&[3, 1]), "3,1");
    }
}
