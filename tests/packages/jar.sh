#!/usr/bin/env bash
# jar.sh JAR: installs the jar with Maven, and runs a JUnit test with it in the current directory.
set -euo pipefail
version=$(basename "${1##*/klamm-junit-}" .jar)
mvn -B -q org.apache.maven.plugins:maven-install-plugin:3.1.3:install-file "-Dfile=$1"
cp "$(dirname "$0")"/junit/* .
mvn -B -q test "-Dklamm.version=$version" -DfailIfNoTests -DargLine=-XX:TieredStopAtLevel=1
