#!/usr/bin/env bash
# publish.sh DIR TARGET..: uploads the files of `cargo xtask release` in DIR. No address has a default, and a target is skipped
# with a notice until all its variables are set.
#
#   pypi    PYPI_URL                                  needs twine, and a trusted workflow or a token in TWINE_PASSWORD
#   npm     NPM_URL                                   in a trusted workflow, or after `npm login`
#   maven   MAVEN_URL, MAVEN_TOKEN, MAVEN_GPG_KEY     and MAVEN_GPG_PASSPHRASE if the key has one
#   image   IMAGE (REGISTRY/REPOSITORY)               after `docker login`
#   chart   CHARTS (REGISTRY/PATH)                    after `helm registry login`
set -euo pipefail
cd "${1:?usage: publish.sh DIR TARGET..}"
sha256sum --check --quiet SHA256SUMS
version=$(basename klamm-*.cdx.json .cdx.json)
version=${version#klamm-}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# needs VARIABLE..: ends the target if one is empty.
needs() {
  for name; do
    [ -n "${!name:-}" ] || { echo "${GITHUB_ACTIONS:+::notice::}skipped $target: $name isn't set. See docs/releasing.md." && exit; }
  done
}

publish_pypi() {
  needs PYPI_URL
  twine check --strict ./*.whl
  TWINE_USERNAME=__token__ twine upload --non-interactive --disable-progress-bar --repository-url "$PYPI_URL" ./*.whl
}

publish_npm() {
  needs NPM_URL
  local name options=(--registry "${NPM_URL%/}/" --loglevel=error)
  # Where a registry doesn't trust the workflow, npm only asks for a login.
  local advice="A workflow can't publish a new name, and needs a trusted publisher for each one. See docs/releasing.md."
  # The main package goes last, so that nobody installs it without a binary. A repeated run skips the files that have arrived.
  for file in npmjs-klamm-*-"$version".tgz "npmjs-klamm-$version.tgz"; do
    name=$(basename "${file#npmjs-}" "-$version.tgz")
    [ "$(npm view "${options[@]}" "$name@$version" dist.shasum 2>/dev/null)  -" = "$(sha1sum <"$file")" ] ||
      npm publish "${options[@]}" "./$file" || { echo "can't publish $name. $advice" >&2 && exit 1; }
  done
}

publish_maven() {
  needs MAVEN_URL MAVEN_TOKEN MAVEN_GPG_KEY
  tar -xf "klamm-maven-$version.tgz" -C "$work"
  cd "$work/repository"
  export GNUPGHOME=$work
  gpg --batch --quiet --import <<<"$MAVEN_GPG_KEY"
  shopt -s globstar
  for file in **/*.{pom,jar}; do
    gpg --batch --pinentry-mode loopback --passphrase-fd 0 --armor --detach-sign "$file" <<<"${MAVEN_GPG_PASSPHRASE:-}"
    for digest in md5 sha1; do "${digest}sum" "$file" | cut -d ' ' -f 1 >"$file.$digest"; done
  done
  gpgconf --kill gpg-agent
  zip -q -0 -r ../bundle.zip .
  curl --silent --show-error --fail-with-body --header @- --form bundle=@../bundle.zip \
    "$MAVEN_URL/api/v1/publisher/upload?publishingType=USER_MANAGED" <<<"Authorization: Bearer $MAVEN_TOKEN"
  printf '\n%s\n' "${GITHUB_ACTIONS:+::notice::}the bundle is uploaded: check its validation and publish it at $MAVEN_URL"
}

publish_image() {
  needs IMAGE
  local parts=() options=() tag
  [[ $IMAGE != 127.0.0.1:* ]] || options=(--insecure)
  for file in klamm-image-*.tgz; do
    tag=$(basename "${file#klamm-image-}" .tgz)
    docker load --quiet --input "$file"
    docker tag "klamm:$tag" "$IMAGE:$tag"
    docker push --quiet "$IMAGE:$tag"
    parts+=("$IMAGE:$tag")
  done
  # Some modules of Testcontainers read the tag as a version of Confluent's image, and need 8.0.0.
  for tag in "$version" "${version%.*}" latest 8.0.0; do
    docker manifest create "${options[@]}" --amend "$IMAGE:$tag" "${parts[@]}"
    docker manifest push "${options[@]}" --purge "$IMAGE:$tag"
  done
}

publish_chart() {
  needs CHARTS
  local options=()
  [[ $CHARTS != 127.0.0.1:* ]] || options=(--plain-http)
  helm push "${options[@]}" "klamm-chart-$version.tgz" "oci://$CHARTS"
}

for target in "${@:2}"; do
  declare -F "publish_$target" >/dev/null || { echo "there is no target $target" >&2 && exit 2; }
  ("publish_$target")
done
