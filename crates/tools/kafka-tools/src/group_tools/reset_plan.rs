//! The CSV format of `--export` and `--from-file`: `topic,partition,offset`. With several groups, each line starts with
//! the group.

use std::collections::BTreeMap;
use std::path::Path;
use std::str::FromStr;

use admin::groups::TopicPartition;
use admin::printable::printable;
use admin::text_files::read_text;
use anyhow::{Context as _, Result, bail};
use terminal::output::note;

use crate::toolkit::csv::{cell, is_formula, rows, unguarded};

/// The new offsets of each group.
pub(crate) type Plan = BTreeMap<String, BTreeMap<TopicPartition, i64>>;

/// Reads the CSV file of `--from-file`. A line may omit the group if the command line names exactly one group.
pub(super) fn read_plan(path: &Path, groups: &[&str]) -> Result<Plan> {
    let plan = parse_plan(&read_text(path)?, groups).with_context(|| path.display().to_string())?;
    if plan.is_empty() {
        note(&format!("{} has no offsets: nothing is reset", path.display()));
    }
    Ok(plan)
}

/// Parses the CSV text. Also accepts the variations that spreadsheets save: a header row, semicolons or tabs as
/// separators, empty rows, and empty trailing cells.
fn parse_plan(text: &str, groups: &[&str]) -> Result<Plan> {
    let mut plan = Plan::new();
    let rows = rows(text)?;
    // A file with a bare formula comes from Kafka's tool, which guards no names. Its apostrophes belong to the names.
    let is_name = |cell: &&String| cell.parse::<f64>().is_err();
    let is_exact = rows
        .iter()
        .flat_map(|row| &row.cells)
        .filter(is_name)
        .any(|cell| is_formula(cell));
    let name = |cell: &String| {
        let is_meant = |name: &String| groups.contains(&name.as_str()) || !groups.contains(&cell.as_str());
        let name = unguarded(cell).filter(|name| !is_exact && is_meant(name));
        name.unwrap_or_else(|| cell.clone())
    };
    for row in &rows {
        if row.cells.is_empty() || (plan.is_empty() && is_header(&row.cells)) {
            continue;
        }
        let cells: Vec<String> = row.cells.iter().map(name).collect();
        let cells: Vec<&str> = cells.iter().map(String::as_str).collect();
        add(&mut plan, &cells, groups)
            .with_context(|| format!("line {} ({})", row.line, printable(row.text.trim())))?;
    }
    Ok(plan)
}

fn add(plan: &mut Plan, cells: &[&str], groups: &[&str]) -> Result<()> {
    let (group, topic, partition, offset) = match (cells, groups) {
        ([topic, partition, offset], [group]) => (*group, *topic, partition, offset),
        ([group, topic, partition, offset], _) => (*group, *topic, partition, offset),
        ([_, _, _], _) => bail!("expected group,topic,partition,offset, because several groups are given"),
        _ => bail!("expected topic,partition,offset or group,topic,partition,offset"),
    };
    // Spaces around a group's id belong to it, unless only the id without them is given.
    let is_padded = !groups.contains(&group) && groups.contains(&group.trim());
    let group = if is_padded { group.trim() } else { group };
    let place = (topic.trim().to_owned(), number(partition, "partition")?);
    let offset = number(offset, "offset")?;
    let before = plan.entry(group.to_owned()).or_default().insert(place, offset);
    if before.is_some_and(|before| before != offset) {
        bail!("{topic}-{partition} has another offset in an earlier line");
    }
    Ok(())
}

/// Parses a whole number. The spreadsheet notation `1.23457E+11` is rejected, because a number in that form has lost
/// digits.
fn number<T: FromStr>(text: &str, what: &str) -> Result<T> {
    let text = printable(text.trim());
    match text.parse() {
        Ok(number) => Ok(number),
        Err(_) if text.parse::<f64>().is_ok_and(f64::is_finite) => {
            bail!("the {what} is {text}: write it as a whole number, with all digits and without a decimal point")
        }
        Err(_) => bail!("the {what} is {text}, expected a whole number"),
    }
}

fn is_header(cells: &[String]) -> bool {
    let name = |cell: Option<&String>, name: &str| cell.is_some_and(|cell| cell.eq_ignore_ascii_case(name));
    let mut cells = cells.iter().rev();
    name(cells.next(), "offset") && name(cells.next(), "partition")
}

