#!/usr/bin/env bash
# Starts three nodes in a temporary directory, runs a producer and a consumer, kills the
# leader, and prints what the clients noticed. The nodes use twelve ports from PORT (9192) on.
set -euo pipefail
cd "$(dirname "$0")/../.."
port=${PORT:-9192}
dir=$(mktemp -d)
pids=()
stop() {
  kill -9 "${pids[@]}" 2>/dev/null || true
  rm -rf "$dir"
}
trap stop EXIT
scripts/quick.sh go build -o "$dir" ./cmd/tidemark ./examples/cluster

servers=127.0.0.1:$port,127.0.0.1:$((port + 4)),127.0.0.1:$((port + 8))
"$dir/tidemark" cluster init --open --nodes "$servers" --dir "$dir/nodes" >/dev/null
for id in 1 2 3; do
  "$dir/tidemark" server --config "$dir/nodes/node$id/server.properties" --admin none >"$dir/$id.log" 2>&1 &
  pids+=($!)
  disown # or the shell reports the kill in the middle of the output
done

"$dir/cluster" "$servers" "${pids[@]}" || { tail "$dir"/*.log >&2; exit 1; }
printf '\n$ tidemark cluster describe\n'
"$dir/tidemark" cluster describe --bootstrap-server "$servers"
