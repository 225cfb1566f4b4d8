#!/usr/bin/env bash
# Makes a secured cluster of three nodes in a temporary directory, shows a client that is denied, and
# allows it with the command that "tidemark acl why" prints. The nodes use twelve ports from PORT (9292) on.
# TIDEMARK names a binary; without it one is built.
set -euo pipefail
port=${PORT:-9292}
dir=$(mktemp -d)
pids=()
stop() {
  [ $? = 0 ] || tail "$dir"/node*.log >&2 || true
  kill -9 ${pids[@]+"${pids[@]}"} 2>/dev/null || true
  rm -rf "$dir"
}
trap stop EXIT
if [ -n "${TIDEMARK:-}" ]; then
  cp "$(command -v "$TIDEMARK")" "$dir/tidemark"
else
  (cd "$(dirname "$0")/../.." && scripts/quick.sh go build -o "$dir" ./cmd/tidemark)
fi
cd "$dir"
PATH=$dir:$PATH
unset TIDEMARK_BOOTSTRAP_SERVER TIDEMARK_COMMAND_CONFIG TIDEMARK_CONTEXT

# show prints a line and runs it. It must end with the exit code in $1.
show() {
  local code=0
  printf '\n$ %s\n' "$2"
  eval "$2" || code=$?
  [ "$code" = "$1" ] || { echo "run.sh: that ended with $code, and not with $1" >&2 && exit 1; }
}

show 0 "tidemark cluster init --nodes 127.0.0.1:$port,127.0.0.1:$((port + 4)),127.0.0.1:$((port + 8))"
for node in 1 2 3; do
  tidemark server --config "cluster/node$node/server.properties" >"node$node.log" 2>&1 &
  pids+=($!)
  disown # or the shell reports the kill
done
show 0 "export TIDEMARK_COMMAND_CONFIG=cluster/admin.properties"
for ((tries = 0; tries < 600; tries++)); do # a topic needs all three brokers
  tidemark topic create orders --validate-only >/dev/null 2>&1 && break
  kill -0 "${pids[0]}" && kill -0 "${pids[1]}" && kill -0 "${pids[2]}" || exit 1
  sleep 0.1
done

show 0 "tidemark topic create orders"
show 0 "tidemark user add shop --generate --client-file shop.properties"

produce="echo order-1 | tidemark produce orders --command-config shop.properties"
show 1 "$produce"
show 2 "tidemark acl why shop | tee why.txt"
show 0 "$(sed -n 's/^  if it writes: //p' why.txt)"
show 0 "$produce"
show 0 "tidemark consume orders --from start -n 1"
show 0 "tidemark acl list"
show 0 "grep -h '\"User:shop\"' cluster/node*/audit.log | grep -v '\"login\"' | sort"
