#!/usr/bin/env bash
# Starts a node in a temporary directory and 20 workers on one partition. One record is slow and one is poisonous.
# The node listens on PORT (9392). TIDEMARK names a binary; without it one is built.
set -euo pipefail
cd "$(dirname "$0")/../.."
port=${PORT:-9392}
dir=$(mktemp -d)
pids=()
stop() {
  [ $? = 0 ] || tail "$dir"/*.log >&2 || true
  kill -9 ${pids[@]+"${pids[@]}"} 2>/dev/null || true
  rm -rf "$dir"
}
trap stop EXIT
programs=(./examples/queue)
if [ -n "${TIDEMARK:-}" ]; then cp "$(command -v "$TIDEMARK")" "$dir/tidemark"; else programs+=(./cmd/tidemark); fi
scripts/quick.sh go build -o "$dir" "${programs[@]}"
cd "$dir"
PATH=$dir:$PATH
unset TIDEMARK_COMMAND_CONFIG TIDEMARK_CONTEXT
export TIDEMARK_BOOTSTRAP_SERVER=127.0.0.1:$port

# show prints a line and runs it. It must end with the exit code in $1.
show() {
  local code=0
  printf '\n$ %s\n' "$2"
  eval "$2" 2>&1 || code=$?
  [ "$code" = "$1" ] || { echo "run.sh: that ended with $code, and not with $1" >&2 && exit 1; }
}

# await repeats the command in $2 until its output has the text in $1.
await() {
  for ((tries = 0; tries < 600; tries++)); do
    [[ $($2 2>&1 || true) != *"$1"* ]] || return 0
    sleep 0.2
  done
  echo "run.sh: \"$2\" never said \"$1\"" >&2 && exit 1
}

tidemark server --listen "$TIDEMARK_BOOTSTRAP_SERVER" --admin none >node.log 2>&1 &
pids+=($!)
disown # or the shell reports the kill
await "no groups" "tidemark group list"

show 0 "tidemark topic create images --partitions 1"
show 0 "tidemark topic create dlq.resize --config errors.deadletterqueue.group.enable=true"
show 0 "tidemark config set --group resize share.auto.offset.reset=earliest share.redelivery.backoff.ms=100 \\
  errors.deadletterqueue.topic.name=dlq.resize errors.deadletterqueue.copy.record.enable=true"

queue "$TIDEMARK_BOOTSTRAP_SERVER" >resized.ndjson 2>workers.log &
pids+=($!)
disown
await "20 workers" "tidemark queue describe resize"
for ((i = 0; i < 400; i++)); do
  case $i in 7) kind=huge ;; 100) kind=corrupt ;; *) kind=small ;; esac
  echo "image-$i:$kind"
done >images.txt
show 0 "tidemark produce images --key-separator : <images.txt"

await "resize: 1 held by 1 worker, 1 given up" "tidemark lag resize"
printf '\n%s images were resized by %s workers, although one of the first still hangs.\n' \
  "$(wc -l <resized.ndjson | tr -d ' ')" "$(cut -d, -f2 resized.ndjson | sort -u | wc -l | tr -d ' ')"
show 0 "cat workers.log"
show 0 "tidemark lag resize --once --stalled-after 10m"
show 0 "tidemark why resize"
show 2 "tidemark reconcile images --group resize --id key --effects resized.ndjson"
show 0 "tidemark dlq list dlq.resize"

show 0 "touch mended"
show 0 "tidemark dlq redrive dlq.resize --all --yes"
await "nothing is unfinished" "tidemark lag resize"
show 0 "tidemark reconcile images --group resize --id key --effects resized.ndjson"
