# shellcheck shell=bash
# The functions of the job that runs before an upgrade. It has the new image and the new files of the nodes.
# klamm.guards calls them, and gives these variables.
declare name kubectl facts
declare -A old_counts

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
  local index status said missing="No such file or directory|the Secret for .* doesn't exist|client-passwords must have"
  for ((index = 0; index < $2; index++)); do
    status=0
    said=$(check_pod "$1-$index" 2>&1) || status=$?
    [ "$status" -eq 0 ] || echo "$said"
    # Argo CD runs the job before the first installation, too.
    if [[ $status -ne 0 && ($3 == false || ! -s /installed/controller/start.sh) && $said =~ $missing ]]; then
      echo "$1-$index is not fully checked: this upgrade or its pod may still create the file."
    elif [ "$status" -ne 0 ]; then
      refuse "$1-$index couldn't start with these values."
    fi
  done
}

# installed FILE [DEFAULT]: prints a key of an installed ConfigMap or Secret.
installed() {
  if [ -s "/installed/$1" ]; then cat "/installed/$1"; else printf %s "${2:-}"; fi
}

# stays FILE VALUE: whether the installed key has this value, or none.
stays() { [ "$(installed "$1" "$2")" = "$2" ]; }

# has_line FILE PATTERN: whether the installed key has such a line, or no value.
has_line() { [ ! -s "/installed/$1" ] || grep -qx -e "$2" "/installed/$1"; }

# installed_count GROUP: counts the texts in the JSON list `pods`.
installed_count() {
  local quotes
  quotes=$(installed "$1/pods" | tr -cd '"')
  echo $((${#quotes} / 2))
}

# is_installed GROUP INDEX HOST: DNS lacks a pending pod, but shows those that `kubectl scale` has added.
is_installed() { [ "$2" -lt "${old_counts[$1]}" ] || getent hosts "$3" >/dev/null; }

# ids_from GROUP INDEX MIN_ID DOMAIN: prints the node ids of the installed pods from this index on.
ids_from() {
  local index=$2
  while is_installed "$1" "$index" "$name-$1-$index.$4"; do
    echo $(($3 + index++))
  done
}

# needs_full_restart REASON
needs_full_restart() {
  refuse "$1.
A rolling update can't do that. Keep the old values. Or upgrade with updateStrategy.type=OnDelete and Helm's --no-hooks,
delete all pods, and upgrade again without both."
}

# check_generated PART KEY: compares a key of the Secret that the chart creates for sasl or tls.
check_generated() {
  stays "$1/$2" "$(<"/mnt/klamm/$1/$2")" ||
    needs_full_restart "it changes $2. Argo CD and helm template generate secrets anew each time, so they need $1.existingSecret"
}

# check_volumes GROUP VOLUMES BYTES SIZE
check_volumes() {
  local steps="Run these commands, and upgrade again. The pods keep running." orphan
  orphan="$kubectl delete statefulset $name-$1 --cascade=orphan
  $kubectl patch configmap $facts -p '{\"data\":{\"$1-volumes\":null,\"$1-bytes\":null}}'"
  stays "facts/$1-volumes" "$2" || refuse "$1.persistence names other volumes (${2:-none}) than those with the data ($(installed "facts/$1-volumes")).
If you move the data yourself, run these commands first:
  $orphan"
  stays "facts/$1-bytes" "$3" && return
  [ "$3" -gt "$(installed "facts/$1-bytes")" ] || refuse "$1.persistence.size must stay, because volumes can't shrink."
  refuse "Kubernetes can't change $1.persistence.size in a StatefulSet. $steps
  $kubectl patch pvc $(seq -s ' ' -f "data-$name-$1-%g" 0 $((${old_counts[$1]} - 1))) -p '{\"spec\":{\"resources\":{\"requests\":{\"storage\":\"$4\"}}}}'
  $orphan
The storage class must have allowVolumeExpansion."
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
    needs_full_restart "with $1, a new pod couldn't log in to the running nodes"
}

# check_cluster_id ID: passes if the cluster doesn't answer, because the upgrade may correct a wrong id.
check_cluster_id() {
  local pattern='Cluster: +([[:graph:]]+)'
  if [[ $(klamm cluster describe) =~ $pattern ]] && [ "${BASH_REMATCH[1]}" != "$1" ]; then
    refuse "clusterId must be ${BASH_REMATCH[1]}, as on the volumes."
  fi
}
