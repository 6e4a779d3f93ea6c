# shellcheck shell=bash disable=SC2034,SC2154 # run.sh shares these variables.
# Sourced by run.sh after seaweedfs.sh. MinIO on a free loopback port, without its update check. The bucket has versions and
# Object Lock with a default retention, and each write asks for SSE-KMS.

start_store() {
  local rule='<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>'
  rule+='<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>'
  read -ra store_ports < <(free_ports 1)
  endpoint=http://127.0.0.1:${store_ports[0]}
  MINIO_ROOT_USER=$access_key MINIO_ROOT_PASSWORD=$secret_key MINIO_UPDATE=off MINIO_BROWSER=off \
    MINIO_KMS_SECRET_KEY=test:$(head -c 32 /dev/urandom | base64) \
    minio server --quiet --certs-dir "$1.certs" --address "127.0.0.1:${store_ports[0]}" "$1" >"$1.log" 2>&1 </dev/null &
  store_pid=$!
  await_store "$1" put klamm -H 'x-amz-bucket-object-lock-enabled: true'
  put 'klamm?object-lock=' -H 'content-type: text/xml' --data-binary "$rule"
  store_settings=(--override klamm.bucket.encryption=aws:kms --override klamm.bucket.encryption.kms.key.id=test)
}
