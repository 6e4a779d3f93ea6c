# shellcheck shell=bash disable=SC2034,SC2154 # run.sh shares these variables.
# Sourced by run.sh after seaweedfs.sh. Microsoft's emulator of Azure Blob Storage on a free loopback port, without telemetry.

scheme=az refusal='403 Forbidden' account_key=$secret_key
secret_key=$(printf %s "$account_key" | base64)

create_container() {
  local date version=x-ms-version:2023-11-03 signature
  date=x-ms-date:$(LC_ALL=C date -u '+%a, %d %b %Y %T GMT')
  signature=$(printf 'PUT\n\n\n\n\n\n\n\n\n\n\n\n%s\n%s\n%s\nrestype:container' "$date" "$version" "/$access_key/$access_key/klamm" |
    openssl dgst -sha256 -hmac "$account_key" -binary | base64)
  curl --silent --show-error --fail --max-time 20 --noproxy '*' -X PUT -H "$date" -H "$version" \
    -H "Authorization: SharedKey $access_key:$signature" "$endpoint/klamm?restype=container"
}

start_store() {
  read -ra store_ports < <(free_ports 1)
  endpoint=http://127.0.0.1:${store_ports[0]}/$access_key
  mkdir "$1"
  AZURITE_ACCOUNTS=$access_key:$secret_key azurite-blob --disableTelemetry --location "$1" \
    --blobHost 127.0.0.1 --blobPort "${store_ports[0]}" >"$1.log" 2>&1 </dev/null &
  store_pid=$!
  await_store "$1" create_container
}
