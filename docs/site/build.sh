#!/usr/bin/env bash
# build.sh [FOLDER]    builds the manual as a site with search, in FOLDER/site. The default is target/site.
#
# The site has the layout of the repository. So a path that a message names is also the path on the site, with .html for .md.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
site=${1:-$root/target}/site
command -v mdbook >/dev/null || { echo 'the site needs mdBook 0.5: cargo install --locked mdbook' >&2 && exit 1; }
book=$(mktemp -d)
trap 'rm -rf "$book"' EXIT

# links PAGE: prints the files that the page links to, relative to the repository.
links() {
  { grep -oE '\]\([^)#:]+[)#]' "$root/$1" || true; } | sed -E "s|^..(.*).$|$(dirname "$1")/\1|"
}

# copy PATH: copies a file into the book. A site can't show a folder, so check.sh reports a link to one.
copy() {
  if [ -f "$root/$1" ] && [ ! -e "$book/src/$1" ]; then
    mkdir -p "$book/src/$(dirname "$1")"
    cp "$root/$1" "$book/src/$1"
  fi
}

while read -r page; do
  copy "$page"
  while read -r file; do copy "$file"; done < <(links "$page")
done < <(links docs/SUMMARY.md)
sed 's|](|](docs/|; s|](docs/\.\./|](|' "$root/docs/SUMMARY.md" >"$book/src/SUMMARY.md"
cp "$root"/docs/site/{book.toml,tables.css} "$book"
mdbook build "$book" --dest-dir "$site"
echo "open $site/index.html"
