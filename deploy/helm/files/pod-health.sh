# shellcheck shell=bash
# Keeps a rolling update from stopping a pod while another one is down. It follows upgrade-check.sh in the same job.
#
# Kubernetes replaces the pods of a parallel StatefulSet from the highest number down, and waits only for pods with a higher number.
# The disruption budget doesn't apply. So only those pods may be down that the update replaces before it stops a ready one.
# `safe-to-stop` alone can't decide, because it never agrees with a single node, or with a topic that has one replica.

# The job gives the prefix of all names, and for each group the host names of the pods that it will have.
declare name
declare -A hosts

# Asks the installed pods that stay. Sets `down` to the reasons by pod, and `last_ready` to the highest ready index by group.
survey() {
  local group index host said port
  port=$(sed -n 's/.*KLAMM_DEFAULT_HTTP_LISTENER=[^ ]*:\([0-9]*\).*/\1/p' /etc/klamm/start.sh)
  declare -gA down=() last_ready=()
  for group in controller broker; do
    index=0
    for host in ${hosts[$group]}; do
      is_installed "$group" "$index" "$host" || break
      if said=$(klamm healthcheck --timeout 5s --url "http://$host:$port/readyz?in-sync" 2>&1); then
        last_ready[$group]=$index
      else
        down[$group-$index]=${said%%: check that*}
      fi
      index=$((index + 1))
    done
  done
}

# may_roll GROUP..
may_roll() {
  local group pod
  for pod in "${!down[@]}"; do
    [ ${#last_ready[@]} -gt 0 ] || return
    for group; do
      [[ ! ${last_ready[$group]} || ($pod == "$group"-* && ${pod##*-} -gt ${last_ready[$group]}) ]] || return
    done
  done
}

# check_one_group GROUP..: Kubernetes updates two StatefulSets independently, so two brokers would stop at once.
check_one_group() {
  [[ $# -lt 2 || ! ${last_ready[controller]} || ! ${last_ready[broker]} ]] ||
    refuse "it would restart both groups at once, and both have brokers. Upgrade with broker.updateStrategy.type=OnDelete,
wait until the controller pods are ready, and upgrade again without it. To accept failed writes instead, set upgradeCheck.allowUnreadyPods=true."
}

# check_health GROUP..: takes the groups whose pods restart, after a survey.
check_health() {
  # DNS may have a replaced pod's old address for 30 s.
  local pod deadline=$((SECONDS + 35))
  until may_roll "$@" || [ "$SECONDS" -ge "$deadline" ]; do
    sleep 2
    survey
  done
  for pod in "${!down[@]}"; do echo "$name-$pod is not ready: ${down[$pod]}"; done
  if [ ${#last_ready[@]} -eq 0 ]; then
    echo "The cluster's health is not checked, because no pod answers as ready."
    return
  fi
  klamm cluster safe-to-stop || echo "Some partitions or the quorum may be unavailable while a pod restarts."
  may_roll "$@" || refuse "it would stop a second pod while one is not ready. Repair that pod first.
If this upgrade is the repair, set upgradeCheck.allowUnreadyPods=true for it. For a rollback, use --no-hooks."
}
