//! Lines of padded columns, like Java's `%-15s`. Control characters in cells are escaped.

use admin::printable::printable;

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

#[cfg(test)]
mod tests {
    use admin::output::or_dash;

    use super::*;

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
