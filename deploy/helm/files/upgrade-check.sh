# shellcheck shell=bash
# The functions of the job that runs before an upgrade. It has the new image and the new files of the nodes.

refuse() {
  echo "The upgrade is refused, and nothing has changed: $1"
  exit 1
}

# check_pod POD
check_pod() {
  local folder
  for folder in /mnt/klamm/*/; do
    if [ -d "$folder" ] && [ -z "$(ls "$folder")" ]; then
      echo "the Secret for $folder doesn't exist"
      return 1
    fi
  done
  # The job has no volume.
  POD_NAME=$1 bash /etc/klamm/start.sh --check --override klamm.empty.log.dirs.enable=true
}

# check_settings STATEFULSET COUNT HAS_ALL_FILES
check_settings() {
  local index status said missing="No such file or directory|the Secret for .* doesn't exist"
  for ((index = 0; index < $2; index++)); do
    status=0
    said=$(check_pod "$1-$index" 2>&1) || status=$?
    [ "$status" -eq 0 ] || echo "$said"
    if [[ $status -ne 0 && $3 == false && $said =~ $missing ]]; then
      echo "$1-$index is not fully checked: this upgrade or its pod may still create the file."
    elif [ "$status" -ne 0 ]; then
      refuse "$1-$index couldn't start with these values."
    fi
  done
}

# ids_from INDEX OLD_COUNT MIN_ID STATEFULSET DOMAIN: prints the node ids of the installed pods from this index on.
# Rollbacks, `helm template` and Argo CD don't know OLD_COUNT, so DNS also shows which pods exist.
ids_from() {
  local index=$1
  while [ "$index" -lt "$2" ] || getent hosts "$4-$index.$5" >/dev/null; do
    echo $(($3 + index++))
  done
}

# check_leaving ID..
check_leaving() {
  [ $# -eq 0 ] || klamm cluster safe-to-remove "$@" || refuse "remove the nodes $* from the cluster before you lower replicaCount."
}

# check_controllers_only ID..
check_controllers_only() {
  klamm cluster safe-to-remove --keep-vote "$@" || refuse "drain the nodes $* before you set controllerOnly."
}

# check_login CHANGE: logs in to a running node as a new pod would.
check_login() {
  [ ! -f /shared/client.properties ] || klamm topic list >/dev/null ||
    refuse "with $1, a new pod couldn't log in to the running nodes. To restart all at once, use --no-hooks and updateStrategy.type=OnDelete."
}

# check_cluster_id ID: passes if the cluster doesn't answer, because the upgrade may correct a wrong id.
check_cluster_id() {
  local pattern='Cluster: +([[:graph:]]+)'
  if [[ $(klamm cluster describe) =~ $pattern ]] && [ "${BASH_REMATCH[1]}" != "$1" ]; then
    refuse "clusterId must be ${BASH_REMATCH[1]}, as on the volumes."
  fi
}

if [[ $(klamm server --help) != *--check* ]]; then
  echo "Nothing is checked, because the image is older than 0.4."
  exit 0
fi
