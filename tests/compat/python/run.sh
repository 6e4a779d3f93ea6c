#!/usr/bin/env bash
# confluent-kafka in the current version and in one that is older than Kafka 4, kafka-python, and aiokafka. Needs BOOTSTRAP and WORK.
# With the argument `secured`, it runs the cases of security/cases.py. With `printed`, it runs printed.py for security/dev.sh.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
home=${COMPAT_HOME:-$HOME/.cache/klamm-compat}
result=0

# clients NAME REQUIREMENTS PROGRAM: runs the program in the virtual environment NAME, with the packages of the file REQUIREMENTS.
clients() {
  local venv=$home/$1
  if ! cmp -s "$here/$2" "$venv/installed"; then
    python3 -m venv "$venv" &&
      "$venv/bin/pip" install -q --disable-pip-version-check --only-binary :all: -r "$here/$2" >&2 &&
      cp "$here/$2" "$venv/installed" || return
  fi
  timeout 400 "$venv/bin/python" -B "$here/$3" "$BOOTSTRAP"
}

if [ "${1:-}" = printed ]; then
  clients venv requirements.txt printed.py
  exit
fi
if [ "${1:-}" = secured ]; then
  clients venv requirements.txt secured_confluent.py &
  clients venv-pure requirements-pure.txt secured_pure.py || result=1
  wait $! || result=1
  exit $result
fi

# The old version runs at the same time, because both mostly wait. It has no wheels for Python 3.12 and later.
old=
if python3 -c 'import sys; sys.exit(sys.version_info >= (3, 12))'; then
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