/// Formats the plan as CSV. Every line ends with a line feed.
pub(super) fn write_plan(plan: &Plan, with_group: bool) -> String {
    let mut text = String::new();
    for (group, offsets) in plan {
        for ((topic, partition), offset) in offsets {
            if with_group {
                text.push_str(&format!("{},", cell(group)));
            }
            text.push_str(&format!("{},{partition},{offset}\n", cell(topic)));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_written_plan_can_be_read() {
        let long = "a-topic-with-a-name-of-more-than-24-letters";
        let offsets = BTreeMap::from([((long.to_owned(), 0), 5), (("b".to_owned(), 1), 6)]);
        let plan = Plan::from([("g".to_owned(), offsets)]);
        let text = write_plan(&plan, false);
        assert_eq!(text, format!("\"{long}\",0,5\nb,1,6\n"));
        assert_eq!(parse_plan(&text, &["g"]).unwrap(), plan);
        let text = write_plan(&plan, true);
        assert_eq!(text, format!("g,\"{long}\",0,5\ng,b,1,6\n"));
        assert_eq!(parse_plan(&text, &["g", "h"]).unwrap(), plan);
    }

    #[test]
    fn odd_names_are_read_from_our_export_and_from_kafkas() {
        let plan = |groups: &[&str]| -> Plan {
            let offsets = BTreeMap::from([(("t".to_owned(), 0), 1)]);
            groups
                .iter()
                .map(|group| ((*group).to_owned(), offsets.clone()))
                .collect()
        };
        let odd = plan(&["=1", "'=1", "a\r\nb", " a "]);
        assert_eq!(parse_plan(&write_plan(&odd, true), &[]).unwrap(), odd);
        let kafkas = "=1,t,0,1\n\"'=1\",t,0,1\n\"a\r\nb\",t,0,1\n\" a \",t,0,1\n";
        assert_eq!(parse_plan(kafkas, &[]).unwrap(), odd);
        assert_eq!(parse_plan("'=1,t,0,1", &["'=1"]).unwrap(), plan(&["'=1"]));
        assert_eq!(parse_plan("'=1,t,0,1", &["=1"]).unwrap(), plan(&["=1"]));
    }

    #[test]
    fn lines_without_a_group_need_exactly_one_on_the_command_line() {
        parse_plan("a,0,1", &["g", "h"]).unwrap_err();
        parse_plan("a,x,1", &["g"]).unwrap_err();
        parse_plan("a", &["g"]).unwrap_err();
    }

    #[test]
    fn a_plan_saved_by_a_spreadsheet_is_the_same_plan() {
        let plan = parse_plan("a,0,5\nb,1,6\n", &["g"]).unwrap();
        for text in [
            "a;0;5\r\nb;1;6\r\n",
            "a\t0\t5\rb\t1\t6",
            "\"a\", \"0\", \"5\"\n\n  \n\"b\",\"1\",\"6\"",
            " a , 0 , 5\n g ,b,1,6",
            "Topic,Partition,Offset\na,0,5,\nb,1,6,\n,,,\n",
        ] {
            assert_eq!(parse_plan(text, &["g"]).unwrap(), plan, "{text:?}");
        }
        let odd = Plan::from([("a, \"b\"".to_owned(), BTreeMap::from([(("t".to_owned(), 0), 1)]))]);
        assert_eq!(parse_plan(&write_plan(&odd, true), &[]).unwrap(), odd);
    }

    #[test]
    fn errors_name_the_line_and_the_cause() {
        for (text, cause) in [
            (
                "a,0,1\n\na,1,1.2E+11\n",
                "line 3 (a,1,1.2E+11): the offset is 1.2E+11: write it as a whole number",
            ),
            (
                "Offsets of May\na,0,1\n",
                "line 1 (Offsets of May): expected topic,partition,offset",
            ),
            ("a,0,1\na,0,2\n", "line 2 (a,0,2): a-0 has another offset"),
            ("\"g\nh\",a,0,1\n\"a,0,1", "line 3 has a quote that is never closed"),
            ("a,0,1\r\n\r\na,0,2\r\n", "line 3 (a,0,2)"),
            ("a,x,1", "the partition is x"),
        ] {
            let error = format!("{:#}", parse_plan(text, &["g"]).unwrap_err());
            assert!(error.contains(cause), "{error}");
        }
    }
}
