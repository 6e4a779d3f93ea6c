#!/usr/bin/env bash
# registries.sh DIR TARGET: publishes the release in DIR to a registry on loopback, and uses it from there in an empty folder.
# run.sh starts it in a process namespace, with which the registry ends. No registry here forwards to a public one.
set -Eeuo pipefail
trap 'echo "line $LINENO failed: $BASH_COMMAND"; tail "$work/registry.log"' ERR
here=$(cd "$(dirname "$0")" && pwd)
packages=$1 target=$2 work=$PWD
version=$(basename "$packages"/klamm-*.cdx.json .cdx.json)
version=${version#klamm-}
free_port() { python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'; }
port=$(free_port)
address=127.0.0.1:$port
unset "${!PYPI_@}" "${!TWINE_@}" "${!UV_@}" "${!ACTIONS_ID_@}" NPM_URL NPM_ID_TOKEN MAVEN_URL MAVEN_TOKEN IMAGE CHARTS
mkdir store empty

wait_for() { curl --silent --retry 60 --retry-delay 1 --retry-connrefused --output /dev/null "$1/"; }

# serve COMMAND..: starts the registry, and moves to the empty folder.
serve() {
  (cd store && exec "$@") >>registry.log 2>&1 &
  wait_for "http://$address"
  cd empty
}

serve_oci() {
  echo "{version: 0.1, storage: {filesystem: {rootdirectory: $work/store}}, http: {addr: '$address'}}" >registry.yml
  serve docker-registry serve "$work/registry.yml"
}

publish() { bash "$here/../../deploy/publish.sh" "$packages" "$target"; }

# serves_a_record COMMAND..: the command stands for `klamm`.
serves_a_record() {
  coproc "$@" dev --free-ports --quiet --stop-with-stdin
  local pid=$! input=${COPROC[1]} servers
  IFS='=' read -r -t 120 _ servers <&"${COPROC[0]}"
  "$@" topic create orders --timeout 50s -b "$servers"
  echo hello | "$@" produce orders --timeout 50s -b "$servers"
  [ "$("$@" consume orders --timeout 50s --from-beginning -n 1 -b "$servers")" = hello ]
  exec {input}>&-
  wait "$pid"
}

try_pypi() {
  python3 -m venv --without-pip tools
  python3 -m pip --python tools install -qq --no-compile pypiserver==2.4.3 twine==7.0.0 uv==0.14.1
  PATH=$work/tools/bin:$PATH
  serve pypi-server run --host 127.0.0.1 --port "$port" --authenticate . --passwords . --disable-fallback .
  PYPI_URL=http://$address TWINE_PASSWORD=test publish
  serves_a_record uvx --no-config --no-python-downloads --cache-dir "$work/cache" --default-index "http://$address/simple" klamm
}

try_npm() {
  npm install --loglevel=error --no-audit --no-fund --ignore-scripts --prefix tools verdaccio@6.10.4
  echo "{storage: $work/store, max_body_size: 200mb, web: {enable: false}, packages: {'**': {access: \$all, publish: \$all}}}" >registry.yml
  serve "$work/tools/node_modules/.bin/verdaccio" --config "$work/registry.yml" --listen "$address"
  export npm_config_cache=$work/cache npm_config_registry=http://$address npm_config_audit=false npm_config_userconfig=$work/npmrc
  local front
  front=$(free_port)
  python3 "$here/suites/npm_trust.py" "$front" "$port" 2>>"$work/registry.log" &
  export NPM_URL=http://127.0.0.1:$front
  wait_for "$NPM_URL"
  local -x ACTIONS_ID_TOKEN_REQUEST_URL=$NPM_URL/identity
  [[ $(GITHUB_ACTIONS=true ACTIONS_ID_TOKEN_REQUEST_TOKEN=other publish 2>&1 || true) == *'needs a trusted publisher'* ]]
  for _ in first repeated; do GITHUB_ACTIONS=true ACTIONS_ID_TOKEN_REQUEST_TOKEN=release publish; done
  serves_a_record npx --yes klamm
  npm install --prefix . --omit=optional klamm
  [[ $(node -e 'require("klamm")' 2>&1 || true) == *'is missing. Klamm runs on'* ]]
}

try_maven() {
  local folder
  folder=$(tar -tf "$packages"/klamm-maven-*.tgz | sed -n 's|^repository/\(.*\)/klamm-junit/$|\1|p')
  export GNUPGHOME=$work/keys
  mkdir -m 700 keys
  local gpg=(gpg --batch --quiet --pinentry-mode loopback --passphrase test)
  "${gpg[@]}" --quick-generate-key 'Test key' ed25519
  serve python3 "$here/suites/maven_portal.py" "$port"
  MAVEN_URL=http://$address MAVEN_TOKEN=test MAVEN_GPG_PASSPHRASE=test MAVEN_GPG_KEY=$("${gpg[@]}" --armor --export-secret-keys) publish
  cp "$here"/spring/* .
  bash "$here/recipe.sh" OrdersTest.java
  # Maven would otherwise take the jars of an earlier run.
  rm -rf "${MAVEN_CACHE:?}/$folder"/klamm-{junit,binary}
  local group=${folder//\//.}
  local maven=(mvn -B -q test -DfailIfNoTests -DargLine=-XX:TieredStopAtLevel=1 -Dlogging.level.root=error
    "-Dklamm.group=$group" "-Dklamm.version=$version" "-Dklamm.repository=http://$address")
  "${maven[@]}"
  grep -q "klamm-binary-$version-linux-$HOSTTYPE.jar HTTP/1.1\" 200" "$work/registry.log"
  [[ $("${maven[@]}" "-Dmaven.test.dependency.excludes=$group:klamm-binary" 2>&1 || true) == \
    *"add the test dependency $group:klamm-binary:$version:linux-$HOSTTYPE"* ]]
}

try_image() {
  serve_oci
  IMAGE=$address/klamm publish
  for tag in "$version" "${version%.*}" latest 8.0.0; do
    [ "$(docker run --rm --pull=always --network=none --entrypoint klamm "$address/klamm:$tag" --version)" = "klamm $version" ]
  done
  docker images --format '{{.Repository}}:{{.Tag}}' "$address/klamm" | xargs docker rmi
}

try_chart() {
  serve_oci
  CHARTS=$address/charts publish
  helm template --plain-http "oci://$address/charts/klamm" --version "$version" --values "$here/values.yaml" >manifests
  grep -q 'kind: StatefulSet' manifests
}

[[ $(publish) == *"skipped $target"* ]]
"try_$target"
