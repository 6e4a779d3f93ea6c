#!/usr/bin/env bash
# Checks the manual, in the repository and as a site. Needs git, mdbook and lychee. It compiles nothing, and uses no network.
set -euo pipefail
cd "$(dirname "$0")/../.."
max_words=2000
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
status=0

fail() {
  echo "FAIL $*"
  status=1
}

check_links() { lychee --offline --include-fragments --no-progress "$@"; }

# Prints each place in the manual that a file names, as PAGE or PAGE#ANCHOR. A message may say "'Heading' in PAGE", also across two lines.
named_places() {
  # shellcheck disable=SC2016 # The variables are Perl's.
  git grep --untracked -lzE 'docs/.*\.md' -- ':!third_party' | xargs -0 perl -0777 -ne '
    s/\\\n\s*//g;
    while (m{(?:\x27([\w -]+)\x27 in )?(?<!\w/)\b(docs/[\w/-]+\.md(?:#[\w-]+)?)}g) {
      print $2, $1 ? "#" . lc($1) =~ tr/ /-/r : "", "\n";
    }' | sort -u
}

while read -r page; do
  grep -qF "](${page#docs/})" docs/SUMMARY.md || fail "$page is missing from docs/SUMMARY.md"
done < <(find docs -name '*.md' ! -name SUMMARY.md)

for page in docs/guide/*.md; do
  words=$(LC_ALL=C.UTF-8 wc -w <"$page")
  [ "$words" -le "$max_words" ] || fail "$page has $words words, and may have $max_words"
done

named_places >"$work/places"
sed "s|.*|[&](/&)|" "$work/places" >"$work/named-in-files.md"
# Help texts have examples such as file:///mnt/bucket, which lychee takes for links. The site's check covers these pages.
check_links --root-dir "$PWD" --exclude-path 'reference/(commands|configuration)\.md' \
  ./*.md examples/README.md tests/README.md 'docs/**/*.md' "$work/named-in-files.md" || fail 'dead links in the repository'

bash docs/site/build.sh "$work" >/dev/null
sed '/SUMMARY/d; s|\.md|.html|g' "$work/named-in-files.md" >"$work/named-on-site.md"
check_links --root-dir "$work/site" --index-files index.html "$work/site/**/*.html" "$work/named-on-site.md" || fail 'dead links on the site'
grep -q 'guide/restore.html' "$work"/site/searchindex*.js || fail 'the site has no search'
exit "$status"
