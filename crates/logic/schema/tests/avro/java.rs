//! The comparison with Avro for Java.

use std::{env, fs};

use base64::prelude::{BASE64_STANDARD, Engine};
use schema::{Format, Origin};
use serde_json::Value;

use crate::support::decode;

#[test]
#[ignore = "tests/schemas/avro/run.sh generates its input"]
fn texts_and_verdicts_equal_those_of_java() {
    let pairs = fs::read_to_string(env::var_os("KLAMM_AVRO_PAIRS").unwrap()).unwrap();
    let (mut texts, mut refusals, mut verdicts, mut compatible, mut records) = (0, 0, 0, 0, 0);
    for line in pairs.lines() {
        let pair: Value = serde_json::from_str(line).unwrap();
        let schemas = [&pair["reader"], &pair["writer"]].map(|java| {
            let schema = schema::parse(Format::Avro, java["source"].as_str().unwrap(), &[], Origin::New);
            let text = schema.as_ref().map(|schema| schema.text());
            assert_eq!(
                text.as_deref().ok(),
                java["text"].as_str(),
                "{java} {:?}",
                text.as_ref().err()
            );
            texts += u32::from(text.is_ok());
            refusals += u32::from(text.is_err());
            schema
        });
        let [Ok(reader), Ok(writer)] = schemas else { continue };
        let breaks = reader.can_read(&*writer).breaks;
        // Java doesn't compare scales and units.
        let is_scaled = breaks.iter().any(|finding| finding.kind == "SCALE_CHANGED");
        assert!(
            is_scaled || breaks.is_empty() == pair["compatible"],
            "{line} {breaks:?}"
        );
        assert!(breaks.iter().all(|finding| finding.kind != "LIMIT_EXCEEDED"), "{line}");
        verdicts += 1;
        compatible += u32::from(breaks.is_empty());
        if let Some(record) = pair["record"].as_str() {
            let json = decode(&*writer, &BASE64_STANDARD.decode(record).unwrap()).expect(line);
            assert_eq!(
                decode(&*writer, &writer.encode(&json, None).expect(line)),
                Ok(json),
                "{line}"
            );
            records += 1;
        }
    }
    println!("as in Java: {verdicts} verdicts ({compatible} compatible), {texts} texts, {refusals} refusals");
    println!("{records} records of Java were decoded, and written back with the same values");
    assert!(verdicts >= 10_000 && compatible > 0 && refusals > 0 && records > 0);
}
