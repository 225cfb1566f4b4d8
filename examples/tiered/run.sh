#!/usr/bin/env bash
# Starts a node whose bucket is a directory, writes ten times what its disk may keep, and reads it all. Then it destroys
# the node, and restores the topic into a new one.
# The node listens on PORT (9592). TIDEMARK names a binary; without it one is built.
set -euo pipefail
cd "$(dirname "$0")/../.."
port=${PORT:-9592}
dir=$(mktemp -d)
node=
stop() {
  [ $? = 0 ] || tail "$dir"/*.log >&2 || true
  [ -z "$node" ] || kill -9 "$node" 2>/dev/null || true
  rm -rf "$dir"
}
trap stop EXIT
if [ -n "${TIDEMARK:-}" ]; then
  cp "$(command -v "$TIDEMARK")" "$dir/tidemark"
else
  scripts/quick.sh go build -o "$dir" ./cmd/tidemark
fi
cd "$dir"
PATH=$dir:$PATH
unset TIDEMARK_COMMAND_CONFIG TIDEMARK_CONTEXT
export TIDEMARK_BOOTSTRAP_SERVER=127.0.0.1:$port
mkdir bucket
URL=file://$dir/bucket
local_kib=4096
records=42000 # of 1,000 bytes each

# show prints a line and runs it.
show() {
  printf '\n$ %s\n' "$1"
  eval "$1" 2>&1
}

# await repeats a command until it succeeds.
await() {
  for ((tries = 0; tries < 600; tries++)); do
    ! "$@" >/dev/null 2>&1 || return 0
    sleep 0.2
  done
  echo "run.sh: \"$*\" never succeeded" >&2 && exit 1
}

# start runs a node in the data directory $1. Only the URL is needed. The other settings turn hours into seconds.
start() {
  tidemark server --data-dir "$1" --listen "$TIDEMARK_BOOTSTRAP_SERVER" --admin none --set "remote.log.storage.url=$URL" \
    --set remote.log.upload.interval.ms=500 --set remote.log.manager.task.interval.ms=100 \
    --set log.segment.delete.delay.ms=0 >"$1.log" 2>&1 &
  node=$!
  disown # or the shell reports the kill
  await tidemark topic list
}

kib() { du -sk "$1" | cut -f1; }
all_uploaded() { [[ $(tidemark tiered list "$URL" --format json) == *"\"offsets\": $records,"* ]]; }
# Whole segments are deleted, so one more than the limit may stay. The indexes take a little too.
disk_is_small() { (($(kib old/clicks-0) < local_kib + 1536)); }
node_is_gone() { ! kill -0 "$node"; }

show 'tidemark tiered check "$URL"'
start old
show "tidemark topic create clicks --partitions 1 --config remote.storage.enable=true \\
  --config local.retention.bytes=$((local_kib * 1024)) --config segment.bytes=1048576"

head -c $((records * 750)) /dev/urandom | base64 | tr -d '\n' | fold -w 1000 >clicks.txt # random, so it does not compress
echo >>clicks.txt
show "tidemark produce clicks <clicks.txt"
await all_uploaded
await disk_is_small
printf '\n%s MiB were written. The disk has %s MiB of them, and the bucket %s MiB.\n' \
  $((records * 1000 / 1048576)) $(($(kib old/clicks-0) / 1024)) $(($(kib bucket) / 1024))
show "tidemark consume clicks --from start -e | cmp - clicks.txt && echo 'every record is there'"
show 'tidemark tiered check "$URL" clicks --full'

printf '\nThe node is killed, and its disk is destroyed. A new one starts with an empty disk.\n'
kill -9 "$node"
await node_is_gone
rm -rf old
start new
show 'tidemark tiered list "$URL"'
show 'tidemark tiered restore "$URL" clicks --yes'
show "tidemark consume clicks --from start -e | cmp - clicks.txt && echo 'every record is back'"
show "echo 'a new click' | tidemark produce clicks"
show "tidemark consume clicks --from $records -e"
