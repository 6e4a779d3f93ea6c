# shellcheck shell=bash
# Sourced by run.sh. An S3 server on free loopback ports, with static keys, without telemetry, and with the bucket `klamm`.

access_key=klamm secret_key=klammsecret
store_pid='' store_ports=()

put() { # put PATH [CURL_OPTION..]
  curl --silent --show-error --fail --max-time 20 --noproxy '*' -X PUT --aws-sigv4 aws:amz:us-east-1:s3 -u "$access_key:$secret_key" \
    -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:2}" "$endpoint/$1"
}

# start_store FOLDER: sets `endpoint`. After its first object, a new server waits up to 15 s for more volumes. So this stores two.
start_store() {
  read -ra store_ports < <(free_ports 8)
  endpoint=http://127.0.0.1:${store_ports[0]}
  mkdir "$1"
  TMPDIR=$1 AWS_ACCESS_KEY_ID=$access_key AWS_SECRET_ACCESS_KEY=$secret_key weed server -dir="$1" -ip=127.0.0.1 -ip.bind=127.0.0.1 \
    -master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=256 -volume.max=0 -volume.preStopSeconds=0 \
    -s3 -s3.port.iceberg=0 -s3.port="${store_ports[0]}" -s3.port.grpc="${store_ports[1]}" \
    -master.port="${store_ports[2]}" -master.port.grpc="${store_ports[3]}" \
    -volume.port="${store_ports[4]}" -volume.port.grpc="${store_ports[5]}" \
    -filer.port="${store_ports[6]}" -filer.port.grpc="${store_ports[7]}" >"$1.log" 2>&1 </dev/null &
  store_pid=$!
  await_store "$1" put_first_objects
}

put_first_objects() {
  put klamm
  put 'klamm/ready-[1-2]' --fail-early -H 'content-type: text/plain' --data-binary ready
}

await_store() { # await_store FOLDER COMMAND..
  local end=$((SECONDS + 120))
  until "${@:2}" >"$1.answer" 2>&1; do
    if [ $SECONDS -ge $end ] || ! kill -0 "$store_pid" 2>/dev/null; then
      echo 'the store has not started' >&2
      tail -n 30 "$1.answer" "$1.log" >&2
      return 1
    fi
    sleep 0.2
  done
}

# An orderly stop would take more than 20 s.
stop_store() {
  local port
  [ -z "$store_pid" ] || { kill -KILL "$store_pid" && wait "$store_pid"; } 2>/dev/null || true
  for port in "${store_ports[@]}"; do rm -f /tmp/seaweedfs-*-"$port".sock; done
}
