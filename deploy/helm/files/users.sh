# shellcheck shell=bash
# The functions with which the provisioning job manages SCRAM users. It gives `users`, `passwords`, `iterations` and SCRAM's `mechanisms`.
#
# Argo CD and `helm template` don't know the earlier values, so the cluster must remember which users are the chart's.
# Their credentials have an unusual number of iterations. This mark is stored together with the password, so no failed job,
# rollback or new installation on old volumes can lose it.
declare users passwords iterations mechanisms

# set_password INDEX MECHANISM
set_password() {
  local options=(--mechanism "$2" --iterations "$iterations" -- "${users[$1]}")
  printf '%s\n' "${passwords[$1]}" | klamm user passwd "${options[@]}" ||
    printf '%s\n' "${passwords[$1]}" | klamm user create --keep-acls "${options[@]}"
}

# remove_user NAME: its ACLs stay if SCRAM is off, because the name then logs in another way, or if their removal is refused.
remove_user() {
  local said=--keep-acls
  if [ -n "$mechanisms" ] && said=$(klamm user delete -- "$1" 2>&1); then
    echo "$said"
  elif [[ $said == *--keep-acls* ]]; then
    klamm user delete --keep-acls -- "$1" && echo "The ACLs of $1 stay."
  else
    echo "$said" && false
  fi
}

# remove_users KEPT: deletes the chart's users, except those in KEPT, a list with commas.
remove_users() {
  local listed name pattern='"name": *"([[:alnum:]_.@+/-]+)",([^]]*)(.*)' mark="\"iterations\": *${iterations}[^0-9]"
  listed=$(klamm user list --output json) || return
  while [[ $listed =~ $pattern ]]; do
    name=${BASH_REMATCH[1]} listed=${BASH_REMATCH[3]}
    if [[ ,$1, == *",$name,"* ]]; then
      continue
    elif [[ ${BASH_REMATCH[2]} =~ $mark ]]; then
      remove_user "$name" || return
    else
      echo "The user $name stays, because the chart doesn't manage it."
    fi
  done
}
