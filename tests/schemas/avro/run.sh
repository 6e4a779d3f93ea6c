#!/usr/bin/env bash
# Compares Klamm with Avro for Java on 10,000 generated pairs of schemas: validity, texts, verdicts and records.
# Needs a JDK and Maven. Java's answers are kept in COMPAT_HOME until the generator or Avro's version changes.
set -euo pipefail
cd "$(dirname "$0")/../../.."
. tests/compat/lock.sh
here=tests/schemas/avro
folder=$COMPAT_HOME/avro-$(cat "$here"/* | cksum | cut -d ' ' -f 1)

generate() {
  [ ! -f "$folder/pairs" ] || return 0
  mvn -B -q -f "$here/pom.xml" dependency:copy-dependencies "-DoutputDirectory=$folder" &&
    java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dslf4j.internal.verbosity=ERROR -cp "$folder/*" \
      "$here/Pairs.java" 10000 "$folder/new" &&
    mv "$folder/new" "$folder/pairs"
}

locked maven generate
KLAMM_AVRO_PAIRS=$folder/pairs cargo test --locked --package schema --test avro java:: -- --ignored --show-output
