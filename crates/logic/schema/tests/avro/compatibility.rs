//! Verdicts and their findings.

use schema::{Finding, Verdict};

use crate::support::{array, avro, decimal, logical, record};

fn compare(reader: &str, writer: &str) -> Verdict {
    let [reader, writer] = [reader, writer].map(|of| avro(&record("R", &[("f", of), ("next", "['null','R']")])));
    reader.can_read(&*writer)
}

fn summary(findings: &[Finding]) -> String {
    Vec::from_iter(
        findings
            .iter()
            .map(|finding| format!("{} {}", finding.field, finding.kind)),
    )
    .join(", ")
}

#[test]
fn a_break_names_its_field() {
    let item = |fields: &[(&str, &str)]| format!("['null',{}]", array(&record("Item", fields)));
    let symbols = |list: &str| format!("{{'type':'enum','name':'E','symbols':{list}}}");
    let fixed = |rest: &str| format!("{{'type':'fixed','name':{rest}}}");
    let (a, renamed) = (("a", "'int'"), ("b", "'int','aliases':['a']"));
    // The new type, the old one, and what breaks backward and forward.
    for (new, old, backward, forward) in [
        ("'long'", "'int'", "", "R.f TYPE_MISMATCH"),
        ("'string'", "'bytes'", "", ""),
        ("['null','int']", "'int'", "", "R.f TYPE_MISMATCH"),
        ("['int','string']", "['int']", "", "R.f MISSING_UNION_BRANCH"),
        (&item(&[a]), &item(&[]), "R.f.a READER_FIELD_MISSING_DEFAULT_VALUE", ""),
        (&item(&[("a", "'int','default':0")]), &item(&[]), "", ""),
        (
            &item(&[renamed]),
            &item(&[a]),
            "",
            "R.f.a READER_FIELD_MISSING_DEFAULT_VALUE",
        ),
        (
            &item(&[a, renamed]),
            &item(&[a, ("b", "'int'")]),
            "R.f.b AMBIGUOUS_ALIAS",
            "",
        ),
        (
            &symbols("['A'],'default':'A'"),
            &symbols("['B']"),
            "",
            "R.f MISSING_ENUM_SYMBOLS",
        ),
        (
            &fixed("'G','size':1,'aliases':['F']"),
            &fixed("'F','size':2"),
            "R.f FIXED_SIZE_MISMATCH",
            "R.f NAME_MISMATCH",
        ),
    ] {
        assert_eq!(summary(&compare(new, old).breaks), backward, "{new} {old}");
        assert_eq!(summary(&compare(old, new).breaks), forward, "{new} {old}");
    }
    let advice = &compare(&item(&[a]), &item(&[])).breaks[0].advice;
    assert!(advice.starts_with("give a field a \"default\""), "{advice}");
}

#[test]
fn another_scale_or_unit_is_incompatible() {
    let millis = format!("['null',{}]", logical("long", "timestamp-millis"));
    for (reader, writer) in [
        (decimal(9, 3), decimal(9, 2)),
        (millis, logical("long", "timestamp-micros")),
    ] {
        assert_eq!(summary(&compare(&reader, &writer).breaks), "R.f SCALE_CHANGED");
    }
}

#[test]
fn another_namespace_or_logical_type_is_compatible_with_a_warning() {
    let millis = logical("long", "timestamp-millis");
    for (reader, writer, warnings) in [
        (record("a.S", &[]), record("b.S", &[]), "R.f NAMESPACE_CHANGED"),
        (decimal(8, 2), decimal(9, 2), "R.f LOGICAL_TYPE_CHANGED"),
        (decimal(12, 2), decimal(9, 2), ""),
        (
            format!("['null',{millis}]"),
            logical("long", "local-timestamp-millis"),
            "R.f LOGICAL_TYPE_CHANGED",
        ),
        (format!("['double',{millis}]"), millis, ""),
    ] {
        let verdict = compare(&reader, &writer);
        assert_eq!(verdict.breaks, []);
        assert_eq!(summary(&verdict.warnings), warnings);
    }
}
