# Tests one kind of package in the current directory. run.sh starts it with its own processes and mounts.
set -Eeuo pipefail
[ $$ -eq 1 ] || { echo "start this script with run.sh" >&2; exit 1; }
trap 'echo "line $LINENO failed: $BASH_COMMAND"' ERR
here=$(dirname "$0")
export TMPDIR=$PWD/tmp PYTHONDONTWRITEBYTECODE=1
umask 022
mkdir tmp

# eventually COMMAND..: repeats the command until it succeeds, for at most a minute.
eventually() {
  local deadline=$((SECONDS + 60))
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "timed out: $*"; return 1; }
    sleep 0.1
  done
}

nothing_is_left() { ! grep -qsx klamm /proc/[0-9]*/comm && ! compgen -G 'tmp/klamm-dev-*' >/dev/null; }

# killed COMMAND..: the command must end with SIGKILL.
killed() {
  local status=0
  "$@" || status=$?
  [ "$status" -eq 137 ]
}

# From here on, changes to the system's directories are visible only in this namespace.
own_system() {
  mount -t tmpfs tmpfs /run
  for folder in /etc /usr /var; do
    mkdir -p "/run/upper$folder" "/run/work$folder"
    mount -t overlay overlay -o "lowerdir=$folder,upperdir=/run/upper$folder,workdir=/run/work$folder" "$folder"
  done
  ip link set lo up
  echo '127.0.0.1 localhost broker.test' >/etc/hosts
}

unpack() { tar -xf "$PACKAGES"/klamm-*-linux-"$HOSTTYPE".tar.gz --strip-components=1; }

test_archive() {
  own_system
  unpack
  bin/klamm dev --ephemeral --quiet >addresses &
  eventually grep -qs ^metrics= addresses
  bin/kafka-topics.sh --bootstrap-server broker.test:9092 --create --topic orders
  echo hello | bin/klamm produce orders --timeout 50s -b broker.test:9092
  [ "$(bin/klamm consume orders --timeout 50s --from-beginning -n 1 -b broker.test:9092)" = hello ]
  kill $!
  wait $!
  python3 "$here/survives_kill.py" bin/klamm
}

# The binary has no debug info, and debuggers find the symbols file beside it. Needs the archive.
test_symbols() {
  unpack
  [[ $(readelf --sections --wide bin/klamm) != *@(.debug_info|.symtab)* ]]
  cp "$PACKAGES"/*-"$HOSTTYPE".debug bin
  [[ $(readelf --string-dump=.gnu_debuglink bin/klamm) == *"$(basename bin/*.debug)"* ]]
  nm --no-sort bin/*.debug >symbols
  grep -q ' main$' symbols
}

# is_private PATH..: each path exists, and the user nobody can't read it.
is_private() {
  for path in "$@"; do
    [ -e "$path" ] && setpriv --reuid=nobody --regid=nogroup --clear-groups test ! -r "$path" || return
  done
}

test_deb() {
  local deb
  deb=$(echo "$PACKAGES"/*_"$(dpkg --print-architecture)".deb)
  own_system
  dpkg --no-triggers --install "$deb" >/dev/null
  systemd-analyze verify /usr/lib/systemd/system/klamm.service
  python3 "$here/service.py"
  python3 "$here/survives_kill.py" /usr/bin/klamm
  is_private /etc/klamm/server.properties /var/lib/klamm /var/lib/klamm/orders-0/*.log
  [ -z "$(find /var/lib/klamm -type f -perm -o=r)" ]
  [[ $(dpkg-deb --field "$deb" Depends) == *ca-certificates* ]]
  # An upgrade closes what release 0.2 has left open.
  chmod o+rX /etc/klamm /etc/klamm/server.properties /var/lib/klamm
  /var/lib/dpkg/info/klamm.postinst configure 0.2.0 >/dev/null
  is_private /etc/klamm/server.properties /var/lib/klamm
  echo '# changed' >>/etc/klamm/server.properties
  dpkg --no-triggers --install "$deb" >/dev/null
  grep -qx '# changed' /etc/klamm/server.properties
  dpkg --no-triggers --purge klamm >/dev/null
  [[ ! -e /usr/bin/klamm && ! -e /etc/klamm && ! -e /var/lib/klamm-node && -d /var/lib/klamm/orders-0 ]]
}

# The binary of the archive stands for the image.
test_helm() {
  own_system
  unpack
  install bin/klamm /usr/local/bin
  tar -xf "$PACKAGES"/klamm-chart-*.tgz
  helm lint --quiet --strict klamm --values "$here/values.yaml"
  klamm links /usr/local/bin
  /usr/bin/python3 "$here/chart_values.py"
  /usr/bin/python3 "$here/chart.py"
}

test_wheel() {
  python3 -m venv --without-pip venv
  python3 -m pip --python venv install -qq --no-index "$PACKAGES"/*linux*_"$HOSTTYPE".whl
  python3 "$here/survives_kill.py" venv/bin/klamm
  venv/bin/python -W error "$here/python_cluster.py"
  killed venv/bin/python -c 'import klamm, os; cluster = klamm.Cluster().start(); os.kill(os.getpid(), 9)'
  # A CI service kills the whole process group.
  killed venv/bin/python -c 'import klamm, os; os.setpgrp(); cluster = klamm.Cluster().start(); cluster.pause(1); os.killpg(0, 9)'
  python3 -m pip --python venv install -qq --no-compile -r "$here/suites/requirements.txt" -r "$here/../compat/python/requirements.txt"
  cp "$here"/suites/{test_cluster,whole_test}.py .
  bash "$here/recipe.sh" test_orders.py
  venv/bin/pytest --quiet --tb=short --strict-markers -W error --numprocesses=2 -k "not sixteen" test_*.py
  venv/bin/pytest --quiet --tb=short -k sixteen test_cluster.py
}

test_npm() {
  echo '{}' >package.json
  npm install --loglevel=error --no-audit --no-fund "$PACKAGES"/klamm-npm-*-linux-"$(node -p process.arch)".tgz typescript@7.1.2 @types/node@26.6.13 \
    kafkajs@2.2.4 vitest@5.1.2 jest@30.5.2
  node_modules/.bin/klamm --version
  cp "$here"/{node-cluster,suites/cluster.test}.mts .
  bash "$here/recipe.sh" orders.test.mts orders.test.cjs
  node_modules/.bin/tsc --strict --skipLibCheck --module nodenext --target es2022 --lib es2022 ./*.mts
  node node-cluster.mjs
  node_modules/.bin/vitest run --silent --testTimeout=120000 .test.mts
  node_modules/.bin/jest --silent orders.test.cjs
  node -e 'require("klamm").Cluster.start()'
  killed node -e 'require("klamm").Cluster.start().then((cluster) => cluster.pause(1)).then(() => process.kill(process.pid, 9))'
}

test_jar() { bash "$here/jar.sh" "$PACKAGES"/*.jar; }

test_image() { bash "$here/images.sh" "$PACKAGES" "$(dpkg --print-architecture)"; }

test_release() { SYFT_CHECK_FOR_APP_UPDATE=false python3 "$here/release_files.py" "$PACKAGES"; }

case $1 in
  to-*) bash "$here/registries.sh" "$PACKAGES" "${1#to-}" ;;
  *) "test_$1" ;;
esac
eventually nothing_is_left
