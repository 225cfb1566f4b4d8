#!/usr/bin/env bash
# Starts three nodes in a temporary directory, runs a producer and a consumer, kills the
# leader, and prints what the clients noticed. The nodes use six ports from PORT (9192) on.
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
export CGO_ENABLED=0 # with the flags of make, so that nothing is compiled twice
go build -trimpath -o "$dir" ./cmd/tidemark ./examples/cluster

for id in 1 2 3; do
  cat >"$dir/$id.properties" <<END
process.roles=broker,controller
node.id=$id
controller.quorum.voters=1@127.0.0.1:$((port + 3)),2@127.0.0.1:$((port + 4)),3@127.0.0.1:$((port + 5))
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:$((port + id - 1)),CONTROLLER://127.0.0.1:$((port + id + 2))
log.dirs=$dir/data$id
min.insync.replicas=2
END
  "$dir/tidemark" cluster format --config "$dir/$id.properties" --cluster-id ZXhhbXBsZS1jbHVzdGVyMQ >/dev/null
  "$dir/tidemark" server --config "$dir/$id.properties" --admin none >"$dir/$id.log" 2>&1 &
  pids+=($!)
  disown # or the shell reports the kill in the middle of the output
done

servers=127.0.0.1:$port,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))
"$dir/cluster" "$servers" "${pids[@]}" || { tail "$dir"/*.log >&2; exit 1; }
printf '\n$ tidemark cluster describe\n'
"$dir/tidemark" cluster describe --bootstrap-server "$servers"
