#!/usr/bin/env bash
# confluent-kafka in the current version and in one that is older than Kafka 4, kafka-python, and aiokafka. Needs BOOTSTRAP and WORK.
# With the argument `secured`, it runs the cases of security/cases.py. With `printed`, it runs printed.py for security/dev.sh.
# With `dead-machine`, it runs the clients of dead_machine.sh.
# With `prepare`, it only installs the clients. QUICK leaves out the old version.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../lock.sh"
result=0
# The old version has no wheels for Python 3.12 and later, so it runs on the system's Python.
old_python=/usr/bin/python3
with_old() { [ -z "${QUICK:-}" ] && "$old_python" -c 'import sys; sys.exit(sys.version_info >= (3, 12))'; }

# environment NAME REQUIREMENTS: makes the virtual environment NAME, with the packages of the file REQUIREMENTS.
environment() { locked "$1" install_packages "$COMPAT_HOME/$1" "$here/$2" >&2; }
install_packages() {
  ! cmp -s "$2" "$1/installed" || return 0
  local python=python3
  [ "${1##*/}" != venv-old ] || python=$old_python
  "$python" -m venv --without-pip "$1" &&
    python3 -m pip --python "$1/bin/python" install -q --disable-pip-version-check --only-binary :all: -r "$2" && cp "$2" "$1/installed"
}

# clients NAME REQUIREMENTS PROGRAM: runs the program in that environment.
clients() { environment "$1" "$2" && timeout 400 "$COMPAT_HOME/$1/bin/python" -B "$here/$3" "$BOOTSTRAP"; }

if [ "${1:-}" = prepare ]; then
  ! with_old || environment venv-old requirements-old.txt || exit
  environment venv requirements.txt && environment venv-pure requirements-pure.txt
  exit
fi
if [ "${1:-}" = printed ]; then
  clients venv requirements.txt printed.py
  exit
fi
if [ "${1:-}" = dead-machine ]; then
  clients venv requirements.txt dead_machine.py
  exit
fi
if [ "${1:-}" = secured ]; then
  clients venv requirements.txt secured_confluent.py &
  clients venv-pure requirements-pure.txt secured_pure.py || result=1
  wait $! || result=1
  exit $result
fi

# The old version runs at the same time, because both mostly wait.
old=
if with_old; then
  clients venv-old requirements-old.txt clients.py >"$WORK/python-old" &
  old=$!
fi
clients venv requirements.txt clients.py || result=1
clients venv-pure requirements-pure.txt pure.py || result=1
if [ -n "$old" ]; then
  wait "$old" || result=1
  sed -E 's/^(ok|FAIL) /\1 confluent-kafka 2.0: /' "$WORK/python-old"
fi
exit $result
