#!/usr/bin/env bash
# recipe.sh FILE..: writes the guide's code blocks that begin with a comment with these file names.
set -euo pipefail
for file; do
  sed -nE "\%^(#|//) $file\$%,/^\`{3}/p" "$(dirname "$0")/../../docs/guide/test-suites.md" | sed '$d' >"$file"
  [ -s "$file" ]
done
