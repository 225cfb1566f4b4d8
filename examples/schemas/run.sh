#!/usr/bin/env bash
# Writes Avro from Python, changes the schema twice, and lets "tidemark schema check" find an old record that the
# registry's rule BACKWARD does not protect. The node uses two ports from PORT (9392) on.
# TIDEMARK names a binary; without it one is built. PYTHON names a Python with confluent-kafka[avro]; without it that
# is installed in a temporary directory.
set -euo pipefail
port=${PORT:-9392}
here=$(cd "$(dirname "$0")" && pwd)
dir=$(mktemp -d)
node=
stop() {
  [ $? = 0 ] || tail "$dir/node.log" >&2 || true
  [ -z "$node" ] || kill -9 "$node" 2>/dev/null || true
  rm -rf "$dir"
}
trap stop EXIT
if [ -n "${TIDEMARK:-}" ]; then
  cp "$(command -v "$TIDEMARK")" "$dir/tidemark"
else
  (cd "$here/../.." && scripts/quick.sh go build -o "$dir" ./cmd/tidemark)
fi
if [ -z "${PYTHON:-}" ]; then
  python3 -m venv "$dir/venv"
  PYTHON=$dir/venv/bin/python
  "$PYTHON" -m pip install -q --disable-pip-version-check 'confluent-kafka[avro]'
fi
python() { command "$PYTHON" "$@"; }
cp "$here"/*.avsc "$here/orders.py" "$dir"
cd "$dir"
PATH=$dir:$PATH
unset TIDEMARK_CONTEXT
export TIDEMARK_BOOTSTRAP_SERVER=127.0.0.1:$port REGISTRY=http://127.0.0.1:$((port + 1))
export TIDEMARK_COMMAND_CONFIG=client.properties
echo "schema.registry.url=$REGISTRY" >client.properties

# show prints a line and runs it. It must end with the exit code in $1.
show() {
  local code=0
  printf '\n$ %s\n' "$2"
  eval "$2" 2>&1 || code=$?
  [ "$code" = "$1" ] || { echo "run.sh: that ended with $code, and not with $1" >&2 && exit 1; }
}

tidemark server --data-dir data --listen "127.0.0.1:$port" --admin none \
  --set "schema.registry.listener=127.0.0.1:$((port + 1))" >node.log 2>&1 &
node=$!
disown # or the shell reports the kill
until tidemark schema list >/dev/null 2>&1; do
  kill -0 "$node"
  sleep 0.2
done

show 0 "tidemark topic create orders --partitions 1"
show 0 "python orders.py write v1.avsc '{\"id\": 1, \"cents\": 250}'"
show 0 "python orders.py write v2.avsc '{\"id\": 2, \"cents\": 990, \"currency\": \"EUR\"}'"
show 0 "tidemark group reset billing --topic orders --to start --yes"

printf '\nv3.avsc drops the default of currency. Every order of version 2 has a currency, but the topic has an older one.\n'
show 2 "tidemark schema check orders v3.avsc"

printf '\nThe registry compares v3.avsc only with version 2, so it is the consumer that fails.\n'
show 0 "python orders.py register v3.avsc"
show 0 "python orders.py read v3.avsc"
