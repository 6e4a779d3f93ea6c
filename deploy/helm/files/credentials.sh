# shellcheck shell=bash
# Functions that turn mounted Secrets into settings. Passwords pass only through builtins, so no command line shows them.

refuse() {
  echo "$1" >&2
  exit 1
}

# setting KEY VALUE: prints a line of a properties file.
setting() {
  local value=${2//\\/\\\\}
  printf '%s=%s\n' "$1" "${value/#' '/\\ }"
}

# option NAME VALUE: prints an option of a JAAS login module.
option() {
  local value=${2//\\/\\\\}
  printf ' "%s"="%s"' "$1" "${value//\"/\\\"}"
}

# read_secret VARIABLE FILE: reads one line from a key of a mounted Secret.
read_secret() {
  [ -s "$2" ] || refuse "the Secret in ${2%/*} has no key ${2##*/}"
  printf -v "$1" %s "$(<"$2")"
  [[ ${!1} != *[$'\r\n']* ]] || refuse "$2 has more than one line"
}

# first_file NAME..: prints the path of the first of these keys that the Secret with the certificates has.
first_file() {
  local name
  for name; do
    if [ -s "/mnt/klamm/tls/$name" ]; then
      echo "/mnt/klamm/tls/$name"
      return
    fi
  done
  refuse "the Secret with the certificates has none of these keys: $*"
}

# join_pem KEY CERTIFICATE: writes both into one keystore, unless it has them already.
join_pem() {
  local joined
  joined=$(<"$1")$'\n'$(<"$2")
  if [ ! -f /shared/keystore.pem ] || [ "$joined" != "$(</shared/keystore.pem)" ]; then
    printf '%s\n' "$joined" >/shared/keystore.new
    mv /shared/keystore.new /shared/keystore.pem
  fi
}

# follow_pem KEY CERTIFICATE: repeats join_pem while the node runs. Kubernetes updates a mounted Secret, and the node reloads its keystore.
follow_pem() {
  while sleep 5 && kill -0 $$ 2>/dev/null; do
    join_pem "$@" || true
  done
}
