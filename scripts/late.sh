#!/usr/bin/env bash
# Runs tests against nodes that are late: every second time, a node waits up to 150 ms before it
# applies metadata, and a coordinator before it sends the markers of a transaction. A busy machine
# does the same, but rarely. A test or a tool that expects such a change at once then fails often.
#
#   scripts/late.sh ./test/incidents -run TestDrill     the arguments of "go test"
#
# The waits go in through the go command's -overlay, so the server has no switch for them.
set -euo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
replaced=''

# late FILE LINE: the copy of FILE waits before the line that has this text.
late() {
  local copy=$work/${1//\//_}
  if [ "$(grep -cF "$2" "$1")" != 1 ]; then
    echo "late.sh: $1 must have exactly one line with: $2" >&2
    exit 1
  fi
  awk -v line="$2" '
    index($0, line) { print "latetime.Sleep(max(0, laterand.N(300*latetime.Millisecond)-150*latetime.Millisecond))" }
    { print }
    /^import \($/ { print "latetime \"time\"; laterand \"math/rand/v2\"" }' "$1" >"$copy"
  replaced+="${replaced:+,}\"$PWD/$1\":\"$copy\""
}

late internal/node/metadata/loader/loader.go 'l.work.apply(events)'
late internal/node/coordinator/txnservice/markers.go 'got := answers{}'
echo "{\"Replace\":{$replaced}}" >"$work/overlay.json"
export CGO_ENABLED=0 TESTKIT_BIN=$work/tidemark
$GO build -overlay "$work/overlay.json" -o "$TESTKIT_BIN" ./cmd/tidemark
$GO test -overlay "$work/overlay.json" -vet=off -count=1 "$@"
